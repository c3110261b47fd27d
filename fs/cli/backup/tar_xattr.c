/* archived: see tar_xattr.h.
 *
 * libarchive's own programs, and toystore before it had pax.h, write each attribute twice: as
 * SCHILY.xattr.NAME and as LIBARCHIVE.xattr.NAME, both with %XX for all odd bytes. libarchive
 * decodes the second name when it reads. GNU tar writes the first alone, and escapes only "%" and
 * "=".
 *
 * Enters from restore.c; leaves to acl_text.h. */
#include "cli/backup/tar_xattr.h"

#include "cli/backup/acl_text.h"

#include "store/acl.h"

#include <archive_entry.h>
#include <stdlib.h>

struct xattr {
    const char *name;
    struct slice value;
};

static int digit_of(char c)
{
    static const char digits[] = "0123456789abcdef";
    const char *at = c ? strchr(digits, c >= 'A' && c <= 'F' ? c - 'A' + 'a' : c) : NULL;
    return at ? (int)(at - digits) : -1;
}

/* A string, to be freed. `all`: each %XX, else those that GNU tar writes. */
static char *unescape(const char *name, bool all)
{
    char *copy = base_string(slice_str(name));
    uint8_t *to = (uint8_t *)copy;
    for (const char *at = name; *at; at++, to++) {
        int high = *at == '%' ? digit_of(at[1]) : -1, low = high >= 0 ? digit_of(at[2]) : -1;
        int c = low >= 0 ? 16 * high + low : 0;
        bool escaped = all ? c > 0 : c == '%' || c == '=';
        *to = escaped ? (uint8_t)c : (uint8_t)*at;
        at += escaped ? 2 : 0;
    }
    *to = '\0';
    return copy;
}

static bool decodes_to(const char *name, const char *wanted)
{
    char *decoded = unescape(name, true);
    bool same = strcmp(decoded, wanted) == 0;
    free(decoded);
    return same;
}

/* The decoded one of two that are the same attribute; NULL: they are not. */
static const char *name_of_pair(const struct xattr *a, const struct xattr *b)
{
    if (!slice_equal(a->value, b->value))
        return NULL;
    return decodes_to(a->name, b->name) ? b->name : decodes_to(b->name, a->name) ? a->name : NULL;
}

static bool all_twice(const struct xattr *xattrs, size_t count)
{
    bool twice = count % 2 == 0;
    for (size_t i = 0; twice && i < count; i += 2)
        twice = name_of_pair(&xattrs[i], &xattrs[i + 1]) != NULL;
    return twice;
}

/* GNU tar writes a list as text, and with all attributes also as the kernel has it. */
static int set_acl(struct archive_entry *entry, const char *name,
                   int (*set)(void *arg, const char *name, struct slice value), void *arg)
{
    struct buf acl = {0};
    int error = acl_of_entry(entry, name, &acl);
    if (error == 0 && acl.size > 0)
        error = set(arg, name, buf_slice(&acl));
    buf_free(&acl);
    return error;
}

int archived_xattrs(struct archive_entry *entry,
                    int (*set)(void *arg, const char *name, struct slice value), void *arg)
{
    size_t count = (size_t)archive_entry_xattr_reset(entry);
    struct xattr *xattrs = base_alloc((count + 1) * sizeof *xattrs);
    const void *value;
    bool access = false, inherited = false;
    int error = 0;
    for (size_t i = 0; i < count; i++) {
        archive_entry_xattr_next(entry, &xattrs[i].name, &value, &xattrs[i].value.size);
        xattrs[i].value.data = value;
    }
    bool twice = all_twice(xattrs, count);
    for (size_t i = 0; error == 0 && i < count; i += twice ? 2 : 1) {
        char *name = twice ? base_string(slice_str(name_of_pair(&xattrs[i], &xattrs[i + 1])))
                           : unescape(xattrs[i].name, false);
        access |= strcmp(name, ACL_ACCESS) == 0;
        inherited |= acl_is_default(name);
        error = set(arg, name, xattrs[i].value);
        free(name);
    }
    free(xattrs);
    if (error == 0 && !access)
        error = set_acl(entry, ACL_ACCESS, set, arg);
    if (error == 0 && !inherited)
        error = set_acl(entry, ACL_DEFAULT, set, arg);
    return error;
}
