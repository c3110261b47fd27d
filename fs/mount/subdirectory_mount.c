/* Mounts one directory of the store (--root) with a bind mount; see subdirectory_mount.h. */
#include "mount/subdirectory_mount.h"
#include "mount/mount_namespace.h"
#include "mount/missing_syscall_wrappers.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { LOOKUP_TRIES = 100 };

struct bind_mount {
    const struct subdir_view *view;
    int tree; /* a detached mount of the directory, or -errno */
};

int subdir_begin(struct subdir_view *view, char *error, size_t error_size)
{
    view->hidden = mount_namespace_copy(view->namespace);
    if (view->hidden >= 0)
        return 0;
    snprintf(error, error_size, "--root %s: %s", view->directory,
             view->hidden == -EPERM ? "only root can mount a subdirectory of the store"
                                    : strerror(-view->hidden));
    return view->hidden;
}

/* Clones the directory as a detached mount. Symbolic links are refused, because they could lead to
 * this machine's own files. */
static void clone_directory(void *arg)
{
    struct bind_mount *mount = arg;
    struct open_how how = {.flags = O_PATH | O_DIRECTORY | O_CLOEXEC,
                           .resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS};
    int store_root = open(mount->view->mountpoint, O_PATH | O_DIRECTORY | O_CLOEXEC);
    int directory = sys_openat2(store_root, mount->view->directory, how);
    /* A ".." fails if anything is renamed or mounted on this machine during the lookup. */
    for (int tries = 1; directory < 0 && errno == EAGAIN && tries < LOOKUP_TRIES; tries++)
        directory = sys_openat2(store_root, mount->view->directory, how);
    /* O_PATH sends no request for the directory itself. The fstat makes the mount hold a
     * snapshot. */
    struct stat attr;
    mount->tree = directory < 0 || fstat(directory, &attr) != 0
                      ? -1
                      : sys_clone_mount(directory, "", AT_EMPTY_PATH);
    if (mount->tree < 0)
        mount->tree = -errno;
    if (directory >= 0)
        close(directory);
    if (store_root >= 0)
        close(store_root);
}

static void attach_directory(void *arg)
{
    struct bind_mount *mount = arg;
    int tree = mount->tree;
    mount->tree = sys_attach_mount(tree, mount->view->mountpoint) ? -errno : 0;
    close(tree);
}

static const char *error_text(const struct subdir_view *view, int error)
{
    static const char snapshots[] = ".toystore/at/";
    if (error == -ENOENT && strncmp(view->directory, snapshots, sizeof snapshots - 1) == 0)
        return "no such snapshot, or no such directory in it; `toystore history` lists the "
               "snapshots";
    switch (error) {
    case -ENOENT:
        return "no such directory in the store; create it first";
    case -ENOTDIR:
        return "not a directory";
    case -ELOOP:
        return "the path contains a symbolic link; give the real path";
    case -EIO:
    case -ETIMEDOUT:
        return "too few replicas answered; see toystore status";
    case -ESTALE:
        return "the snapshot has just expired or been released";
    case -EBUSY:
        return "the directory was moved while it was being mounted; try again";
    case -EXDEV:
        return "the path leads out of the store";
    default:
        return strerror(-error);
    }
}

int subdir_attach(const struct subdir_view *view, char *error, size_t error_size)
{
    struct bind_mount mount = {.view = view};
    int result = mount_namespace_run(view->hidden, clone_directory, &mount);
    if (result == 0 && mount.tree >= 0 && !view->confine(view->arg)) {
        close(mount.tree);
        result = -EBUSY;
    }
    if (result == 0 && mount.tree >= 0)
        result = mount_namespace_run(view->namespace, attach_directory, &mount);
    if (result == 0)
        result = mount.tree;
    if (result < 0)
        snprintf(error, error_size, "--root %s: %s", view->directory, error_text(view, result));
    return result;
}
