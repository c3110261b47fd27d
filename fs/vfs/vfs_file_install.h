/* The part of the vfs for files that are complete before they get a path, as objects are.
 *
 * A file is *staged* without a name, and then *installed*: one durable compare-and-swap of the
 * directory entry. Missing directories are created *implicit*: they carry a mark, an extended
 * attribute, and vfs_prune() removes them once they are empty. An installation that races with such
 * a removal starts again, so a success means that the file is reachable under exactly its path.
 *
 * The rules of vfs.h apply. These calls need a vfs that is durable and strict, follow no symbolic
 * links, and fail with -EOPNOTSUPP if they need a feature that an older member lacks. */
#ifndef TOYSTORE_FS_VFS_VFS_FILE_INSTALL_H
#define TOYSTORE_FS_VFS_VFS_FILE_INSTALL_H

#include "vfs/vfs.h"

/* ---- installing ---- */

/* Returns an empty file without a name, for vfs_write() and vfs_install(). */
struct vfs_file *vfs_stage(struct vfs *vfs);

/* Sets the path at which a file from vfs_stage() or vfs_edit() will be installed, so that its data
 * gets the storage class of that place. The path need not exist. Call before the first write. */
void vfs_set_destination(struct vfs_file *file, struct vfs_path path);

/* Declares that a file from vfs_stage() or vfs_edit() gets data from `original`, a result of
 * vfs_inspect(). As a new file it then gives its group and others no permission that the original
 * withholds. */
void vfs_limit_access(struct vfs_file *file, const struct vfs_result *original);

/* Flags that set all attributes of an installed file, so that it inherits nothing from its
 * directory or from a file that it replaces. */
enum {
    VFS_SET_EXACTLY = VFS_SET_MODE | VFS_SET_UID | VFS_SET_GID | VFS_SET_MTIME | VFS_SET_XATTRS
};

/* How an installation counts against quotas. */
enum vfs_charge {
    /* The new file must fit the quota once the file that it replaces is freed. */
    VFS_CHARGE_REPLACES,
    VFS_CHARGE_ADDS, /* the new file must fit the quota in addition to the old one, which is kept */
    VFS_CHARGE_NOTHING /* no charge: the file is a clone of a version that is already counted */
};

struct vfs_placement {
    const char *mark; /* name of the xattr that marks auto-created directories; a string constant */
    bool exclusive;   /* true to fail with -EEXIST if the name exists */
    bool is_new_name; /* true if the name was never used, so the first try need not read it */
    /* Version that the name must have, else -ECANCELED; zero for any. */
    struct toystore_op if_version;
    /* Attributes to set. Only VFS_SET_MTIME and VFS_SET_XATTRS_BELOW are allowed, or for a file
     * VFS_SET_EXACTLY. */
    struct vfs_attributes attributes;
    enum vfs_charge charge;
    /* Number shared by two copies of an S3 version, so that usage counts them once
     * (rules/hidden_bucket_dirs.h); 0 for none. */
    uint64_t twin;
};

/* Gives a file from vfs_stage() its name, or one from vfs_edit() one more name.
 *
 * The file takes over the owner, mode, ACL and other extended attributes of a regular file that it
 * replaces, except for the privileges that a write removes. That file's other hard links keep it.
 * Otherwise owner, group, mode and ACL follow the directory, without execute bits.
 *
 * The result's `version` is the one that was installed.
 *
 * The file stays open. After -EEXIST or -ECANCELED the call may be repeated; otherwise only
 * vfs_close() is allowed. -EISDIR: the name is a directory, and not an empty implicit
 * (auto-created) one. -ENOENT: `path.at` was removed. -E2BIG: the extended attributes do not fit.
 * -EAGAIN: other clients won too many races, or changed or removed an edited file. A failure may
 * leave empty implicit directories. */
void vfs_install(struct vfs_file *file, struct vfs_path path, const struct vfs_placement *placement,
                 vfs_done_fn *done, void *arg);
/* Makes the path an explicit directory, that is, one without the xattr that marks auto-created
 * directories, and sets its extended attributes. With `exclusive`, -EEXIST if it is one already.
 * `if_version` is not allowed. */
void vfs_install_directory(struct vfs *vfs, struct vfs_path path,
                           const struct vfs_placement *placement, vfs_done_fn *done, void *arg);
/* Checks whether vfs_install() of `size` bytes at `path` would now exceed a quota, and fails with
 * -EDQUOT if so. */
void vfs_check_quota(struct vfs *vfs, struct vfs_path path, uint64_t size, vfs_done_fn *done,
                     void *arg);
/* Like vfs_check_quota(), but the file that is replaced keeps counting (VFS_CHARGE_ADDS). */
void vfs_check_quota_beside(struct vfs *vfs, struct vfs_path path, uint64_t size, vfs_done_fn *done,
                            void *arg);
/* Removes the directories of the path that have the xattr `mark` and are empty, deepest first, but
 * not the first `keep` of them, and none that has a quota. The path need not exist. */
void vfs_prune(struct vfs *vfs, struct vfs_path path, const char *mark, unsigned keep,
               vfs_done_fn *done, void *arg);

/* Returns the store that the vfs was made with. */
const struct store_face *vfs_face(const struct vfs *vfs);

/* ---- hidden directories ---- */

enum vfs_missing { VFS_MISSING_FAILS, VFS_MISSING_IS_MADE };
/* Finds the hidden directory `name`, outside the user's tree, for use as vfs_path.at. No path,
 * mount, backup or quota reaches such a directory. */
void vfs_hidden(struct vfs *vfs, const char *name, enum vfs_missing missing, vfs_done_fn *done,
                void *arg);

/* ---- changing part of a file ---- */

/* Opens a file that has extended attributes, for changes that are published together by
 * vfs_edit_commit() or vfs_install(). The result has its `xattrs`. vfs_read() is allowed before the
 * first change. */
void vfs_edit(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg);

struct vfs_range {
    uint64_t offset, size;
};
/* Turns `range` of a file from vfs_edit() into a hole. */
void vfs_punch(struct vfs_file *file, struct vfs_range range);
/* Returns the number of the file's bytes that are not in holes. */
uint64_t vfs_stored(const struct vfs_file *file);
/* Replaces the contents of a file from vfs_edit() by the concatenation of its `ranges`. No data is
 * read or copied. Call vfs_load_extents() first. The publication fails with -EAGAIN if the file has
 * changed since it was opened. */
void vfs_gather(struct vfs_file *file, const struct vfs_range *ranges, size_t count);
/* Publishes the changes to a file from vfs_edit() durably, on top of those of other clients, and
 * closes the file. -ECANCELED: the file was removed, or has lost the extended attribute `mark`, a
 * string constant. */
void vfs_edit_commit(struct vfs_file *file, const char *mark, vfs_done_fn *done, void *arg);

#endif
