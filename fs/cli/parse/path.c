/* The syntax of path arguments. "." and ".." are refused rather than simplified, because only a
 * walk can tell what they mean after a symbolic link. */
#include "cli/parse/path.h"

#include <stdlib.h>
#include <toystore/toystore.h>

static bool is_dots(struct slice name)
{
    return slice_equal(name, slice_str(".")) || slice_equal(name, slice_str(".."));
}

struct slice path_next(const char **rest)
{
    const char *start = *rest + strspn(*rest, "/");
    *rest = start + strcspn(start, "/");
    return slice_of(start, (size_t)(*rest - start));
}

enum path_form path_form_of(const char *text)
{
    if (text[0] == '/')
        return PATH_ABSOLUTE;
    return is_dots(path_next(&text)) ? PATH_RELATIVE : PATH_BARE;
}

const char *path_normalize(const char *text, char **ret_key)
{
    char *key = base_alloc(strlen(text) + 1), *end = key;
    for (struct slice name; (name = path_next(&text)).size > 0;) {
        if (is_dots(name) || name.size > TOYSTORE_COMPONENT_SIZE_MAX) {
            free(key);
            return is_dots(name) ? "a key cannot contain . or ..; write it from the root of the "
                                   "store, such as docs/a"
                                 : "a name can have at most 255 bytes";
        }
        if (end != key)
            *end++ = '/';
        end = mempcpy(end, name.data, name.size);
    }
    *ret_key = key;
    return NULL;
}

char *path_take_snapshot(char *key)
{
    static const char snapshots[] = ".toystore/at/";
    if (strncmp(key, snapshots, strlen(snapshots)) != 0)
        return NULL;
    const char *rest = key + strlen(snapshots);
    char *name = base_string(path_next(&rest));
    rest += *rest == '/';
    memmove(key, rest, strlen(rest) + 1);
    return name;
}
