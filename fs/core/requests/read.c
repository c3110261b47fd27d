/* read: replies to READ with the pieces of a range, from memory or fetched from the store.
 *
 * One READ shows one version. A read that finds a chunk gone continues with the newest version of
 * the file, or fails with ESTALE (content/reload_stale_version.c). */
#include "fs/core/chunks/extent_fetch.h"
#include "fs/core/inodes/application_workarounds.h"
#include "fs/core/requests/requests.h"

#include <stdlib.h>

struct reading {
    struct fs *fs;
    struct content *content; /* reference to the open file being read */
    uint64_t offset;
    size_t wanted, size;
    bool is_sequential;
    unsigned tries;
    struct content_access access;
    struct toystore_op record; /* the version of the file record that is being read */
    struct held_pieces held;
    fs_done_fn *done;
    void *arg;
};

enum { READ_TRIES = 4, READ_PIECES_MAX = 512, ZEROES_SIZE = 64 * 1024, PART_MAX = 32 * 1024 };

static uint8_t zeroes[ZEROES_SIZE];

static void read_end(struct reading *reading)
{
    held_pieces_free(&reading->held);
    page_hold_free(&reading->access.pages);
    content_unref(reading->content);
    free(reading);
}

static size_t add_zeroes(struct iovec *iov, size_t count, uint64_t size)
{
    for (; size > 0 && count < READ_PIECES_MAX; count++) {
        iov[count] = (struct iovec){zeroes, min_size(size, sizeof zeroes)};
        size -= iov[count].iov_len;
    }
    return count;
}

/* Advances `piece`, which is zeroed at first, to the range's next piece of data. Returns false at
 * the end of the range. */
static bool next_piece(const struct reading *reading, struct extent *piece)
{
    uint64_t at = max_u64(reading->offset, piece->offset + piece->size);
    return extent_map_piece(&reading->content->view.extents, at, reading->offset + reading->size,
                            piece);
}

/* Fills `iov` with pointers to the range's data in memory, and to zeroes for holes, without
 * copying. Returns the number of pieces, or 0 if there are too many. */
static size_t gather(const struct reading *reading, struct iovec *iov)
{
    uint64_t at = reading->offset;
    size_t count = 0;
    for (struct extent piece = {0}; next_piece(reading, &piece); at = piece.offset + piece.size) {
        count = add_zeroes(iov, count, piece.offset - at);
        if (count >= READ_PIECES_MAX)
            return 0;
        iov[count++] = (struct iovec){held_pieces_find(&reading->held, &piece), piece.size};
    }
    count = add_zeroes(iov, count, reading->offset + reading->size - at);
    return count < READ_PIECES_MAX ? count : 0;
}

static void read_give(struct reading *reading, const struct fs_answer *answer)
{
    page_diff_note_read(reading->content->inode, reading->offset, answer->iov, answer->iov_count);
    reading->done(reading->arg, answer);
}

static void read_answer(struct reading *reading)
{
    struct iovec iov[READ_PIECES_MAX];
    struct fs_answer answer = {.size = reading->size, .iov = iov};
    answer.iov_count = gather(reading, iov);
    uint8_t *copy = NULL;
    if (answer.iov_count == 0 && reading->size > 0) {
        copy = base_alloc(reading->size);
        for (struct extent piece = {0}; next_piece(reading, &piece);)
            memcpy(copy + (piece.offset - reading->offset),
                   held_pieces_find(&reading->held, &piece), piece.size);
        iov[0] = (struct iovec){copy, reading->size};
        answer.iov_count = 1;
    }
    if (answer.iov_count > 0)
        compat_detect_lmdb(reading->content->inode, reading->offset,
                           slice_of(iov[0].iov_base, iov[0].iov_len));
    read_give(reading, &answer);
    free(copy);
    read_end(reading);
}

static void read_fail(struct reading *reading, int error)
{
    answer_error(error, reading->done, reading->arg);
    read_end(reading);
}

static void read_pieces(struct reading *reading);

static void read_on_renewed(void *arg, int error)
{
    struct reading *reading = arg;
    reading->tries = 0;
    if (error < 0)
        read_fail(reading, error);
    else
        read_pieces(reading);
}

static void read_on_fetched(void *arg, int error)
{
    struct reading *reading = arg;
    if (error == -ESTALE)
        content_renew(reading->content, &reading->access, reading->record, read_on_renewed,
                      reading);
    else if (error < 0)
        read_fail(reading, error);
    else
        read_pieces(reading);
}

/* Random reads of a file that exceeds the cache would fetch each chunk repeatedly, and the kernel
 * caches the bytes that it has read. A range that has changed during the read takes whole chunks,
 * which have its new pieces too. */
static enum piece_access access_of(const struct reading *reading)
{
    uint64_t size = reading->content->view.attributes.size;
    if (reading->tries > 1)
        return ACCESS_ALL;
    if (size <= CACHED_MAX / 2)
        return ACCESS_SMALL;
    return size <= reading->fs->chunks->memory->kept.max / 2 ? ACCESS_CACHEABLE : ACCESS_SPARING;
}

/* Segments that are not stored yet cannot leave the memory. */
static void fetch_pieces(struct reading *reading)
{
    struct extents stored = {0};
    for (struct extent piece = {0}; next_piece(reading, &piece);)
        if (piece.segment->data == NULL || piece.segment->state == SEGMENT_STORED)
            extents_write(&stored, piece.offset, piece.size, piece.segment, piece.start);
    struct piece_request request = {.pieces = stored.items,
                                    .count = stored.count,
                                    .access = access_of(reading),
                                    .is_random =
                                        !reading->is_sequential && reading->wanted <= PART_MAX,
                                    .parts = reading->content->view.extents.cache};
    held_pieces_fetch(reading->fs, &reading->held, request, read_on_fetched, reading);
    extents_free(&stored);
}

static bool has_all_pieces(const struct reading *reading)
{
    for (struct extent piece = {0}; next_piece(reading, &piece);)
        if (held_pieces_find(&reading->held, &piece) == NULL)
            return false;
    return true;
}

/* Fetches the pages and pieces of the range that are not in memory, and replies once all are.
 * Checks again after each round of fetches, because the file may have changed during the read. */
static void read_pieces(struct reading *reading)
{
    const struct image *view = &reading->content->view;
    uint64_t end = min_u64(reading->offset + reading->wanted, view->attributes.size);
    reading->size = reading->offset < end ? end - reading->offset : 0;
    reading->record = reading->content->base.record_op;
    if (!extent_map_cover(&view->extents, (struct file_range){reading->offset, end},
                          &reading->access.pages))
        content_fetch_pages(reading->content, &reading->access, read_on_renewed, reading);
    else if (has_all_pieces(reading))
        read_answer(reading);
    else if (++reading->tries > READ_TRIES)
        read_fail(reading, -EIO);
    else
        fetch_pieces(reading);
}

/* Records whether the handle is partway through reading the file, after a read up to `end`. Such a
 * reader keeps the file at its current version (requests/attributes.c). */
static void note_reader(struct handle *handle, uint64_t end)
{
    bool reading = end < handle->content->view.attributes.size;
    content_count_handles(handle->content, 0, reading - handle->reading);
    handle->reading = reading;
    content_note_read(handle->content);
}

/* The next chunks of a stream get the buffers of those that it has passed, which cost no page
 * faults and are in the CPU's cache. Small reads may only look sequential by chance. */
static void drop_behind(struct fs *fs, const struct image *view, uint64_t offset, uint64_t end)
{
    const uint64_t behind = 2 * (uint64_t)SEQUENTIAL_CHUNK_SIZE; /* reads may come out of order */
    struct extent piece;
    if (end - offset > PART_MAX && offset >= behind &&
        extent_map_find(&view->extents, (struct file_range){offset - behind, offset}, NULL,
                        &piece) == FIND_FOUND &&
        piece.start + piece.size == piece.segment->size && piece.offset + piece.size < offset)
        segment_passed(fs, piece.segment);
}

/* Returns true if the handle is being read sequentially, and then prefetches the chunks after
 * `end`. */
static bool read_ahead(struct fs *fs, struct handle *handle, uint64_t offset, uint64_t end)
{
    bool sequential = offset <= handle->read_next + CHUNK_SIZE_MAX &&
                      offset + 4 * (uint64_t)CHUNK_SIZE_MAX >= handle->read_next;
    handle->read_next = sequential ? max_u64(end, handle->read_next) : end;
    if (!sequential) {
        handle->read_window = (struct window){0};
        return false;
    }
    drop_behind(fs, &handle->content->view, offset, end);
    window_note(&handle->read_window, &fs->chunks->fetch_latency, end - offset, fs_clock_ns(fs));
    size_t window = window_size(&handle->read_window, READ_AHEAD_MIN);
    struct page_hold hold = {0};
    struct extent piece;
    for (uint64_t count = 0, bytes = 0;
         count < window / CHUNK_SIZE_MAX && bytes < window &&
         fs->chunks->memory->fetching < WINDOW_BYTES_MAX &&
         transfer_queue_has_room(&chunks_transfers(fs)->downloads) &&
         extent_map_find(&handle->content->view.extents, (struct file_range){end, UINT64_MAX},
                         &hold, &piece) == FIND_FOUND;
         count++, bytes += piece.size, end = piece.offset + piece.size)
        if (piece.segment->data == NULL && !piece.segment->fetching &&
            piece_is_large(piece.segment, piece.size))
            segment_fetch(fs, piece.segment, NULL, NULL);
    page_hold_prefetch(&hold);
    return true;
}

static void read_text(const struct handle *handle, uint64_t offset, size_t size, fs_done_fn *done,
                      void *arg)
{
    size_t length = strlen(handle->text);
    offset = min_u64(offset, length);
    struct iovec iov = {handle->text + offset, min_size(size, length - offset)};
    struct fs_answer answer = {.iov = &iov, .iov_count = 1, .size = iov.iov_len};
    done(arg, &answer);
}

static struct reading *reading_new(struct content *content, uint64_t offset, size_t size,
                                   fs_done_fn *done, void *arg)
{
    struct reading *reading = base_alloc(sizeof *reading);
    *reading = (struct reading){.fs = content->fs,
                                .content = content_ref(content),
                                .offset = offset,
                                .wanted = size,
                                .done = done,
                                .arg = arg};
    return reading;
}

void read_content(struct content *content, uint64_t offset, size_t size, fs_done_fn *done,
                  void *arg)
{
    read_pieces(reading_new(content, offset, size, done, arg));
}

void fs_read(struct fs *fs, uint64_t id, uint64_t offset, size_t size, fs_done_fn *done, void *arg)
{
    struct handle *handle = handle_get(fs, id);
    if (handle == NULL || (handle->content == NULL && handle->text == NULL)) {
        answer_error(-EBADF, done, arg);
        return;
    }
    if (handle->text) {
        read_text(handle, offset, size, done, arg);
        return;
    }
    if (handle->lock_lost) {
        answer_error(-EIO, done, arg);
        return;
    }
    struct reading *reading = reading_new(handle->content, offset, size, done, arg);
    handle->inode->kernel.is_emptying = false; /* an open has returned */
    note_reader(handle, offset + size);
    reading->is_sequential = read_ahead(fs, handle, offset, offset + size);
    /* If the kernel has an unpublished append in its pages, it must not move during a read. */
    if (handle->inode->kernel.appended > handle->content->published)
        read_pieces(reading);
    else
        content_publish_appends(handle->content, offset + size, read_on_renewed, reading);
}
