/* The verdicts of a search (sim/gate/search.h), with a scripted simulation in place of the real
 * one. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/resource.h>

#include <cmocka.h>

#include "sim/broken.h"
#include "sim/gate/search.h"

/* For each seed from 1 on: '.' passes, 'f' fails, and 'a' aborts. */
static const char *broken_runs, *control_runs;

bool sim_run(struct sim *sim)
{
    char run = (broken_rule != 0 ? broken_runs : control_runs)[sim->seed - 1];
    if (run == 'a') {
        setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
        raise(SIGABRT);
    }
    return run == '.';
}

void sim_free(struct sim *sim)
{
    (void)sim;
}

static bool catches(const char *broken, const char *control)
{
    broken_runs = broken;
    control_runs = control;
    return search_first(&(struct search){.rule = 1, .first = 1, .last = strlen(broken)});
}

static void the_first_failing_seed_decides(void **state)
{
    (void)state;
    assert_true(catches("..f", "..."));
    assert_true(catches("..a", "..."));
    assert_true(catches(".ff", "..f"));
}

static void a_search_fails_at_the_end_of_its_budget(void **state)
{
    (void)state;
    assert_false(catches("...", "..."));
}

static void a_seed_whose_control_fails_is_no_catch(void **state)
{
    (void)state;
    assert_false(catches(".ff", ".f."));
    assert_false(catches(".af", ".a."));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_failing_seed_decides),
        cmocka_unit_test(a_search_fails_at_the_end_of_its_budget),
        cmocka_unit_test(a_seed_whose_control_fails_is_no_catch),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
