/* report_fault_tolerance: the report "status" with the argument "tolerance", which also says how
 * many more nodes the data can lose. Unlike the rest of that report, this needs a survey of the
 * other nodes. If none can be made, the fields are left out. */
#include "core/report/report.h"

#include "core/move/fault_tolerance_survey.h"
#include "core/view/view.h"

/* Bodies that a replica has yet to fetch are on some other node. Reads find them there, unless a
 * node is missing or a fetch has already failed. */
static const char *describe_reads(const struct survey_result *result, bool is_witnessed)
{
    bool has_trouble = result->down.node != 0 || result->silent.node != 0 ||
                       result->stuck.node != 0 || result->older.node != 0;
    if (result->at_best.unreadable > 0 || (is_witnessed && result->now.unreadable > 0))
        return "no_quorum";
    if (result->at_best.undecodable > 0)
        return "too_few_shards";
    bool is_certain = tolerance_keeps_all(&result->now) || !has_trouble;
    return is_certain && result->now.unreadable == 0 ? "ok" : "uncertain";
}

void report_tolerance_fields(const struct core *core, struct survey_info *ret,
                             const struct survey_result *result)
{
    const struct tolerance *now = &result->now;
    ret->can_lose_replicated = known_u64((unsigned)(now->replicated > 0 ? now->replicated : 0));
    if (view_oldest(core)->stripe != 0)
        ret->can_lose_coded = known_u64((unsigned)(now->coded > 0 ? now->coded : 0));
    ret->can_lose_writable = known_u64((unsigned)(now->writable > 0 ? now->writable : 0));
    if (!tolerance_keeps_all(&result->at_best))
        ret->needs_absent_nodes = known_bool(true);
    bool is_witnessed = view_newest(core)->witnessed && result->other_view.node == 0;
    ret->reads = known_text(describe_reads(result, is_witnessed));
}

static void tolerance_on_surveyed(struct core *core, uint64_t handle,
                                  const struct survey_result *result)
{
    struct rpc_origin origin = *(struct rpc_origin *)pool_get(&core->reports->surveys, handle);
    pool_delete(&core->reports->surveys, handle);
    report_reply_status(core, &origin, result->other_view.node == core->id ? NULL : result);
}

void report_tolerance(struct core *core, const struct rpc_origin *origin)
{
    pool_handle handle;
    struct rpc_origin *waiting = core->started ? pool_new(&core->reports->surveys, &handle) : NULL;
    if (waiting != NULL) {
        *waiting = *origin;
        if (survey_start(core, SURVEY_QUICK, 0, tolerance_on_surveyed, handle))
            return;
        pool_delete(&core->reports->surveys, handle);
    }
    report_reply_status(core, origin, NULL);
}
