/* Journal entries for the deletion of files, and their replay; see vfs_resumable_deletion.h. */
#include "vfs/vfs_resumable_deletion.h"

#include "fs/core/chunks/hard_links.h"
#include "fs/core/chunks/reclaim.h"
#include "fs/core/chunks/record_chunk_refs.h"
#include "vfs/vfs_priv.h"

/* The cleanup note of a file larger than this holds its file record instead of a list of chunks. */
enum { LISTED_BYTES_MAX = 16 << 20 };

struct note_call {
    struct vfs_call call;
    struct cleanup_note note;
};

static struct cleanup_note *note_of(struct vfs_call *call)
{
    return &container_of(call, struct note_call, call)->note;
}

static void note_release(struct vfs_call *call)
{
    piece_list_free(&note_of(call)->pieces);
}

static struct vfs_call *note_call_new(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done,
                                      void *arg)
{
    static const struct vfs_call_kind kind = {.release = note_release};
    struct note_call *noting = base_alloc(sizeof *noting);
    vfs_call_init(&noting->call, &kind, vfs, path, done, arg);
    return &noting->call;
}

/* ---- vfs_note_removal() ---- */

/* Encodes the note with the list of the file's chunks and pages, or with its record if that list is
 * long or incomplete. Chunks below a lost page are left to a repair. */
static void note_on_listed(void *arg, int error)
{
    enum { PIECES_MAX = 1024 };
    struct vfs_call *call = arg;
    struct cleanup_note *note = note_of(call);
    struct buf bytes = {0};
    if (error == 0 && note->pieces.count > 0 && note->pieces.count <= PIECES_MAX)
        note->record = slice_of(NULL, 0);
    else
        piece_list_free(&note->pieces);
    cleanup_note_encode(note, &bytes);
    call->result.bytes = slice_of(vfs_text(call, buf_slice(&bytes)), bytes.size);
    buf_free(&bytes);
    vfs_finish(call, 0);
}

static void note_on_read(void *arg, int error, const struct seen *seen)
{
    struct vfs_call *call = arg;
    struct cleanup_note *note = note_of(call);
    if (error < 0 || seen->kind != TOYSTORE_REFERENCE) {
        vfs_finish(call, error);
        return;
    }
    *note = (struct cleanup_note){.file = seen->file, .key = call->key};
    if (seen->value == NULL || seen->stored == 0) {
        note_on_listed(call, 0);
        return;
    }
    note->record = arena_copy(&call->arena, blob_slice(seen->value));
    if (seen->stored <= LISTED_BYTES_MAX)
        record_list_pieces(call->vfs->fs, &note->file, note->record, &note->pieces, note_on_listed,
                           call);
    else
        note_on_listed(call, 0);
}

static void note_on_walked(struct vfs_call *call)
{
    int error = call->dir != NULL ? vfs_find_key(call) : -EISDIR;
    if (error < 0)
        vfs_finish(call, error);
    else
        dentry_read(call->vfs->fs, call->key, note_on_read, call);
}

static void note_start(struct vfs_call *call)
{
    vfs_walk(call, VFS_WALK_PARENT, note_on_walked);
}

void vfs_note_removal(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg)
{
    vfs_call_start(note_call_new(vfs, path, done, arg), note_start);
}

/* ---- vfs_resume_cleanup() ---- */

/* Deletes the chunks and pages that were found. An unreadable page may be deleted already. */
static void resume_on_listed(void *arg, int error)
{
    struct vfs_call *call = arg;
    const struct cleanup_note *note = note_of(call);
    (void)error;
    if (note->pieces.count > 0)
        reclaim_adopt(call->vfs->fs, &note->file, (struct toystore_op){0}, note->pieces.items,
                      note->pieces.count);
    vfs_finish(call, 0);
}

static void resume_on_record(void *arg, const struct toystore_result *result)
{
    struct vfs_call *call = arg;
    struct cleanup_note *note = note_of(call);
    struct fs *fs = call->vfs->fs;
    if (result->status == TOYSTORE_OK)
        links_settle(fs, &note->file, note->key, NULL, NULL);
    if (result->status != TOYSTORE_NOT_FOUND)
        vfs_finish(call, error_of(result));
    else if (note->record.size > 0)
        record_list_pieces(fs, &note->file, note->record, &note->pieces, resume_on_listed, call);
    else
        resume_on_listed(call, 0);
}

static void resume_start(struct vfs_call *call)
{
    links_get(call->vfs->fs, &note_of(call)->file, 1, resume_on_record, call);
}

void vfs_resume_cleanup(struct vfs *vfs, const struct cleanup_note *note, vfs_done_fn *done,
                        void *arg)
{
    struct vfs_call *call = note_call_new(vfs, (struct vfs_path){0}, done, arg);
    struct cleanup_note *copy = note_of(call);
    copy->file = note->file;
    copy->key = slice_of(vfs_text(call, note->key), note->key.size);
    copy->record = slice_of(vfs_text(call, note->record), note->record.size);
    for (size_t i = 0; i < note->pieces.count; i++)
        piece_list_add(&copy->pieces, note->pieces.items[i].op, note->pieces.items[i].is_page);
    vfs_call_start(call, resume_start);
}

/* ---- vfs_finish_cleanups() ---- */

uint64_t vfs_cleanup_mark(const struct vfs *vfs)
{
    return vfs->marks.failures;
}

static void finish_end(void *arg)
{
    struct vfs_call *call = arg;
    const struct vfs *vfs = call->vfs;
    bool has_outage = vfs->marks.failures != call->marks.failures && vfs->failure != TOYSTORE_IO &&
                      vfs->failure != TOYSTORE_NO_SPACE;
    vfs_finish(call, has_outage ? error_of(&(struct toystore_result){.status = vfs->failure}) : 0);
}

/* Ends the call from a timer, because this callback runs inside the last cleanup. */
static void finish_on_reclaimed(void *arg)
{
    const struct vfs_call *call = arg;
    const struct store_face *face = &call->vfs->config.face;
    face->after(face->arg, 0, finish_end, arg);
}

void vfs_finish_cleanups(struct vfs *vfs, uint64_t mark, vfs_done_fn *done, void *arg)
{
    struct vfs_call *call = vfs_call_new(vfs, (struct vfs_path){0}, done, arg);
    call->marks.failures = mark;
    reclaim_finish(vfs->fs, finish_on_reclaimed, call);
}
