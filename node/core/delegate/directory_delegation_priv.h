/* directory_delegation_priv: the state that the files of this module share.
 *
 * A *tree* is one delegation: its *top* directory, whose record has the flag, and the *table* of
 * all directories and names below it. The *backlog* is the changes of all trees that are not yet
 * published. Batches are numbered, and one runs at a time. A *barrier* is the number of the batch
 * that completes the changes made so far. */
#ifndef TOYSTORE_CORE_DELEGATE_DIRECTORY_DELEGATION_PRIV_H
#define TOYSTORE_CORE_DELEGATE_DIRECTORY_DELEGATION_PRIV_H

#include "core/delegate/directory_delegation.h"
#include "core/ask/ask_priv.h"
#include "core/lease/key_lease_grant.h"

enum {
    TREES_MAX = 64, /* most delegations at once; further directories are made without one */
    /* Memory for all delegated trees; beyond it, the growing tree's delegation ends. */
    TABLE_BYTES_MAX = 64 << 20,
    BACKLOG_NAMES_MAX = 512,      /* most names queued for the next batch; then callers wait */
    BACKLOG_BYTES_MAX = 2 << 20,  /* most bytes queued for the next batch */
    BATCH_DELAY_MS = 20,          /* delay from a change to the start of its batch */
    RETRY_PAUSE_MS = 200,         /* pause after a failed step of publishing a name */
    REGISTRATION_TERM_MS = 60000, /* a silent mount's registration is ignored after this time */
    PATH_TEXT_SIZE = 200          /* buffer size for a path in a message */
};

/* A cached version of an entry, whose value and extra point into `bytes`. Zeroed, it is an absent
 * entry. */
struct held_version {
    struct toystore_version shown;
    struct blob *bytes;
};

/* A directory entry below a delegated directory. */
struct held_name {
    struct list link; /* link in dir->names */
    /* Link in backlog.dirty, while the cached version waits for the next write-back batch. */
    struct list dirty;
    struct held_dir *dir;
    struct held_dir *subdir; /* last directory that was created at this name, or NULL */
    struct blob *key;
    uint64_t cookie;
    struct held_version now;
    bool only_touched; /* true if the entry's unwritten change only advances a directory's times */
    /* Time of the oldest change not yet written to the replicas; 0: they have the cached
     * version. */
    uint64_t unpublished_since_us;
    struct publication *publication; /* this name's put in the running batch, or NULL */
    /* The version that the replicas have, and its FILEID, which is zero for an absent entry. */
    struct toystore_op stored_op, stored_file;
    /* After a conflict with another mount's write, this name's versions are published at
     * `conflict_key`, and the FILEID `renamed_file` is replaced by `new_file`. */
    struct blob *conflict_key;
    struct toystore_op renamed_file, new_file;
};

/* A directory in a delegated tree, or an ancestor of the tree's top directory. */
struct held_dir {
    struct list link; /* link in tree->dirs */
    /* Link in backlog.written, if the running batch has written to this directory. */
    struct list written;
    struct tree *tree;
    struct held_dir *parent; /* parent directory; NULL for the root, or if unknown */
    struct held_name *name;  /* entry in the parent; NULL for the top directory and its ancestors */
    struct blob *key, *prefix;
    struct toystore_op file;
    struct list names;
    size_t name_count;
    /* The entries in listing order; NULL if not sorted since the last change. */
    struct held_name **sorted;
};

enum tree_state {
    TREE_CREATING, /* the mkdir of the delegated directory is in flight */
    TREE_ACTIVE,   /* requests are answered locally while the lease is valid */
    TREE_ENDING    /* requests wait until all changes are published, then go to the replicas */
};

struct tree {
    pool_handle handle;
    enum tree_state state;
    struct held_dir *top_dir;
    /* The top directory's record, with the delegation flag; absent if unknown or being replaced. */
    struct held_version top;
    uint32_t uid, gid; /* owner of the top directory when it was created */
    struct list dirs;
    size_t bytes;
    bool busy;              /* true while a lease request or a put of the top record is in flight */
    uint64_t busy_since_us; /* when the request that set `busy` was sent */
    /* True if a lease recall has arrived since the pending lease request or put was sent. */
    bool recalled;
    struct held_version put; /* new record of the top directory, while it is being put */
    /* The mount's request that waits for the put of the top directory's record. */
    pool_handle put_call;
    uint64_t lease_until_us; /* expiry of the lease on the top directory; 0 after a Recall */
    /* Until this time, no other mount can use the delegated tree while it has changes not yet
     * written to the replicas. */
    uint64_t safe_until_us;
    uint64_t lease_again_us; /* earliest time to request the lease again after a refusal */
    unsigned refusals;
    uint64_t used_us, changed_us;
    /* Numbers of the write-back batches that store the tree's last change, and its changes before
     * the last Recall. */
    uint64_t barrier, recall_barrier;
};

struct backlog {
    struct list dirty; /* changed entries (struct held_name) that wait for the next batch */
    size_t names, bytes;
    /* Levels of new directories in the next batch; each takes one round (wave) of parallel puts. */
    unsigned levels;
    /* True if the next write-back batch needs a round of puts that replace entries, or that delete
     * them. */
    bool replaces, deletes;
    uint64_t due_us; /* when the next batch starts */
    struct timer timer;

    bool running;
    uint64_t begun, published; /* numbers of the last batch begun, and of the last one completed */
    /* Start of the oldest write-back attempt since the last complete batch; 0: none has begun. */
    uint64_t stuck_since_us;
    uint64_t progress_us;     /* when a cached change last reached the replicas */
    struct pool publications; /* the puts (struct publication) of the running batch */
    /* Puts of the running batch that wait for a later round (wave) of parallel puts. */
    struct list unsent;
    size_t in_flight;
    unsigned waves_left;
    /* Start of the running round (wave) of parallel puts, and the recent duration of one. */
    uint64_t wave_begun_us, wave_us;
    /* Bytes of retried puts in flight, and their limit on a congested link. */
    size_t retry_bytes, retry_window;
    bool refused;        /* true if the running batch has met a full disk, and ends early */
    bool full;           /* true if a batch has met a full disk, and none has completed since */
    struct list written; /* directories (struct held_dir) that the running batch has written to */
};

/* The put that writes one name's cached version to the replicas, as part of a batch. */
struct publication {
    struct operation op;
    struct list link; /* link in backlog.unsent, the batch's puts that are not sent yet */
    struct held_name *name;
    struct held_version version;
    unsigned wave;
    bool only_touched;
    bool in_doubt;    /* true if a put with an unknown outcome may still be applied */
    bool was_retired; /* true if the session in which the mount made the change has been retired */
    unsigned tries;
    /* Bytes that this put counts towards the limit on retries in flight (backlog.retry_bytes). */
    size_t retry_bytes;
    uint64_t retry_us; /* when this put's current retry began */
    struct timer pause;
};

enum call_state {
    CALL_NEW,     /* the request has had no effect yet */
    CALL_APPLIED, /* the put is applied locally, and the answer waits for its batch */
    CALL_SENT     /* a put of the top directory, or the sync of an applied put, is in flight */
};

/* A request of the delegating mount, or a Recall of its lease, that is being served. */
struct held_call {
    struct list link; /* link in delegations.waiting */
    pool_handle handle;
    enum call_state state;
    struct toystore_request request;
    struct arena arena;
    ask_done_fn *done; /* the mount's callback; NULL for a Recall */
    uint64_t done_handle;
    struct rpc_request recall;
    /* True for the lease recall that flushes changes before a snapshot; a full disk fails it. */
    bool is_flush;
    struct toystore_result result; /* result of a put that has been applied locally */
    bool has_barrier;
    uint64_t barrier;
    bool needs_space; /* true if the call waits for a batch, and fails if that meets a full disk */
    uint64_t deadline_us;
    struct timer deadline;
};

/* The state of this mount's entry in KEY_DELEGATORS, the list of mounts that may have unpublished
 * changes. */
struct registration {
    bool busy, may_exist;
    uint64_t asked_us, until_us, again_us, wanted_until_us;
};

struct delegations {
    struct pool trees, calls;
    /* Indexes of the delegated trees by top key, their directories by prefix, and their entries by
     * key. */
    struct map tops, dirs, names;
    size_t bytes;
    struct list waiting;
    struct timer wake, tick;
    /* Puts in flight that clear the delegation flag in an ended delegation's directory. */
    unsigned releases;
    /* Unmount requests (KEY_DELEGATION_END) that wait for the write-back of changes. */
    unsigned unmounts;
    struct backlog backlog;
    struct registration registration;
    struct conflicts *conflicts;
    struct map unapplied;    /* keys whose delegated puts never reached the replicas
                                (unapplied_delegated_puts.c) */
    struct restore *restore; /* running recreation of removed directories, or NULL */
    struct flush *flush;     /* running flush of all mounts before a snapshot, or NULL */
};

/* ---- request_routing.c ---- */

enum route {
    ROUTE_DONE,         /* the request has been answered, or passed to the replicas */
    ROUTE_WAIT,         /* the request waits for a lease, or for the top directory's record */
    ROUTE_WAIT_BACKLOG, /* the request waits until a batch is published */
    ROUTE_KEEP          /* the request can continue once it has been copied and has a handle */
};

/* Serves the request as far as is possible now, and returns what it waits for. call->handle is 0 at
 * the first try. */
enum route route_call(struct core *core, struct held_call *call);

/* ---- request_queue.c ---- */

/* Schedules, for after the current step, a retry of the waiting requests and the freeing of ended
 * delegations. */
void calls_wake(struct core *core);
/* Fails the requests that wait for a batch, because the batch has met a full disk. */
void calls_fail_for_space(struct core *core);
/* Answers a request in state CALL_SENT, or retries it if `result` is NULL. The request may already
 * have timed out. */
void call_finish(struct core *core, pool_handle handle, const struct toystore_result *result);

/* ---- entry_cache.c ---- */

/* Replaces *to with a copy of `from`. */
void held_version_set(struct held_version *to, const struct toystore_version *from);
/* Makes *version an absent entry. */
void held_version_clear(struct held_version *version);
/* Evaluates `put` against the cached version `old`, as a coordinator does. On OK, *ret is the new
 * version, and borrows from both. */
enum toystore_status held_version_judge(struct core *core, const struct held_version *old,
                                        const struct toystore_request *put,
                                        struct toystore_version *ret);
/* Adds a directory to a delegated tree, without entering it in the index by prefix. */
struct held_dir *table_add_dir(struct tree *tree, struct slice key, struct slice prefix,
                               struct toystore_op file);
/* Adds the new, empty directory `file` at `key` to a delegated tree, and to the index by prefix. */
struct held_dir *table_add_new_dir(struct core *core, struct tree *tree, struct slice key,
                                   struct toystore_op file);
/* Frees the tree's directories and names. */
void table_free(struct delegations *all, struct tree *tree);
/* Frees a cached name that exists neither locally nor at the replicas, and has no unpublished
 * change. */
void table_remove_name(struct delegations *all, struct held_name *name);
/* Answers the get `call` with the cached `version`, which may be NULL. */
void table_answer_get(struct core *core, const struct held_version *version,
                      const struct held_call *call);
/* Answers the list request `call` from the cached entries of `dir`. */
void table_answer_list(struct core *core, struct held_dir *dir, const struct held_call *call);
/* Caches `version` as the current one at `key` in `dir`, and returns the name's entry. */
struct held_name *table_put(struct core *core, struct held_dir *dir, struct slice key,
                            const struct toystore_version *version);
/* Returns true if the replicas have a version of `file` at `name`, or the running batch writes
 * one. */
bool table_is_exposed(const struct held_name *name, struct toystore_op file);
/* Returns the key at which the name is written to the replicas: its own, or that of its conflict
 * file. */
struct slice table_stored_key(const struct held_name *name);
/* Writes the path of the entry `key` of `dir` to `text`. A long path loses its beginning. */
void table_path(const struct held_dir *dir, struct slice key, char text[PATH_TEXT_SIZE]);
/* Returns the whole path of the entry `key` of `dir`, which the caller frees. */
struct blob *table_whole_path(const struct held_dir *dir, struct slice key);

/* ---- delegation_lifecycle.c ---- */

/* Returns true if `put` is a mkdir that can start a delegation now. */
bool tree_may_begin(const struct core *core, const struct toystore_request *put);
/* Starts a delegation: creates the directory with the delegation flag, and ends `call` with
 * call_finish(). */
void tree_begin(struct core *core, const struct held_call *call);
/* Returns true if requests in `tree` may be answered locally now. Otherwise requests a lease if the
 * delegation is active. */
bool tree_use(struct core *core, struct tree *tree);
/* Replaces the record of the tree's top directory with `version`, keeps the delegation flag, and
 * ends `call` with call_finish(). */
void tree_put_top(struct core *core, struct tree *tree, const struct toystore_version *version,
                  const struct held_call *call);
/* Voids the tree's lease, and any request for one, because a Recall has arrived. */
void tree_on_recall(struct tree *tree);
/* Ends a delegation: stops answering its requests locally. The tree is freed once its changes are
 * published. */
void tree_end(struct core *core, struct tree *tree);
/* Ends all delegations of this mount, as tree_end() does for one. */
void trees_end(struct core *core);
/* Frees the ended delegations, and clears the flags of their directories. Returns true if there
 * were any. */
bool trees_reap(struct core *core);
/* Frees a delegated tree without waiting for its changes to be published. */
void delegated_tree_free(struct delegations *all, struct tree *tree);

/* ---- cross_delegation_links.c ---- */

/* Ends each delegation whose keys `put` would store where other mounts can find them, as a rename
 * or link across the tree's edge does. Returns true while one of those delegations remains. */
bool escape_end_trees(struct core *core, const struct toystore_request *put);
/* Returns true if `put` creates the record of a file of which no version has left this mount. */
bool escape_is_private_record(const struct core *core, const struct toystore_request *put);

/* ---- writeback_batches.c ---- */

/* Returns the *barrier*: the number of the batch that will complete all changes made so far. */
uint64_t backlog_barrier(const struct backlog *backlog);
/* Returns true if write-back batch number `barrier` has reached the replicas. Otherwise starts the
 * next batch without delay. */
bool backlog_passed(struct core *core, uint64_t barrier);
/* Returns true if `version` in `dir` fits into the queue of unpublished changes, and the queue can
 * still be published within the lease. */
bool backlog_admits(const struct core *core, const struct held_dir *dir,
                    const struct toystore_version *version);
/* Queues the name's current version for the next batch of writes to the replicas. */
void backlog_add(struct core *core, struct held_name *name, bool only_touched);
/* Ends and frees one put of a batch. If it was `refused` for lack of space, the next batch repeats
 * it. */
void backlog_on_published(struct core *core, struct publication *publication, bool refused);
/* Completes the running write-back batch, once restore_run() has recreated any removed
 * directories. */
void backlog_on_restored(struct core *core);

/* ---- entry_writeback.c ---- */

/* Starts to write one name to the replicas. Calls backlog_on_published() at the end, never before
 * it returns. */
void publication_start(struct core *core, struct publication *publication);
/* Releases the put's share of the congestion window for retries, if it has one. */
void publication_end_retry(struct core *core, struct publication *publication);

/* ---- directory_recreation.c ---- */

/* Checks that the directories in backlog.written still exist, and recreates those that do not.
 * Then calls backlog_on_restored(), possibly before it returns. */
void restore_run(struct core *core);
void restore_free(struct restore *restore);

/* ---- delegation_conflict_files.c ---- */

/* A delegated write that has lost a race with another mount, and is kept under another name. */
struct conflict_file {
    const struct held_dir *dir; /* directory that contains the conflict file; may be NULL */
    struct slice lost_key, key; /* key that the write was meant for, and key of the conflict file */
    struct toystore_op file;    /* FILEID by which the mount knows the file */
    bool keeps_file_id;
};

struct conflicts *conflicts_new(void);
void conflicts_free(struct conflicts *conflicts);
/* Returns a new key of the form KEY.conflict-TIME-NUMBER. */
struct blob *conflict_key_new(struct core *core, struct slice key);
/* Logs a conflict file, and reports it until it is deleted or renamed. */
void conflicts_add(struct core *core, const struct conflict_file *added);
bool conflicts_exist(const struct core *core);
/* Answers the mount's query whether a file has lost a race (KEY_DELEGATION_LOST), or which conflict
 * file it has become (KEY_DELEGATION_MOVED). */
void conflicts_answer(struct core *core, const struct held_call *call);

/* ---- unapplied_delegated_puts.c ---- */

/* Records that the delegated puts of `key` made so far will never reach the replicas. */
void unapplied_add(struct core *core, struct slice key);
/* Returns true if `op` may be a delegated put of `key` that will never reach the replicas
 * (unapplied_add()). */
bool unapplied_includes(const struct core *core, struct slice key, struct toystore_op op);
void unapplied_clear(struct delegations *all);

/* ---- delegating_mount_registration.c ---- */

/* Writes, renews or deletes this mount's entry in the list of mounts with delegations
 * (KEY_DELEGATORS), as its delegations and conflict files require. */
void registration_update(struct core *core);
/* Returns true if this mount's entry in the list of mounts with delegations (KEY_DELEGATORS) is
 * fresh, so that a snapshot would flush the mount. */
bool registration_is_valid(const struct core *core);

/* ---- backlog_flush_before_snapshot.c ---- */

void flush_free(struct flush *flush);

#endif
