/* persistent_scratch_file: see persistent_scratch_file.h. */
#include "io/persistent_scratch_file.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { CHECKPOINT_BYTES_MAX = 256 << 20 };

static const char DATA[] = "data", CHECKPOINT[] = "checkpoint", NEXT_CHECKPOINT[] = "new";

static bool path_of(char path[PATH_MAX], const char *directory, unsigned number, const char *suffix)
{
    return snprintf(path, PATH_MAX, "%s/check-%u.%s", directory, number, suffix) < PATH_MAX;
}

static bool sibling_path(char path[PATH_MAX], const struct lasting_disk_file *file,
                         const char *suffix)
{
    return file->path[0] != '\0' && path_of(path, file->data->directory, file->number, suffix);
}

static struct lasting_disk_file *file_of(struct lasting_file *base)
{
    return container_of(base, struct lasting_disk_file, base);
}

static int file_read(struct scratch_file *base, uint64_t offset, void *bytes, size_t size)
{
    struct scratch_file *data = &file_of(container_of(base, struct lasting_file, file))->data->file;
    return temporary_file_read(data, offset, bytes, size);
}

static int file_write(struct scratch_file *base, uint64_t offset, const void *bytes, size_t size)
{
    struct scratch_file *data = &file_of(container_of(base, struct lasting_file, file))->data->file;
    return temporary_file_write(data, offset, bytes, size);
}

static int sync_directory(const char *directory)
{
    int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return -errno;
    int error = fsync(fd) < 0 ? -errno : 0;
    close(fd);
    return error;
}

/* Like the data, a checkpoint must leave the reserve free. */
static int write_synced(const struct temporary_file *like, const char *path, struct slice bytes)
{
    struct temporary_file out;
    temporary_file_init(&out, like->directory);
    out.path = path;
    out.reserve = like->reserve + bytes.size;
    unlink(path);
    int error = temporary_file_write(&out.file, 0, bytes.data, bytes.size);
    if (error == 0 && fdatasync(out.fd) < 0)
        error = -errno;
    temporary_file_close(&out);
    return error;
}

static int file_save(struct lasting_file *base, struct slice checkpoint)
{
    const struct lasting_disk_file *file = file_of(base);
    char path[PATH_MAX], next[PATH_MAX];
    if (!sibling_path(path, file, CHECKPOINT) || !sibling_path(next, file, NEXT_CHECKPOINT))
        return -ENOTSUP;
    if (file->data->fd >= 0 && fdatasync(file->data->fd) < 0)
        return -errno;
    int error = write_synced(file->data, next, checkpoint);
    if (error == 0 && rename(next, path) < 0)
        error = -errno;
    if (error != 0)
        unlink(next);
    return error != 0 ? error : sync_directory(file->data->directory);
}

static int file_load(struct lasting_file *base, struct buf *out)
{
    const struct lasting_disk_file *file = file_of(base);
    char path[PATH_MAX];
    struct stat status;
    if (!sibling_path(path, file, CHECKPOINT))
        return -ENOENT;
    if (lstat(path, &status) < 0)
        return -errno;
    if (status.st_size == 0 || status.st_size > CHECKPOINT_BYTES_MAX)
        return -EUCLEAN;
    struct temporary_file in;
    temporary_file_init(&in, file->data->directory);
    in.path = path;
    buf_reserve(out, (size_t)status.st_size);
    int error =
        temporary_file_read(&in.file, 0, out->blob->data + out->size, (size_t)status.st_size);
    out->size += error == 0 ? (size_t)status.st_size : 0;
    temporary_file_close(&in);
    return error;
}

static void file_discard(struct lasting_file *base)
{
    const struct lasting_disk_file *file = file_of(base);
    char path[PATH_MAX];
    if (sibling_path(path, file, CHECKPOINT) && unlink(path) == 0)
        sync_directory(file->data->directory);
    if (sibling_path(path, file, NEXT_CHECKPOINT))
        unlink(path);
    if (file->path[0] != '\0')
        unlink(file->path);
    if (file->data->fd >= 0)
        close(file->data->fd);
    file->data->fd = -1;
    file->data->size = 0;
}

void lasting_file_init(struct lasting_disk_file *file, struct temporary_file *data, unsigned number,
                       bool has_data_directory)
{
    *file = (struct lasting_disk_file){
        .base = {{file_read, file_write, data->directory}, file_save, file_load, file_discard},
        .data = data,
        .number = number};
    if (has_data_directory && path_of(file->path, data->directory, number, DATA))
        data->path = file->path;
    else
        file->path[0] = '\0';
}

uint64_t lasting_files_bytes(const char *directory)
{
    uint64_t bytes = 0;
    for (unsigned i = 0; i < 2 * LASTING_FILES; i++) {
        char path[PATH_MAX];
        struct stat status;
        if (path_of(path, directory, i / 2, i % 2 == 0 ? DATA : CHECKPOINT) &&
            lstat(path, &status) == 0)
            bytes += (uint64_t)status.st_blocks * 512;
    }
    return bytes;
}
