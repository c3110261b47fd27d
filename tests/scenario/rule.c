/* rule: see rule.h. */
#include "rule.h"

void rule_test(void **state)
{
    const struct rule_story *story = *state;
    bool held = story->holds();
    cluster_stop();
    assert_true(held);
}
