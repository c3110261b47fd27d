/* compat: all code that recognizes a particular application by its behaviour.
 *
 * - Shells. bash, dash and awk ignore the result of close, so a redirection's small writes are
 *   published before they return. The shell's dup2 and close give a FLUSH before the first WRITE.
 * - SQLite and LMDB. Their processes share memory by mapping a file, which cannot work between
 *   mounts. Only one mount at a time may lock such a file. */
#ifndef TOYSTORE_FS_INODES_COMPAT_H
#define TOYSTORE_FS_INODES_COMPAT_H

#include "fs/core/inodes/inode.h"

/* Records a FLUSH, which marks a handle that has not written as a shell redirection. Returns true
 * if the FLUSH must not publish, because the redirection's first write is about to follow. */
bool compat_note_flush(struct handle *handle);
/* Returns true if this write is a small redirection, which returns only once it is published. */
bool compat_write_is_awaited(const struct handle *handle, uint64_t offset, size_t size);
/* Returns true for the key of SQLite's shared-memory file, NAME-shm. */
bool compat_is_sqlite_shm(struct slice key);
/* Sets inode->has_mutexes if bytes that were read or written show an LMDB lock file. */
void compat_detect_lmdb(struct inode *inode, uint64_t offset, struct slice bytes);

#endif
