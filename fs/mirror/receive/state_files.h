/* *Notes* are the receiver's state files for a mirrored directory. They are in a hidden directory
 * of the cluster, outside the mirrored tree, so a receiver on any machine finds them. */
#ifndef TOYSTORE_FS_MIRROR_RECEIVE_STATE_FILES_H
#define TOYSTORE_FS_MIRROR_RECEIVE_STATE_FILES_H

#include "base/blob.h"
#include "client/overlay/mirror_state_names.h"
#include "mirror/run_context.h"
#include "tree/scratch_file_buffer.h"

/* Returns the contents of the mirror receiver's state file `kind`, or NULL if it is missing. */
struct blob *note_read(const struct run *run, const char *kind);
/* Replaces the mirror receiver's state file `kind` with `bytes`. Atomic and durable, as is
 * note_remove(). */
void note_write(const struct run *run, const char *kind, struct slice bytes);
void note_remove(const struct run *run, const char *kind);

/* Reads a large state file into *ret, which the caller frees. Returns false if it is missing. */
bool note_read_long(const struct run *run, const char *kind, struct scratch_buf *ret);
/* Like note_write(), but streams a large state file from `bytes`, and frees that buffer. */
void note_write_long(const struct run *run, const char *kind, struct scratch_buf *bytes);

#endif
