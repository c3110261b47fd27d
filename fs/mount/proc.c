/* Access to /proc through a descriptor that is opened once; see proc.h. */
#include "mount/proc.h"

#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

static pthread_once_t opened = PTHREAD_ONCE_INIT;
static int directory = -1;
static bool matches;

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

int proc_open(const char *path)
{
    proc_prepare();
    return openat(directory, path, O_RDONLY | O_CLOEXEC);
}

FILE *proc_fopen(const char *path)
{
    return stream_of(proc_open(path));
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
