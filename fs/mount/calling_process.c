/* calling_process: see mount/calling_process.h.
 *
 * FUSE reports that a caller got a signal, but not which one. Most signals are caught or ignored.
 * After EINTR the program would then repeat an operation that takes effect anyway, so we check
 * /proc for a fatal signal. */
#include "mount/calling_process.h"
#include "mount/procfs_access.h"

#include "fs/core/store/fs_types.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static uint64_t bit_of(int signal)
{
    return (uint64_t)1 << (signal - 1);
}

/* Returns the signals whose default action does not end the process. */
static uint64_t nonfatal_signals(void)
{
    return bit_of(SIGCHLD) | bit_of(SIGCONT) | bit_of(SIGURG) | bit_of(SIGWINCH) | bit_of(SIGSTOP) |
           bit_of(SIGTSTP) | bit_of(SIGTTIN) | bit_of(SIGTTOU);
}

/* Returns the signal mask in the field `name` of /proc/PID/status. */
static uint64_t signals_of(const char *status, const char *name)
{
    const char *at = strstr(status, name);
    return at ? strtoull(at + strlen(name), NULL, 16) : 0;
}

bool status_is_killed(const char *status)
{
    uint64_t pending = signals_of(status, "\nSigPnd:") | signals_of(status, "\nShdPnd:");
    uint64_t handled = signals_of(status, "\nSigBlk:") | signals_of(status, "\nSigIgn:") |
                       signals_of(status, "\nSigCgt:");
    return (pending & ~handled & ~nonfatal_signals()) != 0;
}

/* Returns the number that follows `name` in /proc/THREAD/status, or 0. */
static uint32_t status_number(uint32_t thread, const char *name)
{
    char line[256];
    uint32_t number = 0;
    FILE *file = proc_fopen_of(thread, "status");
    if (file == NULL)
        return 0;
    while (fgets(line, sizeof line, file))
        if (strncmp(line, name, strlen(name)) == 0) {
            number = (uint32_t)strtoul(line + strlen(name), NULL, 10);
            break;
        }
    fclose(file);
    return number;
}

uint32_t process_of(uint32_t thread)
{
    return status_number(thread, "Tgid:");
}

uint32_t process_parent(uint32_t process)
{
    return status_number(process, "PPid:");
}

uint32_t process_thread_count(uint32_t process)
{
    return status_number(process, "Threads:");
}

bool process_has_ended(uint32_t process)
{
    return kill((pid_t)process, 0) != 0 && errno == ESRCH;
}

/* Returns the text of /proc/THREAD/NAME, which the caller frees; NULL if it cannot be read. */
static char *thread_file_read(uint32_t thread, const char *name)
{
    char *text = NULL;
    size_t size = 0;
    FILE *file = proc_fopen_of(thread, name);
    if (file == NULL)
        return NULL;
    bool has_text = getdelim(&text, &size, 0, file) > 0;
    fclose(file);
    if (has_text)
        return text;
    free(text);
    return NULL;
}

bool caller_is_in_group(uint32_t thread, uint32_t gid)
{
    static const char field[] = "\nGroups:\t";
    char *status = thread_file_read(thread, "status");
    char *at = status != NULL ? strstr(status, field) : NULL;
    bool found = false;
    if (at != NULL)
        for (at += sizeof field - 1; !found && *at >= '0' && *at <= '9'; at += *at == ' ')
            found = strtoul(at, &at, 10) == gid;
    free(status);
    return found;
}

bool caller_is_exiting(uint32_t thread)
{
    char *status = thread_file_read(thread, "status");
    bool has_no_files = status != NULL && strstr(status, "\nFDSize:\t0\n") != NULL;
    free(status);
    return has_no_files;
}

/* Returns false if that is unknown. Signal 0 is not delivered. */
static bool is_thread_of(uint32_t thread, uint32_t process)
{
    return syscall(SYS_tgkill, (pid_t)process, (pid_t)thread, 0) == 0;
}

/* Runs at the close of each empty file, so it avoids /proc/THREAD/status, which is slow. */
uint64_t caller_program(uint32_t thread)
{
    static thread_local uint32_t process;
    char path[32], name[64];
    if (thread == 0 || !proc_matches_pids())
        return 0;
    if (!is_thread_of(thread, process))
        process = is_thread_of(thread, thread) ? thread : process_of(thread);
    /* Not the link exe, which waits for an exec. Other threads often have names of their own. */
    snprintf(path, sizeof path, "%u/comm", process);
    int fd = proc_open(path);
    if (fd < 0)
        return 0;
    ssize_t size = read(fd, name, sizeof name); /* ends with a newline */
    close(fd);
    return size > 0 ? fs_program_hash(slice_of(name, (size_t)size - 1)) : 0;
}

int caller_descriptor_inode(uint32_t thread, int fd, uint64_t *ret_inode)
{
    static const char field[] = "\nino:\t";
    char path[48], text[256]; /* the number is in the fourth line */
    if (thread == 0 || !proc_matches_pids())
        return -ESRCH;
    snprintf(path, sizeof path, "%u/fdinfo/%d", thread, fd);
    int info = proc_open(path);
    if (info < 0 && errno != ENOENT)
        return -errno;
    if (info < 0) /* hidepid gives ENOENT too */
        return process_of(thread) != 0 ? -EBADF : -ESRCH;
    ssize_t size = read(info, text, sizeof text - 1);
    close(info);
    text[size > 0 ? size : 0] = '\0';
    const char *at = strstr(text, field);
    if (at == NULL)
        return -ENODATA;
    *ret_inode = strtoull(at + sizeof field - 1, NULL, 10);
    return 0;
}

bool caller_has_resumed(struct caller_progress *caller)
{
    enum { PROGRESS_NS = 1000000 }; /* far more than the kernel needs to process a reply */
    /* Not /proc/THREAD/stat, which waits for an exec that may be waiting for this mount. */
    char *status = thread_file_read(caller->thread, "status");
    if (status == NULL)
        return caller->thread != 0 && process_has_ended(caller->thread);
    bool runnable = strstr(status, "\nState:\tR") != NULL;
    free(status);
    if (!runnable)
        return true;
    char *times = thread_file_read(caller->thread, "schedstat");
    uint64_t ran_ns = times ? strtoull(times, NULL, 10) : 0;
    free(times);
    if (caller->ran_ns == 0)
        caller->ran_ns = ran_ns;
    return ran_ns > caller->ran_ns + PROGRESS_NS;
}

enum caller_state caller_state(uint32_t thread)
{
    char *status = NULL;
    size_t size = 0;
    FILE *file = proc_fopen_of(thread, "status");
    if (file == NULL)
        return CALLER_HIDDEN;
    bool killed = getdelim(&status, &size, 0, file) > 0 && status_is_killed(status);
    fclose(file);
    free(status);
    return killed ? CALLER_KILLED : CALLER_ALIVE;
}
