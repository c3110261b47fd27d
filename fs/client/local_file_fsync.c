/* Syncs local files and directories; see local_file_fsync.h. */
#include "client/local_file_fsync.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

int sync_if_possible(int fd)
{
    return fsync(fd) == 0 || errno == EINVAL || errno == EOPNOTSUPP ? 0 : -errno;
}

int sync_directory_at(int at, const char *name)
{
    int fd = openat(at, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int error = fd >= 0 ? sync_if_possible(fd) : -errno;
    if (fd >= 0)
        close(fd);
    if (error != -EACCES)
        return error;
    sync(); /* the only way to sync a directory that may be written but not read */
    return 0;
}
