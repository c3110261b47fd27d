/* pack_file: see pack_file.h. */
#include "io/disks/pack_file.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/bulk_buffer.h"

enum { NAME_SIZE = sizeof PACKS "/00000000" };

static void relative_path(const struct pack_name *name, char ret[NAME_SIZE])
{
    snprintf(ret, NAME_SIZE, PACKS "/%08x", (unsigned)name->number);
}

static uint64_t seed_of(const struct pack_name *name, uint32_t offset)
{
    return name->owner ^ ((uint64_t)name->number << 32 | offset);
}

int pack_open(const struct pack_name *name, int flags)
{
    char relative[NAME_SIZE], path[PATH_MAX];
    relative_path(name, relative);
    if (name->dir < 0)
        snprintf(path, sizeof path, "%s/%s", name->path, relative);
    int fd = name->dir < 0 ? open(path, flags | O_CLOEXEC, 0600)
                           : openat(name->dir, relative, flags | O_CLOEXEC, 0600);
    return fd < 0 ? -errno : fd;
}

int pack_create(const struct pack_name *name)
{
    assert(name->dir >= 0);
    if (mkdirat(name->dir, PACKS, 0700) < 0 && errno != EEXIST)
        return -errno;
    return pack_open(name, O_WRONLY | O_CREAT | O_EXCL);
}

static int sync_directory(int dir, const char *name)
{
    int fd = openat(dir, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return -errno;
    int status = fsync(fd) < 0 ? -errno : 0;
    close(fd);
    return status;
}

int pack_unlink(const struct pack_name *name)
{
    char relative[NAME_SIZE];
    relative_path(name, relative);
    if (unlinkat(name->dir, relative, 0) < 0)
        return errno == ENOENT ? 0 : -errno;
    return sync_directory(name->dir, PACKS);
}

int pack_sync(const struct pack_name *name, int fd, bool is_new)
{
    struct stat file;
    if (fdatasync(fd) < 0 || fstat(fd, &file) < 0)
        return -errno;
    if (file.st_nlink == 0)
        return -ENOENT;
    int status = is_new ? sync_directory(name->dir, PACKS) : 0;
    return is_new && status == 0 ? sync_directory(name->dir, ".") : status;
}

int pack_sync_by_name(const struct pack_name *name)
{
    int fd = pack_open(name, O_RDONLY);
    if (fd < 0)
        return fd == -EMFILE || fd == -ENFILE || fd == -ENOMEM ? fd : 0;
    int status = pack_sync(name, fd, true);
    close(fd);
    return status;
}

/* ---- stamps ---- */

static struct pack_stamp stamp_from(const struct stat *file)
{
    return (struct pack_stamp){file->st_ino, (uint64_t)file->st_size,
                               (uint64_t)file->st_ctim.tv_sec * 1000000000 +
                                   (uint64_t)file->st_ctim.tv_nsec};
}

struct pack_stamp pack_stamp_of(int fd)
{
    struct stat file;
    return fstat(fd, &file) == 0 ? stamp_from(&file) : (struct pack_stamp){0};
}

struct pack_stamp pack_stamp_at(const struct pack_name *name)
{
    char relative[NAME_SIZE];
    struct stat file;
    relative_path(name, relative);
    return fstatat(name->dir, relative, &file, 0) == 0 ? stamp_from(&file) : (struct pack_stamp){0};
}

/* ---- bodies ---- */

/* Reads or writes both buffers in full at `offset`, by repeating `call` (preadv or pwritev).
 * Returns 0 or a negative errno; -EBADMSG at the end of the file. */
static int transfer(ssize_t (*call)(int, const struct iovec *, int, off_t), int fd,
                    struct iovec parts[2], off_t offset)
{
    while (parts[0].iov_len + parts[1].iov_len > 0) {
        ssize_t moved = call(fd, parts, 2, offset);
        if (moved < 0 && errno == EINTR)
            continue;
        if (moved <= 0)
            return moved < 0 ? -errno : -EBADMSG;
        offset += moved;
        for (size_t i = 0; i < 2; i++) {
            size_t taken = min_size((size_t)moved, parts[i].iov_len);
            parts[i].iov_base = (char *)parts[i].iov_base + taken;
            parts[i].iov_len -= taken;
            moved -= (ssize_t)taken;
        }
    }
    return 0;
}

int pack_write_body(const struct pack_name *name, int fd, uint32_t offset, struct slice key,
                    struct slice body)
{
    uint8_t header[PACK_HEADER_MAX];
    uint64_t checksum = bulk_checksum(body, 0);
    pack_header_encode(header, &(struct pack_header){key, (uint32_t)body.size, checksum},
                       seed_of(name, offset));
    union {
        const uint8_t *bytes;
        void *base; /* struct iovec has no const */
    } source = {body.data};
    struct iovec parts[2] = {{header, PACK_HEADER_FIXED + key.size}, {source.base, body.size}};
    return transfer(pwritev, fd, parts, offset);
}

int pack_end_extent(int fd, uint32_t offset, uint32_t span)
{
    return sync_file_range(fd, offset, span, SYNC_FILE_RANGE_WRITE) == 0 ? 0 : -errno;
}

void pack_start_writeback(int fd, uint32_t offset, uint32_t span)
{
    enum { STEP = 4 << 20 };
    off_t end = ((off_t)offset + span) / STEP * STEP;
    if (end > offset) /* the next fsync reports an error */
        sync_file_range(fd, end - STEP, STEP, SYNC_FILE_RANGE_WRITE);
}

static int verify(const uint8_t *bytes, uint64_t seed, struct slice key, const struct blob *body)
{
    struct pack_header header;
    bool intact =
        pack_header_decode(slice_of(bytes, PACK_HEADER_FIXED + key.size), seed, &header) &&
        slice_equal(header.key, key) && header.size == body->size &&
        header.checksum == bulk_checksum(blob_slice(body), 0);
    return intact ? 0 : -EBADMSG;
}

int pack_read_body(const struct pack_name *name, int fd, uint32_t offset, struct slice key,
                   struct blob *body)
{
    uint8_t header[PACK_HEADER_MAX];
    struct iovec parts[2] = {{header, PACK_HEADER_FIXED + key.size}, {body->data, body->size}};
    int status = transfer(preadv, fd, parts, offset);
    return status < 0 ? status : verify(header, seed_of(name, offset), key, body);
}

int pack_read_part(int fd, off_t at, struct blob *part)
{
    struct iovec parts[2] = {{part->data, 0}, {part->data, part->size}};
    return transfer(preadv, fd, parts, at);
}

#if defined(RWF_NOWAIT) && defined(SYS_openat2)
static int open_cached(const struct pack_name *name)
{
    enum { ONLY_CACHED_NAMES = 0x20 }; /* RESOLVE_CACHED, since Linux 5.12 */
    const uint64_t how[3] = {O_RDONLY | O_CLOEXEC | O_NOATIME, 0, ONLY_CACHED_NAMES};
    char relative[NAME_SIZE];
    relative_path(name, relative);
    int fd = (int)syscall(SYS_openat2, name->dir, relative, how, sizeof how);
    /* A seccomp filter or an old kernel: a plain open may wait for the device. */
    if (fd < 0 && name->in_data && (errno == ENOSYS || errno == EPERM || errno == EINVAL))
        return pack_open(name, O_RDONLY);
    return fd < 0 ? -errno : fd;
}

static int read_cached(const struct pack_name *name, const struct iovec parts[2], off_t at)
{
    int fd = open_cached(name);
    if (fd < 0)
        return fd;
    ssize_t got = preadv2(fd, parts, 2, at, RWF_NOWAIT);
    close(fd);
    return got == (ssize_t)(parts[0].iov_len + parts[1].iov_len) ? 0 : -EAGAIN;
}

/* Whether the file system of `fd` supports reads that never block (RWF_NOWAIT). FUSE and network
 * file systems, whose open() waits for a server, refuse them. */
bool pack_can_read_cached(int fd)
{
    uint8_t byte;
    return preadv2(fd, &(struct iovec){&byte, 1}, 1, 0, RWF_NOWAIT) >= 0 || errno == EAGAIN;
}
#else
static int open_cached(const struct pack_name *name)
{
    (void)name;
    return -ENOSYS;
}

static int read_cached(const struct pack_name *name, const struct iovec parts[2], off_t at)
{
    (void)name, (void)parts, (void)at;
    return -ENOSYS;
}

bool pack_can_read_cached(int fd)
{
    (void)fd;
    return false;
}
#endif

int pack_stamp_cached(const struct pack_name *name, struct pack_stamp *ret)
{
    int fd = open_cached(name);
    *ret = (struct pack_stamp){0};
    if (fd < 0)
        return fd == -ENOENT ? 0 : fd;
    *ret = pack_stamp_of(fd);
    close(fd);
    return 0;
}

int pack_read_cached(const struct pack_name *name, uint32_t offset, struct slice key,
                     struct blob *body)
{
    uint8_t header[PACK_HEADER_MAX];
    struct iovec parts[2] = {{header, PACK_HEADER_FIXED + key.size}, {body->data, body->size}};
    int status = read_cached(name, parts, offset);
    return status < 0 ? status : verify(header, seed_of(name, offset), key, body);
}

int pack_read_part_cached(const struct pack_name *name, off_t at, struct blob *part)
{
    struct iovec parts[2] = {{part->data, 0}, {part->data, part->size}};
    return read_cached(name, parts, at);
}

/* ---- holes ---- */

/* Returns the first offset from `at` on that is not in a hole, or `end` if there is none before
 * it. */
static off_t next_data(int fd, off_t at, off_t end)
{
    off_t data = lseek(fd, at, SEEK_DATA);
    if (data < 0)
        return errno == ENXIO ? end : at;
    return data < end ? data : end;
}

bool pack_has_data(int fd, struct pack_range range)
{
    return lseek(fd, range.offset, SEEK_HOLE) >= (off_t)range.offset + range.size;
}

static int write_zeros(int fd, off_t at, off_t end)
{
    static const uint8_t zeros[16 * PACK_BLOCK];
    struct stat file;
    if (fstat(fd, &file) < 0)
        return -errno;
    end = end < file.st_size ? end : file.st_size;
    while ((at = next_data(fd, at, end)) < end) {
        ssize_t written =
            pwrite(fd, zeros, (size_t)min_u64(sizeof zeros, (uint64_t)(end - at)), at);
        if (written < 0 && errno != EINTR)
            return -errno;
        at += written > 0 ? written : 0;
    }
    return 0;
}

static int punch(int fd, off_t at, off_t size)
{
    return fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, at, size) < 0 ? -errno : 0;
}

int pack_punch(int fd, struct pack_range range)
{
    off_t end = (off_t)range.offset + range.size;
    if (next_data(fd, range.offset, end) == end)
        return 0;
    int status = punch(fd, range.offset, range.size);
    return status == -EOPNOTSUPP || status == -ENOSYS ? write_zeros(fd, range.offset, end) : status;
}

bool pack_can_punch(int fd)
{
    int status = punch(fd, 0, PACK_BLOCK);
    return status != -EOPNOTSUPP && status != -ENOSYS;
}

/* ---- finding what the index does not know ---- */

void pack_search(const struct pack_name *name, int fd, struct pack_range range,
                 void (*found)(void *arg, uint32_t offset, const struct pack_header *header),
                 void *arg)
{
    struct stat file;
    off_t at = range.offset, end = at + range.size;
    if (fstat(fd, &file) == 0 && file.st_size < end)
        end = file.st_size;
    while (at < end && (at = next_data(fd, at, end)) < end) {
        uint8_t bytes[PACK_HEADER_MAX];
        struct pack_header header;
        uint32_t offset = (uint32_t)(at / PACK_BLOCK * PACK_BLOCK), span = PACK_BLOCK;
        ssize_t got = pread(fd, bytes, sizeof bytes, offset);
        if (got > 0 &&
            pack_header_decode(slice_of(bytes, (size_t)got), seed_of(name, offset), &header)) {
            struct blob *body = blob_new(header.size);
            if (pack_read_body(name, fd, offset, header.key, body) == 0) {
                found(arg, offset, &header);
                span = pack_span(header.key.size, header.size);
            }
            blob_unref(&body);
        }
        at = (off_t)offset + span;
    }
}

int pack_list(int dir, void (*found)(void *arg, uint32_t number), void *arg)
{
    int fd = openat(dir, PACKS, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? 0 : -errno;
    DIR *packs = fdopendir(fd);
    if (packs == NULL) {
        close(fd);
        return -ENOMEM;
    }
    for (struct dirent *item; errno = 0, (item = readdir(packs)) != NULL;)
        if (strlen(item->d_name) == 8 && strspn(item->d_name, "0123456789abcdef") == 8 &&
            item->d_name[0] < 'f')
            found(arg, (uint32_t)strtoul(item->d_name, NULL, 16));
    int status = -errno;
    closedir(packs);
    return status;
}

int disk_measure(int fd, struct disk_space *ret)
{
    struct statvfs now;
    if (fstatvfs(fd, &now) < 0)
        return -errno;
    *ret = (struct disk_space){(uint64_t)(now.f_blocks - now.f_bfree) * now.f_frsize,
                               (uint64_t)now.f_bavail * now.f_frsize};
    return 0;
}
