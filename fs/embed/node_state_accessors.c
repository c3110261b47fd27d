/* Gives the file layer access to parts of the node core's state; see node_state_accessors.h. */
#include "embed/node_state_accessors.h"

#include "core/ask/ask.h"
#include "core/history/cluster_snapshots_priv.h"
#include "core/report/report.h"
#include "core/retire/clean_session_end.h"
#include "core/retire/retire.h"
#include "core/state/state.h"
#include "embed/node_thread.h"

#include <stdio.h>

struct node_facts node_facts(struct toystore *node)
{
    const struct core *core = driver_core(node->driver);
    struct node_facts facts = {.is_storing = core->config.storing,
                               .has_simple = client_has_simple(core)};
    for (size_t i = 0; node->ready && i < CLUSTER_ID_SIZE; i++)
        snprintf(facts.cluster + 2 * i, 3, "%02x", core->self.cluster[i]);
    return facts;
}

bool node_is_first(struct toystore *node)
{
    return node->ready && !node->stopped && keeper_is_first(driver_core(node->driver));
}

bool node_knows_session(struct toystore *node, const struct session *session)
{
    return retire_session_lives(driver_core(node->driver), session);
}

void node_refuse_simple(struct toystore *node, bool refuses)
{
    client_refuse_simple(driver_core(node->driver), refuses);
}

void node_set_cleanups(struct toystore *node, bool (*has_cleanups)(void *arg), void *arg)
{
    clean_end_set_cleanups(driver_core(node->driver), has_cleanups, arg);
}

void node_set_lock_report(struct toystore *node,
                          void (*write)(void *arg, struct slice from, struct buf *out), void *arg)
{
    report_set_locks(driver_core(node->driver), write, arg);
}

void node_set_kept_bytes(struct toystore *node, bool (*read)(void *arg, uint64_t *ret), void *arg)
{
    report_set_kept_bytes(driver_core(node->driver), read, arg);
}
