/* vfs_rewrite(): converts a file to its storage class, in steps of a few chunks.
 *
 *   OPEN     reads the classes and the newest version, and lists the pieces in the wrong format
 *   UPLOAD   fetches the next chunks, and stores each under a new name
 *   PUBLISH  swaps the new chunks for the old ones, which are then reclaimed as usual
 *
 * A swap applies only where the file still has the old chunk (CHANGE_SWAP), so it can be replayed
 * on the version of a concurrent writer. After the last step the file is opened again, and the call
 * ends only when that version has nothing to convert. */
#include "vfs/vfs_storage_class_conversion.h"

#include "fs/core/classes/storage_classes.h"
#include "vfs/vfs_priv.h"

#include "rules/key.h"

#include <stdlib.h>

enum { STEP_CHUNKS = 32, PASSES_MAX = 8, UNCODED_STEPS_MAX = 5, UNCODED_PAUSE_MS = 1000 };

struct rewrite;

/* One chunk of a step. */
struct swap {
    struct rewrite *rewrite;
    size_t first, end;       /* range of rewrite->pieces that lie in this chunk */
    struct segment *segment; /* reference to the chunk's replacement, or NULL */
};

struct rewrite {
    struct vfs_call call;
    vfs_progress_fn *progress;
    /* Directory whose storage class applies; NULL for the file's own class. */
    const struct vfs_node *directory;
    struct vfs_file *file;
    struct extent *pieces; /* extents to convert, sorted by chunk; they hold references */
    size_t piece_count, piece_capacity, next;
    uint64_t listed; /* file offset up to which `pieces` has been collected */
    struct content_access access;
    struct swap swaps[STEP_CHUNKS];
    size_t swap_count, pending;
    uint64_t step_bytes;
    unsigned passes;
    unsigned uncoded_steps; /* consecutive steps in which some shards could not be stored */
    int error;
};

static void rewrite_close(struct rewrite *rewrite)
{
    for (size_t i = 0; i < rewrite->piece_count; i++)
        segment_unref(rewrite->pieces[i].segment);
    free(rewrite->pieces);
    page_hold_free(&rewrite->access.pages);
    vfs_close(rewrite->file);
    rewrite->pieces = NULL;
    rewrite->file = NULL;
    rewrite->piece_count = rewrite->piece_capacity = rewrite->next = rewrite->listed = 0;
}

static void rewrite_end(struct rewrite *rewrite, int error)
{
    rewrite_close(rewrite);
    vfs_finish(&rewrite->call, error);
}

static bool has_class(const struct content *content, const struct segment *chunk)
{
    return (chunk->chunk.sequence & CHUNK_FORMAT_MASK) ==
           chunk_class_format(content->outbox->class, chunk->size);
}

static void rewrite_open(struct vfs_call *call);
static void rewrite_upload(void *arg);

static void rewrite_reopen(void *arg)
{
    rewrite_open(arg);
}

/* ---- PUBLISH ---- */

static void rewrite_continue(void *arg)
{
    struct rewrite *rewrite = arg;
    if (rewrite->next < rewrite->piece_count) {
        vfs_trampoline(&rewrite->call, rewrite_upload, rewrite);
        return;
    }
    rewrite_close(rewrite);
    vfs_trampoline(&rewrite->call, rewrite_reopen, &rewrite->call);
}

/* Nodes may only seem down for a moment, so chunks that were not coded are left to the next pass.
 */
static void rewrite_on_published(void *arg, int error)
{
    struct rewrite *rewrite = arg;
    struct vfs_call *call = &rewrite->call;
    const struct store_face *face = &call->vfs->config.face;
    if (error == 0) {
        call->result.size += rewrite->step_bytes;
        if (!rewrite->progress(call->arg, rewrite->step_bytes))
            rewrite->error = -EINTR;
        error = content_is_unlinked(vfs_content(rewrite->file)) ? -ENOENT : rewrite->error;
    }
    if (error < 0 || rewrite->uncoded_steps == UNCODED_STEPS_MAX)
        rewrite_end(rewrite, error < 0 ? error : -ENODEV);
    else if (rewrite->uncoded_steps > 0)
        face->after(face->arg, UNCODED_PAUSE_MS, rewrite_continue, rewrite);
    else
        rewrite_continue(rewrite);
}

static void log_swap(struct rewrite *rewrite, const struct swap *swap)
{
    for (size_t i = swap->first; i < swap->end; i++) {
        const struct extent *piece = &rewrite->pieces[i];
        rewrite->step_bytes += piece->size;
        content_change(vfs_content(rewrite->file),
                       (struct change){.type = CHANGE_SWAP,
                                       .offset = piece->offset,
                                       .length = piece->size,
                                       .swapped = piece->segment->chunk,
                                       .segment = segment_ref(swap->segment)});
    }
}

/* A swap has no effect where the pages are not in memory. */
static bool has_pages_of_swaps(struct rewrite *rewrite)
{
    for (size_t i = rewrite->swaps[0].first; i < rewrite->next; i++) {
        const struct extent *piece = &rewrite->pieces[i];
        extent_map_cover(&vfs_content(rewrite->file)->view.extents,
                         (struct file_range){piece->offset, piece->offset + piece->size},
                         &rewrite->access.pages);
    }
    return !page_hold_lacks(&rewrite->access.pages);
}

static void rewrite_publish(void *arg, int error)
{
    struct rewrite *rewrite = arg;
    struct content *content = vfs_content(rewrite->file);
    bool uncoded = false;
    if (error < 0) {
        rewrite->error = error;
    } else if (!has_pages_of_swaps(rewrite)) {
        content_fetch_pages(content, &rewrite->access, rewrite_publish, rewrite);
        return;
    }
    rewrite->step_bytes = 0;
    for (size_t i = 0; i < rewrite->swap_count; i++) {
        const struct swap *swap = &rewrite->swaps[i];
        if (swap->segment == NULL)
            continue;
        bool stored = swap->segment->state == SEGMENT_STORED;
        if (stored && has_class(content, swap->segment))
            log_swap(rewrite, swap);
        else if (stored)
            uncoded = true;
        segment_unref(swap->segment);
    }
    rewrite->uncoded_steps = uncoded ? rewrite->uncoded_steps + 1 : 0;
    /* Behind a durable put, the old chunks are reclaimed even if a writer keeps publishing. */
    content_publish_with(content, (struct publish_options){.durable = true}, rewrite_on_published,
                         rewrite);
}

/* ---- UPLOAD ---- */

static void swap_on_ended(void *arg, int error)
{
    struct rewrite *rewrite = arg;
    if (error < 0)
        rewrite->error = error;
    if (--rewrite->pending == 0)
        rewrite_publish(rewrite, 0);
}

static void swap_on_fetched(void *arg, int error)
{
    struct swap *swap = arg;
    struct rewrite *rewrite = swap->rewrite;
    struct content *content = vfs_content(rewrite->file);
    const struct segment *old = rewrite->pieces[swap->first].segment;
    if (error < 0) { /* after -ESTALE, the next pass shows whether a writer has replaced it */
        swap_on_ended(rewrite, error == -ESTALE ? 0 : error);
        return;
    }
    swap->segment = segment_of_bytes(slice_of(old->data, old->size));
    swap->segment->rewrites = true;
    outbox_add(content->fs, content->outbox, old->size);
    segment_send(content->fs, content->outbox, &content->file, swap->segment);
    if (swap->segment->state == SEGMENT_SENDING)
        segment_wait(swap->segment, swap_on_ended, rewrite);
    else
        swap_on_ended(rewrite, content->outbox->failed);
}

static void rewrite_upload(void *arg)
{
    struct rewrite *rewrite = arg;
    rewrite->pending = 1;
    rewrite->swap_count = rewrite->access.renewals = 0;
    page_hold_free(&rewrite->access.pages);
    while (rewrite->swap_count < STEP_CHUNKS && rewrite->next < rewrite->piece_count) {
        struct swap *swap = &rewrite->swaps[rewrite->swap_count++];
        struct segment *old = rewrite->pieces[rewrite->next].segment;
        *swap = (struct swap){.rewrite = rewrite, .first = rewrite->next};
        while (rewrite->next < rewrite->piece_count &&
               op_equal(&rewrite->pieces[rewrite->next].segment->chunk, &old->chunk))
            rewrite->next++;
        swap->end = rewrite->next;
        rewrite->pending++;
        segment_fetch(rewrite->call.vfs->fs, old, swap_on_fetched, swap);
    }
    swap_on_ended(rewrite, 0);
}

/* ---- OPEN ---- */

/* Within a session, this is the order in which the chunks were written. */
static int compare_chunks(const void *left, const void *right)
{
    const struct toystore_op *a = &((const struct extent *)left)->segment->chunk;
    const struct toystore_op *b = &((const struct extent *)right)->segment->chunk;
    uint64_t counter_a = a->sequence & CHUNK_COUNTER_MASK;
    uint64_t counter_b = b->sequence & CHUNK_COUNTER_MASK;
    int order = memcmp(a->session, b->session, sizeof a->session);
    return order != 0 ? order : (counter_a > counter_b) - (counter_a < counter_b);
}

static void add_piece(struct rewrite *rewrite, struct extent piece)
{
    ARRAY_RESERVE(rewrite->pieces, rewrite->piece_count, rewrite->piece_capacity, STEP_CHUNKS);
    segment_ref(piece.segment);
    rewrite->pieces[rewrite->piece_count++] = piece;
}

/* Returns false if it needs a page to go on. */
static bool list_pieces(struct rewrite *rewrite, const struct content *content)
{
    struct extent piece;
    enum find_result result;
    while ((result = extent_map_find(&content->view.extents,
                                     (struct file_range){rewrite->listed, UINT64_MAX},
                                     &rewrite->access.pages, &piece)) == FIND_FOUND) {
        if (!op_none(&piece.segment->chunk) && !has_class(content, piece.segment))
            add_piece(rewrite, piece);
        rewrite->listed = piece.offset + piece.size;
        rewrite->access.renewals = 0;
        page_hold_free(&rewrite->access.pages);
    }
    if (result == FIND_NOTHING && rewrite->piece_count > 0)
        qsort(rewrite->pieces, rewrite->piece_count, sizeof piece, compare_chunks);
    return result == FIND_NOTHING;
}

static void rewrite_list(void *arg, int error)
{
    struct rewrite *rewrite = arg;
    struct vfs_call *call = &rewrite->call;
    struct content *content = vfs_content(rewrite->file);
    if (error == 0 && !list_pieces(rewrite, content)) {
        content_fetch_pages(content, &rewrite->access, rewrite_list, rewrite);
        return;
    }
    if (rewrite->progress == NULL)
        call->result.size = rewrite->piece_count;
    if (error < 0 || rewrite->piece_count == 0 || rewrite->progress == NULL)
        rewrite_end(rewrite, error);
    else if (++rewrite->passes > PASSES_MAX)
        rewrite_end(rewrite, -ESTALE);
    else
        rewrite_upload(rewrite);
}

static void rewrite_on_classes_read(void *arg, int error)
{
    struct rewrite *rewrite = arg;
    struct content *content = vfs_content(rewrite->file);
    if (error == 0) {
        outbox_set_directory(
            content->outbox,
            vfs_node_prefix(rewrite->directory ? rewrite->directory : rewrite->call.dir));
        classes_apply(content);
    }
    rewrite_list(rewrite, error);
}

static void rewrite_on_opened(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    struct rewrite *rewrite = container_of(call, struct rewrite, call);
    if (answer->error < 0) {
        vfs_finish(call, answer->error);
        return;
    }
    rewrite->file = vfs_file_new(call->node, answer->handle);
    vfs_hold_back(rewrite->file);
    vfs_file_reaches(rewrite->file, UINT64_MAX);
    classes_read(call->vfs->fs, rewrite_on_classes_read, rewrite);
}

static void rewrite_on_walked(struct vfs_call *call)
{
    if (vfs_kind(call->node) == S_IFREG && vfs_inode(call->node)->seen.kind == TOYSTORE_REFERENCE)
        fs_open(call->vfs->fs, call->node->id, O_RDWR | FS_OPEN_WHOLE, vfs_caller,
                rewrite_on_opened, call);
    else
        vfs_finish(call, 0); /* it has no chunks */
}

static void rewrite_open(struct vfs_call *call)
{
    vfs_walk(call, VFS_WALK_EXISTS, rewrite_on_walked);
}

void vfs_rewrite(struct vfs *vfs, struct vfs_path path, vfs_progress_fn *progress,
                 vfs_done_fn *done, void *arg)
{
    vfs_rewrite_as(vfs, path, NULL, progress, done, arg);
}

void vfs_rewrite_as(struct vfs *vfs, struct vfs_path path, const struct vfs_node *directory,
                    vfs_progress_fn *progress, vfs_done_fn *done, void *arg)
{
    struct rewrite *rewrite = base_alloc(sizeof *rewrite);
    rewrite->directory = directory;
    vfs_call_init(&rewrite->call, NULL, vfs, path, done, arg);
    rewrite->progress = progress;
    rewrite->call.writes = true;
    vfs_call_start(&rewrite->call, rewrite_open);
}
