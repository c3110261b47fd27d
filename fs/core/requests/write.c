/* write: write and flush.
 *
 * bash, dash and awk never check the result of close, so each small WRITE to a shell's redirection
 * (inodes/application_workarounds.h) reaches its quorum before it is answered. */
#include "fs/core/classes/storage_classes.h"
#include "fs/core/inodes/application_workarounds.h"
#include "fs/core/quotas/quotas.h"
#include "fs/core/requests/fs.h"
#include "fs/core/requests/fsync.h"
#include "fs/core/requests/requests.h"

#include "base/bulk_buffer.h"
#include "rules/listing.h"

#include <stdlib.h>

/* ---- write ---- */

/* How long a failed write waits for its pages to be dropped. The kernel keeps a page locked until
 * the reply if it has only a part of that page, which is then not valid in any case. */
enum { KERNEL_PAGE_SIZE = 4096, PARTIAL_PAGE_WAIT_MS = 100, WHOLE_PAGES_WAIT_MS = 2000 };

struct writing {
    struct fs *fs;
    uint64_t handle;
    uint64_t offset;
    struct blob *data; /* copy of the data, while the write waits */
    enum { SOURCE_BYTES, SOURCE_CHUNK, SOURCE_HOLE } source;
    /* for SOURCE_CHUNK: the extent to write; holds a reference to its segment */
    struct extent piece;
    size_t size;
    int flags;
    int error;
    uint32_t thread; /* id of the writing thread; 0: unknown */
    unsigned set_id_to_clear;
    bool writes_back;
    /* the offset in the kernel's request; differs from `offset` if an append misses the end of the
     * file */
    uint64_t kernel_offset;
    /* number of waits so far: first for the list of quotas, then for their usage */
    unsigned waited;
    struct content_access access;
    struct waitq next_append; /* the handle's next append, which waits for the result of this one */
    fs_done_fn *done;
    void *arg;
};

static void write_reply(void *arg)
{
    struct writing *writing = arg;
    struct handle *handle = handle_get(writing->fs, writing->handle);
    struct fs_answer answer = {.error = writing->error, .size = writing->size};
    if (handle != NULL && handle->last_append == writing)
        handle->last_append = NULL;
    writing->done(writing->arg, &answer);
    waitq_wake(&writing->next_append, writing->error);
    blob_unref(&writing->data);
    page_hold_free(&writing->access.pages);
    if (writing->piece.segment)
        segment_unref(writing->piece.segment);
    free(writing);
}

/* Notes what the writer learns from the result. A refusal for a quota says nothing about earlier
 * writes. No program need see the result of a write-back, whose pages the kernel then forgets. */
static void note_result(const struct writing *writing, struct handle *handle, int error)
{
    if (error == 0)
        handle->unconfirmed = content_dirty(handle->content);
    else if (writing->writes_back)
        content_report_loss(handle->content, error);
    else if (error != -EDQUOT)
        handle->unconfirmed = false;
}

static void direct_write_on_refreshed(void *arg, int error)
{
    struct writing *writing = arg;
    const struct handle *handle = handle_get(writing->fs, writing->handle);
    (void)error;
    if (handle != NULL)
        inode_drop_pages(handle->inode, writing->offset, writing->size, write_reply, writing);
    else
        write_reply(writing);
}

/* Replies to a write, after dropping the kernel's pages of its range if they may differ from the
 * file: a direct write has bypassed them, and a failed write has left its bytes in them. The pieces
 * of a copy leave that to requests/copy_range.c. */
static void write_end(struct writing *writing, int error)
{
    struct handle *handle = handle_get(writing->fs, writing->handle);
    uint64_t offset = writing->offset, size = writing->size;
    writing->error = error;
    if (handle != NULL)
        note_result(writing, handle, error);
    if (handle != NULL && error < 0)
        handle->inode->kernel.size_min = 0;
    else if (handle != NULL && !handle->direct && offset != writing->kernel_offset)
        inode_refresh_kernel(handle->inode, REFRESH_IN_BACKGROUND);
    if (handle == NULL || writing->source != SOURCE_BYTES || (error == 0 && !handle->direct)) {
        write_reply(writing);
    } else if (handle->direct) {
        inode_wait_refreshed(handle->inode, direct_write_on_refreshed, writing);
    } else if (writing->writes_back) { /* the pages cannot be dropped before the reply */
        inode_drop_failed(handle->inode, offset, size, 0, NULL, NULL);
        write_reply(writing);
    } else {
        bool whole_pages = (offset | size) % KERNEL_PAGE_SIZE == 0;
        inode_drop_failed(handle->inode, offset, size,
                          whole_pages ? WHOLE_PAGES_WAIT_MS : PARTIAL_PAGE_WAIT_MS, write_reply,
                          writing);
    }
}

/* Ends a write that has been applied locally and, if required, published. */
static void write_written(void *arg, int error)
{
    struct writing *writing = arg;
    struct handle *handle = handle_get(writing->fs, writing->handle);
    write_end(writing, handle_mark_reported(handle, handle_result(handle, error, false)));
}

/* The transfers of a server, which share a budget, buffer only two windows each. On a slow link, a
 * client would otherwise send its whole body at once, and give up while it waits for the reply. */
static bool is_ahead_of_link(struct fs *fs, const struct handle *handle)
{
    return fs->face.memory && handle->content->outbox->unsent >= 2 * chunks_send_window(fs);
}

static bool has_memory(const struct fs *fs, const struct handle *handle)
{
    size_t unsent = handle->content->outbox->unsent;
    if (handle->redirection && unsent >= REDIRECTION_DIRTY_MAX)
        return false;
    return fs->chunks->memory->unsent < DIRTY_MAX || unsent == 0;
}

/* A write waits only for an upload, whose end wakes it. */
static bool must_wait(struct fs *fs, const struct handle *handle)
{
    return fs->chunks->sending > 0 && (!has_memory(fs, handle) || is_ahead_of_link(fs, handle));
}

static struct file_range range_of(const struct writing *writing)
{
    return (struct file_range){writing->offset, writing->offset + writing->size};
}

/* Returns true if the write increases the file's stored size, and so needs a quota check.
 * Overwriting data does not count, nor does refilling space that a truncation has freed, as cp(1)
 * does when it overwrites. */
static bool is_growing(const struct content *content, const struct writing *writing)
{
    if (writing->source == SOURCE_HOLE ||
        content->view.extents.bytes + writing->size <= stored_blocks(content->had_bytes))
        return false;
    return (writing->flags & O_APPEND) || range_of(writing).end > content->view.attributes.size ||
           extent_map_bytes_in(&content->view.extents, range_of(writing), NULL) < writing->size;
}

/* Fails the write with -EDQUOT. If O_TRUNC has emptied the file and nothing was written since, also
 * drops the unpublished truncation, so that the file keeps its old content. */
static void refuse_over_quota(struct writing *writing, const struct handle *handle)
{
    struct content *content = handle->content;
    uint64_t before = content->view.extents.bytes;
    if (handle->truncates && content->replacing && !content->publication &&
        changes_only_empty(&content->log)) {
        content_drop_all(content);
        quotas_count_resize(content, before);
    }
    write_end(writing, -EDQUOT);
}

static void log_write(const struct writing *writing, struct handle *handle, struct slice data,
                      unsigned how)
{
    struct content *content = handle->content;
    uint64_t end = writing->offset + writing->size;
    if (writing->source == SOURCE_HOLE) {
        content_punch(content, writing->offset, writing->size);
        page_diff_note_zeroed(handle->inode, writing->offset, end);
        if (end > content->view.attributes.size)
            content_truncate(content, end, false);
        return;
    }
    if (writing->source == SOURCE_CHUNK) {
        content_change(content, (struct change){.type = CHANGE_WRITE,
                                                .offset = writing->offset,
                                                .size = writing->piece.size,
                                                .start = writing->piece.start,
                                                .segment = segment_ref(writing->piece.segment)});
        return;
    }
    classes_apply(content);
    if (writing->writes_back && !(how & WRITE_APPEND))
        page_diff_write_back(handle->inode, writing->offset, data, how);
    else
        content_write(content, writing->offset, data, how);
    if (!handle->direct)
        page_diff_note_write(handle->inode, writing->offset, data);
    compat_detect_lmdb(handle->inode, writing->offset, data);
}

static void write_now(struct writing *writing, struct slice data)
{
    struct handle *handle = handle_get(writing->fs, writing->handle);
    if (handle == NULL) {
        write_end(writing, -EBADF);
        return;
    }
    struct content *content = handle->content;
    int failed = handle_mark_reported(handle, handle_failure(handle));
    if (failed < 0) {
        handle->owed = failed;
        write_end(writing, failed);
        return;
    }
    if (content_is_lost(content)) {
        write_end(writing, -ESTALE);
        return;
    }
    /* A mapping makes no file longer: this page was on its way while the file was cut short. */
    if (writing->writes_back && writing->offset >= content->view.attributes.size) {
        write_end(writing, 0);
        return;
    }
    content_note_changer(content, writing->thread);
    uint64_t before = content->view.extents.bytes;
    bool lost = handle->truncated > content->lost_from && handle->truncated <= content->lost;
    if (handle->truncates && lost) {
        content_truncate(content, 0, false);
        handle->truncated = content->logged;
        quotas_count_resize(content, before);
        before = 0;
    }
    if (is_growing(content, writing) && content->key.size > 0 &&
        quotas_check(writing->fs, key_parent_of(content->key)) < 0) {
        refuse_over_quota(writing, handle);
        return;
    }
    if (!handle->written) /* what failed before is not its own */
        handle->failures_told = content->failures;
    compat_note_write(handle, writing->thread, writing->offset, writing->size);
    handle->written = true;
    bool append = (writing->flags & O_APPEND) != 0;
    if (append)
        writing->offset = content->view.attributes.size;
    bool durable = (writing->flags & (O_SYNC | O_DSYNC)) != 0;
    bool awaited = durable || compat_write_is_awaited(handle, writing->offset, writing->size);
    unsigned how = (awaited ? WRITE_AWAITED : 0u) | (append ? WRITE_APPEND : 0u);
    log_write(writing, handle, data, how);
    quotas_count_resize(content, before);
    if (append && !handle->direct && !(writing->flags & O_DIRECT))
        handle->inode->kernel.appended = content->logged;
    if (!writing->writes_back) {
        inode_note_extended(handle->inode, writing->kernel_offset + writing->size);
        handle->inode->kernel.size_has_expired = true;
    }
    content_lose_privileges(content, writing->set_id_to_clear);
    content_publish_later(content, content->replacing ? REPLACE_DELAY_MS : PUBLISH_DELAY_MS);
    if (durable)
        content_sync(content, write_written, writing);
    else if (awaited)
        content_publish(content, write_written, writing);
    else
        write_written(writing, 0);
}

static void write_when_possible(struct writing *writing);

static void tried_again(void *arg, int error)
{
    struct writing *writing = arg;
    if (error < 0)
        write_end(writing, error);
    else
        write_when_possible(writing);
}

static void room_made(void *arg, int error)
{
    (void)error;
    write_when_possible(arg);
}

/* Schedules the immediate publication of the files that buffer unsent data, so that a write that
 * waits for buffer space gets some. Skips files that have little unsent data, are being replaced or
 * published, or have failed to upload. */
static void press(struct fs *fs)
{
    LIST_ITEMS (struct content, content, &fs->contents->all, link)
        if (content->outbox->unsent > INLINE_SIZE_MAX && !content->replacing &&
            !content->publication && !content->outbox->failed)
            content_publish_later(content, 0);
}

/* Returns true if the file still buffers data that could not be stored. A new write must then wait
 * until another attempt has succeeded. So a full disk fails the next write before it is applied,
 * and no more data piles up in memory. */
static bool is_behind_failure(const struct handle *handle)
{
    return handle->content->outbox->failed && content_keeps(handle->content);
}

static void write_on_settings_read(void *arg, int error);

/* A write waits until the file's storage class is known. The first write below a quota also waits
 * until it is known how much is used. */
static bool waits_for_settings(struct writing *writing, const struct handle *handle)
{
    if (handle == NULL)
        return false;
    struct slice key = handle->content->key;
    return classes_wait(handle->content, writing->offset + writing->size, write_on_settings_read,
                        writing) ||
           (key.size > 0 && writing->waited++ < 2 &&
            quotas_wait(writing->fs, key_parent_of(key), write_on_settings_read, writing));
}

static void write_on_settings_read(void *arg, int error)
{
    struct writing *writing = arg;
    (void)error;
    if (!waits_for_settings(writing, handle_get(writing->fs, writing->handle)))
        write_when_possible(writing);
}

/* Returns true if the write waits for a long log to be published, or for pages. */
static bool waits_for_extents(struct writing *writing, const struct handle *handle)
{
    return content_limit_log(handle->content, room_made, writing) ||
           quotas_wait_for_pages(handle->content, range_of(writing), &writing->access, tried_again,
                                 writing);
}

static void write_when_possible(struct writing *writing)
{
    struct fs *fs = writing->fs;
    struct handle *handle = handle_get(fs, writing->handle);
    if (handle && is_behind_failure(handle)) {
        content_publish(handle->content, tried_again, writing);
        return;
    }
    if (handle && must_wait(fs, handle)) {
        waitq_add(&fs->chunks->memory->room_waiters, room_made, writing);
        if (!has_memory(fs, handle))
            press(fs);
        return;
    }
    if (handle == NULL || !waits_for_extents(writing, handle))
        write_now(writing, blob_slice(writing->data));
}

static void write_on_written_back(void *arg)
{
    write_on_settings_read(arg, 0);
}

static void append_on_turn(void *arg, int error)
{
    if (error < 0)
        write_end(arg, error);
    else
        write_on_settings_read(arg, 0);
}

/* The kernel sends all pieces of a large O_DIRECT write at once. Those of an append have no offset,
 * so none may overtake one that waits, or follow one that has failed. */
static bool waits_for_append(struct writing *writing, struct handle *handle)
{
    struct writing *previous = handle->last_append;
    if ((writing->flags & (O_APPEND | O_DIRECT)) != (O_APPEND | O_DIRECT))
        return false;
    handle->last_append = writing;
    if (previous != NULL)
        waitq_add(&previous->next_append, append_on_turn, writing);
    return previous != NULL;
}

static void write_begin(struct writing wanted, struct slice data, struct fs_caller caller)
{
    struct fs *fs = wanted.fs;
    struct handle *handle = handle_get(fs, wanted.handle);
    if (handle == NULL || handle->content == NULL || !handle_writable(handle)) {
        answer_error(-EBADF, wanted.done, wanted.arg);
        return;
    }
    wanted.kernel_offset = wanted.offset;
    if (wanted.flags & O_APPEND)
        wanted.offset = handle->content->view.attributes.size;
    if (wanted.offset > FILE_SIZE_MAX - wanted.size) {
        answer_error(-EFBIG, wanted.done, wanted.arg);
        return;
    }
    struct writing *writing = base_copy(&wanted, sizeof wanted);
    writing->flags |= handle->flags & (O_SYNC | O_DSYNC);
    /* The pid of a write-back is of the thread that caused it, not the one that changed the page.
     */
    writing->thread = caller.writes_back ? 0 : caller.pid;
    writing->set_id_to_clear = inode_set_id_to_clear(handle->inode, caller);
    writing->writes_back = caller.writes_back;
    if (writing->piece.segment)
        segment_ref(writing->piece.segment);
    if (waits_for_append(writing, handle)) {
        writing->data = bulk_share(data);
        return;
    }
    /* Linux 6.1 keeps dirty pages during a direct write, and would later write them over it. */
    if (handle->direct && handle->inode->mappers > 0 && writing->source == SOURCE_BYTES) {
        writing->data = bulk_share(data);
        inode_drop_pages(handle->inode, writing->offset, writing->size, write_on_written_back,
                         writing);
        return;
    }
    if (waits_for_settings(writing, handle)) {
        writing->data = bulk_share(data);
        return;
    }
    if (is_behind_failure(handle) || must_wait(fs, handle)) {
        writing->data = bulk_share(data);
        write_when_possible(writing);
    } else if (waits_for_extents(writing, handle)) {
        writing->data = bulk_share(data);
    } else {
        write_now(writing, data);
    }
}

void fs_write(struct fs *fs, uint64_t id, uint64_t offset, struct slice data, int flags,
              struct fs_caller caller, fs_done_fn *done, void *arg)
{
    write_begin((struct writing){.fs = fs,
                                 .handle = id,
                                 .offset = offset,
                                 .size = data.size,
                                 .flags = flags,
                                 .done = done,
                                 .arg = arg},
                data, caller);
}

void write_piece(struct fs *fs, uint64_t id, const struct extent *piece, struct fs_caller caller,
                 fs_done_fn *done, void *arg)
{
    write_begin((struct writing){.fs = fs,
                                 .handle = id,
                                 .offset = piece->offset,
                                 .source = piece->segment ? SOURCE_CHUNK : SOURCE_HOLE,
                                 .piece = *piece,
                                 .size = piece->size,
                                 .done = done,
                                 .arg = arg},
                slice_of(NULL, 0), caller);
}

void fs_change_unacknowledged(struct fs *fs, uint64_t node)
{
    struct inode *inode = inode_get(fs, node);
    if (inode)
        inode_drop_failed(inode, 0, 0, 0, NULL, NULL);
}

/* ---- flush ---- */

struct flushing {
    struct fs *fs;
    uint64_t handle;
    uint32_t thread;
    int error; /* negative errno of the file's publication, or 0 */
    fs_done_fn *done;
    void *arg;
};

/* Replies to a FLUSH, and notes whether a program sees its result. */
static void flush_reply(struct flushing *flushing, int error)
{
    struct handle *handle = handle_get(flushing->fs, flushing->handle);
    if (handle != NULL && handle->unconfirmed && error == 0)
        handle->unconfirmed = /* a handle that has not written gets no earlier failure */
            content_dirty(handle->content) || handle_result(handle, 0, true) < 0;
    else if (handle != NULL && handle->unconfirmed)
        handle->unconfirmed = compat_close_is_unchecked(handle, flushing->thread);
    flushing->done(flushing->arg, &(struct fs_answer){.error = error});
    free(flushing);
}

static void flush_on_refreshed(void *arg, int error)
{
    struct flushing *flushing = arg;
    const struct handle *handle = handle_get(flushing->fs, flushing->handle);
    error = handle_result(handle, flushing->error, false);
    flush_reply(flushing, error == 0 && handle ? handle->owed : error);
}

/* The publication may have replayed the changes on a newer version. */
static void write_flushed(void *arg, int error)
{
    struct flushing *flushing = arg;
    const struct handle *handle = handle_get(flushing->fs, flushing->handle);
    flushing->error = error;
    if (handle != NULL)
        inode_wait_refreshed(handle->inode, flush_on_refreshed, flushing);
    else
        flush_on_refreshed(flushing, 0);
}

void handle_flush(struct fs *fs, uint64_t id, uint32_t thread, fs_done_fn *done, void *arg)
{
    struct handle *handle = handle_get(fs, id);
    if (handle == NULL) {
        answer_error(-EBADF, done, arg);
        return;
    }
    struct content *content = handle->content;
    if (content == NULL || !handle_close_publishes(handle)) {
        answer_ok(done, arg);
        return;
    }
    if (compat_note_flush(handle, thread)) {
        content_defer_close(content);
        answer_ok(done, arg);
        return;
    }
    struct flushing *flushing = base_alloc(sizeof *flushing);
    *flushing = (struct flushing){fs, id, thread, .done = done, .arg = arg};
    int failed = handle_failure(handle);
    if (failed < 0)
        flush_reply(flushing, failed);
    else
        content_publish(content, write_flushed, flushing);
}

void fs_flush(struct fs *fs, uint64_t id, fs_done_fn *done, void *arg)
{
    handle_flush(fs, id, 0, done, arg);
}
