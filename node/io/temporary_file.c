/* temporary_file: see temporary_file.h. */
#include "io/temporary_file.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum { MEASURE_BYTES = 1 << 20, RESERVE_BYTES = 64 << 20, RESERVE_SHARE = 16 };

static int create(struct temporary_file *file)
{
    char path[PATH_MAX];
    if (file->path != NULL) {
        file->fd = open(file->path, O_CREAT | O_NOFOLLOW | O_RDWR | O_CLOEXEC, 0600);
        return file->fd >= 0 ? 0 : -errno;
    }
    file->fd = open(file->directory, O_TMPFILE | O_EXCL | O_RDWR | O_CLOEXEC, 0600);
    if (file->fd >= 0 || (errno != EOPNOTSUPP && errno != EISDIR))
        return file->fd >= 0 ? 0 : -errno;
    /* Without O_TMPFILE, a crash before the unlink leaves an empty file. */
    if (snprintf(path, sizeof path, "%s/.toystore-XXXXXX", file->directory) >= PATH_MAX)
        return -ENAMETOOLONG;
    file->fd = mkostemp(path, O_CLOEXEC);
    return file->fd >= 0 && unlink(path) == 0 ? 0 : -errno;
}

/* Returns -ENOSPC if free space is near twice the reserve at which clients' writes would fail. A
 * file system without a size, such as a ramfs or a tmpfs with size=0, reports no free space, but is
 * not full. */
static int check_free_space(struct temporary_file *file)
{
    struct statvfs now;
    if (fstatvfs(file->fd, &now) < 0)
        return -errno;
    uint64_t reserve =
        max_u64(file->reserve, min_u64(RESERVE_BYTES, now.f_blocks * now.f_frsize / RESERVE_SHARE));
    if (now.f_blocks > 0 && now.f_bavail * now.f_frsize < 2 * reserve + MEASURE_BYTES)
        return -ENOSPC;
    file->unchecked = MEASURE_BYTES;
    return 0;
}

int temporary_file_read(struct scratch_file *base, uint64_t offset, void *data, size_t size)
{
    struct temporary_file *file = container_of(base, struct temporary_file, file);
    int error = file->is_cancelled ? -ECANCELED : file->fd < 0 ? create(file) : 0;
    if (error != 0)
        return error;
    for (size_t done = 0; done < size;) {
        ssize_t got = pread(file->fd, (uint8_t *)data + done, size - done, (off_t)(offset + done));
        if (got == 0 || (got < 0 && errno != EINTR))
            return got == 0 ? -EUCLEAN : -errno;
        done += got > 0 ? (size_t)got : 0;
    }
    file->transfers++;
    return 0;
}

int temporary_file_write(struct scratch_file *base, uint64_t offset, const void *data, size_t size)
{
    struct temporary_file *file = container_of(base, struct temporary_file, file);
    int error = file->is_cancelled ? -ECANCELED : file->fd < 0 ? create(file) : 0;
    if (error == 0 && file->unchecked < size)
        error = check_free_space(file);
    if (error != 0)
        return error;
    for (size_t done = 0; done < size;) {
        ssize_t put =
            pwrite(file->fd, (const uint8_t *)data + done, size - done, (off_t)(offset + done));
        if (put == 0 || (put < 0 && errno != EINTR))
            return put == 0 ? -EIO : -errno;
        done += put > 0 ? (size_t)put : 0;
    }
    file->unchecked -= min_u64(file->unchecked, size);
    file->size = max_u64(file->size, offset + size);
    file->transfers++;
    return 0;
}

void temporary_file_init(struct temporary_file *file, const char *directory)
{
    if (directory == NULL)
        directory = secure_getenv("TMPDIR");
    if (directory == NULL || directory[0] == '\0')
        directory = "/var/tmp";
    char *copy = base_string(slice_str(directory));
    *file = (struct temporary_file){
        .file = {temporary_file_read, temporary_file_write, copy}, .directory = copy, .fd = -1};
}

void temporary_file_close(struct temporary_file *file)
{
    if (file->fd >= 0)
        close(file->fd);
    free(file->directory);
    file->fd = -1;
    file->file.directory = file->directory = NULL;
}
