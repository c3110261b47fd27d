/* health_last_check: the health warnings that follow from the last check of the store. They are
 * advisory, because they describe the past. Lost files are in the record of losses too, whose
 * warning is not. */
#include "core/check/check.h"
#include "core/report/health_priv.h"

/* These warnings concern no member, so `status` shows each once. */
static const struct member cluster;

static const char *worst_finding(const struct check_summary *summary)
{
    if (summary->lost > 0)
        return "lost files; toystore check lists them; restore or delete them";
    if (summary->unavailable > 0)
        return "files that need an absent disk; reconnect it, and run toystore check";
    if (summary->degraded > 0)
        return "files with too few copies or shards; run toystore repair";
    if (summary->unreachable > 0)
        return "files without a name; toystore repair puts them into lost+found";
    return summary->wrong_links > 0 ? "wrong link counts; run toystore repair" : NULL;
}

void health_of_last_check(const struct core *core, const struct health_sink *sink)
{
    const struct last_check *last = last_check(core);
    const char *finding = worst_finding(&last->summary);
    if (finding != NULL)
        health_emit(sink, HEALTH_check_findings, &cluster, "the last check found %s", finding);
    if (last->summary.unreferenced_chunks > 0)
        health_emit(sink, HEALTH_space_leaked, &cluster,
                    "the last check found %llu MiB in chunks that belong to no file; toystore "
                    "repair frees them",
                    (unsigned long long)((last->summary.unreferenced_bytes + (1 << 20) - 1) >> 20));
    if (check_is_overdue(core))
        health_emit(sink, HEALTH_check_overdue, &cluster,
                    "no check of the store has been completed for two weeks: %s",
                    last->failed_s != 0 ? last->problem : "run toystore check");
}
