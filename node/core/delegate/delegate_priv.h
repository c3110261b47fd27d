/* delegate_priv: the state that the files of this module share.
 *
 * A *tree* is one delegation: its *top* directory, whose record has the flag, and the *table* of
 * all directories and names below it. The *backlog* is the changes of all trees that are not yet
 * published. Batches are numbered, and one runs at a time. A *barrier* is the number of the batch
 * that completes the changes made so far. */
#ifndef TOYSTORE_CORE_DELEGATE_PRIV_H
#define TOYSTORE_CORE_DELEGATE_PRIV_H

#include "core/delegate/delegate.h"
#include "core/ask/ask_priv.h"
#include "core/lease/grant.h"

enum {
    TREES_MAX = 64,               /* further directories are made without a delegation */
    TABLE_BYTES_MAX = 64 << 20,   /* of all trees; then the growing tree ends */
    BACKLOG_NAMES_MAX = 512,      /* that wait for the next batch; then callers wait */
    BACKLOG_BYTES_MAX = 2 << 20,  /* of those names */
    BATCH_DELAY_MS = 20,          /* from a change to its batch */
    RETRY_PAUSE_MS = 200,         /* after a failed step of a publication */
    REGISTRATION_TERM_MS = 60000, /* a silent mount's registration is ignored after this time */
    PATH_TEXT_SIZE = 200          /* of a path in a message */
};

/* A version with its value and extra, which lie in `bytes`. Zeroed, it is an absent entry. */
struct held_version {
    struct toystore_version shown;
    struct blob *bytes;
};

/* A directory entry below a delegated directory. */
struct held_name {
    struct list link;  /* in dir->names */
    struct list dirty; /* in the backlog, while `now` waits for the next batch */
    struct held_dir *dir;
    struct held_dir *subdir; /* the last directory that was made at this name; may be NULL */
    struct blob *key;
    uint64_t cookie;
    struct held_version now;
    bool only_touched;               /* the waiting change only raises a directory's times */
    uint64_t unpublished_since_us;   /* 0: the replicas have `now` */
    struct publication *publication; /* in the running batch; may be NULL */
    /* The version that the replicas have, and its FILEID, which is zero for an absent entry. */
    struct toystore_op stored_op, stored_file;
    /* After a lost race, the name's versions go to this key, and `renamed_file` gets `new_file` as
     * its FILEID. */
    struct blob *conflict_key;
    struct toystore_op renamed_file, new_file;
};

/* A directory of a tree, or an ancestor of its top directory. */
struct held_dir {
    struct list link;    /* in tree->dirs */
    struct list written; /* in the list of directories that the running batch has written to */
    struct tree *tree;
    struct held_dir *parent; /* NULL: the root, or unknown */
    struct held_name *name;  /* NULL for the top directory and its ancestors */
    struct blob *key, *prefix;
    struct toystore_op file;
    struct list names;
    size_t name_count;
    struct held_name **sorted; /* the names in listing order; NULL: not sorted since a change */
};

enum tree_state {
    TREE_CREATING, /* the mkdir is in flight */
    TREE_ACTIVE,   /* the table answers while there is a lease */
    TREE_ENDING    /* requests wait until the backlog is published, and then go to the replicas */
};

struct tree {
    pool_handle handle;
    enum tree_state state;
    struct held_dir *top_dir;
    struct held_version top; /* the flagged record; absent if it is unknown or being replaced */
    uint32_t uid, gid;       /* of the top directory when it was made */
    struct list dirs;
    size_t bytes;
    bool busy;               /* a lease request or a put of the top record is in flight */
    uint64_t busy_since_us;  /* when it was sent */
    bool recalled;           /* a Recall has arrived since then */
    struct held_version put; /* the top record that is being put, */
    pool_handle put_call;    /* and the call that has asked for it */
    uint64_t lease_until_us; /* 0 after a Recall */
    uint64_t safe_until_us;  /* no visitor can enter earlier while there is a backlog */
    uint64_t lease_again_us; /* after a refusal */
    unsigned refusals;
    uint64_t used_us, changed_us;
    uint64_t barrier,
        recall_barrier; /* of its last change; of the changes before its last Recall */
};

struct backlog {
    struct list dirty; /* struct held_name */
    size_t names, bytes;
    unsigned levels;        /* waves of new directories that the next batch needs */
    bool replaces, deletes; /* it needs these waves too */
    uint64_t due_us;        /* of the next batch */
    struct timer timer;

    bool running;
    uint64_t begun, published; /* numbers of batches */
    uint64_t stuck_since_us;   /* start of the first batch after the last complete one, or 0 */
    uint64_t progress_us;      /* when a change was last published */
    struct pool publications;  /* of the running batch */
    struct list unsent;        /* those of its later waves */
    size_t in_flight;
    unsigned waves_left;
    uint64_t wave_begun_us, wave_us;  /* of the running wave; the recent duration of one */
    size_t retry_bytes, retry_window; /* of repetitions in flight; their limit in a congestion */
    bool refused;                     /* the running batch has met a full disk, and ends early */
    bool full;                        /* no batch has been completed since one did */
    struct list written;              /* struct held_dir */
};

/* The publication of one name's version in a batch. */
struct publication {
    struct operation op;
    struct list link; /* in backlog.unsent */
    struct held_name *name;
    struct held_version version;
    unsigned wave;
    bool only_touched;
    bool in_doubt;    /* a put with an unknown outcome may still be applied */
    bool was_retired; /* the session in which the mount has made the change */
    unsigned tries;
    size_t retry_bytes; /* its part of backlog.retry_bytes, */
    uint64_t retry_us;  /* and since when */
    struct timer pause;
};

enum call_state {
    CALL_NEW,     /* nothing has been done */
    CALL_APPLIED, /* the table has the put, and the answer waits for its batch */
    CALL_SENT     /* a put of the top record, or the sync of an applied put, is in flight */
};

/* A request of the mount, or a Recall. */
struct held_call {
    struct list link; /* in delegations.waiting */
    pool_handle handle;
    enum call_state state;
    struct toystore_request request;
    struct arena arena;
    ask_done_fn *done; /* NULL for a Recall */
    uint64_t done_handle;
    struct rpc_request recall;
    bool is_flush;                 /* the Recall is that of a snapshot, and a full disk fails it */
    struct toystore_result result; /* of an applied put */
    bool has_barrier;
    uint64_t barrier;
    bool needs_space; /* it waits for a batch, and fails if that meets a full disk */
    uint64_t deadline_us;
    struct timer deadline;
};

/* This mount's entry in KEY_DELEGATORS. */
struct registration {
    bool busy, may_exist;
    uint64_t asked_us, until_us, again_us, wanted_until_us;
};

struct delegations {
    struct pool trees, calls;
    struct map tops, dirs, names; /* by key -> tree; by prefix -> held_dir; by key -> held_name */
    size_t bytes;
    struct list waiting;
    struct timer wake, tick;
    unsigned releases; /* puts in flight that remove the flag of an ended tree */
    unsigned unmounts; /* waiting requests for KEY_DELEGATION_END */
    struct backlog backlog;
    struct registration registration;
    struct conflicts *conflicts;
    struct map unapplied;    /* see unapplied.c */
    struct restore *restore; /* NULL: none is running */
    struct flush *flush;     /* NULL: none is running */
};

/* ---- route.c ---- */

enum route {
    ROUTE_DONE,         /* it has been answered, or handed to the replicas */
    ROUTE_WAIT,         /* for a lease, or for the top record */
    ROUTE_WAIT_BACKLOG, /* for a batch */
    ROUTE_KEEP          /* it can go on once it has been copied and has a handle */
};

/* Takes the call as far as it can go now. Its handle is 0 at its first try. */
enum route route_call(struct core *core, struct held_call *call);

/* ---- calls.c ---- */

/* Lets the waiting calls try again, and frees the trees that have ended, after the current step. */
void calls_wake(struct core *core);
/* Fails the calls that wait for a batch, because it has met a full disk. */
void calls_fail_for_space(struct core *core);
/* Answers a call in CALL_SENT, or lets it try again if `result` is NULL. It may have timed out. */
void call_finish(struct core *core, pool_handle handle, const struct toystore_result *result);

/* ---- table.c ---- */

/* Replaces *to with a copy of `from`. */
void held_version_set(struct held_version *to, const struct toystore_version *from);
/* Makes *version an absent entry. */
void held_version_clear(struct held_version *version);
/* Evaluates a put against `old`, as a coordinator does. On OK, *ret borrows from both. */
enum toystore_status held_version_judge(struct core *core, const struct held_version *old,
                                        const struct toystore_request *put,
                                        struct toystore_version *ret);
/* Adds a directory to the tree. It is not yet found by its prefix. */
struct held_dir *table_add_dir(struct tree *tree, struct slice key, struct slice prefix,
                               struct toystore_op file);
/* Adds the new, empty directory `file` at `key` to the tree, and to the table. */
struct held_dir *table_add_new_dir(struct core *core, struct tree *tree, struct slice key,
                                   struct toystore_op file);
/* Frees the tree's directories and names. */
void table_free(struct delegations *all, struct tree *tree);
/* Frees a name that is absent here and at the replicas, and is not in the backlog. */
void table_remove_name(struct delegations *all, struct held_name *name);
/* Answers a get with `version`, which may be NULL. */
void table_answer_get(struct core *core, const struct held_version *version,
                      const struct held_call *call);
/* Answers a listing of `dir`. */
void table_answer_list(struct core *core, struct held_dir *dir, const struct held_call *call);
/* Makes `version` the current one at `key`, and returns the name. */
struct held_name *table_put(struct core *core, struct held_dir *dir, struct slice key,
                            const struct toystore_version *version);
/* Returns true if a version of `file` is, or may soon be, stored at `name`. */
bool table_is_exposed(const struct held_name *name, struct toystore_op file);
/* Returns the key at which the name's versions are published. */
struct slice table_stored_key(const struct held_name *name);
/* Writes the path of the entry `key` of `dir` to `text`. A long path loses its beginning. */
void table_path(const struct held_dir *dir, struct slice key, char text[PATH_TEXT_SIZE]);
/* Returns the whole path of the entry `key` of `dir`, which the caller frees. */
struct blob *table_whole_path(const struct held_dir *dir, struct slice key);

/* ---- tree.c ---- */

/* Returns true if `put` is a mkdir that can start a delegation now. */
bool tree_may_begin(const struct core *core, const struct toystore_request *put);
/* Makes the directory with the flag, and ends the call with call_finish(). */
void tree_begin(struct core *core, const struct held_call *call);
/* Returns true if the table may answer now. Otherwise asks for a lease if the tree is active. */
bool tree_use(struct core *core, struct tree *tree);
/* Replaces the top record with `version`, keeps the flag, and ends the call with call_finish(). */
void tree_put_top(struct core *core, struct tree *tree, const struct toystore_version *version,
                  const struct held_call *call);
/* Voids the tree's lease, and any request for one, because a Recall has arrived. */
void tree_on_recall(struct tree *tree);
/* Stops answering from the tree's table. The tree is freed once its backlog is published. */
void tree_end(struct core *core, struct tree *tree);
/* Like tree_end(), for every tree. */
void trees_end(struct core *core);
/* Frees the trees that have ended, and removes their flags. Returns true if there were any. */
bool trees_reap(struct core *core);
/* Frees a tree at once. */
void delegated_tree_free(struct delegations *all, struct tree *tree);

/* ---- escape.c ---- */

/* Ends the trees whose keys `put` would reveal outside them. Returns true while one remains. */
bool escape_end_trees(struct core *core, const struct toystore_request *put);
/* Returns true if `put` creates the record of a file of which no version has left this mount. */
bool escape_is_private_record(const struct core *core, const struct toystore_request *put);

/* ---- backlog.c ---- */

/* Returns the barrier of all changes so far. */
uint64_t backlog_barrier(const struct backlog *backlog);
/* Returns true if the barrier has been passed. Otherwise starts the next batch without delay. */
bool backlog_passed(struct core *core, uint64_t barrier);
/* Returns true if the backlog can take `version` in `dir`, and be published within the lease. */
bool backlog_admits(const struct core *core, const struct held_dir *dir,
                    const struct toystore_version *version);
/* Adds the name's current version to the next batch. */
void backlog_add(struct core *core, struct held_name *name, bool only_touched);
/* Ends and frees a publication. If it was `refused` for space, the next batch repeats it. */
void backlog_on_published(struct core *core, struct publication *publication, bool refused);
/* Completes the running batch, after restore_run(). */
void backlog_on_restored(struct core *core);

/* ---- publication.c ---- */

/* Starts a publication, which ends with backlog_on_published(), never before this returns. */
void publication_start(struct core *core, struct publication *publication);
/* Takes the publication out of the window of repetitions, if it is in it. */
void publication_end_retry(struct core *core, struct publication *publication);

/* ---- restore.c ---- */

/* Checks that the directories in backlog.written still exist, and recreates those that do not.
 * Then calls backlog_on_restored(), possibly before it returns. */
void restore_run(struct core *core);
void restore_free(struct restore *restore);

/* ---- conflicts.c ---- */

/* A version that has lost a race, and is kept under another name. */
struct conflict_file {
    const struct held_dir *dir; /* its directory; may be NULL */
    struct slice lost_key, key; /* where it belongs, and where it is */
    struct toystore_op file;    /* as the mount knows it */
    bool keeps_file_id;
};

struct conflicts *conflicts_new(void);
void conflicts_free(struct conflicts *conflicts);
/* Returns a new key of the form KEY.conflict-TIME-NUMBER. */
struct blob *conflict_key_new(struct core *core, struct slice key);
/* Logs a conflict file, and reports it until it is deleted or renamed. */
void conflicts_add(struct core *core, const struct conflict_file *added);
bool conflicts_exist(const struct core *core);
/* Answers a get of KEY_DELEGATION_LOST or KEY_DELEGATION_MOVED. */
void conflicts_answer(struct core *core, const struct held_call *call);

/* ---- unapplied.c ---- */

/* Notes that the replicas will never have the ops that the table has made for `key` so far. */
void unapplied_add(struct core *core, struct slice key);
/* Returns true if `op` may be one of those. */
bool unapplied_includes(const struct core *core, struct slice key, struct toystore_op op);
void unapplied_clear(struct delegations *all);

/* ---- registration.c ---- */

/* Writes, renews or deletes this mount's registration, as its trees and conflicts require. */
void registration_update(struct core *core);
/* Returns true if a snapshot would find this mount's registration. */
bool registration_is_valid(const struct core *core);

/* ---- flush.c ---- */

void flush_free(struct flush *flush);

#endif
