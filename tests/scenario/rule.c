/* rule: see rule.h. */
#include "rule.h"

static bool expectations_held;

void rule_expect(bool holds, const char *condition, int line)
{
    if (!holds && expectations_held)
        print_message("line %d: expected %s\n", line, condition);
    expectations_held = expectations_held && holds;
}

bool rule_story_holds(const struct rule_story *story)
{
    bool held = true;
    expectations_held = true;
    if (story->holds != NULL)
        held = story->holds();
    else
        story->tell();
    cluster_stop();
    cluster_speak(0);
    return held && expectations_held;
}

void rule_test(void **state)
{
    assert_true(rule_story_holds(*state));
}
