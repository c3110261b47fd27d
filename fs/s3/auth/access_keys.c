/* The stored record of S3 access keys is a sequence of texts, each followed by a NUL: the format
 * "1", and then for every key its name, ID, secret, directory, "r" or "w", and its time of creation
 * in decimal. */
#include "s3/auth/access_keys.h"

#include "rules/credential_access_scope.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define FORMAT     "1"
#define DIGITS     "0123456789"
#define NAME_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ" DIGITS "._-@"

static bool consists_of(const char *text, const char *bytes, size_t least, size_t most)
{
    size_t size = strlen(text);
    return size >= least && size <= most && strspn(text, bytes) == size;
}

static bool is_directory(const char *below)
{
    struct buf name = {0};
    bool valid = access_scope_format(false, slice_str(below), &name);
    buf_free(&name);
    return valid;
}

const char *s3_access_key_check(const struct s3_access_key *key)
{
    if (!consists_of(key->name, NAME_BYTES, 1, 64) || key->name[0] == '-')
        return "a name has 1 to 64 letters, digits and ._-@, and does not start with -";
    if (!consists_of(key->id, NAME_BYTES, 3, 128))
        return "an access key has 3 to 128 letters, digits and ._-@";
    if (!consists_of(key->secret, NAME_BYTES "!\"#$%&'()*+,/:;<=>?[\\]^`{|}~", 8, 128))
        return "a secret key has 8 to 128 printable ASCII characters other than space";
    if (!is_directory(key->below))
        return "--below takes a directory of the store, with a path of at most 1000 bytes";
    return NULL;
}

/* Returns the NUL-terminated string at *at and advances *at past it, or returns NULL at `end`. The
 * last byte before `end` must be a NUL. */
static const char *next_text(const char **at, const char *end)
{
    const char *text = *at;
    if (text == end)
        return NULL;
    *at += strlen(text) + 1;
    return text;
}

static bool decode_key(const char **at, const char *end, struct s3_access_key *ret)
{
    const char *texts[6];
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++)
        if ((texts[i] = next_text(at, end)) == NULL)
            return false;
    if (!consists_of(texts[4], "rw", 1, 1) || !consists_of(texts[5], DIGITS, 1, 11))
        return false;
    *ret = (struct s3_access_key){.name = texts[0],
                                  .id = texts[1],
                                  .secret = texts[2],
                                  .below = texts[3],
                                  .read_only = texts[4][0] == 'r',
                                  .created_s = strtoll(texts[5], NULL, 10)};
    return s3_access_key_check(ret) == NULL;
}

bool s3_access_keys_decode(struct slice value, struct s3_access_keys *ret)
{
    *ret =
        (struct s3_access_keys){.items = base_alloc((S3_ACCESS_KEYS_MAX + 1) * sizeof *ret->items),
                                .text = base_string(value)};
    if (value.size == 0)
        return true;
    if (value.data[value.size - 1] != '\0' || strcmp(ret->text, FORMAT) != 0)
        return false;
    const char *at = ret->text + sizeof FORMAT, *end = ret->text + value.size;
    size_t count = 0;
    for (; at != end; count++)
        if (count == S3_ACCESS_KEYS_MAX || !decode_key(&at, end, &ret->items[count]))
            return false;
    ret->count = count;
    return true;
}

void s3_access_keys_encode(const struct s3_access_keys *keys, struct buf *out)
{
    buf_append(out, FORMAT, sizeof FORMAT);
    for (size_t i = 0; i < keys->count; i++) {
        const struct s3_access_key *key = &keys->items[i];
        char created[24];
        snprintf(created, sizeof created, "%" PRId64, key->created_s > 0 ? key->created_s : 0);
        const char *texts[] = {
            key->name, key->id, key->secret, key->below, key->read_only ? "r" : "w", created};
        for (size_t n = 0; n < ARRAY_COUNT(texts); n++)
            buf_append(out, texts[n], strlen(texts[n]) + 1);
    }
}

const struct s3_access_key *s3_access_keys_find(const struct s3_access_keys *keys, const char *id)
{
    for (size_t i = 0; i < keys->count; i++)
        if (strcmp(keys->items[i].id, id) == 0)
            return &keys->items[i];
    return NULL;
}

void s3_access_keys_free(struct s3_access_keys *keys)
{
    free(keys->items);
    free(keys->text);
    *keys = (struct s3_access_keys){0};
}
