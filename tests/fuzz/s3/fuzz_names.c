/* Keys, base64, hexadecimal digits and times. */
#include "pieces.h"

#include "base/utf8.h"
#include "rules/key.h"
#include "s3/checksum.h"
#include "s3/name_validation.h"

#include <stdlib.h>

/* An accepted key is a valid path in the store. */
static void take_key(struct slice bytes)
{
    char *text = base_string(bytes), error[160];
    const char *key = text;
    if (s3_key_check(&key) == S3_OK) {
        size_t size = strlen(key);
        assert(size > 0 && size <= S3_KEY_MAX && utf8_is_valid(slice_str(key)));
        assert(key_check(slice_of(key, size - (key[size - 1] == '/')), error, sizeof error) == 0);
    }
    free(text);
}

void fuzz_one(struct slice bytes)
{
    struct buf decoded = {0}, encoded = {0};
    struct s3_checksum checksum;
    uint8_t hex[4];
    int64_t seconds;
    take_key(bytes);
    s3_time_parse(bytes, &seconds);
    s3_hex_decode(bytes, hex, sizeof hex);
    s3_checksum_parse(S3_CHECKSUM_CRC32, bytes, &checksum);
    s3_base64_decode(bytes, &decoded);
    assert(decoded.size <= bytes.size);
    decoded.size = 0;
    s3_base64_encode(bytes, &encoded);
    bool valid = s3_base64_decode(buf_slice(&encoded), &decoded);
    assert(valid && slice_equal(buf_slice(&decoded), bytes));
    buf_free(&decoded);
    buf_free(&encoded);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const pieces[] = {"a",
                                         "/",
                                         "..",
                                         "\xc3\xbc",
                                         "SIR7hA==",
                                         "\xf0\x9f\x99\x82",
                                         "cbf43926",
                                         "20261226T142012Z",
                                         "2026-12-26T14:20:12.000Z"};
    for (uint64_t count = 1 + prng_below(prng, 4); count > 0; count--)
        ADD_ONE(prng, out, pieces);
}
