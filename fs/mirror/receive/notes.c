/* The receiver's own files; see notes.h. */
#include "mirror/receive/notes.h"

#include "mirror/receive/receiver_lock.h"
#include "mirror/scanned_tree.h"
#include "vfs/vfs_install.h"

#include <inttypes.h>
#include <stdlib.h>

enum { PIECE_SIZE = 1 << 20 };

struct note {
    struct scanned_tree scanned; /* its top is the hidden directory */
    char name[64];
    struct reply reply;
};

/* Returns false if the hidden directory does not exist. The caller ends the note in either case. */
static bool note_begin(struct note *note, const struct run *run, const char *kind,
                       enum vfs_missing missing)
{
    struct scanned_tree *scanned = &note->scanned;
    *note = (struct note){0};
    snprintf(note->name, sizeof note->name, "%s-%08" PRIx32 ".%s", run->name.label, run->name.path,
             kind);
    receiver_lock_require(run->lock);
    scanned_tree_open_live(scanned, run, VFS_QUOTAS_COUNT);
    vfs_hidden(scanned->io.vfs, NOTES_DIRECTORY, missing, reply_store, &note->reply);
    if (scanned_tree_try(scanned, &note->reply) == -ENOENT && missing == VFS_MISSING_FAILS)
        return false;
    scanned_tree_wait(scanned, &note->reply, &scanned->tree, TREE_TOP);
    scanned->tree.entries[TREE_TOP].node = vfs_node_ref(note->reply.node);
    return true;
}

static struct reply *next_call(struct note *note)
{
    reply_clear(&note->reply);
    return &note->reply;
}

static void wait_for_call(struct note *note)
{
    scanned_tree_wait(&note->scanned, &note->reply, &note->scanned.tree, TREE_TOP);
}

static void note_end(struct note *note)
{
    reply_clear(&note->reply);
    scanned_tree_close(&note->scanned);
}

struct blob *note_read(const struct run *run, const char *kind)
{
    struct note note;
    struct blob *bytes = NULL;
    bool exists = note_begin(&note, run, kind, VFS_MISSING_FAILS);
    if (exists)
        vfs_open(note.scanned.io.vfs, scanned_tree_child(&note.scanned, TREE_TOP, note.name),
                 reply_store, next_call(&note));
    /* Without a note that is corrupt, the receiver's own changes count as local ones. */
    if (exists && scanned_tree_try(&note.scanned, &note.reply) == 0) {
        struct vfs_file *file = note.reply.file;
        bytes = blob_new((size_t)note.reply.attr.st_size);
        vfs_read(file, 0, bytes->data, bytes->size, reply_store, next_call(&note));
        if (scanned_tree_try(&note.scanned, &note.reply) < 0 || note.reply.size != bytes->size)
            blob_unref(&bytes);
        vfs_close(file);
    }
    note_end(&note);
    return bytes;
}

void note_write(const struct run *run, const char *kind, struct slice bytes)
{
    struct note note;
    note_begin(&note, run, kind, VFS_MISSING_IS_MADE);
    vfs_create(note.scanned.io.vfs, scanned_tree_child(&note.scanned, TREE_TOP, note.name),
               VFS_OVERWRITE, NULL, reply_store, next_call(&note));
    wait_for_call(&note);
    struct vfs_file *file = note.reply.file;
    for (size_t at = 0; at < bytes.size; at += PIECE_SIZE) {
        vfs_write(file, at, slice_of(bytes.data + at, min_size(bytes.size - at, PIECE_SIZE)),
                  reply_store, next_call(&note));
        wait_for_call(&note);
    }
    vfs_commit(file, NULL, reply_store, next_call(&note));
    wait_for_call(&note);
    note_end(&note);
}

void note_remove(const struct run *run, const char *kind)
{
    struct note note;
    if (note_begin(&note, run, kind, VFS_MISSING_FAILS)) {
        vfs_remove(note.scanned.io.vfs, scanned_tree_child(&note.scanned, TREE_TOP, note.name),
                   VFS_UNLINK, NULL, reply_store, next_call(&note));
        if (scanned_tree_try(&note.scanned, &note.reply) != -ENOENT)
            wait_for_call(&note);
    }
    note_end(&note);
}
