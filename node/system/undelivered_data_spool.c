/* undelivered_data_spool: see undelivered_data_spool.h. A file is written under a name that begins
 * with a dot, and gets its real name when it is complete and locked. Each version has a new name.
 */
#include "system/undelivered_data_spool.h"

#include "system/state_directory.h"
#include "system/trusted_path.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

enum { NAME_SIZE = 32, DIRECTORY_SIZE = PATH_MAX - 128 };
enum root { ROOT_DATA, ROOT_STATE, ROOT_RUNTIME, ROOT_COUNT };

/* Opens the cluster's directory below `root` for reading. Unless `create_mode` is 0, creates it.
 * Writes the path of its parent to `ret_parent`. Returns a negative errno on failure. */
static int open_directory(enum root root, const struct spool_place *place, mode_t create_mode,
                          char ret_parent[DIRECTORY_SIZE])
{
    char top[PATH_MAX / 2] = "/run/toystore";
    const char *runtime = getenv("XDG_RUNTIME_DIR"), *cluster = place->cluster;
    /* A command has the id from a node, which may run as another user. */
    if (cluster[0] == '\0' || cluster[strspn(cluster, "0123456789abcdef")] != '\0')
        return -EINVAL;
    if (root == ROOT_DATA &&
        (place->data == NULL || snprintf(top, sizeof top, "%s", place->data) >= (int)sizeof top))
        return -ENOENT;
    if (root == ROOT_STATE && !state_directory(top, sizeof top))
        return -ENOENT;
    if (root == ROOT_RUNTIME && geteuid() != 0 &&
        (runtime == NULL || runtime[0] != '/' ||
         snprintf(top, sizeof top, "%s/toystore", runtime) >= (int)sizeof top))
        return -ENOENT;
    snprintf(ret_parent, DIRECTORY_SIZE, "%s/%s", top, place->name);
    int all = trusted_open_own(AT_FDCWD, ret_parent, create_mode);
    if (all < 0)
        return all;
    int own = trusted_open_own(all, cluster, create_mode);
    close(all);
    if (own < 0)
        return own;
    int fd = openat(own, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int result = fd >= 0 ? fd : -errno;
    close(own);
    return result;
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

static int create_in(enum root root, const struct spool_place *place, struct slice bytes,
                     struct spool *ret)
{
    char draft[NAME_SIZE], parent[DIRECTORY_SIZE];
    uint64_t id;
    if (getentropy(&id, sizeof id) != 0)
        return -errno;
    ret->directory = open_directory(root, place, 0755, parent);
    if (ret->directory < 0)
        return ret->directory;
    snprintf(draft, sizeof draft, ".%d.%016" PRIx64, (int)getpid(), id);
    snprintf(ret->path, sizeof ret->path, "%s/%.64s/%s", parent, place->cluster, draft + 1);
    ret->fd = openat(ret->directory, draft, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    int error = ret->fd >= 0 && flock(ret->fd, LOCK_EX) == 0 ? write_all(ret->fd, bytes) : -errno;
    if (error == 0 && renameat(ret->directory, draft, ret->directory, draft + 1) != 0)
        error = -errno;
    if (error == 0) {
        fsync(ret->directory); /* the file is worth keeping even if this fails */
        return 0;
    }
    if (ret->fd >= 0) {
        unlinkat(ret->directory, draft, 0);
        close(ret->fd);
    }
    close(ret->directory);
    return error;
}

int spool_write(struct spool *spool, const struct spool_place *place, struct slice bytes)
{
    struct spool made = {.fd = 0};
    int error = bytes.size > 0 && create_in(ROOT_DATA, place, bytes, &made) < 0
                    ? create_in(ROOT_STATE, place, bytes, &made)
                    : 0;
    if (error < 0 && create_in(ROOT_RUNTIME, place, bytes, &made) < 0)
        return error;
    if (spool->path[0] != '\0')
        unlinkat(spool->directory, strrchr(spool->path, '/') + 1, 0);
    spool_release(spool);
    *spool = made;
    return 0;
}

void spool_release(struct spool *spool)
{
    if (spool->path[0] != '\0') {
        close(spool->fd);
        close(spool->directory);
    }
    spool->path[0] = '\0';
}

/* Passes an unlocked, accessible spool file to `take`, and removes it if that returns true. */
static void take_file(int directory, const char *name, size_t size_max, spool_take_fn *take,
                      void *arg)
{
    struct stat st;
    int fd = openat(directory, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return;
    if (flock(fd, LOCK_EX | LOCK_NB) == 0 && fstat(fd, &st) == 0 && S_ISREG(st.st_mode) &&
        st.st_nlink > 0) {
        size_t wanted = (size_t)min_u64((uint64_t)st.st_size, size_max);
        uint8_t *bytes = base_alloc(wanted + 1);
        ssize_t size = read(fd, bytes, wanted);
        if (take(arg, slice_of(bytes, size > 0 ? (size_t)size : 0)))
            unlinkat(directory, name, 0);
        free(bytes);
    }
    close(fd);
}

void spool_take_all(const struct spool_place *place, spool_take_fn *take, void *arg)
{
    for (enum root root = 0; root < ROOT_COUNT; root++) {
        char parent[DIRECTORY_SIZE];
        int fd = open_directory(root, place, 0, parent);
        if (fd < 0)
            continue;
        DIR *directory = fdopendir(fd);
        if (directory == NULL) {
            close(fd);
            continue;
        }
        for (const struct dirent *entry; (entry = readdir(directory)) != NULL;)
            if (entry->d_name[0] != '.')
                take_file(dirfd(directory), entry->d_name, place->size_max, take, arg);
        closedir(directory);
    }
}
