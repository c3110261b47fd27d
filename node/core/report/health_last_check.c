/* health_last_check: the health warnings that follow from the last check of the store. They are
 * advisory, because they describe an earlier state. Lost files are in the record of losses too,
 * whose warning is not. */
#include "core/check/check.h"
#include "core/report/health_priv.h"
#include "core/view/view.h"

/* These warnings concern no member, so `status` shows each once. */
static const struct member cluster;

struct finding_advice {
    const char *finding, *remedy;
};

static struct finding_advice worst_finding(const struct check_summary *summary)
{
    if (summary->lost > 0)
        return (struct finding_advice){
            "lost files", "toystore check lists them; restore or delete them, release or let "
                          "expire the snapshots that it names, and run it again"};
    if (summary->unavailable > 0)
        return (struct finding_advice){"files that need an absent disk",
                                       "reconnect it, and run toystore check"};
    if (summary->degraded > 0)
        return (struct finding_advice){"files with too few copies or shards",
                                       "run toystore repair"};
    if (summary->unreachable > 0)
        return (struct finding_advice){"files without a name",
                                       "toystore repair puts them into lost+found"};
    return (struct finding_advice){summary->wrong_links > 0 ? "wrong link counts" : NULL,
                                   "run toystore repair"};
}

void health_of_last_check(const struct core *core, const struct health_sink *sink)
{
    const struct last_check *last = last_check(core);
    struct finding_advice worst = worst_finding(&last->summary);
    bool has_failed = last->failed_s != 0;
    if (worst.finding != NULL)
        health_emit(sink, HEALTH_check_findings, &cluster, "the last check found %s" REMEDY "%s",
                    worst.finding, worst.remedy);
    if (last->summary.unreferenced_chunks > 0)
        health_emit(sink, HEALTH_space_leaked, &cluster,
                    "the last check found %llu MiB in chunks that belong to no file" REMEDY
                    "toystore repair frees them",
                    (unsigned long long)((last->summary.unreferenced_bytes + (1 << 20) - 1) >> 20));
    if (check_is_overdue(core) && view_oldest(core) != view_newest(core))
        health_emit(sink, HEALTH_check_overdue, &cluster,
                    "no check of the store has been completed for two weeks, and automatic checks "
                    "wait for the rebalance" REMEDY_COLON
                    "wait for its end, or run toystore check");
    else if (check_is_overdue(core))
        health_emit(sink, HEALTH_check_overdue, &cluster,
                    "no check of the store has been completed for two weeks%s%s" REMEDY_COLON
                    "%srun toystore check",
                    has_failed ? ": " : "", has_failed ? last->problem : "",
                    has_failed ? "then " : "");
}
