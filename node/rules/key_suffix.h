/* Names for what cannot have its own name, such as NAME.conflict-... and NAME.restored-... */
#ifndef TOYSTORE_RULES_KEY_SUFFIX_H
#define TOYSTORE_RULES_KEY_SUFFIX_H

#include "base/base.h"

/* Returns `key` followed by `suffix`. The last component is shortened if it would be too long. */
struct blob *key_with_suffix(struct slice key, const char *suffix);
/* Returns the key of a recreated directory whose last name, `key`, is taken (PROTOCOL 11). */
struct blob *key_restored(struct slice key, uint64_t number);

#endif
