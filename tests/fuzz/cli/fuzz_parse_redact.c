/* The filters of a bug report: a known secret never passes, and a log has only whole lines. */
#include "fuzz.h"

#include "cli/parse/redact.h"

#define SECRET "correct horse battery staple, twice"

void fuzz_one(struct slice bytes)
{
    struct slice secret = slice_str(SECRET);
    struct buf out = {0};
    redact_secrets(bytes, &secret, 1, &out);
    assert(out.size == 0 || memmem(out.blob->data, out.size, SECRET, REDACT_MATCH_MIN) == NULL);
    for (enum log_format format = LOG_OF_PROCESS; format <= LOG_OF_JOURNAL; format++) {
        out.size = 0;
        redact_log(bytes, format, &out);
        assert(out.size == 0 || (out.blob->data[out.size - 1] == '\n' &&
                                 memchr(out.blob->data, '\0', out.size) == NULL));
    }
    buf_free(&out);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const pieces[] = {SECRET,
                                         "\n",
                                         "\\n",
                                         "<3>",
                                         "revoked the S3 key ",
                                         "Jan  2 host toystored[7]: ",
                                         "2026-12-24T13:05:00.000Z info: ",
                                         "x: no such option",
                                         " Abcdefghijklmnopq"};
    for (uint64_t left = prng_below(prng, 10); left > 0; left--) {
        const char *piece = pieces[prng_below(prng, ARRAY_COUNT(pieces))];
        buf_append(out, piece, strlen(piece));
    }
}
