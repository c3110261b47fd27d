/* Compares the contents of files without reading their chunks. */
#ifndef TOYSTORE_FS_TRANSFER_VFS_FINGERPRINT_H
#define TOYSTORE_FS_TRANSFER_VFS_FINGERPRINT_H

#include "base/hash.h"
#include "vfs/vfs.h"

/* Returns a fingerprint of the regular file that a successful vfs_inspect() has found. Files with
 * equal fingerprints have equal contents, and a change of attributes or names keeps the
 * fingerprint. Equal files over VFS_SMALL_MAX bytes may differ in it if they were written apart. */
struct hash128 vfs_fingerprint(const struct vfs_result *inspected);

struct file_record;
/* Returns the fingerprint of a file of `size` bytes from its file record. It is comparable with
 * those of other records, and for a file over VFS_SMALL_MAX bytes with vfs_fingerprint(). */
struct hash128 vfs_fingerprint_record(const struct file_record *record, uint64_t size);

#endif
