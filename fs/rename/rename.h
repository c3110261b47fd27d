/* rename: what the files of this room share. */
#ifndef TOYSTORE_FS_RENAME_RENAME_H
#define TOYSTORE_FS_RENAME_RENAME_H

#include "inodes/inode.h"

/* ---- rename/file.c ---- */
/* Moves what was seen at `from`, and is no directory. `target`: what was seen at `to`; NULL: nobody
 * has looked. `flags` are FS_RENAME_. The keys must stay until `done`. -EAGAIN: something else has
 * come to `from`, and nothing was moved. */
void rename_file(struct fs *fs, struct slice from, struct slice to, unsigned flags,
                 const struct seen *source, const struct seen *target,
                 void (*done)(void *arg, int error), void *arg);

/* ---- rename/directory.c ---- */
/* One end of a rename: a name, and the node below which the kernel has it. */
struct move_end {
    uint64_t parent;
    struct slice key;
    uint64_t shown; /* the directory that the kernel has there; 0: none */
};
/* Renames a directory, or (EXCHANGE) whatever stands at both names. */
void fs_move(struct fs *fs, const struct move_end *from, const struct move_end *to, unsigned flags,
             fs_done_fn *done, void *arg);

/* ---- rename/climb.c ---- */
/* Looks at every directory above the name. -EINVAL: `below` is one of them; -ESTALE: the way up was
 * renamed at this moment. `key` and `below` must stay until `done`. */
void climb(struct fs *fs, struct slice key, const struct toystore_op *below,
           void (*done)(void *arg, int error), void *arg);

/* ---- rename/turn.c ---- */
struct turn;
/* Waits for it; -ENOLCK: its owners cannot be asked. */
void turn_take(struct fs *fs, void (*done)(void *arg, int error, struct turn *turn), void *arg);
void turn_give(struct turn *turn);
/* What is put in the turn is put under this session or not at all: another may have it since. */
struct toystore_op turn_session(const struct turn *turn);

/* ---- rename/steps.c ---- */
struct move_of {
    struct slice from, to;
    const struct seen *source, *target; /* as they were seen; target TOMBSTONE: nothing is there */
    bool exchange;                      /* they change places; else the target is replaced */
    bool whiteout;                      /* one is left at the old name */
    const struct toystore_op *session;  /* of the turn; NULL: it takes none */
    struct turn **turn; /* taken over from there, and given back, by a move that has ended well */
};
/* -EAGAIN: something else stands at one of both names, and nothing was moved. A directory that
 * changes places with nothing has moved once that is decided: the rest is done behind the answer.
 * Source and target may be what decided_seen() says. */
void move_name(struct fs *fs, const struct move_of *of, void (*done)(void *arg, int error),
               void *arg);
/* A char device 0/0: what an overlay takes for "nothing here, whatever is below". */
struct toystore_attributes rename_whiteout(struct fs *fs);

#endif
