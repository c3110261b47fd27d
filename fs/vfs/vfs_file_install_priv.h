/* Internals shared by vfs_install() and vfs_install_directory(). */
#ifndef TOYSTORE_FS_VFS_VFS_FILE_INSTALL_PRIV_H
#define TOYSTORE_FS_VFS_VFS_FILE_INSTALL_PRIV_H

#include "vfs/vfs_priv.h"

struct vfs_install_call {
    struct vfs_call call;
    /* The caller's options, with a private copy of the attributes. */
    struct vfs_placement placement;
    unsigned races, mkdir_races;
    /* Highest directory in which this try has created a subdirectory, or NULL. */
    struct vfs_node *changed;
    vfs_report_fn *made; /* callback for the creation of a missing directory (vfs_make_marked()) */
};

static inline struct vfs_install_call *vfs_install_call_of(struct vfs_call *call)
{
    return container_of(call, struct vfs_install_call, call);
}

/* ---- vfs_implicit_dirs.c ---- */
/* Counts a lost race, and runs `resume` from a timer, after a pause if the call keeps losing.
 * Returns false instead if the call has lost too many. */
bool vfs_pause_after_race(struct vfs_install_call *install, void (*resume)(void *arg), void *arg);
/* Returns the owner, mode and ACL of a new entry of `kind` in `dir`. The caller owns
 * `*ret_xattrs`. */
struct toystore_attributes vfs_inherit(const struct vfs_node *dir, mode_t kind,
                                       struct blob **ret_xattrs);
/* Creates call.name in call.dir as a directory with the xattr that marks it as auto-created.
 * Reports 0 if the name exists now. If call.dir is known to be removed, cleans up and reports as
 * vfs_leave_dead() does. */
void vfs_make_marked(struct vfs_install_call *install, vfs_report_fn *done);
/* Callback of vfs_confirm(). `dead` is a directory on the path that was removed; it is NULL if all
 * exist, and with an error. */
typedef void vfs_confirmed_fn(struct vfs_call *call, int error, struct vfs_node *dead);
/* Checks that `dir` and its ancestors exist and are durable, and stops their removal if it has
 * begun. Entries that existed in `dir` before this call are then reachable until they are
 * removed. */
void vfs_confirm(struct vfs_call *call, struct vfs_node *dir, vfs_confirmed_fn *done);
/* Updates the times of the ancestors of `dir` in which this call has created a directory. */
void vfs_confirmed_changed(struct vfs_install_call *install, struct vfs_node *dir);
/* Cleans up after the removal of `dead`, which is `dir` or an ancestor: removes the empty
 * auto-created directories from `dir` up to it. Reports VFS_AGAIN, or -ENOENT if path.at is gone
 * too. */
void vfs_leave_dead(struct vfs_install_call *install, struct vfs_node *dir, struct vfs_node *dead,
                    vfs_report_fn *done);

/* ---- vfs_file_install_attributes.c: `target` has the name now; its kind is TOMBSTONE if nothing
 * has
 * ---- */
/* Like vfs_call_init(). The `release` of `kind` must call vfs_install_call_release(). */
void vfs_install_call_init(struct vfs_install_call *install, const struct vfs_call_kind *kind,
                           struct vfs *vfs, struct vfs_path path,
                           const struct vfs_placement *placement, vfs_done_fn *done, void *arg);
void vfs_install_call_release(struct vfs_call *call);
/* Gives `file` the owner, mode and extended attributes of `target` if that is a regular file, or
 * else those inherited from call.dir, and then those that the caller's options set; see
 * vfs_install(). */
int vfs_take_attributes(const struct vfs_install_call *install, struct vfs_file *file,
                        const struct seen *target);
/* Returns the bytes that the entry `seen` counts against quotas. */
uint64_t vfs_stored_by(const struct seen *seen);
int vfs_quota_admits(const struct vfs_call *call, const struct seen *target, uint64_t size);

/* ---- vfs_empty_dir_pruning.c ---- */

#define VFS_MARK_PLAIN "1" /* the value of a new implicit directory's mark */

/* Reads the lists of quotas and of storage classes again. */
void vfs_read_directory_lists(struct vfs_call *call, vfs_report_fn *done);
/* Returns true if the directory `node`, in the version `seen`, can be removed without losing a
 * quota, storage class or attributes. Call vfs_read_directory_lists() first. `mark`, or NULL, names
 * the xattr that may allow the loss of the attributes (vfs_mark_of_deleted()). */
bool vfs_is_expendable(const struct vfs_node *node, const struct seen *seen, const char *mark);

#endif
