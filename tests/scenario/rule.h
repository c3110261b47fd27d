/* rule: a scenario that shows why a rule of tests/sim/broken.def is needed.
 *
 * A story starts a cluster, and returns whether the property that the rule protects has held. It
 * asserts everything else, such as the steps that set the situation up. The story must return true
 * in the product, and false in the build that omits the rule (tests/sim/scenario_gate.c). A failed
 * assertion or a crash is a failure in both. */
#ifndef TOYSTORE_TEST_RULE_H
#define TOYSTORE_TEST_RULE_H

#include "cluster.h"
#include "../sim/broken.h"

struct rule_story {
    bool (*holds)(void);
    enum broken rule;
};

/* The cmocka test of a `struct rule_story`. Stops the cluster if the story has left it running. */
void rule_test(void **state);

/* An element of a `struct CMUnitTest` array. List a story once for each rule that it needs. */
/* clang-format off */
#define RULE_TEST(story, rule) \
    {#story, rule_test, NULL, NULL, &(struct rule_story){story, BROKEN_##rule}}
/* clang-format on */

#endif
