/* remount: see mount/remount.h. */
#include "mount/remount.h"
#include "mount/mount_table.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>

#ifndef MS_NOSYMFOLLOW
#define MS_NOSYMFOLLOW 256
#endif

void mount_flags_apply(struct mount_flags *flags, const char *word)
{
    static const struct {
        const char *word;
        unsigned long set, clear;
    } words[] = {{"ro", MS_RDONLY, 0},
                 {"rw", 0, MS_RDONLY},
                 {"nosuid", MS_NOSUID, 0},
                 {"suid", 0, MS_NOSUID},
                 {"nodev", MS_NODEV, 0},
                 {"dev", 0, MS_NODEV},
                 {"noexec", MS_NOEXEC, 0},
                 {"exec", 0, MS_NOEXEC},
                 {"sync", MS_SYNCHRONOUS, 0},
                 {"async", 0, MS_SYNCHRONOUS},
                 {"noatime", MS_NOATIME, MS_RELATIME | MS_STRICTATIME},
                 {"atime", 0, MS_NOATIME},
                 {"relatime", MS_RELATIME, MS_NOATIME | MS_STRICTATIME},
                 {"strictatime", MS_STRICTATIME, MS_NOATIME | MS_RELATIME},
                 {"nodiratime", MS_NODIRATIME, 0},
                 {"diratime", 0, MS_NODIRATIME},
                 {"nosymfollow", MS_NOSYMFOLLOW, 0},
                 {"symfollow", 0, MS_NOSYMFOLLOW}};
    for (size_t i = 0; i < ARRAY_COUNT(words); i++)
        if (strcmp(words[i].word, word) == 0) {
            flags->set = (flags->set & ~words[i].clear) | words[i].set;
            flags->clear = (flags->clear & ~words[i].set) | words[i].clear;
        }
}

int remount_with_flags(const char *mountpoint, const struct mount_flags *flags, char *error,
                       size_t error_size)
{
    char path[PATH_MAX], options[MOUNTED_OPTIONS_SIZE], *rest = options;
    const char *word;
    struct mount_flags now = {0};
    if (realpath(mountpoint, path) == NULL) {
        int result = -errno;
        snprintf(error, error_size, "%s: %s", mountpoint, strerror(-result));
        return result;
    }
    if (!mounts_options(path, options)) {
        snprintf(error, error_size, "%s: no toystore is mounted there", path);
        return -EINVAL;
    }
    while ((word = strsep(&rest, ",")) != NULL)
        if (strcmp(word, "rw") != 0) /* the superblock's "rw" must not override the mount's "ro" */
            mount_flags_apply(&now, word);
    unsigned long all = (now.set & ~flags->clear) | flags->set;
    if (mount("none", path, NULL, MS_REMOUNT | all, NULL) == 0)
        return 0;
    int result = -errno;
    snprintf(error, error_size, "cannot remount %s: %s%s", path, strerror(-result),
             result == -EBUSY ? "; files are open for writing, close them first" : "");
    return result;
}
