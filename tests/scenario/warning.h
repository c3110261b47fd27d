/* warning: assertions on a health warning that a node reports itself. tests/docs/warning_tests.py
 * looks for calls of these names. */
#ifndef TOYSTORE_TEST_WARNING_H
#define TOYSTORE_TEST_WARNING_H

#include "cluster.h"

#include "core/report/health.h"

struct sought_warning {
    const char *kind;
    bool is_found;
};

static inline void warning_on_listed(void *arg, const struct health_warning *warning)
{
    struct sought_warning *sought = arg;
    assert_string_not_equal(warning_line_remedy(&warning->line), "");
    sought->is_found |= strcmp(warning->what, sought->kind) == 0;
}

static inline bool node_warns(unsigned node, const char *kind)
{
    struct sought_warning sought = {.kind = kind};
    health_for_each_warning(cluster_core(node), warning_on_listed, &sought);
    return sought.is_found;
}

#define warning_raised(node, kind) assert_true(node_warns(node, kind))
#define warning_ended(node, kind)  assert_false(node_warns(node, kind))

#endif
