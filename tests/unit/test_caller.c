/* caller: which signals end a thread that waits. */
#include "mount/caller.h"

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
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

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(fatal_ones), cmocka_unit_test(others),
                                       cmocka_unit_test(real_threads)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
