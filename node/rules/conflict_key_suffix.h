/* conflict_key_suffix: builds substitute keys, such as NAME.conflict-... and NAME.restored-..., for
 * entries whose own name is taken. */
#ifndef TOYSTORE_RULES_CONFLICT_KEY_SUFFIX_H
#define TOYSTORE_RULES_CONFLICT_KEY_SUFFIX_H

#include "base/base.h"

/* Returns `key` followed by `suffix`. The last component is shortened if it would be too long. */
struct blob *key_with_suffix(struct slice key, const char *suffix);
/* Returns KEY.restored-NUMBER, the key for a recreated directory whose former name, `key`, is taken
 * (protocol/directory-rename.md#removed-parents). */
struct blob *key_restored(struct slice key, uint64_t number);

#endif
