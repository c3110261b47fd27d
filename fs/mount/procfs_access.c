/* Access to /proc through a descriptor that is opened once; see procfs_access.h. */
#include "mount/procfs_access.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <pthread.h>
#include <unistd.h>

static pthread_once_t opened = PTHREAD_ONCE_INIT;
static int directory = -1;
static bool matches;
static thread_local bool may_wait;

/* Before you add a pattern, check in fs/proc/ of Linux that the file takes none of
 * exec_update_lock, cred_guard_mutex and mmap_lock. Stable kernels have added such locks. */
static const char *const wait_free_patterns[] = {
    "*/status", "*/schedstat", "*/comm", "*/fdinfo/*", "*/mountinfo", ".",
    /* The process of the mount never waits for the mount in an exec. */
    "self/exe", "thread-self/ns/mnt"};

/* Returns true if our /proc/self/status shows only one pid, which means that /proc belongs to our
 * PID namespace. The NSpid line lists our pid in each PID namespace from that of /proc inwards. */
static bool has_one_pid(FILE *status)
{
    char line[256];
    while (fgets(line, sizeof line, status))
        if (strncmp(line, "NSpid:\t", 7) == 0)
            return strchr(line + 7, '\t') == NULL;
    return true; /* a kernel without PID namespaces */
}

static FILE *stream_of(int fd)
{
    FILE *file = fd >= 0 ? fdopen(fd, "r") : NULL;
    if (file == NULL && fd >= 0)
        close(fd);
    return file;
}

static void open_directory(void)
{
    directory = open("/proc", O_PATH | O_DIRECTORY | O_CLOEXEC);
    FILE *status = stream_of(openat(directory, "self/status", O_RDONLY | O_CLOEXEC));
    if (status == NULL)
        return;
    matches = has_one_pid(status);
    fclose(status);
}

void proc_prepare(void)
{
    pthread_once(&opened, open_directory);
}

int proc_descriptor(void)
{
    proc_prepare();
    return directory;
}

bool proc_is_wait_free(const char *path)
{
    for (size_t i = 0; i < ARRAY_COUNT(wait_free_patterns); i++)
        if (fnmatch(wait_free_patterns[i], path, FNM_PATHNAME) == 0)
            return true;
    return false;
}

void proc_allow_waiting(void)
{
    may_wait = true;
}

/* Returns the descriptor of /proc, for an access to `path` by the calling thread. */
static int directory_for(const char *path)
{
    assert(may_wait || proc_is_wait_free(path));
    return proc_descriptor();
}

int proc_open(const char *path)
{
    return openat(directory_for(path), path, O_RDONLY | O_CLOEXEC);
}

FILE *proc_fopen(const char *path)
{
    return stream_of(proc_open(path));
}

DIR *proc_opendir(const char *path)
{
    int fd = proc_open(path);
    DIR *entries = fd >= 0 ? fdopendir(fd) : NULL;
    if (entries == NULL && fd >= 0)
        close(fd);
    return entries;
}

ssize_t proc_readlink(const char *path, char *ret_target, size_t size)
{
    return readlinkat(directory_for(path), path, ret_target, size);
}

int proc_stat(const char *path, struct stat *ret)
{
    return fstatat(directory_for(path), path, ret, 0);
}

bool proc_matches_pids(void)
{
    proc_prepare();
    return matches;
}

FILE *proc_fopen_of(uint32_t pid, const char *file)
{
    char path[64];
    if (pid == 0 || !proc_matches_pids()) {
        errno = ESRCH;
        return NULL;
    }
    snprintf(path, sizeof path, "%u/%s", pid, file);
    return proc_fopen(path);
}
