/* Internals shared by the vfs*.c files. */
#ifndef TOYSTORE_FS_TRANSFER_VFS_PRIV_H
#define TOYSTORE_FS_TRANSFER_VFS_PRIV_H

#include "base/arena.h"
#include "fs/core/inodes/inode.h"
#include "fs/core/requests/fs.h"
#include "vfs/vfs_install.h"

enum {
    VFS_CHANGED_MAX = 64, /* directories kept referenced until their times are stored */
    VFS_SYNCED_MAX = 256, /* directories remembered as durable */
    VFS_TRIES_MAX = 16,   /* of a call that races with other clients */
    VFS_PIECE_SIZE = 512 * 1024,
    VFS_WHY_SIZE = 320
};

/* Holds one lookup count of an inode. Like a dentry, it keeps its parent: quotas and the revival of
 * a removed directory need all ancestors. */
struct vfs_node {
    struct list link; /* in vfs->nodes */
    struct vfs *vfs;
    struct vfs_node *parent;
    uint64_t id;
    unsigned refs;
};

/* Counts of noteworthy answers from the store. A call compares them with those at its start. */
struct vfs_marks {
    uint64_t failures, sloppy_reads, sloppy_puts;
};

struct vfs {
    struct vfs_config config;
    struct fs *fs;
    struct vfs_node root;
    struct list nodes;
    struct vfs_node *changed[VFS_CHANGED_MAX]; /* a ring */
    size_t changed_next;
    uint64_t synced[VFS_SYNCED_MAX]; /* see vfs_confirm() */
    uint32_t listings;               /* gives each listing a caller id of its own */
    bool root_has_no_record;         /* when it was last read */
    unsigned starting;               /* API functions on the stack; no callback runs inside one */
    unsigned large_files;
    unsigned timeout_ms; /* in force now */

    struct vfs_marks marks;
    enum toystore_status failure; /* the most recent one */
    char failure_text[VFS_WHY_SIZE / 2];

    void (*freed)(void *arg);
    void *freed_arg;
};

struct vfs_file {
    struct vfs *vfs;
    struct vfs_node *node;
    uint64_t handle;
    struct toystore_op version; /* that is being read */
    bool large;                 /* counted in vfs->large_files */

    /* Only while writing. */
    struct vfs_node *at; /* the path as given */
    char *text;
    unsigned flags;
    struct vfs_node *dir;  /* where the name is */
    char *name;            /* NULL: the file is open for reading */
    struct vfs_node *old;  /* what had the name at the start; may be NULL */
    struct toystore_op id; /* FILEID, if this vfs creates the file */
    enum vfs_existing existing;
    struct vfs_condition condition;
    uint64_t written, allowance; /* bytes so far; most that quotas allow */
    int error;                   /* of a write */
    struct blob *withheld;       /* see vfs_limit_access() */
    bool is_blind;               /* private, because its name could not be read */
    bool owns_record;            /* staged: it has a file record to which no entry can refer */
    struct vfs_marks marks;
    enum { DESTINATION_KNOWN, DESTINATION_UNRESOLVED } destination; /* in `at` and `text` */
};

struct vfs_call;
typedef void vfs_step_fn(struct vfs_call *call);
/* Creates a new entry of call->dir exclusively, and answers `done` with the call as its argument.
 */
typedef void vfs_entry_fn(struct vfs_call *call, const char *name, fs_done_fn *done);

/* One call of the API. Its steps form a chain that ends in exactly one vfs_finish(). */
struct vfs_call {
    struct vfs *vfs;
    vfs_done_fn *done;
    void *arg;
    struct arena arena; /* copies of arguments, and the result's data */
    struct vfs_result result;
    struct vfs_marks marks;
    bool writes;
    vfs_step_fn *restart; /* after a race with another client; NULL: the race is an error */
    unsigned tries;
    unsigned races;  /* see vfs_race_lost() */
    unsigned rounds; /* see vfs_trampoline() */
    vfs_step_fn *bounced;
    vfs_step_fn *next;   /* after the helper that is running: walk, quotas or attributes */
    const char *context; /* what failed, if it was not the object of the call */

    /* The path, and what vfs_walk() found. The call owns all node references. */
    struct vfs_path path;
    char *rest;
    size_t unmade_size; /* a component is only created if fewer bytes than this follow it */
    unsigned links_followed, mkdir_races, quota_waits;
    struct vfs_node *dir;  /* NULL: the path has no last component, like "" or "a/.." */
    char *name;            /* the last component */
    struct vfs_node *node; /* NULL: nothing has that name */
    struct slice key;      /* see vfs_find_key() */
    bool is_blind;         /* no replica of the name has answered; see VFS_WALK_BLIND */
    vfs_step_fn *walked;
    vfs_step_fn *on_corrupt; /* runs instead if the only copy of the last name is corrupt */

    /* Arguments and state of individual calls. */
    struct vfs_file *file;
    struct vfs_attributes attributes;
    enum vfs_existing existing;
    enum vfs_missing missing;
    struct vfs_condition condition;
    struct slice data;
    uint64_t offset, allowance;
    bool closes_file; /* however the call ends */
    vfs_entry_fn *create;
    vfs_step_fn *placed;
    vfs_step_fn *resolved; /* see vfs_resolve_destination() */
    const char *temporary; /* the name of `made` until it replaces `node`; or NULL */
    struct vfs_node *made; /* the new object */
    const char *mark;      /* of implicit directories */
    struct vfs_node *dead; /* see vfs_confirm() */
    struct slice names;    /* of extended attributes that are still to be visited */
    bool had_acl;          /* an access ACL was among them */
    size_t index;
    void *state; /* in the arena */
};

/* ---- vfs.c ---- */
extern const struct fs_caller vfs_caller;
struct vfs_call *vfs_call_new(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg);
void vfs_call_start(struct vfs_call *call, vfs_step_fn *first);
/* Starts a call by running `first`, which runs again if the call is restarted after a race.
 * `writes` says that the call changes the store; on a snapshot it then fails with -EROFS. */
void vfs_call_start_restartable(struct vfs_call *call, vfs_step_fn *first, bool writes);
/* Ends the call with `error` (0: success) and delivers its result. After -ESTALE from a race with
 * another client, restarts the call instead if that is possible. */
void vfs_finish(struct vfs_call *call, int error);
/* Restarts the call after a race; ends it with `error` if it has been tried too often. */
void vfs_retry(struct vfs_call *call, int error);
/* Returns the store's status that caused `error` during this call, or TOYSTORE_OK if no store
 * failure did. */
enum toystore_status vfs_cause(const struct vfs_call *call, int error);
/* Runs `step`, the next round of a loop whose requests may be answered synchronously. Every 32nd
 * round runs from a timer, which bounds the stack. */
void vfs_trampoline(struct vfs_call *call, vfs_step_fn *step);
/* Removes the first string from a list of NUL-terminated ones, and returns it. */
const char *vfs_names_pop(struct slice *names);
char *vfs_text(struct vfs_call *call, struct slice text); /* copies `text` into the arena */
/* Returns a new node for the inode `id` below `parent`, with one reference. The node takes over the
 * lookup count that came with the entry. */
struct vfs_node *vfs_node_new(struct vfs_node *parent, uint64_t id);
/* Stores `node` in *slot, taking over the caller's reference, and releases the node that was
 * there. */
void vfs_node_set(struct vfs_node **slot, struct vfs_node *node);
struct inode *vfs_inode(const struct vfs_node *node);
mode_t vfs_kind(const struct vfs_node *node); /* S_IFMT bits */
struct toystore_op vfs_version(const struct vfs_node *node);
/* Fills in the call's result with `node` and its attributes, version and `siblings`. */
void vfs_describe(struct vfs_call *call, struct vfs_node *node);
/* Keeps a directory referenced, so that the updates of its times are batched. Call it before an
 * entry of the directory is created or removed. */
void vfs_directory_changes(struct vfs_node *dir);

/* ---- vfs_store.c ---- */
struct store_face vfs_store_face(struct vfs *vfs);

/* ---- vfs_walk.c: an error ends the call; otherwise `next` runs ---- */
enum {
    VFS_WALK_PARENT = 1 << 8,  /* do not look up the last component */
    VFS_WALK_EXISTS = 1 << 9,  /* -ENOENT unless call->node is set */
    VFS_WALK_BLIND = 1 << 10,  /* continue without a node if no replica of the name answers */
    VFS_WALK_PARTIAL = 1 << 11 /* also stop at a missing directory, which is then call->name */
};
void vfs_walk(struct vfs_call *call, unsigned flags, vfs_step_fn *next);
bool vfs_walk_at_last(const struct vfs_call *call); /* call->name is the last component */
void vfs_walk_resume(struct vfs_call *call);        /* looks call->name up again, and continues the
                                                     * walk */
/* Sets call->key to the key of call->name in call->dir. */
int vfs_find_key(struct vfs_call *call);
/* Reads what a new entry of call->dir depends on: the directory's attributes, and its quotas. */
void vfs_prepare_directory(struct vfs_call *call, vfs_step_fn *next);

/* ---- vfs_read.c ---- */
struct vfs_file *vfs_file_new(struct vfs_node *node, uint64_t handle);
struct content *vfs_content(const struct vfs_file *file);
void vfs_file_reaches(struct vfs_file *file, uint64_t size);
void vfs_file_free(struct vfs_file *file);

/* ---- vfs_edit.c ---- */
/* Makes `file` one that is written, and whose changes are published only on request. */
void vfs_hold_back(struct vfs_file *file);

/* ---- vfs_inspect.c ---- */
/* Decodes a list of extended attributes (store/xattr_list.h) into the result. */
void vfs_describe_xattrs(struct vfs_call *call, struct slice list);
/* Returns the encoded extended attributes of an entry that was read together with its file record.
 * They are borrowed from `seen`. */
struct slice vfs_xattrs_of(const struct seen *seen);

/* ---- vfs_directories.c ---- */
/* Starts the call again, after a pause if it keeps losing; ends it with -EAGAIN after too many. */
void vfs_race_lost(struct vfs_call *call);
/* Returns the owner, mode and ACL of a new entry of `kind` in call->dir. The caller owns
 * `*ret_xattrs`. */
struct toystore_attributes vfs_inherit(struct vfs_call *call, mode_t kind,
                                       struct blob **ret_xattrs);
/* Makes the staged call->file transient if new files in call->dir are (inodes/transient.h). */
void vfs_inherit_snapshots(struct vfs_call *call);
/* Returns false if call->file may be installed in call->dir as it is. Otherwise it first notes in
 * the directory that it has transient files, and then starts the call again. */
bool vfs_flag_transient_files(struct vfs_call *call);
/* Creates call->name in call->dir as a directory with call->mark, and resumes the walk. */
void vfs_make_marked(struct vfs_call *call);
/* Checks that `dir` and its ancestors exist and are durable, and stops their removal if it has
 * begun. Entries that existed in `dir` before this call are then reachable until they are removed.
 * Sets call->dead to a directory that is gone, or to NULL. An error ends the call. */
void vfs_confirm(struct vfs_call *call, struct vfs_node *dir, vfs_step_fn *next);
/* Updates the times of the ancestors of `dir` in which this call has created a directory. */
void vfs_confirmed_changed(struct vfs_call *call, struct vfs_node *dir);
/* Cleans up after vfs_confirm() has found that the ancestor call->dead was removed: removes the
 * empty implicit directories from `dir` up to it, and restarts the call. Ends the call with -ENOENT
 * if path.at is gone too. */
void vfs_leave_dead(struct vfs_call *call, struct vfs_node *dir);

/* ---- vfs_placement.c: `target` has the name now; its kind is TOMBSTONE if nothing has ---- */
struct vfs_call *vfs_placement_call(struct vfs *vfs, struct vfs_path path,
                                    const struct vfs_placement *placement, vfs_done_fn *done,
                                    void *arg);
/* Gives call->file the owner, mode and extended attributes of `target` if that is a regular file,
 * or else those inherited from call->dir, and then the call's own; see vfs_install(). */
int vfs_take_attributes(struct vfs_call *call, const struct seen *target);
uint64_t vfs_stored_by(const struct seen *seen); /* bytes that count against quotas */
int vfs_quota_admits(const struct vfs_call *call, const struct seen *target, uint64_t size);

/* ---- vfs_write.c ---- */
/* Returns the largest size that quotas allow for a file in call->dir that replaces `had` stored
 * bytes. */
uint64_t vfs_quota_allowance(const struct vfs_call *call, uint64_t had);
struct vfs_call *vfs_file_call_new(struct vfs_file *file, vfs_done_fn *done, void *arg);
/* Runs `next` when a write of `size` bytes to call->file would get the right storage class. */
void vfs_resolve_destination(struct vfs_call *call, uint64_t size, vfs_step_fn *next);
/* Allocates the call of a vfs_create() without starting it, so that the caller can adjust it before
 * vfs_create_start(). */
struct vfs_call *vfs_create_call(struct vfs *vfs, struct vfs_path path, enum vfs_existing existing,
                                 const struct vfs_condition *condition, vfs_done_fn *done,
                                 void *arg);
void vfs_create_start(struct vfs_call *call);

/* ---- vfs_attributes.c ---- */
void vfs_attributes_copy(struct vfs_call *call, const struct vfs_attributes *attributes);
/* Returns true if `attributes`, as from vfs_attributes_copy(), replace the extended attribute
 * `name`: they set extended attributes, and `name` has their prefix. */
bool vfs_attributes_replace(const struct vfs_attributes *attributes, const char *name);
/* Sets call->attributes to the owner, mode and ACLs of an entry that is created in `dir` with
 * `mode`. */
void vfs_attributes_default(struct vfs_call *call, const struct vfs_node *dir, mode_t mode);
/* Applies call->attributes to call->made. Calls `next` with call->result.error set or 0. */
void vfs_attributes_apply(struct vfs_call *call, vfs_step_fn *next);

/* ---- vfs_place.c ---- */
/* Creates an object as call->name in call->dir. If call->node has that name now, call->existing
 * decides between replacing it and -EEXIST. `create` makes the new entry exclusively;
 * call->attributes are then applied to it. Calls `next` with call->result.error set or 0. */
void vfs_place(struct vfs_call *call, vfs_entry_fn *create, vfs_step_fn *next);
/* A vfs_entry_fn that makes the name a hard link to call->made. */
void vfs_link_entry(struct vfs_call *call, const char *name, fs_done_fn *done);

/* ---- vfs_remove.c ---- */
static inline bool vfs_is_conditional(const struct vfs_condition *condition)
{
    return condition->exists || !op_none(&condition->if_version);
}
/* Returns true if call->node, which may be NULL, satisfies the preconditions in call->condition. */
bool vfs_condition_holds(const struct vfs_call *call);
/* Overwrites or deletes a name whose only copy is corrupt, without reading it. Ends the call. */
void vfs_replace_corrupt(struct vfs_call *call, enum toystore_change change, struct slice value);

#endif
