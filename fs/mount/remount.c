/* Implements `mount -o remount`; see remount.h. */
#include "mount/remount.h"
#include "mount/command_line.h"
#include "mount/fuse/process_handover_messages.h"
#include "mount/mount_table.h"
#include "mount/mount_namespace.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/syscall.h>
#include <unistd.h>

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

static int remount_with_flags(const char *mountpoint, const struct mount_flags *flags, char *error,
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
        snprintf(error, error_size, "%.800s: no toystore is mounted there", path);
        return -EINVAL;
    }
    while ((word = strsep(&rest, ",")) != NULL)
        if (strcmp(word, "rw") != 0) /* the superblock's "rw" must not override the mount's "ro" */
            mount_flags_apply(&now, word);
    unsigned long all = (now.set & ~flags->clear) | flags->set;
    if (mount("none", path, NULL, MS_REMOUNT | all, NULL) == 0)
        return 0;
    int result = -errno;
    snprintf(error, error_size, "cannot remount %.800s: %s%s", path, strerror(-result),
             result == -EBUSY ? "; files are open for writing, close them first" : "");
    return result;
}

static const char *describe_restart_error(int error)
{
    switch (error) {
    case ENOTTY:
    case ENOSYS:
        return "it runs a release without handovers; unmount it one last time, and mount it again";
    case EACCES:
        return "permission denied; only its owner can reach a mount without allow_other, and needs "
               "read permission on its top directory";
    case ENOTCONN:
    case ECONNABORTED:
        return "its process has ended; see the system log, and mount it again";
    default:
        return strerror(error);
    }
}

/* Asks the mount for a handover, and waits for its end. Returns 0 with the new version in
 * `message`, or -errno with the reason. */
static int remount_restart(const char *mountpoint, char *message, size_t message_size)
{
    char path[PATH_MAX];
    struct handover_answer answer = {{0}};
    bool is_found = realpath(mountpoint, path) != NULL;
    if (is_found && mounts_device(path) == 0) {
        snprintf(message, message_size, "%.900s: no toystore is mounted there", path);
        return -EINVAL;
    }
    int directory = is_found ? open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    /* The ioctl() of musl takes an int, which this request overflows. */
    long result = directory < 0 ? -1 : syscall(SYS_ioctl, directory, HANDOVER_IOCTL, &answer);
    int error = errno;
    if (directory >= 0)
        close(directory);
    answer.message[sizeof answer.message - 1] = '\0';
    if (result < 0)
        snprintf(message, message_size, "cannot hand over %s: %s", mountpoint,
                 describe_restart_error(error));
    else if (result > 0)
        snprintf(message, message_size, "%.200s keeps its old version: %.700s", mountpoint,
                 answer.message);
    else
        snprintf(message, message_size, "%.200s", answer.message);
    return result < 0 ? -error : result > 0 ? -ECANCELED : 0;
}

struct remounting {
    const struct mount_options *options;
    char message[1000];
    int result;
};

static void change_mount(void *arg)
{
    struct remounting *remounting = arg;
    const struct mount_options *options = remounting->options;
    char *message = remounting->message;
    size_t size = sizeof remounting->message;
    remounting->result =
        options->restart ? remount_restart(options->mountpoint, message, size)
                         : remount_with_flags(options->mountpoint, &options->flags, message, size);
    if (options->restart && options->verbose && remounting->result == 0)
        printf("%s runs version %s\n", options->mountpoint, message);
}

int remount_run(const struct mount_options *options, char *error, size_t error_size)
{
    struct remounting remounting = {.options = options};
    int namespace = NAMESPACE_OWN;
    if (options->fake)
        return 0;
    if (options->namespace &&
        (namespace = mount_namespace_open(options->namespace, error, error_size)) < 0)
        return namespace;
    int result = mount_namespace_run(namespace, change_mount, &remounting);
    if (options->namespace)
        close(namespace);
    if (result < 0)
        snprintf(error, error_size, "cannot enter the mount namespace: %s", strerror(-result));
    else if (remounting.result < 0)
        snprintf(error, error_size, "%s", remounting.message);
    return result < 0 ? result : remounting.result;
}
