/* Checks that a new entry's parent directory still exists, and cancels its rmdir; see
 * parent_dir_check.h. */
#include "rules/parent_dir_check.h"

#include "rules/directory_delegation.h"
#include "rules/rename_intent.h"

enum parent_verdict parent_judge(const struct toystore_result *read,
                                 const struct toystore_op *expected)
{
    if (read->status != TOYSTORE_OK)
        return read->status == TOYSTORE_NOT_FOUND ? PARENT_GONE : PARENT_UNKNOWN;
    const struct toystore_version *found = &read->versions[0];
    if (version_is_rename_intent(found)) /* which has a FILEID of its own */
        return PARENT_MOVING;
    if (expected != NULL && !same_op(found->attributes.file, *expected))
        return PARENT_REPLACED;
    return (found->attributes.flags & TOYSTORE_FLAG_CLOSING) ? PARENT_SEALED : PARENT_PRESENT;
}

/* The put names no prefix, so the replicas keep the stored one (judge.c). The caller therefore need
 * not have read the directory's value. */
struct toystore_request parent_unseal_request(struct slice key,
                                              const struct toystore_version *sealed)
{
    struct toystore_version version = {
        .kind = TOYSTORE_DIRECTORY, .attributes = sealed->attributes, .extra = sealed->extra};
    version.attributes.flags &= ~(uint32_t)(TOYSTORE_FLAG_CLOSING | TOYSTORE_FLAG_APART |
                                            TOYSTORE_FLAG_PREFIX | TOYSTORE_FLAG_MOVING);
    return put_of_version(key, &version, &sealed->op);
}
