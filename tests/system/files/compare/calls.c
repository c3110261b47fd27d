/* calls: what a process does for each step, in the directory that it works in. */
#include "calls.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/falloc.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

enum { MAPPED = 16 * 4096 };

char written[WRITE_MAX];

/* Words of eight bytes: a letter for the step, and seven digits for the place in the write. */
void fill(char *bytes, size_t size, unsigned number)
{
    char word[8] = {(char)('a' + number % 26), '0', '0', '0', '0', '0', '0', '0'};
    for (size_t i = 0; i < size; i += 8) {
        memcpy(bytes + i, word, size - i < 8 ? size - i : 8);
        int digit = 7, carry = 8;
        for (; digit > 0 && word[digit] + carry > '9'; digit--, carry = 1)
            word[digit] = (char)(word[digit] + carry - 10);
        word[digit] = (char)(word[digit] + (digit > 0 ? carry : 0));
    }
}

uint64_t file_identity(int directory, const char *path, const struct stat *stat)
{
    /* A kernel file system gives an inode's number to the next file once it is free; its handle
     * has a generation. Those of a mount speak of the kernel's own numbers. */
    union {
        struct file_handle handle;
        unsigned char bytes[sizeof(struct file_handle) + MAX_HANDLE_SZ];
    } it = {.handle.handle_bytes = MAX_HANDLE_SZ};
    struct statfs system;
    int mount;
    int known = directory == AT_FDCWD ? statfs(".", &system) : fstatfs(directory, &system);
    /* statfs fails only in a mount, while none of its storage nodes runs. */
    if ((known < 0 && errno == EIO) || (known == 0 && system.f_type == FUSE_SUPER_MAGIC))
        return stat->st_ino;
    if (name_to_handle_at(directory, path, &it.handle, &mount, AT_EMPTY_PATH) < 0)
        return 0;
    uint64_t hash = 14695981039346656037u; /* FNV-1a */
    for (size_t i = 0; i < it.handle.handle_bytes; i++)
        hash = (hash ^ it.bytes[sizeof it.handle + i]) * 1099511628211u;
    return hash;
}

int64_t stat_of(int directory, const char *path, struct result *ret)
{
    if (fstatat(directory, path, &ret->stat, AT_EMPTY_PATH | AT_SYMLINK_NOFOLLOW) < 0)
        return -1;
    ret->has_stat = true;
    ret->file = file_identity(directory, path, &ret->stat);
    return 0;
}

/* ---- several calls at once ---- */

static int64_t closed(int file, int64_t value)
{
    int saved = errno;
    if (close(file) < 0 && value >= 0)
        return -1;
    errno = saved;
    return value;
}

static int64_t write_new(const struct step *step, int flags)
{
    int file = open(step->name, O_WRONLY | O_CREAT | flags | ALWAYS, 0666);
    if (file < 0)
        return -1;
    fill(written, step->size, step->number);
    return closed(file, write(file, written, step->size));
}

int64_t do_put(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)actor, (void)ret;
    return write_new(step, O_TRUNC);
}

int64_t do_append(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)actor, (void)ret;
    return write_new(step, O_APPEND);
}

int64_t do_cat(struct actor *actor, const struct step *step, struct result *ret)
{
    int file = open(step->name, O_RDONLY | ALWAYS);
    ssize_t got = -1;
    (void)actor;
    if (file < 0)
        return -1;
    while (ret->size < BYTES_MAX &&
           (got = read(file, ret->bytes + ret->size, BYTES_MAX - ret->size)) > 0)
        ret->size += (size_t)got;
    return closed(file, got < 0 ? -1 : (int64_t)ret->size);
}

/* ---- descriptors ---- */

static int64_t opened(struct actor *actor, const struct step *step, int file)
{
    int *slot = &actor->files[step->new_file];
    if (file < 0)
        return -1;
    if (*slot >= 0) /* steps that would have closed it were removed */
        close(*slot);
    *slot = file;
    return 0; /* the number is not the file system's */
}

int64_t do_open(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)ret;
    return opened(actor, step, open(step->name, step->flags | ALWAYS, step->mode));
}

int64_t do_tmpfile(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)ret;
    return opened(actor, step, open(step->name, O_TMPFILE | O_RDWR | ALWAYS, step->mode));
}

int64_t do_give_name(struct actor *actor, const struct step *step, struct result *ret)
{
    char path[64];
    (void)ret;
    snprintf(path, sizeof path, "/proc/self/fd/%d", actor->files[step->file]);
    return linkat(AT_FDCWD, path, AT_FDCWD, step->name, AT_SYMLINK_FOLLOW);
}

int64_t do_close(struct actor *actor, const struct step *step, struct result *ret)
{
    int file = actor->files[step->file];
    (void)ret;
    actor->files[step->file] = -1;
    return close(file);
}

int64_t do_dup(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)ret;
    return opened(actor, step, fcntl(actor->files[step->file], F_DUPFD_CLOEXEC, 0));
}

int64_t do_set_append(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)ret;
    return fcntl(actor->files[step->file], F_SETFL, O_APPEND | O_NONBLOCK);
}

int64_t read_into(struct result *ret, ssize_t got)
{
    ret->size = got > 0 ? (size_t)got : 0;
    return got;
}

int64_t do_read(struct actor *actor, const struct step *step, struct result *ret)
{
    return read_into(ret, read(actor->files[step->file], ret->bytes, step->size));
}

int64_t do_pread(struct actor *actor, const struct step *step, struct result *ret)
{
    return read_into(ret, pread(actor->files[step->file], ret->bytes, step->size, step->offset));
}

int64_t do_write(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)ret;
    fill(written, step->size, step->number);
    return write(actor->files[step->file], written, step->size);
}

int64_t do_pwrite(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)ret;
    fill(written, step->size, step->number);
    return pwrite(actor->files[step->file], written, step->size, step->offset);
}

int64_t do_writev(struct actor *actor, const struct step *step, struct result *ret)
{
    size_t part = step->size / 3;
    struct iovec parts[] = {
        {written, part}, {written + part, part}, {written + 2 * part, step->size - 2 * part}};
    (void)ret;
    fill(written, step->size, step->number);
    return writev(actor->files[step->file], parts, 3);
}

/* Places in a directory are each file system's own. Answers from what the kernel knows. */
static bool is_directory(int file)
{
    struct statx known;
    return statx(file, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_TYPE, &known) == 0 &&
           S_ISDIR(known.stx_mode);
}

int64_t do_copy(struct actor *actor, const struct step *step, struct result *ret)
{
    int from = actor->files[step->file], to = actor->files[step->new_file];
    (void)ret;
    return copy_file_range(from, NULL, to, NULL, step->size, 0);
}

int64_t do_lseek(struct actor *actor, const struct step *step, struct result *ret)
{
    int file = actor->files[step->file];
    if (is_directory(file))
        return 0;
    if ((step->flags == SEEK_DATA || step->flags == SEEK_HOLE) && stat_of(file, "", ret) == 0 &&
        ret->stat.st_size <= STORED_WHOLE)
        return 0;
    return lseek(file, step->offset, step->flags);
}

int64_t do_ftruncate(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)ret;
    return ftruncate(actor->files[step->file], step->offset);
}

int64_t do_truncate(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)actor, (void)ret;
    return truncate(step->name, step->offset);
}

int64_t do_fallocate(struct actor *actor, const struct step *step, struct result *ret)
{
    int file = actor->files[step->file];
    struct statx known;
    if (!(step->flags & FALLOC_FL_PUNCH_HOLE) &&
        statx(file, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_INO, &known) == 0) {
        struct stat stat = {.st_ino = known.stx_ino};
        ret->file = file_identity(file, "", &stat);
        ret->loosens = LOOSE_BLOCKS;
    }
    return fallocate(file, step->flags, step->offset, (off_t)step->size);
}

int64_t do_fsync(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)ret;
    return fsync(actor->files[step->file]);
}

int64_t do_fdatasync(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)ret;
    return fdatasync(actor->files[step->file]);
}

/* ---- memory ---- */

static int unmap(struct mapping *mapping)
{
    struct mapping gone = *mapping;
    *mapping = (struct mapping){.path = -1};
    close(gone.path);
    return munmap(gone.start, gone.size);
}

int64_t do_mmap(struct actor *actor, const struct step *step, struct result *ret)
{
    struct mapping *mapping = &actor->mappings[step->new_mapping];
    int file = actor->files[step->file];
    char path[64];
    char *start = mmap(NULL, MAPPED, PROT_READ | PROT_WRITE, step->flags, file, 0);
    if (start == MAP_FAILED && errno == EACCES)
        start = mmap(NULL, MAPPED, PROT_READ, step->flags, file, 0);
    if (start == MAP_FAILED)
        return -1;
    if (mapping->start != NULL) /* steps that would have removed it were removed */
        unmap(mapping);
    snprintf(path, sizeof path, "/proc/self/fd/%d", file);
    *mapping = (struct mapping){start, MAPPED, 0, open(path, O_PATH | O_CLOEXEC),
                                step->flags == MAP_SHARED};
    if (stat_of(file, "", ret) == 0)
        mapping->file = ret->file;
    return 0;
}

/* How much of `size` may be stored there: what is stored behind the end of a file, but in its last
 * page, is there or not when the file grows, as the kernel's version has it. */
static size_t clip(const struct mapping *mapping, size_t offset, size_t size)
{
    enum { PAGE = 4096 };
    struct stat now;
    if (fstat(mapping->path, &now) < 0)
        return 0;
    size_t end = (size_t)now.st_size, last_page_end = (end + PAGE - 1) / PAGE * PAGE;
    if (offset >= last_page_end)
        return size; /* nothing is there to be stored to */
    if (offset >= end)
        return 0;
    return size < end - offset ? size : end - offset;
}

/* Memory goes through a pipe, since behind the end of the file a call says EFAULT where an access
 * would be a signal. */
int64_t do_load(struct actor *actor, const struct step *step, struct result *ret)
{
    const struct mapping *mapping = &actor->mappings[step->mapping];
    size_t offset = (size_t)step->offset % MAPPED;
    size_t size = step->size < MAPPED - offset ? step->size : MAPPED - offset;
    if (mapping->start == NULL) {
        errno = EBADF;
        return -1;
    }
    ssize_t given = write(actor->pipe[1], mapping->start + offset, size);
    return given > 0 ? read_into(ret, read(actor->pipe[0], ret->bytes, (size_t)given)) : given;
}

int64_t do_store(struct actor *actor, const struct step *step, struct result *ret)
{
    const struct mapping *mapping = &actor->mappings[step->mapping];
    size_t offset = (size_t)step->offset % MAPPED;
    size_t size = step->size < MAPPED - offset ? step->size : MAPPED - offset;
    if (mapping->start == NULL) {
        errno = EBADF;
        return -1;
    }
    size = clip(mapping, offset, size);
    ret->file = mapping->file;
    ret->loosens = mapping->is_shared ? LOOSE_TIMES | LOOSE_BLOCKS : 0;
    fill(written, size, step->number);
    if (write(actor->pipe[1], written, size) != (ssize_t)size)
        abort();
    ssize_t stored = read(actor->pipe[0], mapping->start + offset, size);
    int saved = errno;
    while (read(actor->pipe[0], written, sizeof written) > 0)
        ;
    errno = saved;
    return stored;
}

int64_t do_msync(struct actor *actor, const struct step *step, struct result *ret)
{
    const struct mapping *mapping = &actor->mappings[step->mapping];
    (void)ret;
    return msync(mapping->start, mapping->size, MS_SYNC);
}

int64_t do_munmap(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)ret;
    return unmap(&actor->mappings[step->mapping]);
}

/* ---- the table ---- */

int64_t do_pause(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)actor, (void)ret;
    return usleep((useconds_t)step->size * 1000);
}

static int64_t elsewhere(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)actor, (void)step, (void)ret;
    abort();
}
#define do_fork elsewhere
#define do_tree elsewhere

int64_t do_flock(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)ret;
    /* A mount is not asked about directories: their locks are the kernel's, like ext4's. */
    return flock(actor->files[step->file], step->flags);
}

static int64_t set_lock(struct actor *actor, const struct step *step, int command)
{
    struct flock lock = {.l_type = (short)step->flags,
                         .l_whence = SEEK_SET,
                         .l_start = step->offset,
                         .l_len = (off_t)step->size};
    return fcntl(actor->files[step->file], command, &lock);
}

int64_t do_lock(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)ret;
    return set_lock(actor, step, F_SETLK);
}

int64_t do_lock_open(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)ret;
    return set_lock(actor, step, F_OFD_SETLK);
}

/* Which of several is named first is up to the file system. */
int64_t do_get_lock(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)ret;
    struct flock lock = {.l_type = (short)step->flags,
                         .l_whence = SEEK_SET,
                         .l_start = step->offset,
                         .l_len = (off_t)step->size};
    int64_t value = fcntl(actor->files[step->file], F_GETLK, &lock);
    return value < 0 ? value : lock.l_type == F_UNLCK;
}

void actor_init(struct actor *actor)
{
    *actor = (struct actor){.pipe = {-1, -1}};
    for (int i = 0; i < FILES; i++)
        actor->files[i] = -1;
    for (int i = 0; i < MAPPINGS; i++)
        actor->mappings[i].path = -1;
    if (pipe2(actor->pipe, O_CLOEXEC | O_NONBLOCK) < 0 ||
        fcntl(actor->pipe[1], F_SETPIPE_SZ, 2 * MAPPED) < 0)
        abort();
}

void call_make(struct actor *actor, const struct step *step, struct result *ret)
{
    static call_fn *const functions[CALLS] = {
#define CALL(name, weight, text) do_##name,
#include "calls.def"
#undef CALL
    };
    ret->size = 0;
    ret->has_stat = false;
    ret->loosens = 0;
    ret->file = 0;
    errno = 0;
    ret->value = functions[step->call](actor, step, ret);
    ret->error = ret->value < 0 ? errno : 0;
}
