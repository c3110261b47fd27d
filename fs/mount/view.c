/* view: see mount/view.h.
 *
 * Enters from mount/mount.toystore.c; leaves to the kernel. */
#include "mount/view.h"
#include "mount/namespace.h"
#include "mount/syscalls.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct taking {
    const struct view *view;
    int tree; /* a mount of the directory that stands nowhere yet; or -errno */
};

int view_begin(struct view *view, char *error, size_t error_size)
{
    view->hidden = mount_namespace_copy(view->namespace);
    if (view->hidden >= 0)
        return 0;
    snprintf(error, error_size, "--root %s: %s", view->directory,
             view->hidden == -EPERM ? "only root can mount a subdirectory of the store"
                                    : strerror(-view->hidden));
    return view->hidden;
}

/* A symbolic link would lead to this machine's files. */
static void take(void *arg)
{
    struct taking *taking = arg;
    struct open_how how = {.flags = O_PATH | O_DIRECTORY | O_CLOEXEC,
                           .resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS};
    int whole = open(taking->view->mountpoint, O_PATH | O_DIRECTORY | O_CLOEXEC);
    int directory = sys_openat2(whole, taking->view->directory, how);
    /* O_PATH asks the directory itself nothing. If it is a snapshot, this makes the mount hold it.
     */
    struct stat attr;
    taking->tree = directory < 0 || fstat(directory, &attr) != 0
                       ? -1
                       : sys_clone_mount(directory, "", AT_EMPTY_PATH);
    if (taking->tree < 0)
        taking->tree = -errno;
    if (directory >= 0)
        close(directory);
    if (whole >= 0)
        close(whole);
}

static void put(void *arg)
{
    struct taking *taking = arg;
    int tree = taking->tree;
    taking->tree = sys_attach_mount(tree, taking->view->mountpoint) ? -errno : 0;
    close(tree);
}

static const char *why(const struct view *view, int error)
{
    static const char past[] = ".toystore/at/";
    if (error == -ENOENT && strncmp(view->directory, past, sizeof past - 1) == 0)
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
    case -EXDEV:
        return "the path leads out of the store";
    default:
        return strerror(-error);
    }
}

int view_show(const struct view *view, char *error, size_t error_size)
{
    struct taking taking = {.view = view};
    int result = mount_namespace_run(view->hidden, take, &taking);
    if (result == 0 && taking.tree >= 0)
        result = mount_namespace_run(view->namespace, put, &taking);
    if (result == 0)
        result = taking.tree;
    if (result < 0)
        snprintf(error, error_size, "--root %s: %s", view->directory, why(view, result));
    return result;
}
