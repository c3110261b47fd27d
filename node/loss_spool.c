/* loss_spool: see loss_spool.h. A file is written under a name that begins with a dot, and gets its
 * real name when it is complete and locked. Each version has a new name. */
#include "loss_spool.h"

#include "state_directory.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FILE_SIZE_MAX = 64 << 10, NAME_SIZE = 32 };
enum place { PLACE_STATE, PLACE_RUNTIME, PLACE_COUNT };

/* Writes the path of the cluster's directory in this place, with a slash at its end. */
static bool directory_of(enum place place, const char *cluster, char ret[PATH_MAX - NAME_SIZE])
{
    char top[PATH_MAX / 2] = "/run/toystore";
    const char *runtime = getenv("XDG_RUNTIME_DIR");
    if (place == PLACE_STATE && !state_directory(top, sizeof top))
        return false;
    if (place == PLACE_RUNTIME && geteuid() != 0 &&
        (runtime == NULL || runtime[0] != '/' ||
         snprintf(top, sizeof top, "%s/toystore", runtime) >= (int)sizeof top))
        return false;
    snprintf(ret, PATH_MAX - NAME_SIZE, "%s/.losses/%.64s/", top, cluster);
    return true;
}

static int write_all(int fd, struct slice bytes)
{
    for (size_t at = 0; at < bytes.size;) {
        ssize_t size = write(fd, bytes.data + at, bytes.size - at);
        if (size < 0)
            return -errno;
        at += (size_t)size;
    }
    return fsync(fd) == 0 ? 0 : -errno;
}

static void sync_directory(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return;
    fsync(fd); /* the file is worth keeping even if this fails */
    close(fd);
}

static int create_in(char *directory, struct slice bytes, struct loss_spool *ret)
{
    char draft[PATH_MAX];
    state_make_parents(directory);
    snprintf(draft, sizeof draft, "%s.XXXXXX", directory);
    ret->fd = mkostemp(draft, O_CLOEXEC);
    if (ret->fd < 0)
        return -errno;
    snprintf(ret->path, sizeof ret->path, "%s%d%.7s", directory, (int)getpid(),
             strrchr(draft, '.'));
    int error = flock(ret->fd, LOCK_EX) == 0 ? write_all(ret->fd, bytes) : -errno;
    if (error == 0 && rename(draft, ret->path) != 0)
        error = -errno;
    if (error == 0) {
        sync_directory(directory);
        return 0;
    }
    unlink(draft);
    close(ret->fd);
    return error;
}

int loss_spool_write(struct loss_spool *spool, const char *cluster, struct slice bytes)
{
    struct loss_spool made = {.fd = 0};
    char directory[PATH_MAX - NAME_SIZE];
    int error = bytes.size > 0 ? -ENOENT : 0;
    for (enum place place = 0; place < PLACE_COUNT && error < 0; place++)
        if (directory_of(place, cluster, directory))
            error = create_in(directory, bytes, &made);
    if (error < 0)
        return error;
    if (spool->path[0] != '\0')
        unlink(spool->path);
    loss_spool_release(spool);
    *spool = made;
    return 0;
}

void loss_spool_release(struct loss_spool *spool)
{
    if (spool->path[0] != '\0')
        close(spool->fd);
    spool->path[0] = '\0';
}

/* A file of another user cannot be opened, and stays for that user. */
static void take_file(int directory, const char *name, loss_spool_take_fn *take, void *arg)
{
    struct stat st;
    int fd = openat(directory, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return;
    if (flock(fd, LOCK_EX | LOCK_NB) == 0 && fstat(fd, &st) == 0 && S_ISREG(st.st_mode) &&
        st.st_nlink > 0) {
        uint8_t *bytes = base_alloc(FILE_SIZE_MAX);
        ssize_t size = read(fd, bytes, FILE_SIZE_MAX);
        if (take(arg, slice_of(bytes, size > 0 ? (size_t)size : 0)))
            unlinkat(directory, name, 0);
        free(bytes);
    }
    close(fd);
}

void loss_spool_take_all(const char *cluster, loss_spool_take_fn *take, void *arg)
{
    char path[PATH_MAX - NAME_SIZE];
    for (enum place place = 0; place < PLACE_COUNT; place++) {
        DIR *directory = directory_of(place, cluster, path) ? opendir(path) : NULL;
        if (directory == NULL)
            continue;
        for (const struct dirent *entry; (entry = readdir(directory)) != NULL;)
            if (entry->d_name[0] != '.')
                take_file(dirfd(directory), entry->d_name, take, arg);
        closedir(directory);
    }
}
