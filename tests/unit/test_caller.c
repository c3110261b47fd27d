/* caller: which signals end a thread that waits. */
#include "mount/calling_process.h"
#include "mount/procfs_access.h"

#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

static uint64_t bit_of(int signal)
{
    return signal ? (uint64_t)1 << (signal - 1) : 0;
}

/* /proc/PID/status, with one signal (or none: 0) in each of its sets. */
static bool killed(int own, int shared, int blocked, int ignored, int caught)
{
    char status[400];
    snprintf(status, sizeof status,
             "Name:\tSigPnd:\nThreads:\t2\nSigQ:\t1/128\nSigPnd:\t%016llx\nShdPnd:\t%016llx\n"
             "SigBlk:\t%016llx\nSigIgn:\t%016llx\nSigCgt:\t%016llx\nCapInh:\t0000000000000000\n",
             (unsigned long long)bit_of(own), (unsigned long long)bit_of(shared),
             (unsigned long long)bit_of(blocked), (unsigned long long)bit_of(ignored),
             (unsigned long long)bit_of(caught));
    return status_is_killed(status);
}

static void fatal_ones(void **state)
{
    (void)state;
    assert_true(killed(SIGKILL, 0, 0, 0, 0));
    assert_true(killed(0, SIGKILL, SIGTERM, SIGHUP, SIGALRM));
    assert_true(killed(0, SIGTERM, 0, 0, SIGALRM));
    assert_true(killed(SIGSEGV, SIGALRM, 0, 0, SIGALRM));
    assert_true(killed(0, 64, 0, 0, 0));
}

static void others(void **state)
{
    (void)state;
    assert_false(killed(0, 0, 0, 0, 0));
    assert_false(killed(0, SIGALRM, 0, 0, SIGALRM));
    assert_false(killed(SIGTERM, 0, SIGTERM, 0, 0));
    assert_false(killed(0, SIGTERM, 0, SIGTERM, 0));
    assert_false(killed(0, SIGCHLD, 0, 0, 0));
    assert_false(killed(SIGURG, SIGTSTP, 0, 0, 0));
    assert_false(killed(0, SIGSTOP, 0, 0, 0));
    assert_false(status_is_killed(""));
    assert_false(status_is_killed("Name:\tx\nSigPnd:"));
}

static void real_threads(void **state)
{
    (void)state;
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGUSR1);
    sigprocmask(SIG_BLOCK, &set, NULL);
    raise(SIGUSR1); /* pending, and blocked */
    assert_int_equal(caller_state((uint32_t)getpid()), CALLER_ALIVE);
    assert_int_equal(caller_state(0), CALLER_HIDDEN);
    assert_int_equal(caller_state(UINT32_MAX), CALLER_HIDDEN);
    assert_int_equal(process_parent((uint32_t)getpid()), getppid());
}

static void *program_of_renamed_thread(void *ret_program)
{
    prctl(PR_SET_NAME, "worker");
    *(uint64_t *)ret_program = caller_program((uint32_t)gettid());
    return NULL;
}

static void threads_share_a_program(void **state)
{
    (void)state;
    uint64_t own = caller_program((uint32_t)getpid()), other = 0;
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, program_of_renamed_thread, &other), 0);
    pthread_join(thread, NULL);
    assert_int_not_equal(own, 0);
    assert_int_equal(own, other);
    assert_int_not_equal(own, caller_program((uint32_t)getppid()));
    assert_int_equal(caller_program(0), 0);
}

static bool opening_aborts(const char *path, bool may_wait)
{
    int status = 0;
    pid_t child = fork();
    if (child == 0) {
        setrlimit(RLIMIT_CORE, &(struct rlimit){0});
        close(STDERR_FILENO);
        if (may_wait)
            proc_allow_waiting();
        proc_open(path);
        _exit(0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    return WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT;
}

static void files_that_wait_for_an_exec_need_permission(void **state)
{
    static const char *const waiting[] = {"1/exe",  "1/cwd",  "1/root",  "1/ns/mnt",     "1/fd/1",
                                          "1/maps", "1/stat", "1/wchan", "1/root/status"};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(waiting); i++) {
        assert_true(opening_aborts(waiting[i], false));
        assert_false(opening_aborts(waiting[i], true));
    }
    assert_false(opening_aborts("1/status", false));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(fatal_ones), cmocka_unit_test(others), cmocka_unit_test(real_threads),
        cmocka_unit_test(threads_share_a_program),
        cmocka_unit_test(files_that_wait_for_an_exec_need_permission)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
