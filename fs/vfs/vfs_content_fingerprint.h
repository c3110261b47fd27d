/* Compares the contents of files without reading their chunks. */
#ifndef TOYSTORE_FS_VFS_VFS_CONTENT_FINGERPRINT_H
#define TOYSTORE_FS_VFS_VFS_CONTENT_FINGERPRINT_H

#include "base/hash.h"
#include "vfs/vfs.h"

/* Returns a fingerprint of the regular file that a successful vfs_inspect() has found. Files with
 * equal fingerprints have equal contents, and a change of attributes or names keeps the
 * fingerprint. Equal files over VFS_SMALL_MAX bytes may differ in it if they were written apart. */
struct hash128 vfs_fingerprint(const struct vfs_result *inspected);

/* Returns a change-detection hash (stamp) of the regular file that a successful vfs_inspect() has
 * found. It changes with every write and with the mtime. Unlike the fingerprint, it survives
 * compaction and a change of the storage class. It is equal for two files only if one is a copy
 * marked with vfs_set_origin(). While a member is older than protocol version 7, it is the stamp
 * that such a member computes, which changes with any change of the file. */
struct hash128 vfs_content_stamp(const struct vfs_result *inspected);

/* The *origin* of a file names the write that made its contents. A copy that takes it over has the
 * same stamp, until either file is written. 0: none. */

/* Returns the id of the write that made the contents (the origin) of a file that is open for
 * reading. It is 0 for a file of up to VFS_SMALL_MAX bytes, and before protocol version 7. */
uint64_t vfs_origin(const struct vfs_file *file);
/* Marks `file` as a copy for vfs_content_stamp(): vfs_commit() stores `origin`, the id of the write
 * that made another file's contents (vfs_origin()). The caller guarantees that both files have the
 * same contents. */
void vfs_set_origin(struct vfs_file *file, uint64_t origin);

struct file_record;
/* Returns the fingerprint of a file of `size` bytes from its file record. It is comparable with
 * those of other records, and for a file over VFS_SMALL_MAX bytes with vfs_fingerprint(). */
struct hash128 vfs_fingerprint_record(const struct file_record *record, uint64_t size);

#endif
