/* The sender's state file; see state_file.h. It is overwritten in place, because the lock belongs
 * to its inode. Only its first sector and the checksum ever change. */
#include "mirror/send/state_file.h"

#include "client/local_file_fsync.h"
#include "mirror/run_context.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

/* Opens or creates the state file, setting file->entry and file->fd. Exits on failure. */
static void open_file(struct state_file *file)
{
    const struct trusted_entry *entry = &file->entry;
    int error = trusted_resolve(file->name, TRUSTED_FOLLOW_LAST, &file->entry);
    if (error < 0)
        run_stop(EXIT_NO, file->name, "cannot open the state file: %s", trusted_strerror(error));
    /* With O_CREAT, fs.protected_regular would refuse another user's file with a bare EACCES. */
    file->fd = openat(entry->directory, entry->name, O_RDWR | O_NOFOLLOW | O_CLOEXEC);
    if (file->fd < 0 && errno == ENOENT)
        file->fd =
            openat(entry->directory, entry->name, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (file->fd < 0)
        run_stop(EXIT_NO, file->name, "cannot open the state file: %s", strerror(errno));
}

/* Refuses a file that another user may have put there for root. In a directory that several users
 * share, that is any file of theirs. Anywhere, it is a hard link to an empty file, which would
 * be overwritten as a new state. */
static void check_file(const struct state_file *file)
{
    const struct stat *parent = &file->entry.directory_attr;
    struct stat attr;
    if (fstat(file->fd, &attr) != 0)
        run_stop(EXIT_NO, file->name, "cannot open the state file: %s", strerror(errno));
    if (!S_ISREG(attr.st_mode))
        run_stop(EXIT_NO, file->name, "the state file must be a regular file");
    if (geteuid() != 0)
        return;
    if ((parent->st_mode & S_ISVTX) != 0 && attr.st_uid != 0 && attr.st_uid != parent->st_uid)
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
    open_file(file);
    check_file(file);
    int error = flock(file->fd, LOCK_EX | LOCK_NB) != 0 ? errno : 0;
    if (error == EWOULDBLOCK) {
        run_record_end_of(NULL, NULL, NULL); /* the mirror is not failing */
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
    int error = written ? sync_directory_at(file->entry.directory, ".") : -errno;
    buf_free(&out);
    if (error < 0)
        run_stop(EXIT_NO, file->name, "cannot write the state file: %s", strerror(-error));
}

void state_file_close(struct state_file *file)
{
    close(file->fd);
    trusted_entry_close(&file->entry);
}
