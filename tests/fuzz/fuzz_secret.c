/* A secret file, in any encoding, and datagrams from strangers: taken, or refused with words. */
#include "fuzz.h"

#include "base/text_file.h"
#include "secret/credentials.h"

#include <stdlib.h>

#define SECRET "a-secret-that-is-long-enough-for-a-test"

static struct guard *guard(void)
{
    static struct guard *guard;
    static char text[] = SECRET;
    struct secrets secrets;
    char error[200];
    if (guard == NULL && secrets_parse(text, &secrets, error, sizeof error) == 0)
        guard = guard_new(&secrets, "127.0.0.1", error, sizeof error);
    assert(guard != NULL);
    return guard;
}

void fuzz_one(struct slice bytes)
{
    char *text = NULL, error[300] = "";
    struct secrets secrets;
    int status = text_convert(bytes, &text, error, sizeof error);
    if (status == 0)
        status = secrets_parse(text, &secrets, error, sizeof error);
    assert((status < 0) == (error[0] != '\0'));
    free(text);
    uint8_t *said = base_alloc(bytes.size + 1);
    if (unseal(guard(), bytes, said) >= 0)
        assert(bytes.size >= SEAL_OVERHEAD);
    free(said);
    struct tls *tls = tls_new(guard(), true);
    struct buf answer = {0};
    uint8_t plain[100];
    assert(tls_read(tls, &bytes, plain, sizeof plain, &answer) <= 0);
    tls_free(tls);
    buf_free(&answer);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const pieces[] = {SECRET,
                                         "open",
                                         "\r\n",
                                         "\n",
                                         "# ",
                                         "\"",
                                         " ",
                                         "\xef\xbb\xbf",
                                         "\xff\xfe",
                                         "a\0",
                                         "\x16\x03\x01\x00\x05\x01"};
    uint8_t sealed[100];
    if (prng_chance(prng, 1, 4)) {
        size_t size = seal(guard(), slice_str("ping"), sealed);
        sealed[prng_below(prng, size)] ^= (uint8_t)prng_below(prng, 2);
        buf_append(out, sealed, size);
        return;
    }
    for (uint64_t count = prng_below(prng, 8); count > 0; count--) {
        const char *piece = pieces[prng_below(prng, ARRAY_COUNT(pieces))];
        buf_append(out, piece, strlen(piece) + (piece[0] == 'a' && piece[1] == 0));
    }
}
