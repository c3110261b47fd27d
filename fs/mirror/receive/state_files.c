/* The receiver's state files; see state_files.h. */
#include "mirror/receive/state_files.h"

#include "mirror/receive/receiver_lock.h"
#include "mirror/open_scanned_trees.h"
#include "vfs/vfs_file_install.h"

#include <inttypes.h>
#include <stdlib.h>

enum { PIECE_SIZE = 1 << 20 };

struct note {
    struct scanned_tree scanned; /* rooted at the hidden directory of the state files */
    char name[64];
    struct reply reply;
};

/* Opens the hidden directory of the receiver's state file `kind`. Returns false if the directory
 * does not exist. The caller calls note_end() in either case. */
static bool note_begin(struct note *note, const struct run *run, const char *kind,
                       enum vfs_missing missing)
{
    struct scanned_tree *scanned = &note->scanned;
    *note = (struct note){0};
    snprintf(note->name, sizeof note->name, "%s-%08" PRIx32 ".%s", run->name.label, run->name.path,
             kind);
    receiver_lock_require(run->lock);
    trees_open_live(scanned, run, VFS_QUOTAS_COUNT);
    vfs_hidden(scanned->io.vfs, NOTES_DIRECTORY, missing, reply_store, &note->reply);
    if (scanned_tree_try(scanned, &note->reply) == -ENOENT && missing == VFS_MISSING_FAILS)
        return false;
    scanned_tree_wait(scanned, &note->reply, &scanned->tree, TREE_TOP);
    scanned->top = vfs_node_ref(note->reply.node);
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

static bool read_contents(struct note *note, struct vfs_file *file, uint64_t size,
                          struct scratch_buf *out)
{
    uint8_t *piece = base_realloc(NULL, min_u64(size, PIECE_SIZE) + 1);
    bool is_whole = true;
    for (uint64_t at = 0; is_whole && at < size; at += PIECE_SIZE) {
        size_t wanted = (size_t)min_u64(size - at, PIECE_SIZE);
        vfs_read(file, at, piece, wanted, reply_store, next_call(note));
        is_whole =
            scanned_tree_try(&note->scanned, &note->reply) == 0 && note->reply.size == wanted;
        scratch_buf_append(out, slice_of(piece, is_whole ? wanted : 0));
    }
    free(piece);
    return is_whole;
}

bool note_read_long(const struct run *run, const char *kind, struct scratch_buf *ret)
{
    struct note note;
    *ret = (struct scratch_buf){.scratch = spill_space()};
    bool exists = note_begin(&note, run, kind, VFS_MISSING_FAILS);
    if (exists)
        vfs_open(note.scanned.io.vfs, scanned_tree_child(&note.scanned, TREE_TOP, note.name),
                 reply_store, next_call(&note));
    /* Without a note that is corrupt, the receiver's own changes count as local ones. */
    exists = exists && scanned_tree_try(&note.scanned, &note.reply) == 0;
    if (exists) {
        struct vfs_file *file = note.reply.file;
        exists = read_contents(&note, file, (uint64_t)note.reply.attr.st_size, ret);
        vfs_close(file);
    }
    if (!exists)
        scratch_buf_free(ret);
    note_end(&note);
    return exists;
}

struct blob *note_read(const struct run *run, const char *kind)
{
    struct scratch_buf bytes;
    struct buf room = {0};
    if (!note_read_long(run, kind, &bytes))
        return NULL;
    scratch_buf_read(&bytes, 0, SIZE_MAX, &room);
    scratch_buf_free(&bytes);
    return buf_take(&room);
}

void note_write_long(const struct run *run, const char *kind, struct scratch_buf *bytes)
{
    struct note note;
    struct buf room = {0};
    note_begin(&note, run, kind, VFS_MISSING_IS_MADE);
    vfs_create(note.scanned.io.vfs, scanned_tree_child(&note.scanned, TREE_TOP, note.name),
               VFS_OVERWRITE, NULL, reply_store, next_call(&note));
    wait_for_call(&note);
    struct vfs_file *file = note.reply.file;
    for (uint64_t at = 0; at < scratch_buf_size(bytes); at += PIECE_SIZE) {
        vfs_write(file, at, scratch_buf_read(bytes, at, PIECE_SIZE, &room), reply_store,
                  next_call(&note));
        wait_for_call(&note);
    }
    receiver_lock_require(run->lock);
    vfs_commit(file, NULL, reply_store, next_call(&note));
    wait_for_call(&note);
    note_end(&note);
    buf_free(&room);
    scratch_buf_free(bytes);
}

void note_write(const struct run *run, const char *kind, struct slice bytes)
{
    struct scratch_buf copy = {.scratch = spill_space()};
    scratch_buf_append(&copy, bytes);
    note_write_long(run, kind, &copy);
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
