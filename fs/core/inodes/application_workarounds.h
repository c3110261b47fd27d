/* application_workarounds: all code that recognizes a particular application by its behaviour.
 *
 * - Shells. bash, dash and awk ignore the result of close, so a redirection's small writes are
 *   published before they return. A shell's dup2 and close give a FLUSH before the first WRITE.
 *   After such a FLUSH, any of these signs makes the handle a redirection:
 *
 *     The opener has closed the copy, and writes.               echo > f
 *     The file is the writer's standard output or error.        { ls; } > f
 *     The writer's program has another name than the opener's.  cmd 7> f
 *
 *   A close by a child alone is no sign, because every child closes its inherited descriptors at
 *   exec or exit. But if the writer cannot be inspected, as outside the mount's PID namespace, any
 *   close before the first write counts, because a missed redirection would hide a write error.
 * - SQLite and LMDB. Their processes share memory by mapping a file, which cannot work between
 *   mounts. Only one mount at a time may lock such a file.
 * - NFS servers. They acknowledge a truncation or a change of attributes as stable, so it is
 *   published before it returns. After a crash, a client repeats only its writes, and would keep
 *   the old end of the file. An NFSv3 server also never learns of a close. */
#ifndef TOYSTORE_FS_CORE_INODES_APPLICATION_WORKAROUNDS_H
#define TOYSTORE_FS_CORE_INODES_APPLICATION_WORKAROUNDS_H

#include "fs/core/inodes/inode.h"

/* Records a FLUSH by `thread` (0: unknown). Returns true if the FLUSH must not publish, because the
 * first write of a shell redirection (`> file`) may be about to follow. */
bool compat_note_flush(struct handle *handle, uint32_t thread);
/* Records a write by `thread` (0: unknown), and decides again whether the handle is a shell
 * redirection. Call it before handle->written is set. */
void compat_note_write(struct handle *handle, uint32_t thread, uint64_t offset, size_t size);
/* Returns true if the writer may never see the result of a close by `thread` (0: unknown): the
 * handle is a shell redirection, or the thread is exiting or belongs to another process. */
bool compat_close_is_unchecked(const struct handle *handle, uint32_t thread);
/* Returns true for a small write through a shell redirection, which returns only once it is
 * published. */
bool compat_write_is_awaited(const struct handle *handle, uint64_t offset, size_t size);
/* Returns true if the mount is exported, and `thread` is an NFS server's or cannot be inspected. */
bool compat_is_nfs_server(const struct fs *fs, uint32_t thread);
/* Returns true if the mount is exported, and `thread` is known to be the kernel's NFS server. That
 * server creates every file with a lookup and a mknod, and passes EEXIST on even to an open without
 * O_EXCL. After EAGAIN its client repeats the open. */
bool compat_is_kernel_nfs_server(const struct fs *fs, uint32_t thread);
/* Returns true for the key of SQLite's shared-memory file, NAME-shm. */
bool compat_is_sqlite_shm(struct slice key);
/* Sets inode->has_mutexes if bytes that were read or written show an LMDB lock file. */
void compat_detect_lmdb(struct inode *inode, uint64_t offset, struct slice bytes);

#endif
