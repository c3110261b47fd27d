/* System calls for which musl, and glibc before 2.36, have no wrapper. Each returns what the system
 * call returns, or -1 with errno set. */
#ifndef TOYSTORE_FS_MOUNT_MISSING_SYSCALL_WRAPPERS_H
#define TOYSTORE_FS_MOUNT_MISSING_SYSCALL_WRAPPERS_H

#include <fcntl.h>
#include <linux/close_range.h>
#include <linux/mount.h>
#include <linux/openat2.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Older C libraries lack these numbers. They are the same on all supported architectures. */
#ifndef SYS_close_range
#define SYS_close_range 436
#endif
#ifndef SYS_openat2
#define SYS_openat2 437
#endif
#ifndef SYS_mount_setattr
#define SYS_mount_setattr 442
#endif

static inline int sys_close_range(unsigned first, unsigned last, unsigned flags)
{
    return (int)syscall(SYS_close_range, first, last, flags);
}

static inline int sys_openat2(int directory, const char *path, struct open_how how)
{
    return (int)syscall(SYS_openat2, directory, path, &how, sizeof how);
}

/* Returns a descriptor of a detached copy of the mount at `path`. */
static inline int sys_clone_mount(int directory, const char *path, unsigned flags)
{
    return (int)syscall(SYS_open_tree, directory, path,
                        flags | OPEN_TREE_CLONE | (unsigned)OPEN_TREE_CLOEXEC);
}

/* Attaches a detached mount at `path`. */
static inline int sys_attach_mount(int tree, const char *path)
{
    return (int)syscall(SYS_move_mount, tree, "", AT_FDCWD, path, MOVE_MOUNT_F_EMPTY_PATH);
}

static inline int sys_mount_setattr(int directory, const char *path, unsigned flags,
                                    struct mount_attr change)
{
    return (int)syscall(SYS_mount_setattr, directory, path, flags, &change, sizeof change);
}

#endif
