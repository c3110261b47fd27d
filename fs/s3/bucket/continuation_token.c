/* Formats and parses continuation tokens (continuation_token.h). The text is a format letter and
 * hexadecimal digits, which no client has to escape. */
#include "s3/bucket/continuation_token.h"

#include "base/utf8.h"

enum { FORMAT = 'k', KEY_AT = 1 + 2 * S3_TOKEN_ID_SIZE };

void s3_token_format(const struct s3_token *token, char ret[S3_TOKEN_TEXT_SIZE])
{
    ret[0] = FORMAT;
    s3_hex_encode(slice_of(token->listing, sizeof token->listing), ret + 1);
    s3_hex_encode(slice_str(token->key), ret + KEY_AT);
}

bool s3_token_parse(struct slice text, struct s3_token *ret)
{
    if (text.size <= KEY_AT || text.size >= S3_TOKEN_TEXT_SIZE || text.data[0] != FORMAT)
        return false;
    struct slice digits = slice_of(text.data + KEY_AT, text.size - KEY_AT);
    size_t size = digits.size / 2;
    ret->key[size] = '\0';
    return s3_hex_decode(slice_of(text.data + 1, KEY_AT - 1), ret->listing, sizeof ret->listing) &&
           s3_hex_decode(digits, (uint8_t *)ret->key, size) && strlen(ret->key) == size &&
           utf8_is_valid(slice_str(ret->key));
}
