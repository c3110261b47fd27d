/* The bytes of an archive; see tar_source.h. */
#include "backup/format/tar_source.h"

#include "backup/format/tar_trailer.h"

#include <archive.h>
#include <sys/stat.h>
#include <unistd.h>

enum { READ_SIZE = 1 << 18 };

static void pass_error(const struct tar_source *source, struct archive *tar)
{
    const char *why = archive_error_string(source->decompressor);
    archive_set_error(tar, EIO, "%s", why ? why : "the compressed data is truncated or corrupt");
}

static la_ssize_t append_decompressed(struct tar_source *source, struct archive *tar)
{
    const void *data;
    size_t size = 0;
    la_int64_t offset;
    if (source->await != NULL && source->file_size == 0)
        source->await(source->await_arg, source->fd);
    int status = archive_read_data_block(source->decompressor, &data, &size, &offset);
    if (status == ARCHIVE_EOF)
        return 0;
    if (status != ARCHIVE_OK) {
        pass_error(source, tar);
        return -1;
    }
    buf_append(&source->window, data, size);
    return (la_ssize_t)size;
}

static la_ssize_t append_plain(struct tar_source *source, struct archive *tar)
{
    struct buf *window = &source->window;
    buf_reserve(window, READ_SIZE);
    ssize_t size = pread(source->fd, window->blob->data + window->size, READ_SIZE,
                         (off_t)(source->window_start + window->size));
    if (size < 0)
        archive_set_error(tar, errno, "%s", strerror(errno));
    else
        window->size += (size_t)size;
    return size;
}

/* Drops from the window the bytes that the tar reader has consumed, except those of the current
 * header. Outside a header, the reader asks for more only when it has used all earlier bytes. */
static void drop_used(struct tar_source *source)
{
    struct buf *window = &source->window;
    size_t used = window->size;
    if (source->in_header)
        used = (size_t)min_u64(used, source->header_start - source->window_start);
    if (used == 0)
        return;
    if (source->is_summing)
        checksum_add(&source->checksum, slice_of(window->blob->data, used));
    memmove(window->blob->data, window->blob->data + used, window->size - used);
    window->size -= used;
    source->window_start += used;
}

static la_ssize_t on_read(struct archive *tar, void *arg, const void **ret)
{
    struct tar_source *source = arg;
    drop_used(source);
    size_t before = source->window.size;
    la_ssize_t size =
        source->decompressor ? append_decompressed(source, tar) : append_plain(source, tar);
    source->failed |= size < 0;
    source->is_exhausted |= size == 0;
    *ret = size > 0 ? source->window.blob->data + before : NULL;
    return size;
}

/* libarchive's skip callback: skips up to `wanted` bytes of an uncompressed regular file, and
 * returns how many it skipped. Never skips beyond the end of the file, so that the tar reader
 * notices a truncated archive. */
static la_int64_t on_skip(struct archive *tar, void *arg, la_int64_t wanted)
{
    struct tar_source *source = arg;
    uint64_t position = source->window_start + source->window.size;
    (void)tar;
    if (source->decompressor || source->in_header || source->is_summing ||
        position >= source->file_size)
        return 0;
    uint64_t skipped = min_u64((uint64_t)wanted, source->file_size - position);
    source->window_start = position + skipped;
    source->window.size = 0;
    return (la_int64_t)skipped;
}

bool tar_source_open(struct tar_source *source, int fd, struct archive *tar)
{
    struct stat st;
    struct archive_entry *stream;
    mode_t mode = fstat(fd, &st) == 0 ? st.st_mode : 0;
    bool seekable = S_ISREG(mode) && lseek(fd, 0, SEEK_CUR) == 0;
    *source = (struct tar_source){.fd = fd,
                                  .file_size = seekable ? (uint64_t)st.st_size : 0,
                                  .is_device = S_ISBLK(mode) || S_ISCHR(mode),
                                  .decompressor = archive_read_new(),
                                  .in_header = true};
    archive_read_support_filter_all(source->decompressor);
    archive_read_support_format_raw(source->decompressor);
    archive_read_support_format_empty(source->decompressor);
    int status = archive_read_open_fd(source->decompressor, fd, 1 << 20);
    if (status == ARCHIVE_OK)
        status = archive_read_next_header(source->decompressor, &stream);
    if (status == ARCHIVE_EOF)
        archive_set_error(tar, EINVAL, "is empty, which no tar archive is");
    else if (status != ARCHIVE_OK)
        pass_error(source, tar);
    if (status != ARCHIVE_OK)
        return false;
    if (seekable && archive_filter_count(source->decompressor) == 1) {
        archive_read_free(source->decompressor);
        source->decompressor = NULL;
    }
    return archive_read_open2(tar, source, NULL, on_read, on_skip, NULL) == ARCHIVE_OK;
}

void tar_source_begin_header(struct tar_source *source, struct archive *tar)
{
    source->in_header = true;
    source->header_start = (uint64_t)archive_filter_bytes(tar, 0);
    assert(source->header_start >= source->window_start);
}

struct slice tar_source_end_header(struct tar_source *source, struct archive *tar)
{
    struct slice window = buf_slice(&source->window);
    size_t from = (size_t)(source->header_start - source->window_start);
    size_t to = (size_t)((uint64_t)archive_filter_bytes(tar, 0) - source->window_start);
    assert(from <= to && to <= window.size);
    source->in_header = false;
    return from < to ? slice_of(window.data + from, to - from) : slice_of(NULL, 0);
}

uint64_t tar_source_checksum(const struct tar_source *source)
{
    struct checksum checksum = source->checksum;
    assert(source->is_summing);
    checksum_add(&checksum, slice_of(buf_slice(&source->window).data,
                                     (size_t)(source->header_start - source->window_start)));
    return checksum_value(&checksum);
}

struct slice tar_source_trailer(struct tar_source *source, struct archive *tar, size_t size)
{
    const void *data;
    tar_source_begin_header(source, tar);
    while (source->window_start + source->window.size < source->header_start + size &&
           !source->failed && on_read(tar, source, &data) > 0)
        continue;
    source->in_header = false;
    struct slice rest = buf_slice(&source->window);
    size_t from = (size_t)(source->header_start - source->window_start);
    return trailer_skip_zeros(slice_of(rest.data + from, rest.size - from));
}

uint64_t tar_source_size(const struct tar_source *source)
{
    return source->window_start + source->window.size;
}

bool tar_source_ends_in_zeros(struct tar_source *source, struct archive *tar)
{
    const void *data;
    la_ssize_t size;
    while (!source->is_device && !source->failed && (size = on_read(tar, source, &data)) > 0)
        if (trailer_skip_zeros(slice_of(data, (size_t)size)).size > 0)
            return false;
    return true;
}

bool tar_source_finish(struct tar_source *source, struct archive *tar)
{
    const void *data;
    if (source->decompressor == NULL || archive_filter_count(source->decompressor) <= 1)
        return !source->failed;
    while (!source->failed && on_read(tar, source, &data) > 0)
        continue;
    return !source->failed;
}

uint64_t tar_source_progress(const struct tar_source *source)
{
    return source->decompressor ? (uint64_t)archive_filter_bytes(source->decompressor, -1)
                                : source->window_start + source->window.size;
}

void tar_source_free(struct tar_source *source)
{
    archive_read_free(source->decompressor);
    buf_free(&source->window);
}
