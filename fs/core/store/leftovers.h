/* leftovers: the cleanups that a process owes to the store, and has not finished.
 *
 * A file with a file record needs a cleanup after it has lost a name, or has failed to get its
 * first one. A replaced version needs one for its chunks. If a cleanup is forgotten, a check finds
 * a file without a name, and a repair brings it back in lost+found.
 *
 * So a cleanup is noted *before* the put that makes it necessary, and stays noted until it has
 * succeeded. The notes are shared by all file systems of the process. requests/leftover_sweep.h
 * repeats what has failed, and a process that ends passes its notes to a later one. A note is only
 * a reason to look: the sweep reads the names and the file record again before it deletes.
 *
 * The functions that take a `struct fs` do nothing if its face has no `leftovers`. */
#ifndef TOYSTORE_FS_STORE_LEFTOVERS_H
#define TOYSTORE_FS_STORE_LEFTOVERS_H

#include "fs/core/store/fs_priv.h"

#include "base/buf.h"

enum { LEFTOVERS_MAX = 1 << 20 }; /* notes, and pieces; further ones are left to a repair */

/* These numbers are stored. */
enum leftover_kind {
    LEFTOVER_NAME,    /* `key` may no longer refer to the file; an empty key stands for any name */
    LEFTOVER_PIECES,  /* chunks and pages that the file record has stopped using */
    LEFTOVER_SESSION, /* `file` is a session that has ended, perhaps unnoticed by the cluster */
    LEFTOVER_KINDS
};

struct leftover_piece {
    struct toystore_op op;
    bool is_page;
};

/* A put of a new file's first name, whose outcome is unknown. If it is applied after the file
 * record was deleted, it replaces the file at `key` with nothing. */
struct late_put {
    struct slice key;           /* owned; empty: there is no such put */
    struct toystore_op over;    /* the version that it would replace */
    struct toystore_op session; /* of the put */
};

struct leftover {
    struct list link;
    enum leftover_kind kind;
    struct toystore_op file;
    struct slice key; /* owned */
    struct late_put late;
    struct leftover_piece *pieces;
    size_t piece_count, piece_capacity;

    /* For the sweep; not stored. */
    uint64_t due_ns;
    uint64_t named_ns; /* when `key` was first read; 0: never */
    unsigned attempts;
};

struct leftovers {
    struct map by_id;
    struct list queue;
    struct list file_systems; /* by their `sibling`; see leftovers_join() */
    size_t piece_count;       /* of all notes */
    uint64_t dropped;         /* notes and pieces beyond LEFTOVERS_MAX */
    bool has_forgotten;       /* a note was dropped or given up, at any time */
    bool is_hurried;          /* the process is about to end: no cleanup pauses or is repeated */
    void (*on_added)(struct leftovers *leftovers); /* may be NULL */
};

void leftovers_init(struct leftovers *leftovers);
/* Frees the pending cleanups, and detaches the file systems that remain. */
void leftovers_destroy(struct leftovers *leftovers);

/* ---- for the file layer ---- */

/* Registers `fs`, once, so that the process tracks its unfinished deletions. Its first request does
 * this, because fs_new() may run on another thread. */
static inline void leftovers_join(struct fs *fs)
{
    if (fs->face.leftovers && !list_linked(&fs->sibling))
        list_push_back(&fs->face.leftovers->file_systems, &fs->sibling);
}
/* Records a pending cleanup before the file's name `key` is removed. An empty key also stands for a
 * file record that is stored before its first name. */
void leftovers_note_name(struct fs *fs, const struct toystore_op *file, struct slice key);
/* Records in a new file's pending cleanup that a put of its first name `key` may replace the
 * version `over`. NULL clears that, after the put was refused. */
void leftovers_note_put(struct fs *fs, const struct toystore_op *file, struct slice key,
                        const struct toystore_op *over);
/* Ends the cleanup that follows unlinking `key` from `file`; after a failure, schedules a retry. */
void leftovers_end_name(struct fs *fs, const struct toystore_op *file, struct slice key,
                        bool has_succeeded);
/* Records a pending cleanup for a chunk or page whose deletion was given up. */
void leftovers_note_piece(struct fs *fs, const struct toystore_op *file,
                          struct leftover_piece piece);
void leftovers_note_session(struct fs *fs);
/* Returns true if the process is exiting, so that no garbage waits in it for its grace period.
 * Always false for a mount's own file system, which uses fs_drain(). */
bool leftovers_are_hurried(const struct fs *fs);

/* ---- for the sweep ---- */

struct leftover *leftovers_find(const struct leftovers *leftovers, enum leftover_kind kind,
                                const struct toystore_op *file, struct slice key);
void leftovers_remove(struct leftovers *leftovers, struct leftover *leftover);

void leftovers_encode(const struct leftovers *leftovers, struct buf *out);
/* Decodes pending cleanups from `bytes`, and adds them as due now. Returns 0; -EPROTO for the
 * format of a later release; or -EBADMSG, after adding those before the malformed one. */
int leftovers_decode(struct leftovers *leftovers, struct slice bytes);

#endif
