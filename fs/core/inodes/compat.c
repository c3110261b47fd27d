/* compat: recognizes shell redirections, SQLite and LMDB (see inodes/compat.h). */
#include "fs/core/inodes/compat.h"

/* Records a FLUSH, and returns true if its publication must be deferred because it precedes the
 * first write of a shell redirection. Deferring keeps the old content visible until the first
 * write, and saves a new file one put. */
bool compat_note_flush(struct handle *handle)
{
    const struct content *content = handle->content;
    bool first = !handle->flushed && !handle->written;
    bool creates = handle->made && (handle->flags & (O_TRUNC | O_APPEND)) && !content->base.born;
    handle->flushed = true;
    handle->redirection = handle->redirection || !handle->written;
    return first && (content->replacing || creates);
}

/* Returns true if this write is a small one by a shell redirection, and must be published before it
 * returns. A redirection that writes a whole file is buffered once the file is large. An append
 * never is. */
bool compat_write_is_awaited(const struct handle *handle, uint64_t offset, size_t size)
{
    const struct content *content = handle->content;
    bool small = max_u64(content->view.attributes.size, offset + size) <= INLINE_SIZE_MAX;
    bool whole = handle->made || handle->truncates;
    return handle->redirection && (small || !whole) &&
           content->outbox->unsent + size <= INLINE_SIZE_MAX;
}

bool compat_is_sqlite_shm(struct slice key)
{
    static const char end[] = "-shm";
    size_t size = sizeof end - 1;
    return key.size > size && memcmp(key.data + key.size - size, end, size) == 0;
}

void compat_detect_lmdb(struct inode *inode, uint64_t offset, struct slice bytes)
{
    static const uint32_t magic = 0xBEEFC0DE; /* in host byte order */
    if (offset == 0 && bytes.size >= sizeof magic)
        inode->has_mutexes = memcmp(bytes.data, &magic, sizeof magic) == 0;
}
