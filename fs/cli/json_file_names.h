/* Stores file names in jansson's JSON values, in the format that base/json.h writes. A name that is
 * not UTF-8 is escaped, and the key with the suffix "_hex" has its bytes. */
#ifndef TOYSTORE_FS_CLI_JSON_FILE_NAMES_H
#define TOYSTORE_FS_CLI_JSON_FILE_NAMES_H

#include "base/base.h"

struct json_t;

/* Sets `key` of `object` to the file name `name`. A name that is not UTF-8 is escaped, and its
 * bytes go under KEY_hex, as with json_bytes(). */
void json_names_set(struct json_t *object, const char *key, struct slice name);
/* Sets `key` of `object` to an array of file names, which need not be UTF-8, like json_names(). */
void json_names_set_array(struct json_t *object, const char *key, const struct slice *names,
                          size_t count);
/* Returns the raw bytes of the file name under `key`, or an empty slice if there is none. They end
 * with a NUL, and are a temporary string (name_quoting.h) that does not outlive `object`. */
struct slice json_names_get(const struct json_t *object, const char *key);
/* Prints `value` as JSON and a newline to standard output, without terminal control characters.
 * `flags` are those of json_dumps(). */
void json_names_print(const struct json_t *value, size_t flags);

#endif
