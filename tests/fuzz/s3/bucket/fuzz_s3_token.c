/* Continuation tokens: one that is accepted is formatted as it was given, apart from case. */
#include "examples.h"

#include "base/utf8.h"
#include "s3/bucket/continuation_token.h"

#include <strings.h>

void fuzz_one(struct slice bytes)
{
    struct s3_token token;
    char text[S3_TOKEN_TEXT_SIZE];
    if (!s3_token_parse(bytes, &token))
        return;
    assert(token.key[0] != '\0' && utf8_is_valid(slice_str(token.key)));
    s3_token_format(&token, text);
    assert(strlen(text) == bytes.size);
    assert(strncasecmp(text, (const char *)bytes.data, bytes.size) == 0);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    struct s3_token token = {.listing = {(uint8_t)prng_below(prng, 256)}};
    char text[S3_TOKEN_TEXT_SIZE];
    memset(token.key, 'a', prng_below(prng, 2) ? S3_KEY_MAX : 1 + prng_below(prng, 20));
    s3_token_format(&token, text);
    add(out, text);
}
