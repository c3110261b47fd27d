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
    struct list links; /* the calls of vfs_link() that have or await their turn; see vfs_place.c */
    struct vfs_node *changed[VFS_CHANGED_MAX]; /* a ring */
    size_t changed_next;
    uint64_t synced[VFS_SYNCED_MAX]; /* see vfs_confirm() */
    uint32_t listings;               /* gives each listing a caller id of its own */
    bool root_has_no_record;         /* when it was last read */
    unsigned starting;               /* API functions on the stack; no callback runs inside one */
    bool skips_prefetch;             /* see vfs_allow_prefetch() */
    unsigned large_files;
    unsigned timeout_ms; /* in force now */

    struct vfs_marks marks;
    enum toystore_status failure; /* the most recent one */
    char failure_text[VFS_WHY_SIZE / 2];

    void (*freed)(void *arg);
    void *freed_arg;
};

/* What a staged or edited file must clean up in its file record. vfs_install() changes it. */
enum record_claim {
    RECORD_NONE,        /* nothing: no installation has written a record */
    RECORD_OURS,        /* no entry can refer to the record, so vfs_close() deletes it */
    RECORD_NAME_UNUSED, /* beside its other names, it may list one that was not put */
    RECORD_MAY_BE_NAMED /* nothing: an entry refers to the record, or may still appear */
};

struct vfs_file {
    struct vfs *vfs;
    struct vfs_node *node;
    uint64_t handle;
    struct toystore_op version;   /* that is being read */
    bool large;                   /* counted in vfs->large_files */
    struct content_access access; /* see vfs_extent_at() and vfs_load_extents() */

    /* Only while writing. */
    struct vfs_node *at; /* the path as given */
    char *text;
    unsigned flags;
    struct vfs_node *dir;  /* where the name is */
    char *name;            /* NULL: the file is open for reading */
    struct vfs_node *old;  /* the name's node at the start; may be NULL */
    struct toystore_op id; /* FILEID, if this vfs creates the file */
    enum old_state { OLD_READ, OLD_UNREAD, OLD_LIKELY_NONE } old_state;
    enum vfs_existing existing;
    struct vfs_condition condition;
    uint64_t written, allowance; /* bytes so far; most that quotas allow */
    int error;                   /* of a write */
    struct blob *withheld;       /* see vfs_limit_access() */
    uint64_t origin;             /* see vfs_set_origin() */
    bool is_blind;               /* private, because its name could not be read */
    enum record_claim claim;
    struct vfs_marks marks;
    enum { DESTINATION_KNOWN, DESTINATION_UNRESOLVED } destination; /* in `at` and `text` */
};

struct vfs_call;
typedef void vfs_step_fn(struct vfs_call *call);

/* The outcome of a helper is 0, a negative errno, or VFS_AGAIN: the call has lost a race with
 * another client, and should start again. Helpers leave both that and the call's end to their
 * caller. They may report before they return. */
enum { VFS_AGAIN = 1 };
typedef void vfs_report_fn(struct vfs_call *call, int outcome);

/* What a kind of call adds to the end of its calls. Either function may be NULL. */
struct vfs_call_kind {
    /* Runs in vfs_finish() unless the call restarts. Returns the error to report instead. */
    int (*finish)(struct vfs_call *call, int error);
    /* Releases what the call holds, just before its callback runs. */
    vfs_step_fn *release;
};

/* The progress of a walk. Only vfs_walk.c uses it. */
struct vfs_walk {
    char *rest;
    size_t unmade_size; /* a component is only created if fewer bytes than this follow it */
    unsigned links_followed, mkdir_races;
    vfs_report_fn *done;
    vfs_step_fn *next; /* of vfs_walk() */
};

/* What all calls of the API share. A call that needs more has a struct of its own, with this one as
 * its first member. The steps of a call form a chain that ends in exactly one vfs_finish(). */
struct vfs_call {
    struct vfs *vfs;
    const struct vfs_call_kind *kind; /* may be NULL */
    vfs_done_fn *done;
    void *arg;
    struct arena arena; /* copies of arguments, and the result's data */
    struct vfs_result result;
    struct vfs_marks marks;
    bool writes;
    vfs_step_fn *at_path; /* see vfs_call_start_at_path() */
    vfs_step_fn *restart; /* after a race with another client; NULL: the race is an error */
    unsigned tries;
    unsigned rounds;     /* see vfs_trampoline() */
    const char *context; /* what failed, if it was not the object of the call */

    /* The path, and what the last walk found. The call owns all node references. */
    struct vfs_path path;
    struct vfs_walk walk;
    struct vfs_node *dir;  /* NULL: the path has no last component, like "" or "a/.." */
    char *name;            /* the last component */
    struct vfs_node *node; /* NULL: nothing has that name, or it could not be read */
    enum {
        NAME_READ,
        NAME_UNANSWERED, /* only with VFS_WALK_BLIND */
        NAME_CORRUPT     /* only with VFS_WALK_CORRUPT */
    } lookup;
    struct slice key; /* see vfs_find_key() */
};

/* ---- vfs.c ---- */
extern const struct fs_caller vfs_caller;
/* Initializes `call`, the first member of a struct from base_alloc(). The end of the call frees
 * that struct. */
void vfs_call_init(struct vfs_call *call, const struct vfs_call_kind *kind, struct vfs *vfs,
                   struct vfs_path path, vfs_done_fn *done, void *arg);
/* Returns a call that needs no struct of its own. */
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

/* ---- vfs_walk.c ---- */
enum {
    VFS_WALK_PARENT = 1 << 8,   /* do not look up the last component */
    VFS_WALK_EXISTS = 1 << 9,   /* -ENOENT unless call->node is set */
    VFS_WALK_BLIND = 1 << 10,   /* continue without a node if no replica of the name answers */
    VFS_WALK_PARTIAL = 1 << 11, /* also stop at a missing directory, which is then call->name */
    VFS_WALK_CORRUPT = 1 << 12  /* continue without a node if the name's only copy is corrupt */
};
/* Resolves call->path. Reports VFS_AGAIN only with VFS_MAKE_PARENTS. */
void vfs_walk_reporting(struct vfs_call *call, unsigned flags, vfs_report_fn *done);
/* Like vfs_walk_reporting(), but runs `next` after success, and passes all else to vfs_finish(). */
void vfs_walk(struct vfs_call *call, unsigned flags, vfs_step_fn *next);
bool vfs_walk_at_last(const struct vfs_call *call); /* call->name is the last component */
/* Looks call->name up again and continues the last walk, which then reports again. */
void vfs_walk_resume(struct vfs_call *call);
/* Sets call->key to the key of call->name in call->dir. */
int vfs_find_key(struct vfs_call *call);
/* Reads what a new entry of call->dir depends on: the directory's attributes, and its quotas. */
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

/* ---- vfs_edit.c ---- */
/* Makes `file` one that is written, and whose changes are published only on request. */
void vfs_hold_back(struct vfs_file *file);

/* ---- vfs_inspect.c ---- */
/* Decodes a list of extended attributes (store/xattr_list.h) into the result. */
void vfs_describe_xattrs(struct vfs_call *call, struct slice list);
/* Returns the encoded extended attributes of an entry that was read together with its file record.
 * They are borrowed from `seen`. */
struct slice vfs_xattrs_of(const struct seen *seen);
/* Logs the origin that vfs_set_origin() has given. It must follow every change of the contents. */
void vfs_store_origin(struct vfs_file *file);

/* ---- vfs_snapshots.c ---- */
/* Makes a staged file transient if new files in `dir`, which may be NULL, are (inodes/transient.h).
 */
void vfs_inherit_snapshots(struct vfs_file *file, const struct vfs_node *dir);
/* Returns true if `file` may be installed in `dir` only after vfs_flag_transient_files(). */
bool vfs_needs_transient_flag(const struct vfs_file *file, const struct vfs_node *dir);
/* Notes in the directory that it has transient files. -EEXIST: it has a setting already. */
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

/* What vfs_write() and vfs_copy() share. */
struct vfs_write_call {
    struct vfs_call call;
    struct vfs_file *file;
    uint64_t offset;
    vfs_step_fn *resolved; /* see vfs_resolve_destination() */
};
/* Runs `next` when a write of `size` bytes to the file would get the right storage class. An error
 * goes to vfs_finish(). */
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

/* ---- vfs_place.c ---- */
struct vfs_place_call;
/* Creates a new entry of call.dir exclusively, and answers `done` with `place` as its argument. */
typedef void vfs_entry_fn(struct vfs_place_call *place, const char *name, fs_done_fn *done);

/* What vfs_make(), vfs_link() and vfs_commit() share. */
struct vfs_place_call {
    struct vfs_call call;
    enum vfs_existing existing;
    struct vfs_attributes attributes; /* for the new object */
    struct vfs_node *made;            /* the new object; a reference */

    /* Set by vfs_place(). */
    const char *temporary; /* the name of `made` until it replaces call.node; or NULL */
    int error;             /* that is reported once `made` has been removed again */
    vfs_entry_fn *create;
    vfs_report_fn *placed;
};
/* Creates an object as call.name in call.dir. If call.node has that name now, `existing` decides
 * between replacing it and -EEXIST. `create` makes the new entry exclusively; `attributes` are then
 * applied to it. */
void vfs_place(struct vfs_place_call *place, vfs_entry_fn *create, vfs_report_fn *done);
/* A vfs_entry_fn that makes the name a hard link to place->made. */
void vfs_link_entry(struct vfs_place_call *place, const char *name, fs_done_fn *done);
void vfs_place_release(struct vfs_call *call); /* for struct vfs_call_kind */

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
