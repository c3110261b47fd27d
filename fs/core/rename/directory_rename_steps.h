/* directory_rename_steps: the state of a directory rename or exchange while its intent records are
 * put and replaced. rename/directory_rename_steps.c lists the five steps. */
#ifndef TOYSTORE_FS_CORE_RENAME_DIRECTORY_RENAME_STEPS_H
#define TOYSTORE_FS_CORE_RENAME_DIRECTORY_RENAME_STEPS_H

#include "fs/core/chunks/firm.h"
#include "fs/core/entries/committed_rename_cache.h"
#include "fs/core/rename/rename.h"

/* One of the two names of a committed rename, until its intent record is replaced. */
struct finishing {
    struct committed_name name;
    /* the committed rename whose intent record is at this name, and a later rename that will put
     * its own intent record there */
    struct rename_steps *of, *next;
};

struct rename_steps {
    struct fs *fs;
    struct slice from, to;                  /* keys of the old and the new name; owned */
    struct saved_entry moved, over, behind; /* source entry, target entry, final entry at `from` */
    struct toystore_op move, session, claim;
    /* versions of the old and the new name that the next puts replace */
    struct match source, target;
    bool tied;
    bool exchange;
    bool knows_home;
    /* version of the directory's location record, read before the commit */
    struct toystore_op home;
    /* the caller's cluster-wide rename lock, and that lock once this rename owns it */
    struct rename_lock **turn, *taken;
    struct firm_hold hold;
    struct finishing new_name, old_name;
    /* number of consecutive renames, up to this one, that each reused a name before the previous
     * rename's intent record there was cleaned up */
    unsigned taken_over;
    /* how many of the two final entries (0 to 2) are past their links_confirm(), which only entries
     * with a file record need */
    unsigned listed;
    int error;
    void (*done)(void *arg, int error);
    void *arg;
};

static inline bool moves_one_directory(const struct rename_steps *moving)
{
    return moving->moved.kind == TOYSTORE_DIRECTORY && !moving->exchange;
}

/* ---- rename/directory_rename_steps.c ---- */
/* step_begin() puts a rename's intent record at the old name (step 1), conditional on
 * moving->source. step_put() puts the intent record at the new name (step 2, MOVING_CLAIM),
 * conditional on moving->target, or the commit at the old name (step 3, MOVING_DONE). */
void step_begin(struct rename_steps *moving, toystore_done_fn *done, void *arg);
void step_put(struct rename_steps *moving, enum moving_state state, toystore_done_fn *done,
              void *arg);
toystore_done_fn step_begun, step_claimed; /* continue after steps 1 and 2 */
void step_end(struct rename_steps *moving, int error);

/* ---- rename/intent_cleanup.c ---- */
/* Starts replacing the intent records of a committed rename with the final entries (steps 4 and 5).
 * `done` is the version that the commit has put. */
void finish_begin(struct rename_steps *moving, const struct toystore_op *done);
/* Tries to take `key` over from an earlier, committed rename of this mount that will leave `wanted`
 * there. Returns true on success. Instead of its final entry, the earlier rename then puts this
 * rename's intent record at `key`: that of the old name if `wanted` is moving->moved, or that of
 * the new name if it is moving->over. */
bool finish_take_over(struct rename_steps *moving, struct slice key,
                      const struct saved_entry *wanted);

#endif
