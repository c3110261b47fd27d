/* mountpoint_lock: see mountpoint_lock.h. Each mount point has one byte of one empty file, so that
 * nothing needs to be deleted. */
#include "mount/mountpoint_lock.h"

#include "system/state_directory.h"
#include "system/trusted_path.h"

#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { POLL_MS = 50, NOTICE_MS = 1000 };

/* Opens or creates mount.lock in `directory`. Returns -1 on failure, or if others can access it. */
static int open_in(const char *directory)
{
    struct stat attr;
    int parent = trusted_open(AT_FDCWD, directory, 0755);
    if (parent < 0)
        return -1;
    int fd = openat(parent, "mount.lock", O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    close(parent);
    if (fd < 0 || (fstat(fd, &attr) == 0 && attr.st_uid == geteuid() && (attr.st_mode & 077) == 0))
        return fd;
    close(fd);
    return -1;
}

/* Opens this user's lock file, or returns -1. Prefers a directory that does not depend on the
 * environment, which differs between a service and a shell. */
static int open_lock_file(void)
{
    char directory[PATH_MAX];
    if (geteuid() == 0)
        return open_in("/run/toystore");
    snprintf(directory, sizeof directory, "/run/user/%u/toystore", (unsigned)geteuid());
    int fd = open_in(directory);
    return fd < 0 && state_directory(directory, sizeof directory) ? open_in(directory) : fd;
}

int point_lock_take(uint64_t id, unsigned wait_s, int *ret_lock)
{
    struct flock byte = {.l_type = F_WRLCK, .l_start = (off_t)(id >> 2), .l_len = 1};
    *ret_lock = open_lock_file();
    for (unsigned ms = 0; *ret_lock >= 0 && fcntl(*ret_lock, F_OFD_SETLK, &byte) != 0;
         ms += POLL_MS) {
        bool is_held = errno == EAGAIN || errno == EACCES;
        if (!is_held || ms >= wait_s * 1000) {
            point_lock_release(ret_lock);
            return is_held ? -ETIMEDOUT : 0;
        }
        if (ms == NOTICE_MS)
            fprintf(stderr, "mount.toystore: waiting for another command that is mounting there\n");
        poll(NULL, 0, POLL_MS);
    }
    return 0;
}

void point_lock_release(int *lock)
{
    if (*lock < 0)
        return;
    fcntl(*lock, F_OFD_SETLK, &(struct flock){.l_type = F_UNLCK});
    close(*lock);
    *lock = -1;
}
