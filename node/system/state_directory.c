/* state_directory: see state_directory.h. */
#include "system/state_directory.h"

#include "system/trusted_path.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

bool state_directory(char *to, size_t size)
{
    const char *state = getenv("XDG_STATE_HOME");
    const char *home = getenv("HOME");
    int length;
    if (state != NULL && state[0] == '/')
        length = snprintf(to, size, "%s/toystore", state);
    else if (geteuid() == 0)
        length = snprintf(to, size, "/var/lib/toystore");
    else if (home != NULL && home[0] == '/')
        length = snprintf(to, size, "%s/.local/state/toystore", home);
    else
        return false;
    return length > 0 && (size_t)length < size;
}

bool state_note_read(const char *path, char *to, size_t size)
{
    const char *name;
    struct stat attr;
    int directory = trusted_open_parent(path, 0, &name);
    if (directory < 0)
        return false;
    int fd = openat(directory, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    close(directory);
    if (fd < 0)
        return false;
    ssize_t got = fstat(fd, &attr) == 0 && S_ISREG(attr.st_mode) ? read(fd, to, size - 1) : -1;
    close(fd);
    to[got > 0 ? got : 0] = '\0';
    return got >= 0;
}

int state_note_write(const char *path, const char *text)
{
    const char *name;
    char draft[NAME_MAX + 1];
    int directory = trusted_open_parent(path, 0755, &name);
    if (directory < 0)
        return directory;
    snprintf(draft, sizeof draft, "%.200s.%ld", name, (long)getpid());
    unlinkat(directory, draft, 0);
    int fd = openat(directory, draft, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    int error = 0;
    if (fd < 0 || dprintf(fd, "%s", text) < 0 || fsync(fd) != 0 ||
        renameat(directory, draft, directory, name) != 0) {
        error = -errno;
        unlinkat(directory, draft, 0);
    }
    if (fd >= 0)
        close(fd);
    close(directory);
    return error;
}

void state_note_remove(const char *path)
{
    const char *name;
    int directory = trusted_open_parent(path, 0, &name);
    if (directory < 0)
        return;
    unlinkat(directory, name, 0);
    close(directory);
}
