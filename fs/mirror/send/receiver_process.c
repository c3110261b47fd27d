/* The command that reaches the receiver; see receiver_process.h. */
#include "mirror/send/receiver_process.h"

#include "mirror/run_context.h"

#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

enum { PIPE_SIZE = 1 << 20, POLL_US = 5000 };

pid_t child_start(char **command, int *ret_from, int *ret_to)
{
    int input[2], output[2];
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t defaults;
    pid_t pid;
    if (pipe2(input, O_CLOEXEC) != 0 || pipe2(output, O_CLOEXEC) != 0)
        run_stop(EXIT_NO, command[0], "cannot create a pipe: %s", strerror(errno));
    fcntl(input[1], F_SETPIPE_SZ, PIPE_SIZE); /* a smaller pipe is only slower */
    signal(SIGCHLD, SIG_DFL);                 /* or the exit status would be lost */
    sigemptyset(&defaults);
    sigaddset(&defaults, SIGPIPE);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigdefault(&attributes, &defaults);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGDEF);
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, input[0], STDIN_FILENO);
    posix_spawn_file_actions_adddup2(&actions, output[1], STDOUT_FILENO);
    int error = posix_spawnp(&pid, command[0], &actions, &attributes, command, environ);
    if (error != 0)
        run_stop(EXIT_NO, command[0], "cannot run the command: %s", strerror(error));
    posix_spawn_file_actions_destroy(&actions);
    posix_spawnattr_destroy(&attributes);
    close(input[0]);
    close(output[1]);
    *ret_from = output[0];
    *ret_to = input[1];
    return pid;
}

int child_finish(pid_t pid, unsigned patience_ms)
{
    int status = -1;
    for (uint64_t until_ms = run_now_ms() + patience_ms; waitpid(pid, &status, WNOHANG) == 0;) {
        if (run_now_ms() >= until_ms) {
            kill(pid, SIGTERM);
            return -1;
        }
        usleep(POLL_US);
    }
    return status;
}
