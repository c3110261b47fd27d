/* The sender's state file; see state_file.h. It is overwritten in place, because the lock belongs
 * to its inode. Only its first sector and the checksum ever change. */
#include "cli/mirror/send/state_file.h"

#include "cli/backup/tar_output.h"
#include "cli/mirror/run.h"
#include "trusted_path.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

enum { SYMLINKS_MAX = 40 /* as in Linux */ };

/* `name` is the last component of file->path, in `directory`. If it is a symbolic link, replaces
 * file->path by the link's target and returns true. Only links of root and of this user count: the
 * timer runs as root in a directory that the service's user can write. */
static bool follow_link(struct state_file *file, int directory, const char *name)
{
    char target[PATH_MAX] = "";
    struct stat attr;
    int fd = openat(directory, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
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
    size_t kept = target[0] != '/' ? (size_t)(name - file->path) : 0;
    if (kept + strlen(target) >= sizeof file->path)
        run_stop(EXIT_NO, file->name, "cannot open the state file: %s", strerror(ENAMETOOLONG));
    memcpy(file->path + kept, target, strlen(target) + 1);
    return true;
}

/* Sets file->path and file->fd. Returns a descriptor of the file's directory. */
static int open_file(struct state_file *file)
{
    const char *name;
    int directory;
    if (snprintf(file->path, sizeof file->path, "%s", file->name) >= (int)sizeof file->path)
        run_stop(EXIT_NO, file->name, "cannot open the state file: %s", strerror(ENAMETOOLONG));
    for (unsigned links = 0;; links++) {
        directory = trusted_open_parent(file->path, 0, &name);
        if (directory < 0)
            run_stop(EXIT_NO, file->name, "cannot open the state file: %s%s",
                     trusted_strerror(directory),
                     directory == TRUSTED_FOREIGN_LINK ? "; give --state its target" : "");
        if (links == SYMLINKS_MAX || !follow_link(file, directory, name))
            break;
        close(directory);
    }
    name = name[0] != '\0' ? name : ".";
    /* With O_CREAT, fs.protected_regular would refuse another user's file with a bare EACCES. */
    file->fd = openat(directory, name, O_RDWR | O_NOFOLLOW | O_CLOEXEC);
    if (file->fd < 0 && errno == ENOENT)
        file->fd = openat(directory, name, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (file->fd < 0)
        run_stop(EXIT_NO, file->name, "cannot open the state file: %s", strerror(errno));
    return directory;
}

/* Refuses a file that another user may have put there for root. In a directory that several users
 * share, that is any file of theirs. Anywhere, it is a hard link to an empty file, which would
 * be overwritten as a new state. */
static void check_file(const struct state_file *file, int directory)
{
    struct stat attr, parent;
    if (fstat(file->fd, &attr) != 0 || fstat(directory, &parent) != 0)
        run_stop(EXIT_NO, file->name, "cannot open the state file: %s", strerror(errno));
    if (!S_ISREG(attr.st_mode))
        run_stop(EXIT_NO, file->name, "the state file must be a regular file");
    if (geteuid() != 0)
        return;
    if ((parent.st_mode & S_ISVTX) != 0 && attr.st_uid != 0 && attr.st_uid != parent.st_uid)
        run_stop(EXIT_NO, file->name,
                 "the state file belongs to another user; if it is this mirror's, make root its "
                 "owner");
    if (attr.st_size == 0 && attr.st_nlink > 1)
        run_stop(EXIT_NO, file->name, "this empty file has another name too; remove this name");
}

void state_file_open(struct state_file *file, const char *name, const char *directory)
{
    uint8_t bytes[STATE_SIZE_MAX + 1];
    *file = (struct state_file){.name = name};
    int parent = open_file(file);
    check_file(file, parent);
    close(parent);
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
