/* The receiver's own files about a directory. They are kept in a hidden directory of the cluster,
 * so they are in no cut, and a receiver on any machine finds them. */
#ifndef TOYSTORE_FS_MIRROR_RECEIVE_NOTES_H
#define TOYSTORE_FS_MIRROR_RECEIVE_NOTES_H

#include "base/blob.h"
#include "client/overlay/names.h"
#include "mirror/run.h"
#include "tree/scratch_buf.h"

/* Returns the contents of a note, or NULL if there is none. */
struct blob *note_read(const struct run *run, const char *kind);
/* Both are atomic and durable. */
void note_write(const struct run *run, const char *kind, struct slice bytes);
void note_remove(const struct run *run, const char *kind);

/* The same for notes that grow with the tree. The first returns false and leaves *ret empty if
 * there is none; the caller frees it otherwise. The second frees `bytes`. */
bool note_read_long(const struct run *run, const char *kind, struct scratch_buf *ret);
void note_write_long(const struct run *run, const char *kind, struct scratch_buf *bytes);

#endif
