/* rule: a scenario that shows why a rule of tests/sim/broken.def is needed.
 *
 * A story starts a cluster, and returns whether the property that the rule protects has held. It
 * asserts everything else, such as the steps that set the situation up. The story must return true
 * in the product, and false in the build that omits the rule (tests/sim/gate/scenario_gate.c). A
 * failed assertion or a crash is a failure in both. */
#ifndef TOYSTORE_TEST_RULE_H
#define TOYSTORE_TEST_RULE_H

#include "cluster.h"
#include "../sim/broken.h"

#define WITHOUT(rule) (1 + BROKEN_##rule)

struct rule_story {
    bool (*holds)(void);
    void (*tell)(void); /* instead of `holds`: a story that only calls rule_expect() */
    unsigned breaks[3]; /* WITHOUT(), or 0 */
};

/* Unless `holds`, prints the condition and makes the running story count as false. */
void rule_expect(bool holds, const char *condition, int line);

/* Runs the story, and stops the cluster if the story has left it running. */
bool rule_story_holds(const struct rule_story *story);

/* The cmocka test of a `struct rule_story`. */
void rule_test(void **state);

/* An element of a `struct CMUnitTest` array. List a story once for each rule that it needs. */
/* clang-format off */
#define RULE_TEST(story, rule) \
    {#story, rule_test, NULL, NULL, &(struct rule_story){.holds = (story), .breaks = {WITHOUT(rule)}}}
/* clang-format on */

#endif
