/* Internals shared by the vfs*.c files: the state of a vfs, its nodes, open files and calls. */
#ifndef TOYSTORE_FS_TRANSFER_VFS_PRIV_H
#define TOYSTORE_FS_TRANSFER_VFS_PRIV_H

#include "base/arena.h"
#include "fs/core/inodes/inode.h"
#include "fs/core/requests/fs.h"
#include "vfs/vfs_file_install.h"

enum {
    /* Most changed directories kept referenced, to batch their time updates. */
    VFS_CHANGED_MAX = 64,
    VFS_SYNCED_MAX = 256, /* size of the cache of directories known to be durable */
    VFS_TRIES_MAX = 16,   /* most tries of a call that loses races with other clients */
    VFS_PIECE_SIZE = 512 * 1024,
    VFS_WHY_SIZE = 320
};

/* Holds one lookup count of an inode. Like a dentry, it keeps its parent: quotas and the revival of
 * a removed directory need all ancestors. */
struct vfs_node {
    struct list link; /* link in vfs->nodes */
    struct vfs *vfs;
    struct vfs_node *parent;
    uint64_t id;
    unsigned refs;
};

/* Counters of failed store requests, and of reads and puts without a quorum. A call compares them
 * with their values at its start. */
struct vfs_marks {
    uint64_t failures, sloppy_reads, sloppy_puts;
};

struct vfs {
    struct vfs_config config;
    struct fs *fs;
    struct vfs_node root;
    struct list nodes;
    /* Running vfs_link() calls, queued so that each file gets one link at a time. */
    struct list links;
    /* Ring of recently changed directories, kept referenced to batch their time updates. */
    struct vfs_node *changed[VFS_CHANGED_MAX];
    size_t changed_next;
    /* Hash cache of directories that vfs_confirm() has made durable. */
    uint64_t synced[VFS_SYNCED_MAX];
    /* Counter that gives each directory listing its own fake pid in the file layer. */
    uint32_t listings;
    bool root_has_no_record; /* true if the root directory had no stored record when last read */
    /* Number of API functions on the stack; callbacks are deferred while it is nonzero. */
    unsigned starting;
    bool skips_prefetch; /* true if vfs_allow_prefetch() has turned entry prefetch off */
    unsigned large_files;
    unsigned timeout_ms; /* current limit on waiting for a quorum; 0 for no extra limit */

    struct vfs_marks marks;
    enum toystore_status failure; /* status of the most recent failed store request */
    char failure_text[VFS_WHY_SIZE / 2];

    void (*freed)(void *arg);
    void *freed_arg;
};

/* The cleanup that a staged or edited file owes its file record. vfs_install() updates it. */
enum record_claim {
    RECORD_NONE, /* no cleanup: no installation has written a file record */
    RECORD_OURS, /* no entry can refer to the record, so vfs_close() deletes it */
    /* The record may list a name whose entry was never put, which must be dropped. */
    RECORD_NAME_UNUSED,
    /* No cleanup: a directory entry refers to the record, or may still appear. */
    RECORD_MAY_BE_NAMED
};

struct vfs_file {
    struct vfs *vfs;
    struct vfs_node *node;
    uint64_t handle;
    struct toystore_op version; /* version of the file that is being read */
    bool large; /* true if the file counts in vfs->large_files, which suspends the quorum timeout */
    struct content_access access; /* extent page state for vfs_extent_at() and vfs_load_extents() */

    /* The remaining fields are used only for writing. */
    struct vfs_node *at; /* start directory of the caller's path; `text` and `flags` are the rest */
    char *text;
    unsigned flags;
    struct vfs_node *dir;  /* directory that contains `name` */
    char *name;            /* last component of the path; NULL if the file is open for reading */
    struct vfs_node *old;  /* file that had the name at vfs_create(), or NULL */
    struct toystore_op id; /* FILEID if this vfs creates the file; else zero */
    enum old_state { OLD_READ, OLD_UNREAD, OLD_LIKELY_NONE } old_state;
    enum vfs_existing existing;
    struct vfs_condition condition;
    uint64_t written, allowance; /* bytes written so far, and the most that quotas allow */
    int error;                   /* error of a failed write, which also fails the commit; or 0 */
    /* Xattrs that list the group and other permissions that the source of this file's data denies
     * (vfs_limit_access()), or NULL. */
    struct blob *withheld;
    /* Id of the write that made the copied contents (vfs_set_origin()); 0 for none. */
    uint64_t origin;
    bool is_blind; /* true if the name could not be read, so the file was created with mode 0600 */
    enum record_claim claim;
    struct vfs_marks marks;
    /* Whether the path in `at` and `text` has yet to be resolved for its storage class. */
    enum { DESTINATION_KNOWN, DESTINATION_UNRESOLVED } destination;
};

struct vfs_call;
typedef void vfs_step_fn(struct vfs_call *call);

/* The outcome of a helper is 0, a negative errno, or VFS_AGAIN: the call has lost a race with
 * another client, and should start again. Helpers leave both that and the call's end to their
 * caller. They may report before they return. */
enum { VFS_AGAIN = 1 };
typedef void vfs_report_fn(struct vfs_call *call, int outcome);

/* Hooks that one type of vfs call runs when it ends. Either function may be NULL. */
struct vfs_call_kind {
    /* Called by vfs_finish() unless the call restarts. Returns the error to report instead of
     * `error`. */
    int (*finish)(struct vfs_call *call, int error);
    /* Releases the call's own resources, just before its callback runs. */
    vfs_step_fn *release;
};

/* The progress of a path resolution. Only vfs_walk.c uses it. */
struct vfs_walk {
    char *rest;
    /* A missing directory is created only if fewer bytes than this follow it in the path. This
     * keeps the target of a dangling symlink from being created. */
    size_t unmade_size;
    unsigned links_followed, mkdir_races;
    vfs_report_fn *done;
    vfs_step_fn *next; /* step that vfs_walk() runs after a success */
};

/* The state that all vfs calls share. A call that needs more has a struct of its own, with this one
 * as its first member. The steps of a call form a chain that ends in exactly one vfs_finish(). */
struct vfs_call {
    struct vfs *vfs;
    const struct vfs_call_kind *kind; /* hooks for the end of the call; may be NULL */
    vfs_done_fn *done;
    void *arg;
    struct arena arena; /* copies of arguments, and the result's data */
    struct vfs_result result;
    struct vfs_marks marks;
    bool writes;
    vfs_step_fn *at_path; /* step that vfs_call_start_at_path() runs once the path is resolved */
    /* Step that starts the call again after a lost race; NULL to fail instead. */
    vfs_step_fn *restart;
    unsigned tries;
    unsigned rounds;     /* loop rounds run by vfs_trampoline(), which bounds the stack */
    const char *context; /* prefix for the error message, naming the part that failed; or NULL */

    /* The call's path, and the result of resolving it. The call owns all node references. */
    struct vfs_path path;
    struct vfs_walk walk;
    /* Parent directory; NULL if the path has no last component, like "" or "a/..". */
    struct vfs_node *dir;
    char *name;            /* last component of the path */
    struct vfs_node *node; /* file at the path; NULL if it does not exist or could not be read */
    enum {
        NAME_READ,
        NAME_UNANSWERED, /* no replica answered the lookup; only with VFS_WALK_BLIND */
        NAME_CORRUPT     /* the entry's only copy is corrupt; only with VFS_WALK_CORRUPT */
    } lookup;
    struct slice key; /* store key of `name` in `dir`, set by vfs_find_key() */
};

/* ---- vfs.c ---- */
extern const struct fs_caller vfs_caller;
/* Initializes `call`, the first member of a struct from base_alloc(). The end of the call frees
 * that struct. */
void vfs_call_init(struct vfs_call *call, const struct vfs_call_kind *kind, struct vfs *vfs,
                   struct vfs_path path, vfs_done_fn *done, void *arg);
/* Allocates and initializes a call that needs no state beyond struct vfs_call. */
struct vfs_call *vfs_call_new(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg);
void vfs_call_start(struct vfs_call *call, vfs_step_fn *first);
/* Starts a call by running `first`, which runs again if the call is restarted after a race.
 * `writes` says that the call changes the store; on a snapshot it then fails with -EROFS. */
void vfs_call_start_restartable(struct vfs_call *call, vfs_step_fn *first, bool writes);
/* Like vfs_call_start_restartable(), but each attempt first resolves the path, which must exist. */
void vfs_call_start_at_path(struct vfs_call *call, vfs_step_fn *found, bool writes);
/* Ends the call with `outcome` (0: success) and delivers its result. Restarts the call instead
 * after VFS_AGAIN, and if possible after -ESTALE from a race with another client. */
void vfs_finish(struct vfs_call *call, int outcome);
/* Ends the call `arg` with the error and cause of another call's result. */
vfs_done_fn vfs_finish_like;
/* Returns VFS_AGAIN if vfs_finish() can restart the call once more, and otherwise `error`. */
int vfs_again_or(const struct vfs_call *call, int error);
/* Returns true if `error` is -ESTALE from a race with another client. */
bool vfs_is_stale(const struct vfs_call *call, int error);
/* Prepares the call for another try and returns true, unless it has had VFS_TRIES_MAX. */
bool vfs_take_try(struct vfs_call *call);
/* Returns the store's status that caused `error` during this call, or TOYSTORE_OK if no store
 * failure did. */
enum toystore_status vfs_cause(const struct vfs_call *call, int error);
/* Runs `step`, the next round of a loop whose requests may be answered synchronously. Every 32nd
 * round runs from a timer, which bounds the stack. */
void vfs_trampoline(struct vfs_call *call, void (*step)(void *arg), void *arg);
/* Removes the first string from a list of NUL-terminated ones, and returns it. */
const char *vfs_names_pop(struct slice *names);
/* Returns a NUL-terminated copy of `text` in the call's arena. */
char *vfs_text(struct vfs_call *call, struct slice text);
/* Returns a new node for the inode `id` below `parent`, with one reference. The node takes over the
 * lookup count that came with the entry. */
struct vfs_node *vfs_node_new(struct vfs_node *parent, uint64_t id);
/* Stores `node` in *slot, taking over the caller's reference, and releases the node that was
 * there. */
void vfs_node_set(struct vfs_node **slot, struct vfs_node *node);
struct inode *vfs_inode(const struct vfs_node *node);
/* Returns the file type of `node`: the S_IFMT bits. */
mode_t vfs_kind(const struct vfs_node *node);
struct toystore_op vfs_version(const struct vfs_node *node);
/* Fills in the call's result with `node` and its attributes, version and `siblings`. */
void vfs_describe(struct vfs_call *call, struct vfs_node *node);
/* Keeps a directory referenced, so that the updates of its times are batched. Call it before an
 * entry of the directory is created or removed. */
void vfs_directory_changes(struct vfs_node *dir);

/* ---- vfs_store_error_capture.c ---- */
struct store_face vfs_store_face(struct vfs *vfs);

/* ---- vfs_walk.c ---- */
enum {
    VFS_WALK_PARENT = 1 << 8,   /* do not look up the last component */
    VFS_WALK_EXISTS = 1 << 9,   /* fail with -ENOENT if the path does not exist */
    VFS_WALK_BLIND = 1 << 10,   /* continue without a node if no replica of the name answers */
    VFS_WALK_PARTIAL = 1 << 11, /* also stop at a missing directory, which is then call->name */
    VFS_WALK_CORRUPT = 1 << 12  /* continue without a node if the name's only copy is corrupt */
};
/* Resolves call->path, and passes the outcome to `done`. That is VFS_AGAIN (retry) only with
 * VFS_MAKE_PARENTS. */
void vfs_walk_reporting(struct vfs_call *call, unsigned flags, vfs_report_fn *done);
/* Resolves call->path and runs `next`. Any outcome but success goes to vfs_finish() instead. */
void vfs_walk(struct vfs_call *call, unsigned flags, vfs_step_fn *next);
/* Returns true if call->name is the last component of the path. */
bool vfs_walk_at_last(const struct vfs_call *call);
/* Looks call->name up again and continues the last path resolution, whose callback runs again. */
void vfs_walk_resume(struct vfs_call *call);
/* Sets call->key to the key of call->name in call->dir. */
int vfs_find_key(struct vfs_call *call);
/* Reads the attributes and quotas of call->dir, on which a new entry depends, and then runs
 * `next`. */
void vfs_prepare_directory(struct vfs_call *call, vfs_step_fn *next);

/* ---- vfs_read.c ---- */
struct vfs_file *vfs_file_new(struct vfs_node *node, uint64_t handle);
struct content *vfs_content(const struct vfs_file *file);
static inline bool vfs_is_unnamed(const struct vfs_file *file)
{
    return vfs_content(file)->key.size == 0;
}
void vfs_file_reaches(struct vfs_file *file, uint64_t size);
void vfs_file_free(struct vfs_file *file);

/* ---- vfs_staged_file.c ---- */
/* Marks `file` as open for writing, and holds its changes back until they are published
 * explicitly. */
void vfs_hold_back(struct vfs_file *file);

/* ---- vfs_stat_with_contents.c ---- */
/* Decodes a list of extended attributes (store/xattr_list.h) into the result. */
void vfs_describe_xattrs(struct vfs_call *call, struct slice list);
/* Returns the encoded extended attributes of an entry that was read together with its file record.
 * They are borrowed from `seen`. */
struct slice vfs_xattrs_of(const struct seen *seen);
/* Adds to the file's unpublished changes an xattr with the id of the write that it is a copy of
 * (vfs_set_origin()). Call it after all changes of the contents. */
void vfs_store_origin(struct vfs_file *file);

/* ---- vfs_snapshot_exclusion.c ---- */
/* Excludes a staged file from automatic snapshots if new files in `dir` are excluded
 * (inodes/snapshot_exclusion.h). `dir` may be NULL. */
void vfs_inherit_snapshots(struct vfs_file *file, const struct vfs_node *dir);
/* Returns true if automatic snapshots omit the non-empty `file`, and `dir` must be flagged as
 * having such files (vfs_flag_transient_files()) before the file is installed there. */
bool vfs_needs_transient_flag(const struct vfs_file *file, const struct vfs_node *dir);
/* Flags `dir` as having files that automatic snapshots omit. -EEXIST: it has a setting already. */
void vfs_flag_transient_files(struct vfs_node *dir, void (*done)(void *arg, int error), void *arg);

/* ---- vfs_write.c ---- */
/* Returns the largest size that quotas allow for a file in call->dir that replaces `had` stored
 * bytes. */
uint64_t vfs_quota_allowance(const struct vfs_call *call, uint64_t had);
/* Like vfs_call_init(), for a call on a file that is open for writing. */
void vfs_file_call_init(struct vfs_call *call, const struct vfs_call_kind *kind,
                        struct vfs_file *file, vfs_done_fn *done, void *arg);
/* Like vfs_create(). If the name's only copy is corrupt and `over_corrupt` is not NULL, stores
 * those bytes there instead, and gives no file. They must last until `done`. */
void vfs_create_or_repair(struct vfs *vfs, struct vfs_path path, enum vfs_existing existing,
                          const struct vfs_condition *condition, const struct slice *over_corrupt,
                          vfs_done_fn *done, void *arg);
/* Like vfs_commit() just after vfs_create(): does not look up the name of an old file again. */
void vfs_commit_at_once(struct vfs_file *file, vfs_done_fn *done, void *arg);

/* The call state that vfs_write() and vfs_copy() share. */
struct vfs_write_call {
    struct vfs_call call;
    struct vfs_file *file;
    uint64_t offset;
    vfs_step_fn *resolved; /* step that vfs_resolve_destination() runs when it is done */
};
/* Resolves the file's destination directory, if a write of `size` bytes needs its storage class,
 * and then runs `next`. An error goes to vfs_finish(). */
void vfs_resolve_destination(struct vfs_write_call *write, uint64_t size, vfs_step_fn *next);

/* ---- vfs_attributes.c ---- */
/* Returns a copy of `attributes` in the call's arena. NULL gives attributes that set nothing. */
struct vfs_attributes vfs_attributes_copy(struct vfs_call *call,
                                          const struct vfs_attributes *attributes);
/* Returns true if `attributes`, as from vfs_attributes_copy(), replace the extended attribute
 * `name`: they set extended attributes, and `name` has their prefix. */
bool vfs_attributes_replace(const struct vfs_attributes *attributes, const char *name);
/* Returns the owner, mode and ACLs of an entry that is created in `dir` with `mode`. */
struct vfs_attributes vfs_attributes_default(struct vfs_call *call, const struct vfs_node *dir,
                                             mode_t mode);
/* Applies `attributes`, as from vfs_attributes_copy(), to `node`, which must last until `done`.
 * `file` is the node's open file, or NULL. Never reports VFS_AGAIN. */
void vfs_attributes_apply(struct vfs_call *call, struct vfs_node *node, struct vfs_file *file,
                          const struct vfs_attributes *attributes, vfs_report_fn *done);

/* ---- vfs_create_entry.c ---- */
struct vfs_place_call;
/* Creates a new entry of call.dir exclusively, and answers `done` with `place` as its argument. */
typedef void vfs_entry_fn(struct vfs_place_call *place, const char *name, fs_done_fn *done);

/* The call state that vfs_make(), vfs_link() and vfs_commit() share to create a name. */
struct vfs_place_call {
    struct vfs_call call;
    enum vfs_existing existing;
    struct vfs_attributes attributes; /* attributes to apply to the new entry */
    struct vfs_node *made;            /* reference to the file that is created or linked */

    /* The remaining fields are set by vfs_place(). */
    const char *temporary; /* temporary name of `made` until it replaces call.node, or NULL */
    int error;             /* error to report once the new entry has been removed again */
    vfs_entry_fn *create;
    vfs_report_fn *placed;
};
/* Creates a directory entry call.name in call.dir. If call.node has that name now, `existing`
 * decides between replacing it and -EEXIST. `create` makes the new entry exclusively; `attributes`
 * are then applied to it. */
void vfs_place(struct vfs_place_call *place, vfs_entry_fn *create, vfs_report_fn *done);
/* A vfs_entry_fn that makes the name a hard link to place->made. */
void vfs_link_entry(struct vfs_place_call *place, const char *name, fs_done_fn *done);
/* Releases the resources of a vfs_place_call; it is the call's vfs_call_kind.release hook. */
void vfs_place_release(struct vfs_call *call);

/* ---- vfs_remove.c ---- */
static inline bool vfs_is_conditional(const struct vfs_condition *condition)
{
    return condition->exists || !op_none(&condition->if_version);
}
/* Returns true if `node`, which may be NULL, satisfies the preconditions. */
bool vfs_condition_holds(const struct vfs_condition *condition, const struct vfs_node *node);
/* Returns the error to report for `error`: a path that does not exist fails any precondition. */
static inline int vfs_condition_error(const struct vfs_condition *condition, int error)
{
    return error == -ENOENT && vfs_is_conditional(condition) ? -ECANCELED : error;
}
/* Overwrites or deletes a name whose only copy is corrupt, without reading it. Ends the call. */
void vfs_replace_corrupt(struct vfs_call *call, enum toystore_change change, struct slice value);

#endif
