/* references: see references.h. */
#include "sim/references.h"

#include "core/check/check_priv.h"
#include "core/view/view.h"
#include "sim/snapshots/snapshots.h"

#include <stdlib.h>

bool references_miss_a_node(const struct sim *sim, const struct sim_node *node)
{
    size_t count, running = 0;
    node_id *ids = view_everybody(node->core, &count);
    for (size_t i = 0; i < count; i++)
        for (unsigned j = 0; j < sim->node_count; j++)
            running += sim->nodes[j].state == NODE_UP && core_id(sim->nodes[j].core) == ids[i];
    free(ids);
    return running < count;
}

/* A corrupt record stays until it is read or scrubbed, and the check is right to report it. */
static bool has_corrupt_record(const struct sim *sim, struct slice key)
{
    for (unsigned i = 0; i < sim->node_count; i++)
        if (check_is_damaged(&sim->nodes[i], key))
            return true;
    return false;
}

/* The snapshot workload puts keys into a directory that it never creates. */
static bool is_orphan(const struct check_finding *finding)
{
    return finding->kind >= CHECK_UNREACHABLE_FILE &&
           !slice_equal(finding->key, slice_str(SNAPSHOT_DIRECTORY));
}

enum standard { DURING_FAULTS, WHEN_QUIET, WITHOUT_ORPHANS };

/* A killed mount may leave a file or a directory without a name. The workloads without mounts put
 * keys and file records that never have one. */
static void judge(struct sim *sim, const struct check_result *result, enum standard standard)
{
    bool is_quiet = standard != DURING_FAULTS;
    for (size_t i = 0; i < result->finding_count; i++) {
        const struct check_finding *finding = &result->findings[i];
        bool is_wrong = finding->kind == CHECK_LOST || finding->kind == CHECK_WRONG_LINKS ||
                        (is_quiet && finding->kind == CHECK_UNAVAILABLE) ||
                        (is_quiet && finding->kind == CHECK_DEGRADED) ||
                        (standard == WITHOUT_ORPHANS && is_orphan(finding));
        if (is_wrong && !clients_key_is_ruined(sim, finding->key) &&
            !has_corrupt_record(sim, finding->key))
            sim_fail(sim,
                     "the checker has a finding of kind %u (%llu of %llu) at %.*s, for %.*s, %s "
                     "and in %u snapshots",
                     finding->kind, (unsigned long long)finding->have,
                     (unsigned long long)finding->want, (int)finding->path.size,
                     (const char *)finding->path.data, (int)finding->key.size,
                     (const char *)finding->key.data, finding->live ? "live" : "not live",
                     finding->snapshots.count);
    }
}

static bool is_running(const struct concurrent_check *running)
{
    const struct sim_node *node = running->node;
    return node != NULL && node->state == NODE_UP && node->life == running->life &&
           check_find(node->core, running->id) != NULL;
}

static bool begin(struct sim *sim, struct concurrent_check *running)
{
    for (unsigned i = 0; i < sim->node_count; i++) {
        struct sim_node *node = &sim->nodes[(sim->seed + running->count + i) % sim->node_count];
        if (!node_answers(node) || node->paused || !core_ready(node->core))
            continue;
        uint64_t id = check_begin(node->core, slice_of(NULL, 0), slice_of(NULL, 0));
        *running = (struct concurrent_check){node, node->life, id, running->count + 1};
        return id != 0;
    }
    return false;
}

void references_stop(struct concurrent_check *running)
{
    if (is_running(running))
        check_end(running->node->core, running->id);
    running->node = NULL;
}

void references_check_concurrently(struct sim *sim, struct concurrent_check *running)
{
    if (sim->movers == NULL || !sim->plan.runs[WORKLOAD_CHECKS])
        return;
    if (!is_running(running)) {
        begin(sim, running);
        return;
    }
    const struct check_result *result = check_result(running->node->core, running->id);
    if (result == NULL)
        return;
    judge(sim, result, DURING_FAULTS);
    references_stop(running);
}

static void check_to_end(struct sim *sim, enum standard standard)
{
    struct concurrent_check running = {0};
    const struct check_result *result = NULL;
    uint64_t end_us = sim->now_us + 300 * SECOND;
    if (!begin(sim, &running))
        sim_fail(sim, "no node starts a check");
    while (result == NULL) {
        sim_loop_until(sim, sim->now_us + 100 * MS);
        if (sim->now_us >= end_us || !is_running(&running))
            sim_fail(sim, "the check does not end");
        result = check_result(running.node->core, running.id);
    }
    struct slice problem = result->summary.problem;
    bool must_be_incomplete = references_miss_a_node(sim, running.node);
    if (problem.size == 0 && must_be_incomplete)
        sim_fail(sim, "the check is complete without a node that may have data");
    if (problem.size > 0 && !must_be_incomplete)
        sim_fail(sim, "the check is not complete: %.*s", (int)problem.size,
                 (const char *)problem.data);
    judge(sim, result, standard);
    references_stop(&running);
}

void references_check(struct sim *sim)
{
    check_to_end(sim, WHEN_QUIET);
}

void references_check_reachable(struct sim *sim)
{
    check_to_end(sim, WITHOUT_ORPHANS);
}
