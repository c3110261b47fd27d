/* json_names: names in the JSON values of jansson, in the format that base/json.h writes. A name
 * that is not UTF-8 is escaped, and the key with the suffix "_hex" has its bytes. */
#ifndef TOYSTORE_CLI_JSON_NAMES_H
#define TOYSTORE_CLI_JSON_NAMES_H

#include "base/base.h"

struct json_t;

/* Sets `key` of `object` to `name`, like json_bytes(). */
void json_names_set(struct json_t *object, const char *key, struct slice name);
/* Sets `key` of `object` to an array of names, like json_names(). */
void json_names_set_array(struct json_t *object, const char *key, const struct slice *names,
                          size_t count);
/* Returns the bytes of the name under `key`, which are empty if there is none. They end with a NUL,
 * and last like the results of quote.h, but no longer than `object`. */
struct slice json_names_get(const struct json_t *object, const char *key);
/* Prints `value` and a newline to standard output, without a character that controls a terminal.
 * `flags` are those of json_dumps(). */
void json_names_print(const struct json_t *value, size_t flags);

#endif
