/* The state of a reaper, which deletes a directory tree in rounds of a few thousand names.
 * tree_delete.c walks the tree, tree_delete_batch.c deletes the names of one round, and
 * tree_delete_parallel_calls.c keeps their calls in flight. */
#ifndef TOYSTORE_FS_TREE_TREE_DELETE_PRIV_H
#define TOYSTORE_FS_TREE_TREE_DELETE_PRIV_H

#include "base/async_state_machine.h"
#include "tree/tree_delete.h"
#include "tree/walker.h"
#include "wire/cursor.h"

/* Limits on a reaper's vfs calls in flight: fixed if it is throttled, else adaptive in this
 * range. */
enum { REAP_PACED_CALLS = 16, REAP_CALLS_MIN = 64, REAP_CALLS_MAX = 512 };

#define STATE(name) REAP_##name
#define TO(name)    (1u << REAP_##name)
#define REAP_STATES(S)                                                                             \
    S(NEW, NULL, TO(RECOVER))                                                                      \
    /* Finishes the cleanups in the journal, and then finds the tree. */                           \
    S(RECOVER, reap_recover, TO(REPLAY) | TO(CLOSE))                                               \
    S(REPLAY, reap_replay, TO(FIND) | TO(CLOSE))                                                   \
    S(FIND, reap_find, TO(FILL) | TO(CLOSE))                                                       \
    /* Takes the next names from the walker. */                                                    \
    S(FILL, reap_fill, TO(FLAG) | TO(CLOSE))                                                       \
    /* Flags the directories as trashed, parents first, so that they cannot be moved out. */       \
    S(FLAG, reap_flag, TO(NOTE) | TO(CLOSE))                                                       \
    /* Collects cleanup notes for files that have a file record, and stores the journal. */        \
    S(NOTE, reap_note, TO(JOURNAL) | TO(CLOSE))                                                    \
    S(JOURNAL, reap_journal, TO(UNLINK) | TO(CLOSE))                                               \
    /* Deletes the names, and waits for the deletion of their records and chunks. */               \
    S(UNLINK, reap_unlink, TO(SETTLE))                                                             \
    S(SETTLE, reap_settle, TO(NOTE) | TO(SETTINGS) | TO(CLOSE))                                    \
    /* Removes the quotas and classes of the emptied directories, then the directories. */         \
    S(SETTINGS, reap_settings, TO(RMDIR) | TO(CLOSE))                                              \
    S(RMDIR, reap_rmdir, TO(REST) | TO(CLOSE))                                                     \
    S(REST, reap_rest, TO(FILL) | TO(CLOSE))                                                       \
    /* Ends this pass over the tree, and starts another if names may remain. */                    \
    S(CLOSE, reap_close, TO(RECOVER) | TO(END))                                                    \
    S(END, reap_end, 0)
enum { REAP_STATES(OPERATION_ENUM) };

/* A file or directory that a reaper is to delete. A directory's item lasts from the round that
 * enters it to the one that leaves it. */
struct item {
    struct reap *reap;
    struct item *parent;
    enum {
        ITEM_LISTED, /* a directory not yet flagged as trashed, or a file not yet journaled */
        ITEM_READY,  /* the entry may be deleted */
        ITEM_SETTLED /* the entry is deleted, was moved away, or is left for the next pass */
    } state;
    unsigned depth;        /* depth of a directory, 1 for the root; 0 for a file */
    struct vfs_node *node; /* vfs node of a directory; NULL for a file */
    /* Listed version of a file, for vfs_discard(); zero if it needs vfs_remove(). */
    struct toystore_op version;
    uint64_t called_ns; /* monotonic time at which the item's last vfs call began */
    char name[];
};

struct items {
    struct item **at;
    size_t count, capacity;
};

/* Starts the vfs call for `item` and returns true, or returns false if the item needs none. */
typedef bool item_fn(struct item *item);

struct reap {
    struct reap_options options;
    const struct store_face *face;
    uint8_t state;
    struct item *above; /* item for the directory that contains the tree's root */
    char *top_name;
    struct walker *walker;
    /* The current batch of the tree's deletion: directories entered, files found, and directories
     * fully walked. */
    struct items entered, files, left;
    struct toystore_op *left_ids;
    struct buf notes;
    /* Position in `notes`, the cleanup journal, of the next interrupted file deletion to finish. */
    struct cursor replayed;
    uint64_t cleanup_mark;

    /* The items for which reap_call_for_each() is starting calls; its progress follows. */
    const struct items *items;
    size_t next_item;
    item_fn *start;
    unsigned calls, depth, next_state;
    unsigned window; /* current limit on vfs calls in flight */

    enum { PASS_WALKS, PASS_WALKED, PASS_BROKEN, PASS_STOPPED, PASS_TOP_IS_GONE } pass;
    uint64_t round_began_ns, removed, unreported;
    unsigned idle_passes;
    int error;
    char why[400];
};

static inline bool reap_is_in_place(const struct reap *reap)
{
    return reap->options.in_place.at != NULL;
}

/* ---- tree_delete.c ---- */

/* Reports a tree deletion's progress to `on_progress`. Returns false if this pass must stop. */
bool reap_goes_on(struct reap *reap);
/* Moves a tree deletion to `state`, or to REAP_CLOSE if reap_goes_on() returns false. REAP_SETTLE
 * is entered in either case. */
void reap_move_on(struct reap *reap, unsigned state);
/* Saves the error to report if the tree cannot be deleted. `ends_pass` aborts the current walk. */
void reap_record_failure(struct reap *reap, const char *name, int error, const char *why,
                         bool ends_pass);
/* Saves the error of a vfs call on `name` during a tree deletion. Ignores races such as -ENOENT or
 * -ENOTEMPTY, which the next pass over the tree handles. A cluster outage ends this pass. */
void reap_record_result(struct reap *reap, const char *name, const struct vfs_result *result);

/* ---- tree_delete_parallel_calls.c ---- */

struct item *reap_item_new(struct reap *reap, struct item *parent, const char *name);
void reap_item_free(struct item *item); /* accepts NULL */
void reap_items_add(struct items *items, struct item *item);
void reap_items_clear(struct items *items); /* frees every item and empties the array */
/* Starts an asynchronous call per item with `start`, in order. The tree deletion enters
 * `next_state` once each call has ended with reap_call_end(). */
void reap_call_for_each(struct reap *reap, const struct items *items, item_fn *start,
                        unsigned next_state);
/* Counts the item's call as ended, and starts further ones. Must come last in the callback of each
 * call from reap_call_for_each(), because it may free the item. */
void reap_call_end(struct item *item);

/* ---- tree_delete_batch.c: each enters the state of its name ---- */

void reap_flag(struct reap *reap);
void reap_note(struct reap *reap);
void reap_journal(struct reap *reap);
void reap_unlink(struct reap *reap);
void reap_settle(struct reap *reap);
void reap_settings(struct reap *reap);
void reap_rmdir(struct reap *reap);

#endif
