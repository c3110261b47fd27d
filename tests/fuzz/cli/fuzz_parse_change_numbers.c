/* Descriptions in the log: any text is safe to read, and no path changes the limits of a quota. */
#include "fuzz.h"

#include "cli/parse/admin_log_numbers.h"

void fuzz_one(struct slice bytes)
{
    static const char before[] = "set the quota of ", after[] = " to 2.0 KiB and 5 files";
    struct buf text = {0};
    change_numbers_parse(bytes);
    buf_append(&text, before, strlen(before));
    for (size_t i = 0; i < bytes.size; i++)
        buf_append(&text, &bytes.data[i], bytes.data[i] != '\0');
    buf_append(&text, after, strlen(after));
    struct change_numbers numbers = change_numbers_parse(buf_slice(&text));
    assert(numbers.kind == CHANGE_SETS_QUOTA && numbers.bytes == 2048 && numbers.files == 5);
    buf_free(&text);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const forms[] = {"set the quota of a to 1.0 KiB (1025 bytes) and 7 files",
                                        "set the quota of a to 1024 bytes",
                                        "set history-limit to 5G", "set mirror-interval to a=2h"};
    const char *form = forms[prng_below(prng, ARRAY_COUNT(forms))];
    buf_append(out, form, strlen(form));
}
