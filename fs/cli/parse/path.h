/* The syntax of path arguments. Pure; local_path.h and path_argument.h add what needs the system.
 */
#ifndef TOYSTORE_CLI_PARSE_PATH_H
#define TOYSTORE_CLI_PARSE_PATH_H

#include "base/base.h"

enum path_form {
    PATH_BARE,     /* a path like docs/a, which is always a key in the store */
    PATH_ABSOLUTE, /* a path like /docs/a: a local path if it leads into a mount, otherwise a key */
    PATH_RELATIVE  /* ./a, ../a, . or ..: only valid if it leads into a local mount */
};

enum path_form path_form_of(const char *text);
/* Returns the next component of the path *rest, and advances *rest past it. The result is empty at
 * the end of the path. */
struct slice path_next(const char **rest);
/* Turns a path into a key by dropping leading, trailing and doubled slashes; the root becomes "".
 * Returns NULL and a malloc()ed *ret_key. For ".", ".." or too long a name, returns a static text
 * with the cause and the remedy. */
const char *path_normalize(const char *text, char **ret_key);
/* Splits off a snapshot's name: if the normalized `key` is .toystore/at/NAME[/REST], changes it to
 * REST and returns NAME, malloc()ed. Otherwise returns NULL. */
char *path_take_snapshot(char *key);

#endif
