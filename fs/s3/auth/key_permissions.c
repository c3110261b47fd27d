/* Encodes and decodes the permissions of an access key; see key_permissions.h. */
#include "s3/auth/key_permissions.h"

#include <stdio.h>
#include <stdlib.h>

#define EXTENDED ".upgrade-toystore/" /* no bucket's name starts with a dot */

enum { DECIMAL = 10 };

bool s3_directories_add(struct s3_directories *directories, struct slice path)
{
    size_t used = 0;
    assert(path.size > 0);
    S3_DIRECTORIES_EACH(each, directories)
    {
        used += strlen(each) + 1;
    }
    if (used + path.size + 2 > sizeof directories->text)
        return false;
    memcpy(directories->text + used, path.data, path.size);
    memset(directories->text + used + path.size, 0, 2);
    return true;
}

void s3_directories_format(const struct s3_directories *directories, struct buf *out)
{
    S3_DIRECTORIES_EACH(path, directories)
    {
        buf_append(out, ", ", path == directories->text ? 0 : 2);
        buf_append(out, path, strlen(path));
    }
}

const char *s3_grant_access(const struct s3_grant *grant)
{
    if (grant->read_only)
        return "read-only";
    return grant->append_only ? "append-only" : "read-write";
}

/* ---- encoding ---- */

static void encode_directories(char role, const struct s3_directories *directories, struct buf *out)
{
    S3_DIRECTORIES_EACH(path, directories)
    {
        char label[sizeof "/b4294967295/"];
        unsigned components = 1;
        for (const char *at = path; *at; at++)
            components += *at == '/';
        snprintf(label, sizeof label, "/%c%u/", role, components);
        buf_append(out, label, strlen(label));
        buf_append(out, path, strlen(path));
    }
}

bool s3_grant_is_extended(const char *below)
{
    return strncmp(below, EXTENDED, strlen(EXTENDED)) == 0;
}

static bool are_valid(const struct s3_directories *directories)
{
    struct buf name = {0};
    bool valid = true;
    S3_DIRECTORIES_EACH(path, directories)
    {
        valid = valid && access_scope_format(false, slice_str(path), &name) &&
                !s3_grant_is_extended(path);
    }
    buf_free(&name);
    return valid;
}

const char *s3_grant_encode(const struct s3_grant *grant, struct buf *out, bool *ret_read_only)
{
    const char *first = grant->below.text;
    bool several = first[0] != '\0' && first[strlen(first) + 1] != '\0';
    size_t start = out->size;
    if (grant->read_only + grant->append_only + grant->bypass_governance > 1)
        return "give only one of --read-only, --append-only and --bypass-governance";
    if (grant->except.text[0] != '\0' && !grant->append_only)
        return "--except needs --append-only";
    if (!are_valid(&grant->below) || !are_valid(&grant->except))
        return "--below and --except take a directory of the store";
    if (!several && !grant->append_only && !grant->bypass_governance) {
        buf_append(out, first, strlen(first));
        *ret_read_only = grant->read_only;
        return NULL;
    }
    buf_append(out, EXTENDED, strlen(EXTENDED));
    buf_append(out, grant->read_only ? "r" : "w", 1);
    buf_append(out, "a", grant->append_only);
    buf_append(out, "g", grant->bypass_governance);
    encode_directories('b', &grant->below, out);
    encode_directories('e', &grant->except, out);
    *ret_read_only = true;
    return out->size - start <= ACCESS_SCOPE_KEY_MAX
               ? NULL
               : "the directories of one key can have about 900 bytes together; add a second key";
}

/* ---- decoding ---- */

/* Parses "/bN/" or "/eN/" and the N components behind it, and advances *at past them. */
static bool decode_directory(const char **at, struct s3_grant *grant)
{
    const char *label = *at;
    char *path;
    if (label[0] != '/' || (label[1] != 'b' && label[1] != 'e') || label[2] < '1' || label[2] > '9')
        return false;
    unsigned long components = strtoul(label + 2, &path, DECIMAL);
    const char *end = path;
    for (; components > 0; components--) {
        if (end[0] != '/' || end[1] == '\0')
            return false;
        end += 1 + strcspn(end + 1, "/");
    }
    *at = end;
    return s3_directories_add(label[1] == 'b' ? &grant->below : &grant->except,
                              slice_of(path + 1, (size_t)(end - path - 1)));
}

static bool take_flag(const char **at, char letter)
{
    bool present = **at == letter;
    *at += present;
    return present;
}

static bool decode_extended(const char *at, struct s3_grant *grant)
{
    grant->read_only = take_flag(&at, 'r');
    if (!grant->read_only && !take_flag(&at, 'w'))
        return false;
    grant->append_only = take_flag(&at, 'a');
    grant->bypass_governance = take_flag(&at, 'g');
    while (*at)
        if (!decode_directory(&at, grant))
            return false;
    return true;
}

void s3_grant_decode(const char *below, bool read_only, struct s3_grant *ret)
{
    *ret = (struct s3_grant){0};
    if (read_only && s3_grant_is_extended(below) && decode_extended(below + strlen(EXTENDED), ret))
        return;
    *ret = (struct s3_grant){.read_only = read_only};
    bool added = below[0] == '\0' || s3_directories_add(&ret->below, slice_str(below));
    assert(added);
}
