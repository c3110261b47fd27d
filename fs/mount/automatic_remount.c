/* Retries a failed mount, and registers it with the remount service; see automatic_remount.h. */
#include "mount/automatic_remount.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define MARKERS  "/run/toystore-mounts"
#define REGISTER "/usr/lib/toystore/register-mount"

enum { RETRY_PAUSE_MAX_S = 8 };

void supervision_retry(int failed)
{
    pid_t parent = getpid();
    signal(SIGCHLD, SIG_DFL); /* if it is ignored, waitpid() gets no status */
    for (unsigned pause_s = 1;; pause_s = pause_s < RETRY_PAUSE_MAX_S ? 2 * pause_s : pause_s) {
        int status = 0;
        pid_t attempt = fork();
        if (attempt == 0) {
            prctl(PR_SET_PDEATHSIG, SIGTERM);
            if (getppid() != parent)
                _exit(failed);
            return;
        }
        if (attempt < 0 || waitpid(attempt, &status, 0) < 0)
            perror("mount.toystore: cannot run an attempt to mount");
        else if (WIFEXITED(status) && WEXITSTATUS(status) != failed)
            _exit(WEXITSTATUS(status) == SUPERVISION_GIVES_UP ? failed : WEXITSTATUS(status));
        fprintf(stderr, "mount.toystore: trying again in %u s\n", pause_s);
        sleep(pause_s);
    }
}

void supervision_register(char *mountpoint, bool leaves_session)
{
    char program[] = REGISTER, option[] = "--leave-session";
    char path[] = "PATH=/usr/sbin:/usr/bin:/sbin:/bin";
    char *arguments[] = {program, mountpoint, leaves_session ? option : NULL, NULL};
    char *environment[] = {path, NULL};
    posix_spawnattr_t attributes;
    sigset_t none;
    pid_t child;
    if (getuid() != 0 || posix_spawnattr_init(&attributes) != 0)
        return;
    sigemptyset(&none);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
    if (posix_spawn(&child, program, NULL, &attributes, arguments, environment) == 0)
        waitpid(child, NULL, 0);
    posix_spawnattr_destroy(&attributes);
}

int supervision_begin(const char *mountpoint)
{
    char marker[PATH_MAX], draft[PATH_MAX];
    if (snprintf(marker, sizeof marker, MARKERS "%s/.process", mountpoint) >= (int)sizeof marker ||
        snprintf(draft, sizeof draft, MARKERS "%s/.XXXXXX", mountpoint) >= (int)sizeof draft)
        return -1;
    /* A new file, because the previous process may still hold its own. It gets its name only when
     * it is locked, or the supervisor would take this process for dead. */
    int fd = mkostemp(draft, O_CLOEXEC);
    if (fd < 0 || (flock(fd, LOCK_EX) == 0 && rename(draft, marker) == 0))
        return fd;
    unlink(draft);
    close(fd);
    return -1;
}

void supervision_note_failure(int marker, const char *reason)
{
    if (marker >= 0 && reason[0] != '\0')
        dprintf(marker, "%s\n", reason);
}
