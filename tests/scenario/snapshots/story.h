/* story: a scenario that must pass, and must fail in a build that omits one of the rules it names
 * (tests/sim/broken.def). */
#ifndef TOYSTORE_TEST_STORY_H
#define TOYSTORE_TEST_STORY_H

#include "../cluster.h"

#ifdef TOYSTORE_BREAKABLE
#include "sim/broken.h"
#define WITHOUT(rule) (1 + BROKEN_##rule)
#else
#define WITHOUT(rule) 0
#endif

struct story {
    void (*tell)(void); /* starts a cluster */
    unsigned breaks[3]; /* WITHOUT() */
};

static int story_failed_line; /* of the first EXPECT() that has failed */

#define EXPECT(condition) story_expect(condition, __LINE__)

static inline void story_expect(bool holds, int line)
{
    if (!holds && story_failed_line == 0)
        story_failed_line = line;
}

static inline int story_tell(const struct story *story)
{
    story_failed_line = 0;
    story->tell();
    cluster_stop();
    cluster_speak(0);
    return story_failed_line;
}

static inline void story_run(void **state)
{
    const struct story *story = *state;
    assert_int_equal(story_tell(story), 0);
#ifdef TOYSTORE_BREAKABLE
    for (size_t i = 0; i < ARRAY_COUNT(story->breaks) && story->breaks[i] != 0; i++) {
        broken_rule = story->breaks[i];
        int line = story_tell(story);
        broken_rule = 0;
        assert_int_not_equal(line, 0);
    }
#endif
}

/* clang-format off */
#define STORY(name, ...) {#name, story_run, NULL, NULL, &(struct story){name, {__VA_ARGS__}}}
/* clang-format on */

#endif
