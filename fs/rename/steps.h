/* steps: what rename/steps.c and rename/finish.c share. */
#ifndef TOYSTORE_FS_RENAME_STEPS_H
#define TOYSTORE_FS_RENAME_STEPS_H

#include "chunks/firm.h"
#include "entries/decided.h"
#include "rename/rename.h"

/* One of both names, from step 3 until it has no mark any more. */
struct finishing {
    struct decided name;
    struct moving_name *of, *next; /* next: it takes the name over */
};

struct moving_name {
    struct fs *fs;
    struct slice from, to;                  /* owned */
    struct standing_at moved, over, behind; /* behind: what stands at the old name in the end */
    struct toystore_op move, session, claim;
    struct match source, target; /* what is replaced there */
    bool tied;
    bool exchange;
    bool knows_home;
    struct toystore_op home;    /* the version that said where the directory is, before step 3 */
    struct turn **turn, *taken; /* taken: over from there */
    struct firm_hold hold;
    struct finishing new_name, old_name;
    unsigned taken_over; /* by this one and those before it */
    unsigned listed;     /* names of the files that are in file records, so far */
    int error;
    void (*done)(void *arg, int error);
    void *arg;
};

static inline bool moves_one_directory(const struct moving_name *moving)
{
    return moving->moved.kind == TOYSTORE_DIRECTORY && !moving->exchange;
}

/* ---- rename/steps.c ---- */
/* Step 1, over `source`; step 2 (MOVING_CLAIM), over `target`, or 3. */
void step_begin(struct moving_name *moving, toystore_done_fn *done, void *arg);
void step_put(struct moving_name *moving, enum moving_state state, toystore_done_fn *done,
              void *arg);
toystore_done_fn step_begun, step_claimed; /* go on behind 1 and 2 */
void step_end(struct moving_name *moving, int error);

/* ---- rename/finish.c ---- */
/* Step 3 has put `done`. */
void finish_begin(struct moving_name *moving, const struct toystore_op *done);
/* Is the key a name of an earlier rename, which is to leave `wanted` there? Then that makes this
 * one's step 1 (`moved` is wanted) or 2 (`over`) instead, when it is time. */
bool finish_hands_over(struct moving_name *moving, struct slice key,
                       const struct standing_at *wanted);

#endif
