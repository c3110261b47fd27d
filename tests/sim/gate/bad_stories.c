/* Stories that the gate (scenario_gate.c) must reject. The rules only serve to select one. */
#include "scenario/rule.h"

#include <signal.h>

static bool holds_without_the_rule(void)
{
    return true;
}

static bool fails_with_the_rule(void)
{
    return false;
}

static bool asserts_without_the_rule(void)
{
    assert_int_equal(broken_rule, 0);
    return true;
}

static bool crashes_without_the_rule(void)
{
    if (broken_rule != 0)
        raise(SIGTERM);
    return true;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(holds_without_the_rule, get_quorum),
        RULE_TEST(fails_with_the_rule, if_absent),
        RULE_TEST(asserts_without_the_rule, op_once),
        RULE_TEST(crashes_without_the_rule, op_reused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
