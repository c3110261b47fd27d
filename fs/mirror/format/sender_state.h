/* The contents of the sender's state file. Pure.
 *
 * The file says which of the directory's mirrors a run continues. What has been confirmed is in the
 * names of the snapshots (vfs/mirror_snapshot_name.h), so a lost state file loses nothing. */
#ifndef TOYSTORE_FS_MIRROR_FORMAT_SENDER_STATE_H
#define TOYSTORE_FS_MIRROR_FORMAT_SENDER_STATE_H

#include "base/buf.h"

#include <toystore/toystore.h>

enum { STATE_SIZE_MAX = TOYSTORE_KEY_SIZE_MAX + 200 };

struct state {
    uint32_t mirror;
    /* The id of a sent snapshot (0: none), and the digest of its files' versions, which saves
     * reading that snapshot if nothing has changed. Until a snapshot is sent, `digest` identifies
     * the first run's source cluster and directory (source_digest()). */
    uint32_t cut;
    uint64_t digest;
    char directory[TOYSTORE_KEY_SIZE_MAX + 1];
};

/* Appends the text of the sender's state file. Its size depends only on state->directory. */
void state_encode(const struct state *state, struct buf *out);
/* Decodes a state file. Returns false unless `bytes` are exactly as state_encode() writes them. */
bool state_decode(struct slice bytes, struct state *ret);

#endif
