/* The receiver's own files; see notes.h. */
#include "cli/mirror/notes.h"

#include "cli/mirror/lease.h"
#include "cli/mirror/view.h"
#include "vfs/vfs_install.h"

#include <inttypes.h>
#include <stdlib.h>

enum { PIECE_SIZE = 1 << 20 };

struct note {
    struct tree_view view; /* its top is the hidden directory */
    char name[64];
    struct reply reply;
};

bool note_name_parse(const char *name, const char *kind, uint32_t *ret_path)
{
    const char *dash = strchr(name, '-');
    char *end = NULL;
    *ret_path = dash ? (uint32_t)strtoul(dash + 1, &end, 16) : 0;
    return end != NULL && *end == '.' && strcmp(end + 1, kind) == 0;
}

/* Returns false if the hidden directory does not exist. The caller ends the note in either case. */
static bool note_begin(struct note *note, const struct run *run, const char *kind,
                       enum vfs_missing missing)
{
    struct tree_view *view = &note->view;
    *note = (struct note){0};
    snprintf(note->name, sizeof note->name, "%s-%08" PRIx32 ".%s", run->name.label, run->name.path,
             kind);
    lease_require(run->lease);
    view_open_live(view, run, VFS_QUOTAS_COUNT);
    vfs_hidden(view->io.vfs, NOTES_DIRECTORY, missing, reply_store, &note->reply);
    if (view_try(view, &note->reply) == -ENOENT && missing == VFS_MISSING_FAILS)
        return false;
    view_wait(view, &note->reply, &view->tree, TREE_TOP);
    view->tree.entries[TREE_TOP].node = vfs_node_ref(note->reply.node);
    return true;
}

static struct reply *next_call(struct note *note)
{
    reply_clear(&note->reply);
    return &note->reply;
}

static void wait_for_call(struct note *note)
{
    view_wait(&note->view, &note->reply, &note->view.tree, TREE_TOP);
}

static void note_end(struct note *note)
{
    reply_clear(&note->reply);
    view_close(&note->view);
}

struct blob *note_read(const struct run *run, const char *kind)
{
    struct note note;
    struct blob *bytes = NULL;
    bool exists = note_begin(&note, run, kind, VFS_MISSING_FAILS);
    if (exists)
        vfs_open(note.view.io.vfs, view_child(&note.view, TREE_TOP, note.name), reply_store,
                 next_call(&note));
    /* Without a note that is corrupt, the receiver's own changes count as local ones. */
    if (exists && view_try(&note.view, &note.reply) == 0) {
        struct vfs_file *file = note.reply.file;
        bytes = blob_new((size_t)note.reply.attr.st_size);
        vfs_read(file, 0, bytes->data, bytes->size, reply_store, next_call(&note));
        if (view_try(&note.view, &note.reply) < 0 || note.reply.size != bytes->size)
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
    vfs_create(note.view.io.vfs, view_child(&note.view, TREE_TOP, note.name), VFS_OVERWRITE, NULL,
               reply_store, next_call(&note));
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
        vfs_remove(note.view.io.vfs, view_child(&note.view, TREE_TOP, note.name), VFS_UNLINK, NULL,
                   reply_store, next_call(&note));
        if (view_try(&note.view, &note.reply) != -ENOENT)
            wait_for_call(&note);
    }
    note_end(&note);
}
