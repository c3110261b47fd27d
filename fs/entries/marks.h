/* marks: renames that no single put can make: of directories, and of two names that change places
 * (PROTOCOL 11 has the rules).
 *
 * While one is under way, both names hold what stood there and what comes, marked so that nobody
 * takes them for either. Whoever meets such a mark waits a moment for it to go; if it does not,
 * since who renamed has died, he cleans up: so above entries/look.c nobody ever sees one. */
#ifndef TOYSTORE_FS_ENTRIES_MARKS_H
#define TOYSTORE_FS_ENTRIES_MARKS_H

#include "entries/place.h"

/* What stands under a name, to be put there, or elsewhere; kind TOMBSTONE: nothing. */
struct standing_at {
    enum toystore_kind kind;
    struct toystore_attributes attributes;
    struct blob *value, *extra; /* owned */
};

/* Of what was seen under `key`; a directory says from now on where its entries stand. */
void standing_of(struct standing_at *ret, const struct seen *seen, struct slice key);
void standing_free(struct standing_at *standing);

enum moving_state {
    MOVING_BEGUN = 1, /* at the old name: not decided yet */
    MOVING_DONE =
        2, /* at the old name: it is at the new one, if that holds the claim that counts */
    MOVING_CLAIM = 3 /* at the new name */
};

/* One end of a rename. */
struct moving_mark {
    enum moving_state state;
    struct toystore_op move;  /* names the attempt */
    struct slice other;       /* the key at the other end */
    struct toystore_op claim; /* DONE: the version that counts */
    const struct standing_at *here, *comes;
};

/* Puts the mark, or what stands there (`mark` NULL), over these versions (none: over nothing).
 * `session`: only under it; none: any. */
void moving_put(struct fs *fs, struct slice key, const struct moving_mark *mark,
                const struct standing_at *standing, const struct match *over,
                const struct toystore_op *session, toystore_done_fn *done, void *arg);

/* Waits until no rename is under way at the key, or cleans up behind one that will not end. */
void moving_settle(struct fs *fs, struct slice key, void (*done)(void *arg, int error), void *arg);
/* The same for who has renamed: he does not wait for himself. */
void moving_clean_up(struct fs *fs, struct slice key, void (*done)(void *arg, int error),
                     void *arg);

/* ---- where a directory is: said by whoever renames it, for those who know it by its old name ----
 */
/* What is said last, and the version that says so. An empty key: it was never renamed. Borrowed. */
typedef void home_done_fn(void *arg, int error, struct slice key, const struct toystore_op *said);
void home_of(struct fs *fs, const struct toystore_op *file, home_done_fn *done, void *arg);
/* Notes it while `claim` is what stands at `key`: later renames are not undone by an earlier one.
 */
void home_put(struct fs *fs, const struct toystore_op *file, struct slice key,
              const struct toystore_op *claim, void (*done)(void *arg, int error), void *arg);
/* Over what was said last (`said` none: nothing). -EEXIST: that was not the last. */
void home_say(struct fs *fs, const struct toystore_op *file, struct slice key,
              const struct toystore_op *said, void (*done)(void *arg, int error), void *arg);
void home_forget(struct fs *fs, const struct toystore_op *file); /* it was removed */

#endif
