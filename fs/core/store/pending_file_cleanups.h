/* pending_file_cleanups: the cleanups that a process owes to the store, and has not finished.
 *
 * A file with a file record needs a cleanup after it has lost a name, or has failed to get its
 * first one. A replaced version needs one for its chunks. If a cleanup is forgotten, a check finds
 * a file without a name, and a repair brings it back in lost+found.
 *
 * So a cleanup is noted *before* the put that makes it necessary, and stays noted until it has
 * succeeded. The notes are shared by all file systems of the process. requests/file_cleanup_retry.h
 * repeats what has failed, and a process that ends passes its notes to a later one. A note only
 * prompts a check: the sweep reads the names and the file record again before it deletes.
 *
 * The functions that take a `struct fs` do nothing if its face has no `leftovers`. */
#ifndef TOYSTORE_FS_CORE_STORE_PENDING_FILE_CLEANUPS_H
#define TOYSTORE_FS_CORE_STORE_PENDING_FILE_CLEANUPS_H

#include "fs/core/store/fs_priv.h"

#include "base/buf.h"

/* limit on pending cleanups, and on their chunks and pages; further ones are left to a repair */
enum { LEFTOVERS_MAX = 1 << 20 };

/* The kinds of pending cleanup. The values are part of the stored format. */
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
    /* key of the directory entry that was put; owned; empty: no put is in doubt */
    struct slice key;
    struct toystore_op over;    /* version of the directory entry that the put would replace */
    struct toystore_op session; /* the session that sent the put */
};

struct leftover {
    struct list link;
    enum leftover_kind kind;
    struct toystore_op file;
    struct slice key; /* for LEFTOVER_NAME: the name that may no longer refer to the file; owned */
    struct late_put late;
    struct leftover_piece *pieces;
    size_t piece_count, piece_capacity;

    /* When the cleanup is next tried. This and the later members are not stored. */
    uint64_t due_ns;
    uint64_t named_ns; /* when a retry of the cleanup first read the entry at `key`; 0: never */
    unsigned attempts;
};

struct leftovers {
    struct map by_id;
    struct list queue;
    /* the process's file systems, linked by fs->sibling; see leftovers_join() */
    struct list file_systems;
    size_t piece_count; /* total chunks and pages in all pending cleanups */
    /* cleanups, chunks and pages that were not recorded because of LEFTOVERS_MAX */
    uint64_t dropped;
    bool has_forgotten; /* true if any pending cleanup was ever dropped or given up */
    bool is_hurried; /* true if the process is about to end, so no cleanup pauses or is repeated */
    /* called when a pending cleanup is added; may be NULL */
    void (*on_added)(struct leftovers *leftovers);
};

void leftovers_init(struct leftovers *leftovers);
/* Frees the pending cleanups, and detaches the file systems that remain. */
void leftovers_destroy(struct leftovers *leftovers);

/* ---- for the file layer ---- */

/* Registers `fs`, once, so that the process tracks its unfinished deletions. The file system's
 * first request does this, because fs_new() may run on another thread. */
static inline void leftovers_join(struct fs *fs)
{
    if (fs->face.leftovers && !list_linked(&fs->sibling))
        list_push_back(&fs->face.leftovers->file_systems, &fs->sibling);
}
/* Records a pending cleanup before the file's name `key` is removed. Call it with an empty key for
 * any name, or for a file record that is stored before its first name. */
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
