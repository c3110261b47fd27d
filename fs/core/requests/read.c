/* read: replies to READ with the pieces of a range, from memory or fetched from the store.
 *
 * One READ shows one version. A replaced version keeps its chunks for some seconds
 * (chunks/reclaim.c). A read that finds a chunk gone continues with the newest version of the file,
 * or fails with ESTALE if the file no longer exists. */
#include "fs/core/chunks/held_pieces.h"
#include "fs/core/entries/look.h"
#include "fs/core/inodes/compat.h"
#include "fs/core/requests/fs.h"

#include <stdlib.h>

struct reading {
    struct fs *fs;
    struct content *content; /* a reference */
    uint64_t offset;
    size_t wanted, size, pending;
    unsigned tries, renewals;
    struct toystore_op record; /* the version of the file record that is being read */
    struct held_pieces held;
    int error;
    fs_done_fn *done;
    void *arg;
};

enum {
    READ_TRIES = 4,
    RENEWALS_MAX = 10,
    READ_PIECES_MAX = 512,
    ZEROES_SIZE = 64 * 1024,
    PART_MAX = 32 * 1024
};

static uint8_t zeroes[ZEROES_SIZE];

static void read_end(struct reading *reading)
{
    held_pieces_free(&reading->held);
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
    uint64_t end = reading->offset + reading->size;
    if (at >= end || !extent_map_piece(&reading->content->view.extents, at, piece) ||
        piece->offset >= end)
        return false;
    piece->size = (uint32_t)min_u64(piece->size, end - piece->offset);
    return true;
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

/* ---- a chunk is gone: the file goes on with its newest version ---- */

static void read_renewed(void *arg, int error)
{
    struct reading *reading = arg;
    if (error == -ESTALE) /* replaced once more, while its pages were read */
        error = 0;
    if (error < 0) {
        read_fail(reading, error);
        return;
    }
    reading->tries = 0;
    read_pieces(reading);
}

static void read_renew(void *arg, int error);

/* If the file is being published, makes the read wait for that before it reloads the file, and
 * returns true. A publication loads the newest version too, and its base version must not change
 * meanwhile. */
static bool waits_for_publication(struct reading *reading)
{
    if (!reading->content->publication)
        return false;
    content_wait_published(reading->content, read_renew, reading);
    return true;
}

/* Handles the directory entry of a file whose record is gone. If the name still has this file, a
 * path-based put has made it inline: loads it and resumes the read. If the file was deleted or
 * replaced, fails with -ESTALE. */
static void looked_at_name(void *arg, int error, const struct seen *seen)
{
    struct reading *reading = arg;
    if (waits_for_publication(reading))
        return;
    if (error == 0 && op_equal(&seen->file, &reading->content->base.file))
        content_load(reading->content, seen, read_renewed, reading);
    else
        read_fail(reading, error == 0 || error == -ENOENT ? -ESTALE : error);
}

static void read_got_record(void *arg, const struct toystore_result *result)
{
    struct reading *reading = arg;
    struct content *content = reading->content;
    if (result->status == TOYSTORE_NOT_FOUND)
        dentry_read(reading->fs, content->key, looked_at_name, reading);
    else if (result->status != TOYSTORE_OK || result->version_count == 0)
        read_fail(reading, result->status == TOYSTORE_OK ? -EIO : error_of(result));
    else if (!op_equal(&content->base.record_op, &reading->record))
        read_renewed(reading, 0); /* by somebody else, meanwhile */
    else if (op_equal(&content->base.record_op, &result->versions[0].op))
        read_fail(reading, -EIO); /* what it names is not there, and that is not an empty file */
    else if (!waits_for_publication(reading))
        content_load_record(content, &result->versions[0], read_renewed, reading);
}

static void read_renew(void *arg, int error)
{
    struct reading *reading = arg;
    (void)error; /* of a publication, which is reported to the writers */
    struct fs *fs = reading->fs;
    struct content *content = reading->content;
    if (waits_for_publication(reading))
        return;
    struct file_key key;
    file_record_key(&key, &content->file);
    struct toystore_request request = {.type = TOYSTORE_GET, .key = bytes_of(file_key_slice(&key))};
    fs_submit(fs, &request, read_got_record, reading);
}

/* ---- its pieces ---- */

static void piece_fetched(void *arg, int error)
{
    struct reading *reading = arg;
    if (error < 0)
        reading->error = error;
    if (--reading->pending > 0)
        return;
    if (reading->error == -ESTALE && ++reading->renewals <= RENEWALS_MAX)
        read_renew(reading, 0);
    else if (reading->error < 0)
        read_fail(reading, reading->error);
    else if (reading->tries == 0)
        read_answer(reading);
    else
        read_pieces(reading);
}

static bool has_all_pieces(const struct reading *reading)
{
    for (struct extent piece = {0}; next_piece(reading, &piece);)
        if (held_pieces_find(&reading->held, &piece) == NULL)
            return false;
    return true;
}

/* Segments that are not stored yet cannot leave the memory. */
static void hold_pieces(struct reading *reading)
{
    for (struct extent piece = {0}; reading->error == 0 && next_piece(reading, &piece);) {
        if (piece.segment->data != NULL && piece.segment->state != SEGMENT_STORED)
            continue;
        reading->pending++;
        held_pieces_add(reading->fs, &reading->held, &piece, piece_fetched, reading);
    }
}

/* Fetches the pieces of the range that are not in memory, and replies once all are. Checks again
 * after each round of fetches, because the file may have changed during the read. */
static void read_pieces(struct reading *reading)
{
    uint64_t size = reading->content->view.attributes.size;
    uint64_t end = min_u64(reading->offset + reading->wanted, size);
    reading->size = reading->offset < end ? end - reading->offset : 0;
    reading->record = reading->content->base.record_op;
    reading->error = 0;
    reading->pending = 1;
    if (has_all_pieces(reading))
        reading->tries = 0;
    else if (++reading->tries > READ_TRIES)
        reading->error = -EIO;
    else
        hold_pieces(reading);
    piece_fetched(reading, 0);
}

/* ---- a few bytes of a large file ---- */

static void part_fetched(void *arg, const struct toystore_result *result)
{
    struct reading *reading = arg;
    if (result->status != TOYSTORE_OK || result->version_count == 0 ||
        result->versions[0].value.size != reading->size) {
        read_pieces(reading); /* knows what to do about it */
        return;
    }
    struct toystore_bytes value = result->versions[0].value;
    union {
        const uint8_t *bytes;
        void *memory;
    } pointer = {.bytes = value.data};
    struct iovec iov = {pointer.memory, value.size};
    struct fs_answer answer = {.size = value.size, .iov = &iov, .iov_count = 1};
    read_give(reading, &answer);
    read_end(reading);
}

/* Serves a small random read of a large file by fetching only the requested bytes of a chunk.
 * Returns false, and does nothing, if the read does not qualify. Random reads of a file that
 * exceeds the cache would otherwise fetch each chunk repeatedly; the kernel caches the bytes that
 * it has read. If the file fits in the cache, a chunk that has had several partial reads is also
 * fetched whole, in the background. */
static bool read_part(struct reading *reading)
{
    const struct image *view = &reading->content->view;
    uint64_t end = min_u64(reading->offset + reading->wanted, view->attributes.size);
    struct extent piece;
    if (reading->wanted > PART_MAX || !extent_map_piece(&view->extents, reading->offset, &piece) ||
        (view->attributes.size <= CACHED_MAX / 2 && piece.segment->size <= CHUNK_SIZE_MAX) ||
        piece.offset != reading->offset || piece.offset + piece.size < end ||
        piece.segment->state != SEGMENT_STORED || piece.segment->data || piece.segment->fetching ||
        piece.segment->size <= 2 * PART_MAX)
        return false;
    struct file_key key;
    segment_key(piece.segment, &key);
    reading->size = end - reading->offset;
    struct toystore_request request = {.type = TOYSTORE_PART,
                                       .key = bytes_of(file_key_slice(&key)),
                                       .after = piece.start,
                                       .limit = (unsigned)reading->size};
    bool room =
        view->attributes.size <= max_size(reading->fs->chunks->memory->kept.max, CACHED_MAX) / 2;
    if (room && !segment_is_read_randomly(piece.segment))
        piece.segment->parts++;
    struct segment *whole = room && segment_is_read_randomly(piece.segment) ? piece.segment : NULL;
    if (whole)
        segment_ref(whole);
    fs_submit(reading->fs, &request, part_fetched, reading);
    if (whole) {
        segment_fetch(reading->fs, whole, NULL, NULL);
        segment_unref(whole);
    }
    return true;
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
        extent_map_piece(&view->extents, offset - behind, &piece) &&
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
    struct extent piece;
    for (uint64_t count = 0, bytes = 0;
         count < window / CHUNK_SIZE_MAX && bytes < window &&
         fs->chunks->memory->fetching < WINDOW_BYTES_MAX &&
         transfer_queue_has_room(&chunks_transfers(fs)->downloads) &&
         extent_map_piece(&handle->content->view.extents, end, &piece);
         count++, bytes += piece.size, end = piece.offset + piece.size)
        if (piece.segment->data == NULL && !piece.segment->fetching)
            segment_fetch(fs, piece.segment, NULL, NULL);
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
    struct reading *reading = base_alloc(sizeof *reading);
    *reading = (struct reading){.fs = fs,
                                .content = content_ref(handle->content),
                                .offset = offset,
                                .wanted = size,
                                .done = done,
                                .arg = arg};
    note_reader(handle, offset + size);
    if (read_ahead(fs, handle, offset, offset + size) || !read_part(reading))
        read_pieces(reading);
}
