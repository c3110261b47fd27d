/* Builds substitute keys for entries whose own name is taken; see conflict_key_suffix.h. */
#include "rules/conflict_key_suffix.h"

#include "base/utf8.h"
#include "rules/key.h"

#include <stdio.h>

struct blob *key_with_suffix(struct slice key, const char *suffix)
{
    size_t size = strlen(suffix);
    assert(size < TOYSTORE_COMPONENT_SIZE_MAX / 2);
    size_t excess = max_size(key_name(key).size + size, TOYSTORE_COMPONENT_SIZE_MAX) -
                    TOYSTORE_COMPONENT_SIZE_MAX;
    size_t kept = key.size - excess;
    for (int i = 0; i < 3 && kept < key.size && utf8_is_continuation(key.data[kept]); i++)
        kept--; /* do not cut a UTF-8 character */
    struct buf out = {0};
    buf_append(&out, key.data, kept);
    buf_append(&out, suffix, size);
    return buf_take(&out);
}

struct blob *key_restored(struct slice key, uint64_t number)
{
    char suffix[32];
    snprintf(suffix, sizeof suffix, ".restored-%llx", (unsigned long long)number);
    return key_with_suffix(key, suffix);
}
