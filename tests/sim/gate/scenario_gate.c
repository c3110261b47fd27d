/* scenario_gate: the test of a SCENARIO row of broken.def. The linker puts it in place of cmocka's
 * runner, in a scenario that is linked with the breakable core.
 *
 * TOYSTORE_BREAK names the rule. Each RULE_TEST of that rule runs twice, each time in a new
 * process: its story must return true with the rule, and false without it. The test fails if a
 * story does not return, or if the scenario has no story for the rule. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "scenario/rule.h"

/* Exit statuses that neither cmocka nor a sanitizer uses. */
enum outcome { HELD = 40, VIOLATED, ABORTED };

static const char *const rule_names[] = {
#define BROKEN_ROW(name, test, text) #name,
#include "sim/broken.def"
#undef BROKEN_ROW
};

typedef int runner_fn(const char *group, const struct CMUnitTest *tests, size_t count,
                      CMFixtureFunction setup, CMFixtureFunction teardown);
runner_fn cmocka_run __asm__("__real__cmocka_run_group_tests");
runner_fn gate_run __asm__("__wrap__cmocka_run_group_tests");

static void exit_with_outcome(void **state)
{
    bool held = rule_story_holds(*state);
    fflush(stdout);
    _exit(held ? HELD : VIOLATED);
}

static enum outcome story_run(struct CMUnitTest test, CMFixtureFunction setup, unsigned rule)
{
    int status;
    fflush(stdout);
    pid_t child = fork();
    if (child == 0) {
        broken_rule = rule;
        test.test_func = exit_with_outcome;
        cmocka_run(test.name, &test, 1, setup, NULL);
        fflush(stdout);
        _exit(ABORTED);
    }
    if (child < 0 || waitpid(child, &status, 0) != child || !WIFEXITED(status))
        return ABORTED;
    status = WEXITSTATUS(status);
    return status == HELD || status == VIOLATED ? (enum outcome)status : ABORTED;
}

/* Returns why the story does not catch the broken build, or NULL if it does. */
static const char *story_objection(const struct CMUnitTest *test, CMFixtureFunction setup,
                                   unsigned rule)
{
    if (story_run(*test, setup, 0) != HELD)
        return "fails although the rule is in place";
    switch (story_run(*test, setup, rule)) {
    case HELD:
        return "holds without the rule";
    case VIOLATED:
        return NULL;
    default:
        return "aborts without the rule, instead of returning false";
    }
}

/* Returns the rule as in broken_rule if the test is one of its stories, else 0. */
static unsigned story_break(const struct CMUnitTest *test, const char *rule)
{
    if (test->test_func != rule_test)
        return 0;
    const struct rule_story *story = test->initial_state;
    for (size_t i = 0; i < ARRAY_COUNT(story->breaks) && story->breaks[i] != 0; i++)
        if (strcmp(rule_names[story->breaks[i] - 1], rule) == 0)
            return story->breaks[i];
    return 0;
}

int gate_run(const char *group, const struct CMUnitTest *tests, size_t count,
             CMFixtureFunction setup, CMFixtureFunction teardown)
{
    (void)group;
    (void)teardown;
    const char *rule = getenv("TOYSTORE_BREAK");
    unsigned tried = 0, failed = 0;
    if (rule == NULL) {
        printf("FAILED: set TOYSTORE_BREAK to a rule of tests/sim/broken.def\n");
        return 1;
    }
    for (size_t i = 0; i < count; i++) {
        unsigned number = story_break(&tests[i], rule);
        if (number == 0)
            continue;
        const char *objection = story_objection(&tests[i], setup, number);
        if (objection != NULL)
            printf("FAILED: %s: %s %s\n", rule, tests[i].name, objection);
        else
            printf("%s: caught by %s\n", rule, tests[i].name);
        tried++;
        failed += objection != NULL;
    }
    if (tried == 0)
        printf("FAILED: this scenario has no RULE_TEST for %s\n", rule);
    return tried == 0 || failed > 0;
}
