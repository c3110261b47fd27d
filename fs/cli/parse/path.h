/* The syntax of path arguments. Pure; local_path.h and path_argument.h add what needs the system.
 */
#ifndef TOYSTORE_CLI_PARSE_PATH_H
#define TOYSTORE_CLI_PARSE_PATH_H

#include "base/base.h"

enum path_form {
    PATH_BARE,     /* docs/a: always a key */
    PATH_ABSOLUTE, /* /docs/a: a file in a local mount if it leads into one, otherwise a key */
    PATH_RELATIVE  /* ./a, ../a, . or ..: only valid if it leads into a local mount */
};

enum path_form path_form_of(const char *text);
/* Returns the next component and advances *rest past it. It is empty at the end of the path. */
struct slice path_next(const char **rest);
/* Turns a path into a key by dropping leading, trailing and doubled slashes; the root becomes "".
 * Returns NULL and a malloc()ed *ret_key. For ".", ".." or too long a name, returns a static text
 * with the cause and the remedy. */
const char *path_normalize(const char *text, char **ret_key);
/* If the normalized key is .toystore/at/NAME[/REST], changes it to REST and returns NAME,
 * malloc()ed. Otherwise returns NULL. */
char *path_take_snapshot(char *key);

#endif
