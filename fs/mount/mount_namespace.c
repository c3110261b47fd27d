/* mount_namespace: see mount/mount_namespace.h. Only a thread that shares its root and working
 * directory with no other can enter a mount namespace, so each call has a thread of its own. */
#include "mount/mount_namespace.h"
#include "mount/procfs_access.h"

#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <sys/mount.h>
#include <unistd.h>

struct namespace_call {
    int namespace, result;
    void (*call)(void *arg);
    void *arg;
};

static void *thread_main(void *arg)
{
    struct namespace_call *self = arg;
    if (unshare(CLONE_FS) != 0 ||
        (self->namespace != NAMESPACE_OWN && setns(self->namespace, CLONE_NEWNS) != 0))
        self->result = -errno;
    else
        self->call(self->arg);
    return NULL;
}

static int run_on_new_thread(int namespace, void (*call)(void *arg), void *arg)
{
    struct namespace_call self = {.namespace = namespace, .call = call, .arg = arg};
    pthread_t thread;
    int error = pthread_create(&thread, NULL, thread_main, &self);
    if (error != 0)
        return -error;
    pthread_join(thread, NULL);
    return self.result;
}

int mount_namespace_run(int namespace, void (*call)(void *arg), void *arg)
{
    if (namespace != NAMESPACE_OWN)
        return run_on_new_thread(namespace, call, arg);
    call(arg);
    return 0;
}

static void copy_current_namespace(void *arg)
{
    int *ret = arg;
    *ret = -1;
    if (unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0)
        *ret = proc_open("thread-self/ns/mnt");
    if (*ret < 0)
        *ret = -errno;
}

int mount_namespace_copy(int namespace)
{
    int copied, result = run_on_new_thread(namespace, copy_current_namespace, &copied);
    return result < 0 ? result : copied;
}

static void do_nothing(void *arg)
{
    (void)arg;
}

int mount_namespace_open(const char *name, char *error, size_t error_size)
{
    char path[PATH_MAX];
    bool process = name[0] != 0 && strspn(name, "0123456789") == strlen(name);
    snprintf(path, sizeof path, process ? "/proc/%s/ns/mnt" : "%s", name);
    int namespace = open(path, O_RDONLY | O_CLOEXEC);
    int result = namespace < 0 ? -errno : mount_namespace_run(namespace, do_nothing, NULL);
    if (result == 0)
        return namespace;
    snprintf(error, error_size, "-N %.200s: cannot enter this mount namespace: %s", name,
             strerror(-result));
    if (namespace >= 0)
        close(namespace);
    return result;
}
