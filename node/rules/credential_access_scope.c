/* Formats, parses and checks the scopes of restricted credentials; see credential_access_scope.h.
 */
#include "rules/credential_access_scope.h"

#include "rules/key.h"

static bool is_plain(uint8_t byte)
{
    return byte > ' ' && byte < 0x7f && byte != ':' && byte != '%';
}

/* Whether the key is a valid, unreserved path that is short enough for a scope. */
static bool is_user_key(struct slice key)
{
    char error[160];
    return key.size <= ACCESS_SCOPE_KEY_MAX && key_check(key, error, sizeof error) == TOYSTORE_OK &&
           !key_is_reserved(key);
}

bool access_scope_format(bool writes, struct slice below, struct buf *ret)
{
    static const char digits[] = "0123456789ABCDEF";
    if (!is_user_key(below) || (writes && below.size == 0))
        return false;
    buf_append(ret, writes ? "w/" : "r/", 2);
    for (size_t i = 0; i < below.size; i++) {
        uint8_t byte = below.data[i];
        const char code[] = {'%', digits[byte >> 4], digits[byte & 15]};
        if (is_plain(byte))
            buf_append(ret, &byte, 1);
        else
            buf_append(ret, code, sizeof code);
    }
    return true;
}

static int digit(uint8_t byte)
{
    if (byte >= '0' && byte <= '9')
        return byte - '0';
    return byte >= 'A' && byte <= 'F' ? byte - 'A' + 10 : -1;
}

bool access_scope_parse(struct slice name, struct access_scope *ret)
{
    *ret = (struct access_scope){.writes = false};
    if (name.size < 2 || name.size > ACCESS_SCOPE_NAME_MAX || name.data[1] != '/' ||
        (name.data[0] != 'r' && name.data[0] != 'w'))
        return false;
    ret->writes = name.data[0] == 'w';
    for (size_t at = 2; at < name.size; at++) {
        uint8_t byte = name.data[at];
        if (byte == '%') {
            int high = name.size - at > 2 ? digit(name.data[at + 1]) : -1;
            int low = name.size - at > 2 ? digit(name.data[at + 2]) : -1;
            if (high < 0 || low < 0)
                return false;
            byte = (uint8_t)(high << 4 | low);
            at += 2;
        }
        if (ret->size == ACCESS_SCOPE_KEY_MAX)
            return false;
        ret->below[ret->size++] = byte;
    }
    return is_user_key(slice_of(ret->below, ret->size)) && (ret->size != 0 || !ret->writes);
}

/* Returns true if the scope permits reading the key or, with `writes`, changing it. Invalid keys,
 * such as those with `..`, are denied, although every entry point rejects them too. */
bool access_scope_allows(const struct access_scope *right, bool writes, struct slice key)
{
    char error[160];
    if ((writes && !right->writes) || key_check(key, error, sizeof error) != TOYSTORE_OK ||
        key_is_reserved(key) || key.size < right->size ||
        (right->size != 0 && memcmp(key.data, right->below, right->size) != 0))
        return false;
    bool itself = key.size == right->size;
    return itself ? !writes : right->size == 0 || key.data[right->size] == '/';
}
