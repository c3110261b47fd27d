/* directory_delegation: the file layer's part in -o delegate. The node holds the delegations and
 * their backlog (protocol/delegations.md#guarantees), and the file layer only marks its requests
 * and asks about lost races. */
#ifndef TOYSTORE_FS_CORE_STORE_DIRECTORY_DELEGATION_H
#define TOYSTORE_FS_CORE_STORE_DIRECTORY_DELEGATION_H

#include "fs/core/store/fs_priv.h"

#include "rules/directory_delegation.h"

/* Returns true if the node may answer this file system's requests from a delegation. */
static inline bool fs_delegates(const struct fs *fs)
{
    return fs->config.delegates && !fs->config.is_snapshot && fs_allows(fs, PROTOCOL_DELEGATIONS);
}

/* Queries the node's directory delegations with a get of a KEY_DELEGATION_ key, for `file` if that
 * is not NULL. fs_delegates() must be true. */
static inline void delegation_get(struct fs *fs, const char *key, const struct toystore_op *file,
                                  toystore_done_fn *done, void *arg)
{
    struct toystore_request request = {.type = TOYSTORE_GET, .key = bytes_of(slice_str(key))};
    if (file != NULL)
        request.attributes.file = *file;
    fs_submit(fs, &request, done, arg);
}

/* Queries whether `file`, created at `key` under a delegation, has lost a race with another mount's
 * change (KEY_DELEGATION_LOST). fs_delegates() must be true. */
static inline void delegation_get_lost(struct fs *fs, struct toystore_op file, struct slice key,
                                       toystore_done_fn *done, void *arg)
{
    struct toystore_request request = {.type = TOYSTORE_GET,
                                       .key = bytes_of(slice_str(KEY_DELEGATION_LOST)),
                                       .attributes.file = file,
                                       .value = bytes_of(key)};
    fs_submit(fs, &request, done, arg);
}

#endif
