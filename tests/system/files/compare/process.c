/* process: the processes that make the calls, PROCESSES on each side, one call at a time. Both
 * sides make the same one at the same moment, each in its own directory. Some are made in a burst,
 * since what a file system does in the background has no time to end then. */
#include "compare.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/* What both see, the process that tells and the one that is told. */
struct shared {
    size_t count;
    struct step steps[BURST_MAX];
    struct result results[BURST_MAX];
};

struct cast {
    struct {
        struct shared *shared;
        struct seat {
            pid_t pid;
            int ours, theirs; /* a byte says: do it; a byte back: done */
        } seats[PROCESSES];
    } sides[SIDES];
};

enum { GO = 'g', END = 'e' };

static void must(bool holds, const char *what)
{
    if (!holds) {
        perror(what);
        exit(2);
    }
}

/* ---- in the process that makes the calls ---- */

/* The saved user stays root, so that the next step may be somebody else's. */
static void become(unsigned user)
{
    static unsigned now;
    if (user == now)
        return;
    uid_t id = user == 0 ? 0 : FIRST_USER + user - 1;
    gid_t groups[] = {id, COMMON_GROUP};
    must(setresuid(0, 0, 0) == 0 && setgroups(user == 0 ? 0 : 2, groups) == 0 &&
             setresgid(id, id, id) == 0 && setresuid(id, id, 0) == 0,
         "becoming a user");
    must(prctl(PR_SET_DUMPABLE, 1) == 0, "prctl"); /* or /proc/self/fd is closed to it */
    now = user;
}

/* The child sits down in another seat, with all that is open here. True in the child, which leaves
 * the result to its parent. */
static bool fork_into(struct result *result)
{
    /* A sibling of this process: who tells both can wait for both. */
    long pid = syscall(SYS_clone, CLONE_PARENT | SIGCHLD, 0, 0, 0, 0);
    if (pid == 0)
        return true;
    result->value = pid;
    result->error = pid < 0 ? errno : 0;
    result->size = 0;
    result->has_stat = false;
    result->loosens = 0;
    return false;
}

[[noreturn]] static void play(struct cast *cast, unsigned side, unsigned seat, int directory)
{
    struct shared *shared = cast->sides[side].shared;
    struct actor actor;
    char told;
    must(fchdir(directory) == 0, "fchdir");
    umask(022);
    must(signal(SIGPIPE, SIG_IGN) != SIG_ERR, "signal"); /* a fifo without a reader says EPIPE */
    actor_init(&actor);
    while (read(cast->sides[side].seats[seat].theirs, &told, 1) == 1 && told == GO) {
        if (shared->steps[0].call == CALL_fork) {
            unsigned child = shared->steps[0].child;
            if (fork_into(&shared->results[0])) {
                seat = child;
                continue;
            }
        } else {
            for (size_t i = 0; i < shared->count; i++) {
                become(shared->steps[i].user);
                call_make(&actor, &shared->steps[i], &shared->results[i]);
            }
        }
        must(write(cast->sides[side].seats[seat].theirs, &told, 1) == 1, "answer");
    }
    _exit(0);
}

/* ---- in the process that tells ---- */

static int directory_of(const int directories[DIRECTORIES], unsigned side, unsigned process)
{
    bool is_second = side == 0 && process % 2 == 1 && directories[SECOND] >= 0;
    return directories[is_second ? SECOND : side];
}

struct cast *cast_start(const int directories[DIRECTORIES])
{
    static struct cast cast; /* one at a time; what is shared stays */
    for (unsigned side = 0; side < SIDES; side++) {
        if (cast.sides[side].shared == NULL)
            cast.sides[side].shared = mmap(NULL, sizeof(struct shared), PROT_READ | PROT_WRITE,
                                           MAP_SHARED | MAP_ANONYMOUS, -1, 0);
        must(cast.sides[side].shared != MAP_FAILED, "mmap");
        for (unsigned i = 0; i < PROCESSES; i++) {
            int ends[2];
            must(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) == 0, "socketpair");
            cast.sides[side].seats[i] = (struct seat){0, ends[0], ends[1]};
        }
    }
    for (unsigned side = 0; side < SIDES; side++) {
        for (unsigned i = 0; i < PROCESSES; i++) {
            pid_t pid = fork();
            must(pid >= 0, "fork");
            if (pid > 0) {
                cast.sides[side].seats[i].pid = pid;
                continue;
            }
            /* With these closed, the processes end when the one that tells them does. */
            for (unsigned j = 0; j < SIDES * PROCESSES; j++)
                close(cast.sides[j / PROCESSES].seats[j % PROCESSES].ours);
            play(&cast, side, i, directory_of(directories, side, i));
        }
    }
    return &cast;
}

static void end_seat(struct seat *seat)
{
    char told = END;
    if (seat->pid > 0 && write(seat->ours, &told, 1) == 1)
        waitpid(seat->pid, NULL, 0);
    seat->pid = 0;
}

/* false: `ret_why` says what became of it. */
static bool wait_for_answer(struct seat *seat, char *ret_why)
{
    struct pollfd ready = {.fd = seat->ours, .events = POLLIN};
    int status;
    char told;
    for (int waited_s = 0; waited_s < ANSWER_S; waited_s++) {
        if (poll(&ready, 1, 1000) > 0 && read(seat->ours, &told, 1) == 1)
            return true;
        if (waitpid(seat->pid, &status, WNOHANG) == seat->pid) {
            seat->pid = 0;
            snprintf(ret_why, TEXT_MAX, "the process ended with status %#x", (unsigned)status);
            return false;
        }
    }
    snprintf(ret_why, TEXT_MAX, "no answer for %d s", ANSWER_S);
    kill(seat->pid, SIGKILL);
    seat->pid = 0;
    return false;
}

bool cast_steps(struct cast *cast, const struct step *steps, size_t count,
                const struct result *ret[SIDES], char *ret_why)
{
    bool answered = true, forks = steps[0].call == CALL_fork;
    char told = GO;
    for (unsigned side = 0; side < SIDES; side++) {
        struct seat *seats = cast->sides[side].seats;
        if (forks)
            end_seat(&seats[steps[0].child]);
        cast->sides[side].shared->count = count;
        memcpy(cast->sides[side].shared->steps, steps, count * sizeof *steps);
        must(write(seats[steps[0].process].ours, &told, 1) == 1, "tell");
    }
    for (unsigned side = 0; side < SIDES; side++) {
        struct result *results = cast->sides[side].shared->results;
        struct seat *seats = cast->sides[side].seats;
        ret[side] = results;
        if (!wait_for_answer(&seats[steps[0].process], ret_why))
            answered = false;
        else if (forks && results[0].value > 0) {
            seats[steps[0].child].pid = (pid_t)results[0].value;
            results[0].value = 0;
        }
    }
    return answered;
}

void cast_end(struct cast *cast)
{
    for (unsigned i = 0; i < SIDES * PROCESSES; i++) {
        struct seat *seat = &cast->sides[i / PROCESSES].seats[i % PROCESSES];
        end_seat(seat);
        close(seat->ours);
        close(seat->theirs);
    }
}
