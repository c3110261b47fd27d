/* Validates bucket names and object keys, and encodes and decodes S3's texts; see
 * name_validation.h. */
#include "s3/name_validation.h"

#include "base/utf8.h"
#include "vfs/mirror_snapshot_name.h"

#include <toystore/toystore.h>

#include <openssl/evp.h>
#include <time.h>

/* ---- buckets and keys ---- */

bool s3_is_bucket_name(const char *name)
{
    struct slice text = slice_str(name);
    return text.size > 0 && text.size <= TOYSTORE_COMPONENT_SIZE_MAX && name[0] != '.' &&
           strchr(name, '/') == NULL && utf8_is_valid(text) && strcmp(name, "lost+found") != 0;
}

bool s3_is_reserved_name(struct slice name)
{
    size_t size = strlen(MIRROR_STAGING_PREFIX);
    uint8_t mirror[MIRROR_STAGING_DIGITS / 2];
    if (slice_equal(name, slice_str(S3_STAND_IN_NAME)))
        return true;
    return name.size > size && memcmp(name.data, MIRROR_STAGING_PREFIX, size) == 0 &&
           s3_hex_decode(slice_of(name.data + size, name.size - size), mirror, sizeof mirror);
}

enum s3_error s3_key_check(const char **key)
{
    *key += strspn(*key, "/");
    struct slice text = slice_str(*key);
    if (text.size > S3_KEY_MAX)
        return S3_KEY_TOO_LONG;
    if (!utf8_is_valid(text))
        return S3_INVALID_URI;
    const char *name = *key;
    do {
        size_t length = strcspn(name, "/");
        if (length <= 2 && strspn(name, ".") == length) /* "", "." or ".." */
            return S3_INVALID_KEY;
        if (length > TOYSTORE_COMPONENT_SIZE_MAX)
            return S3_KEY_TOO_LONG;
        if (s3_is_reserved_name(slice_of(name, length)))
            return S3_RESERVED_KEY;
        name += length + (name[length] == '/');
    } while (*name);
    return S3_OK;
}

/* ---- encodings ---- */

static bool is_alphanumeric(uint8_t byte)
{
    return (byte >= '0' && byte <= '9') || (byte >= 'a' && byte <= 'z') ||
           (byte >= 'A' && byte <= 'Z');
}

void s3_url_encode(struct slice text, bool keep_slashes, struct buf *out)
{
    static const char digits[] = "0123456789ABCDEF";
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        const char escape[] = {'%', digits[byte >> 4], digits[byte & 15]};
        if (is_alphanumeric(byte) || byte == '-' || byte == '.' || byte == '_' || byte == '~' ||
            (byte == '/' && keep_slashes))
            buf_append(out, &byte, 1);
        else
            buf_append(out, escape, sizeof escape);
    }
}

void s3_hex_encode(struct slice bytes, char *ret)
{
    static const char digits[] = "0123456789abcdef";
    for (size_t i = 0; i < bytes.size; i++) {
        *ret++ = digits[bytes.data[i] >> 4];
        *ret++ = digits[bytes.data[i] & 15];
    }
    *ret = '\0';
}

bool s3_hex_decode(struct slice text, uint8_t *ret, size_t size)
{
    if (text.size != 2 * size)
        return false;
    for (size_t i = 0; i < size; i++) {
        int high = hex_value_any_case(text.data[2 * i]),
            low = hex_value_any_case(text.data[2 * i + 1]);
        if (high < 0 || low < 0)
            return false;
        ret[i] = (uint8_t)(high << 4 | low);
    }
    return true;
}

void s3_base64_encode(struct slice bytes, struct buf *out)
{
    assert(bytes.size <= INT32_MAX / 2);
    buf_reserve(out, (bytes.size + 2) / 3 * 4 + 1); /* OpenSSL adds a NUL */
    out->size += (size_t)EVP_EncodeBlock(out->blob->data + out->size, bytes.data, (int)bytes.size);
}

bool s3_base64_decode(struct slice text, struct buf *out)
{
    size_t padding = 0;
    if (text.size % 4 != 0 || text.size > INT32_MAX)
        return false;
    if (text.size == 0)
        return true;
    while (padding < 2 && text.data[text.size - 1 - padding] == '=')
        padding++;
    for (size_t i = 0; i < text.size - padding; i++)
        if (!is_alphanumeric(text.data[i]) && text.data[i] != '+' && text.data[i] != '/')
            return false;
    buf_reserve(out, text.size / 4 * 3);
    if (EVP_DecodeBlock(out->blob->data + out->size, text.data, (int)text.size) < 0)
        return false;
    out->size += text.size / 4 * 3 - padding;
    return true;
}

/* ---- times ---- */

/* Parses the start of `text` by `pattern` into year, month, day, hour, minute and second. In
 * `pattern`, each of the letters a to f stands for a digit of one of the six `numbers`. Returns the
 * length of the pattern, or 0 if `text` does not start with it. */
static size_t match_time(struct slice text, const char *pattern, int numbers[6])
{
    size_t length = strlen(pattern);
    memset(numbers, 0, 6 * sizeof *numbers);
    if (text.size < length)
        return 0;
    for (size_t i = 0; i < length; i++) {
        uint8_t byte = text.data[i];
        bool wants_digit = pattern[i] >= 'a' && pattern[i] <= 'f';
        if (wants_digit ? byte < '0' || byte > '9' : byte != (uint8_t)pattern[i])
            return 0;
        if (wants_digit)
            numbers[pattern[i] - 'a'] = numbers[pattern[i] - 'a'] * 10 + byte - '0';
    }
    return length;
}

bool s3_time_parse(struct slice text, int64_t *ret_seconds)
{
    int numbers[6];
    size_t at = match_time(text, "aaaabbccTddeeff", numbers);
    if (at == 0)
        at = match_time(text, "aaaa-bb-ccTdd:ee:ff", numbers);
    if (at == 0)
        return false;
    if (at < text.size && text.data[at] == '.')
        for (at++; at < text.size && text.data[at] >= '0' && text.data[at] <= '9';)
            at++;
    if (at + 1 != text.size || text.data[at] != 'Z')
        return false;
    struct tm time = {.tm_year = numbers[0] - 1900,
                      .tm_mon = numbers[1] - 1,
                      .tm_mday = numbers[2],
                      .tm_hour = numbers[3],
                      .tm_min = numbers[4],
                      .tm_sec = numbers[5]};
    *ret_seconds = timegm(&time); /* normalises fields that are out of range */
    return time.tm_mon == numbers[1] - 1 && time.tm_mday == numbers[2] &&
           time.tm_hour == numbers[3] && time.tm_min == numbers[4];
}
