/* story: a RULE_TEST (rule.h) whose property consists of several EXPECT()s. */
#ifndef TOYSTORE_TEST_STORY_H
#define TOYSTORE_TEST_STORY_H

#include "../rule.h"

#define EXPECT(condition) rule_expect(condition, #condition, __LINE__)

/* An element of a `struct CMUnitTest` array, for a `void name(void)`. The other arguments are up to
 * three WITHOUT(rule), or 0. */
/* clang-format off */
#define STORY(name, ...) \
    {#name, rule_test, NULL, NULL, &(struct rule_story){.tell = (name), .breaks = {__VA_ARGS__}}}
/* clang-format on */

#endif
