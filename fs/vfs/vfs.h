/* vfs: file access by path, for programs that have no kernel between them and the file layer.
 *
 * For a mount, the kernel walks paths, checks the kind of each component and keeps directories
 * referenced. This module does that work and then makes the same requests (requests/fs.h), so
 * setgid directories, default ACLs, quotas, hard links and the check of the parent after a create
 * are the mount's own code. It checks no permissions, and creates files as root with umask 022
 * unless that would give a user more access than their directory does
 * (inodes/parent_update_and_inherit.c).
 *
 * Everything runs on the face's thread. A call copies its arguments and calls `done` exactly once,
 * never before it returns. Any number of calls may be in progress: start several to hide round
 * trips. Calls on one vfs share open files, as the processes on one mount do, so a reader there
 * sees an uncommitted VFS_OVERWRITE. A server therefore gives each request its own vfs. */
#ifndef TOYSTORE_FS_TRANSFER_VFS_H
#define TOYSTORE_FS_TRANSFER_VFS_H

#include "base/base.h"
#include "base/blob.h"
#include "fs/core/store/store_interface.h"

#include <sys/stat.h>

struct vfs;
struct vfs_node; /* a reference-counted file of any type, found by a lookup */
struct vfs_file; /* a regular file that is open, either for reading or for writing */

/* ---- paths ---- */

enum {
    VFS_FOLLOW_PARENTS = 1, /* follow symbolic links before the last component; else -ENOTDIR */
    VFS_FOLLOW_LAST = 2,    /* follow a symbolic link in the last component */
    VFS_FOLLOW = VFS_FOLLOW_PARENTS | VFS_FOLLOW_LAST,
    VFS_MAKE_PARENTS = 4, /* create missing directories before the last component, like mkdir -p */
    /* A hint for vfs_create() with VFS_REPLACE: a small file reads its name only if it is taken. */
    VFS_LIKELY_FREE = 8
};

/* Resolves like openat2(2) with RESOLVE_BENEATH: ".." or a symbolic link that would leave `at`, and
 * every absolute link, is -EXDEV. Empty components and "." are skipped, so NULL, "" and "/" mean
 * `at` itself, which may then be of any kind. ".toystore" in the root is -EPERM. */
struct vfs_path {
    struct vfs_node *at; /* directory at which resolution starts; NULL for the store's root */
    const char *text;
    unsigned flags;
};

/* ---- results: borrowed until `done` returns ---- */

struct vfs_xattr {
    const char *name; /* full name; ACLs are system.posix_acl_access and _default (store/acl.h) */
    struct slice value;
};

/* Identifies one version of a file. Two entries with equal identities have the same contents and
 * attributes. */
struct vfs_identity {
    struct toystore_op file;    /* FILEID: the file's unique id, which survives renames */
    struct toystore_op version; /* changes with the file's contents, attributes and links */
    uint32_t content_version;   /* counter that only writes advance (rules/content_version.h) */
    /* True if the file has a file record; only then are names with its FILEID hard links. */
    bool has_record;
};

struct vfs_entry {
    const char *name;
    uint64_t cookie; /* pass as `after` to vfs_list() to continue after this entry */
    int error; /* negative errno if the entry could not be read; only its type is then known */
    struct stat attr; /* attributes as from stat(2); with VFS_LIST_NAMES only type and st_ino */
    struct vfs_node *node; /* the entry's vfs node; NULL with an error or VFS_LIST_NAMES */
    bool siblings;         /* true if a network partition has left conflicting versions */
    /* FILEID and version of the entry; not set with an error. VFS_LIST_NAMES gives only the
     * `version`, and only of an entry that has no file record and is no directory. */
    struct vfs_identity identity;
};

struct vfs_result {
    /* 0 or a negative errno, as from the system call. Only a quorum's answer gives -ENOENT.
     * -ETIMEDOUT: a change may still take effect. -ECANCELED: `if_version` did not match. */
    int error;
    const char *why; /* description of the error, never NULL or empty if `error` is set */
    enum toystore_status status; /* store status that caused the error; TOYSTORE_OK if none did */
    bool sloppy;                 /* true if the call read or wrote without a quorum */

    /* The file that was found, opened, created or changed. */
    struct vfs_node *node;
    struct stat attr;
    /* The file's version, which changes with contents, attributes and links; may be zero. */
    struct toystore_op version;
    bool siblings;
    bool created; /* true if the call created a name that did not exist before */
    /* The first extended attribute that was left out because the store cannot hold it (unknown
     * namespace, too large). All else was done. An ACL is never left out: that is an error. */
    const char *xattr_skipped;
    int xattr_error;

    struct vfs_file *file; /* file from vfs_open() or vfs_create(); the caller owns it */
    /* NUL-terminated output: the target from vfs_readlink(), or the store key from vfs_resolve()
     * and vfs_open(). */
    struct slice bytes;
    uint64_t size; /* bytes read by vfs_read(), or the offset found by vfs_seek() */
    const struct vfs_entry *entries;
    const struct vfs_xattr *xattrs;
    size_t count;  /* number of elements in `entries` or `xattrs` */
    uint64_t next; /* `after` cookie for the next page of vfs_list(); 0 at the end */
};

typedef void vfs_done_fn(void *arg, const struct vfs_result *result);

/* ---- the layer ---- */

enum vfs_quotas {
    VFS_QUOTAS_COUNT,  /* changes count against quotas, but are never refused */
    VFS_QUOTAS_ENFORCE /* changes beyond a quota fail with -EDQUOT, as on a mount */
};

struct vfs_config {
    struct store_face face;
    bool snapshot; /* true if `face` reads a snapshot, so the vfs is read-only */
    enum vfs_quotas quotas;
    /* Limits the wait for a quorum, except while a large file is open: a long transfer should
     * survive the restart of a node, as on a mount. 0: always as on a mount. */
    unsigned timeout_ms;
    bool durable; /* true if every change must be on disk before its call succeeds */
    /* Quorum settings for every request: `strict` and `w` as in struct toystore_request. */
    int strict;
    unsigned w;
};

struct vfs *vfs_new(const struct vfs_config *config);
/* Finishes background work (directory times, deletes of replaced data), frees the vfs with any
 * nodes that are still referenced, and calls `done`. No call may be in progress, no file open. */
void vfs_free(struct vfs *vfs, void (*done)(void *arg), void *arg);
/* Frees the vfs at once and drops its background work. For use after the store has stopped. */
void vfs_abandon(struct vfs *vfs);

/* Takes a reference to a node and returns the node, which then outlives the callback. A path with
 * it as `at` costs no lookups above it. */
struct vfs_node *vfs_node_ref(struct vfs_node *node);
void vfs_node_unref(struct vfs_node *node); /* releases a reference; accepts NULL */
/* Returns the key below which a directory's entries are stored. Borrowed until the next call. */
struct slice vfs_node_prefix(const struct vfs_node *directory);
/* Returns the path by which a directory was found, without symbolic links. The caller frees it. */
char *vfs_node_path(const struct vfs_node *directory);
/* Returns true if `node` is `top`, or was found below it. Both are of one vfs. */
bool vfs_node_is_within(const struct vfs_node *node, const struct vfs_node *top);

/* Returns the identity of the version of the file that was read last. */
struct vfs_identity vfs_node_identity(const struct vfs_node *node);

/* ---- reading ---- */

/* Resolves a path to the store key of its last component, which need not exist. The key is in the
 * result's `bytes`. */
void vfs_resolve(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg);
void vfs_stat(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg);
void vfs_readlink(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg);
/* Reads all extended attributes of a file, with their values, into the result's `xattrs`. */
void vfs_xattrs(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg);

enum { VFS_SMALL_MAX = 32 * 1024 };
/* Like vfs_stat(), and also gives the `xattrs` of that same version. For a regular file of up to
 * VFS_SMALL_MAX bytes, `bytes` has its contents. */
void vfs_inspect(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg);
/* Like vfs_inspect(). If the path is a regular file, `file` is that version, as from vfs_open(). */
void vfs_inspect_open(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg);
/* Returns the value of the extended attribute `name` among the result's `xattrs`, or NULL. */
const struct slice *vfs_xattr_find(const struct vfs_result *result, const char *name);

enum { VFS_LIST_MAX = 1000 };
enum vfs_list_detail {
    VFS_LIST_STAT,
    VFS_LIST_NAMES,
    /* Like VFS_LIST_STAT, but much cheaper for a walk over a tree: an entry that has no file record
     * and is no directory is described by the listing alone, and has no `node`. */
    VFS_LIST_BRIEF
};
/* Lists a directory: up to VFS_LIST_MAX entries that follow the cookie `after` (0: from the start),
 * in cookie order and without "." and "..". A page may be empty although `next` is not 0. */
void vfs_list(struct vfs *vfs, struct vfs_path path, uint64_t after, enum vfs_list_detail detail,
              vfs_done_fn *done, void *arg);

/* Opens one version of a regular file; `attr` and `version` describe exactly that version.
 * Errors: -EISDIR, -ELOOP for a symbolic link, -ENXIO for a special file. */
void vfs_open(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg);
/* Reads `size` bytes at `offset` of an open file into `buffer`, which must last until `done`. A
 * short read means the end of the file. -ESTALE: the version was replaced and its data is gone. */
void vfs_read(struct vfs_file *file, uint64_t offset, void *buffer, size_t size, vfs_done_fn *done,
              void *arg);
/* Like vfs_read(), but `*ret` becomes a blob that the caller owns, and that refers to a large chunk
 * instead of copying it. It may be short anywhere, and is empty only at the end of the file. */
void vfs_read_shared(struct vfs_file *file, uint64_t offset, size_t size, struct blob **ret,
                     vfs_done_fn *done, void *arg);
/* Finds the next data or hole at or after `offset`, like lseek(2) with SEEK_DATA or SEEK_HOLE,
 * including -ENXIO. The offset found is in the result's `size`. */
void vfs_seek(struct vfs_file *file, uint64_t offset, int whence, vfs_done_fn *done, void *arg);
/* Frees the file; no call on it may be in progress. Writes that were not committed are discarded
 * and change nothing. Accepts NULL. */
void vfs_close(struct vfs_file *file);

/* ---- writing ---- */

enum {
    VFS_SET_MODE = 1, /* ignored for a symbolic link */
    VFS_SET_UID = 2,
    VFS_SET_GID = 4,
    VFS_SET_ATIME = 8,
    VFS_SET_MTIME = 16,
    VFS_SET_SIZE = 32,   /* vfs_commit() only: lets a file end with a hole */
    VFS_SET_XATTRS = 64, /* set exactly the given xattrs; remove all others, inherited ACLs too */
    /* Like VFS_SET_XATTRS, only for names that start with `xattr_prefix`. */
    VFS_SET_XATTRS_BELOW = 128,
    VFS_SET_LIKE_PARENT = 256 /* vfs_make() only: owner, mode and ACL follow the directory */
};

/* Attributes to set, selected by the VFS_SET_ bits in `set`. They are applied in an order in which
 * none undoes another: size, owner, mode, extended attributes. Owner, mode and access ACL change in
 * one step. */
struct vfs_attributes {
    unsigned set;
    struct stat attr;
    const struct vfs_xattr *xattrs;
    size_t xattr_count;
    const char *xattr_prefix;
};

/* How a call that creates a name treats an existing one. */
enum vfs_existing {
    VFS_EXCLUSIVE, /* fail with -EEXIST if the name exists */
    /* A new file takes the name, as by rename(2); other hard links keep the old file. The old file
     * stays until the new one is complete. An empty directory is replaced too; any other is
     * -ENOTEMPTY, except that vfs_make() of a directory keeps it and sets its attributes. */
    VFS_REPLACE,
    /* vfs_create() only. Like O_TRUNC: a regular file gets new contents and keeps its owner, mode,
     * ACL, extended attributes and hard links. A directory is -EISDIR; other kinds are replaced. */
    VFS_OVERWRITE
};

/* Preconditions of a write or removal. A zeroed struct imposes none. */
struct vfs_condition {
    bool exists;                   /* true to fail with -ECANCELED unless the file exists */
    struct toystore_op if_version; /* the file must have this version when the change is made */
};

/* Opens a new regular file at `path`, or new contents for one, for vfs_write(). Other clients see
 * nothing of it before vfs_commit(), and then all of it. `condition` may be NULL, and must be NULL
 * unless `existing` is VFS_OVERWRITE. With VFS_REPLACE and VFS_QUOTAS_COUNT, only the commit reads
 * the name. */
void vfs_create(struct vfs *vfs, struct vfs_path path, enum vfs_existing existing,
                const struct vfs_condition *condition, vfs_done_fn *done, void *arg);
/* Writes `data` at `offset` of a file that is open for writing. Ranges that are never written are
 * holes. One write at a time for each file. Data in a bulk buffer is kept instead of copied. */
void vfs_write(struct vfs_file *file, uint64_t offset, struct slice data, vfs_done_fn *done,
               void *arg);
/* Like vfs_write(), with up to `size` bytes at `from_offset` of a file that is open for reading, on
 * any vfs of this store. Shares chunks where it can, and keeps holes. The result's `size` may be
 * less than requested; it is 0 only at the end of the source. -ESTALE as for vfs_read(). */
void vfs_copy(struct vfs_file *file, uint64_t offset, struct vfs_file *from, uint64_t from_offset,
              uint64_t size, vfs_done_fn *done, void *arg);
/* Publishes the contents together with `attributes` (may be NULL), and closes the file whatever the
 * result. Fails without publishing if a write has failed. -EAGAIN: another client removed, moved or
 * replaced the file or its directory since vfs_create(); nothing was stored. */
void vfs_commit(struct vfs_file *file, const struct vfs_attributes *attributes, vfs_done_fn *done,
                void *arg);
enum { VFS_PUT_MAX = TOYSTORE_VALUE_SIZE_MAX };
/* Stores `contents`, up to VFS_PUT_MAX bytes, as the file at `path`: vfs_create(), vfs_write() and
 * vfs_commit() in one call. Starts again after -EAGAIN. VFS_OVERWRITE also replaces a small file
 * whose only copy is corrupt. */
void vfs_put(struct vfs *vfs, struct vfs_path path, enum vfs_existing existing,
             const struct vfs_condition *condition, struct slice contents, vfs_done_fn *done,
             void *arg);

/* Creates a directory, a symbolic link to `target`, or a special file, by the kind in
 * attributes->attr.st_mode (and st_rdev). It is never more permissive than the mode to be set.
 * Without VFS_SET_MODE, st_mode is a creation mode as for mkdir(2). */
void vfs_make(struct vfs *vfs, struct vfs_path path, const struct vfs_attributes *attributes,
              const char *target, enum vfs_existing existing, vfs_done_fn *done, void *arg);
/* Makes `to` a hard link to `from`. With VFS_REPLACE, succeeds without a change if it is one
 * already. */
void vfs_link(struct vfs *vfs, struct vfs_path from, struct vfs_path to, enum vfs_existing existing,
              vfs_done_fn *done, void *arg);
void vfs_set(struct vfs *vfs, struct vfs_path path, const struct vfs_attributes *attributes,
             vfs_done_fn *done, void *arg);
/* Gives a directory the owner, mode and ACLs that VFS_MAKE_PARENTS would create it with now. */
void vfs_set_default_access(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg);

enum vfs_removal {
    VFS_UNLINK, /* remove a non-directory; a directory gives -EISDIR */
    VFS_RMDIR,  /* remove an empty directory; any other type gives -ENOTDIR */
    VFS_REMOVE, /* remove a file or an empty directory, as remove(3) does */
    /* Like VFS_UNLINK, whose `if_version` can miss a concurrent write to a file record. This one
     * cannot, but may change the file's version even if it fails. */
    VFS_UNLINK_UNWRITTEN
};
/* Removes the name at `path`, with all its conflicting versions (siblings). `condition` may be
 * NULL. */
void vfs_remove(struct vfs *vfs, struct vfs_path path, enum vfs_removal removal,
                const struct vfs_condition *condition, vfs_done_fn *done, void *arg);

#endif
