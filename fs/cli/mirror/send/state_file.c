/* The sender's state file; see state_file.h. It is overwritten in place, because the lock belongs
 * to its inode. Only its first sector and the checksum ever change. */
#include "cli/mirror/send/state_file.h"

#include "cli/backup/tar_output.h"
#include "cli/mirror/run.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

enum { SYMLINKS_MAX = 40 /* as in Linux */ };

/* If file->path is a symbolic link, replaces it by the link's target and returns true. Only links
 * of root and of this user count: the timer runs as root in a directory of the service's user, who
 * must not choose which file root writes. */
static bool follow_link(struct state_file *file)
{
    char target[PATH_MAX] = "";
    struct stat attr;
    int fd = open(file->path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return false;
    bool is_link = fstat(fd, &attr) == 0 && S_ISLNK(attr.st_mode) &&
                   readlinkat(fd, "", target, sizeof target - 1) > 0;
    close(fd);
    if (!is_link)
        return false;
    if (attr.st_uid != 0 && attr.st_uid != geteuid())
        run_stop(EXIT_NO, file->name,
                 "this symbolic link belongs to another user; give --state its target");
    const char *slash = target[0] != '/' ? strrchr(file->path, '/') : NULL;
    size_t kept = slash != NULL ? (size_t)(slash + 1 - file->path) : 0;
    if (kept + strlen(target) >= sizeof file->path)
        run_stop(EXIT_NO, file->name, "cannot open the state file: %s", strerror(ENAMETOOLONG));
    memcpy(file->path + kept, target, strlen(target) + 1);
    return true;
}

void state_file_open(struct state_file *file, const char *name, const char *directory)
{
    uint8_t bytes[STATE_SIZE_MAX + 1];
    struct stat attr;
    *file = (struct state_file){.name = name};
    if (snprintf(file->path, sizeof file->path, "%s", name) >= (int)sizeof file->path)
        run_stop(EXIT_NO, name, "cannot open the state file: %s", strerror(ENAMETOOLONG));
    for (unsigned links = 0; links < SYMLINKS_MAX && follow_link(file);)
        links++;
    file->fd = open(file->path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (file->fd < 0 || fstat(file->fd, &attr) != 0)
        run_stop(EXIT_NO, name, "cannot open the state file: %s", strerror(errno));
    if (!S_ISREG(attr.st_mode))
        run_stop(EXIT_NO, name, "the state file must be a regular file");
    int error = flock(file->fd, LOCK_EX | LOCK_NB) != 0 ? errno : 0;
    if (error == EWOULDBLOCK) {
        run_record_end_of(NULL, NULL); /* the mirror is not failing */
        run_stop(EXIT_NO, name,
                 "another run of toystore mirror is using this state file; wait until it ends");
    }
    if (error != 0)
        run_stop(EXIT_NO, name, "%s", strerror(error));
    ssize_t size = pread(file->fd, bytes, sizeof bytes, 0);
    if (size < 0)
        run_stop(EXIT_NO, name, "cannot read the state file: %s", strerror(errno));
    if (size == 0) {
        file->state.mirror = run_random_id();
        snprintf(file->state.directory, sizeof file->state.directory, "%s", directory);
    } else if (!state_decode(slice_of(bytes, (size_t)size), &file->state)) {
        run_stop(EXIT_NO, name,
                 "this is no state file of toystore mirror, or it is corrupt; give --state "
                 "another file, with which an existing mirror continues");
    } else if (strcmp(file->state.directory, directory) != 0) {
        run_stop(EXIT_NO, name, "this is the state of a mirror of /%s; give --state another file",
                 file->state.directory);
    }
}

void state_file_save(const struct state_file *file)
{
    struct buf out = {0};
    state_encode(&file->state, &out);
    errno = ENOSPC; /* a short write sets none */
    bool written = pwrite(file->fd, buf_slice(&out).data, out.size, 0) == (ssize_t)out.size &&
                   fsync(file->fd) == 0;
    int error = written ? sync_directory_of(file->path) : -errno;
    buf_free(&out);
    if (error < 0)
        run_stop(EXIT_NO, file->name, "cannot write the state file: %s", strerror(-error));
}
