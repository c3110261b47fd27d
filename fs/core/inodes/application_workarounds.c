/* application_workarounds: recognizes shell redirections, NFS servers, SQLite and LMDB (see
 * inodes/application_workarounds.h). */
#include "fs/core/inodes/application_workarounds.h"

#include <unistd.h>

/* Returns true for the flags of a shell's > and >>. */
static bool has_output_flags(const struct handle *handle)
{
    return (handle->flags & O_ACCMODE) == O_WRONLY && (handle->flags & (O_TRUNC | O_APPEND));
}

/* Returns true for the flags of a shell's <>. */
static bool has_update_flags(const struct handle *handle)
{
    return (handle->flags & (O_ACCMODE | O_TRUNC | O_APPEND | O_EXCL)) == O_RDWR;
}

/* Returns true for the flags of a shell's > under `set -C`. */
static bool has_noclobber_flags(const struct handle *handle)
{
    return (handle->flags & (O_ACCMODE | O_EXCL)) == (O_WRONLY | O_EXCL);
}

static uint64_t program_of(const struct handle *handle, uint32_t thread)
{
    const struct fs_config *config = &handle->inode->fs->config;
    return config->program_of ? config->program_of(thread) : 0;
}

static bool stays_small(const struct handle *handle, uint64_t end)
{
    return max_u64(handle->content->view.attributes.size, end) <= INLINE_SIZE_MAX;
}

/* A redirection that writes a whole file is buffered once the file is large. An append never is. */
static bool may_be_awaited(const struct handle *handle, uint64_t end)
{
    return stays_small(handle, end) || !(handle->made || handle->truncates);
}

/* Deferring the publication keeps the old content visible until the first write, and saves a new
 * file one put. */
bool compat_note_flush(struct handle *handle, uint32_t thread)
{
    const struct content *content = handle->content;
    struct redirection_signs *signs = &handle->signs;
    bool first = !handle->flushed && !handle->written;
    bool creates = handle->made && (handle->flags & (O_TRUNC | O_APPEND)) && !content->base.born;
    if (!handle->written) {
        bool by_opener = thread == 0 || thread == handle->pid;
        signs->only_inheritors = !by_opener && (first || signs->only_inheritors);
        /* Programs also pass disk images to their helpers, with the flags of <>. */
        if (signs->program == 0 && (by_opener || has_output_flags(handle)))
            signs->program = program_of(handle, handle->pid);
        handle->redirection = true;
    }
    handle->flushed = true;
    return first && (content->replacing || creates);
}

/* Returns 1 if the writer has inherited the file, or has it as its standard output or error; 0 if
 * not; a negative errno if that is unknown. */
static int writer_is_redirected(const struct handle *handle)
{
    const struct fs_config *config = &handle->inode->fs->config;
    struct stat attr;
    if (handle->writer == 0 || config->has_descriptor == NULL)
        return -ESRCH;
    inode_stat(handle->inode, &attr);
    int found = config->has_descriptor(config->arg, handle->writer, STDOUT_FILENO, &attr);
    if (found == 0)
        found = config->has_descriptor(config->arg, handle->writer, STDERR_FILENO, &attr);
    if (found != 0 || handle->signs.program == 0)
        return found;
    uint64_t program = program_of(handle, handle->writer);
    return program == 0 ? -ESRCH : program != handle->signs.program;
}

/* Returns true if a handle that is about to write for the first time is a redirection. Inspecting
 * the writer takes several system calls, which a file that nobody has closed yet is spared. */
static bool first_write_is_redirected(struct handle *handle)
{
    bool opener_closed = !handle->signs.only_inheritors;
    if (!handle->flushed)
        return false;
    if (opener_closed && handle->writer != 0 && handle->writer == handle->pid)
        return true;
    if (handle->writer == 0 && handle->pid != 0) /* a mapping, or a descriptor that was passed on */
        return opener_closed;
    int found = writer_is_redirected(handle);
    if (found >= 0)
        return found;
    handle->signs.is_assumed = true;
    return has_output_flags(handle) || has_update_flags(handle) || has_noclobber_flags(handle);
}

void compat_note_write(struct handle *handle, uint32_t thread, uint64_t offset, size_t size)
{
    struct redirection_signs *signs = &handle->signs;
    uint64_t end = offset + size;
    /* A write that has failed is repeated at its start. */
    bool seeks = offset < signs->start || offset > signs->end;
    if (!handle->written) {
        handle->writer = thread;
        handle->redirection = first_write_is_redirected(handle);
    } else if (signs->is_assumed && seeks && has_update_flags(handle) &&
               !stays_small(handle, end)) {
        handle->redirection = false; /* a database or a disk image */
    }
    signs->start = offset;
    signs->end = end;
}

bool compat_close_is_unchecked(const struct handle *handle, uint32_t thread)
{
    const struct fs_config *config = &handle->inode->fs->config;
    if (handle->redirection || (config->is_exiting && config->is_exiting(thread)))
        return true;
    if (thread == handle->writer || config->process_of == NULL)
        return false;
    uint32_t closer = config->process_of(thread);
    uint32_t writer = config->process_of(handle->writer);
    if (writer == 0) /* that thread has ended */
        writer = config->process_of(handle->pid);
    return closer != 0 && writer != 0 && closer != writer;
}

bool compat_write_is_awaited(const struct handle *handle, uint64_t offset, size_t size)
{
    return handle->redirection && may_be_awaited(handle, offset + size) &&
           handle->content->outbox->unsent + size <= INLINE_SIZE_MAX;
}

bool compat_is_nfs_server(const struct fs *fs, uint32_t thread)
{
    if (!fs->config.exports)
        return false;
    uint64_t program = fs->config.program_of ? fs->config.program_of(thread) : 0;
    return program == 0 || program == fs_program_hash(slice_str("ganesha.nfsd")) ||
           program == fs_program_hash(slice_str("nfsd"));
}

bool compat_is_kernel_nfs_server(const struct fs *fs, uint32_t thread)
{
    return fs->config.exports && fs->config.program_of &&
           fs->config.program_of(thread) == fs_program_hash(slice_str("nfsd"));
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
