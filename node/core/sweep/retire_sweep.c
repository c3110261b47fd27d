/* retire_sweep: decides when a pass (orphan_sweep_pass.c) deletes orphaned chunks and extent pages:
 * those of a retired session that no version of their file refers to.
 *
 * A session is due some time after every member has noted its retirement, so that a client that was
 * only asleep can store its data again. Its mark (enum retire_mark) then says what it needs. One
 * that has ended cleanly starts no pass, and is swept with the next one, or after a month.
 *
 * No pass runs while two layouts are live, because retire_judge.c needs fixed replicas. A new
 * layout has other first replicas, so swept sessions are swept again. */
#include <stdlib.h>

#include "core/members/protocol_version.h"
#include "core/retire/retire.h"
#include "core/retire/retire_priv.h"
#include "core/sweep/session_grace_period.h"
#include "core/sweep/orphan_sweep_file.h"
#include "core/sweep/orphan_sweep_saved_state.h"
#include "core/sweep/orphan_sweep_pass.h"
#include "core/sweep/orphan_sweep_for_repair.h"
#include "core/view/view.h"

void retire_sweep_free(struct retire *retire)
{
    struct sweep *sweep = &retire->sweep;
    retire_judge_free(sweep);
    sweep_file_free(sweep);
    sweep_pass_free(sweep);
    map_free(&sweep->repair.ended);
    blob_unref(&sweep->position);
    file_list_reset(&sweep->kept_files, false);
    sweep_set_repair_progress(sweep, NULL);
}

void retire_sweep_again(struct core *core)
{
    struct retire *retire = core->retire;
    for (size_t i = 0; i < retire->count; i++) {
        if (retire->marks[i] != MARK_SWEPT)
            continue;
        retire->again[i] = true;
        retire->marks[i] = MARK_NOTED;
    }
    retire->sweep.retries = 0;
    retire->sweep.retry_us = 0;
    sweep_repair_request(core);
}

/* Another node may not have finished with a session that this one has swept. That is likely only
 * if this one did so shortly before the rebalance began; the other sessions can wait. */
static void enter_layout(struct core *core)
{
    struct retire *retire = core->retire;
    struct sweep *sweep = &retire->sweep;
    struct batch batch = {0};
    bool again = false, any = false;
    sweep->layout = view_newest(core)->number;
    sweep->retry_us = 0;
    blob_unref(&sweep->position);
    file_list_reset(&sweep->kept_files, true);
    sweep_set_repair_progress(sweep, NULL);
    for (size_t i = 0; i < retire->count; i++) {
        if (retire->marks[i] != MARK_SWEPT)
            continue;
        bool recent =
            retire->swept_us[i] + retire_probes_us(core, SWEEP_AGAIN_PROBES) > sweep->in_layout_us;
        again = again || recent;
        any = true;
        if (recent)
            sweep_mark(core, &batch, i, MARK_SWEEPING);
        else if (protocol_allows(core, PROTOCOL_CLEAN_ENDS))
            sweep_mark(core, &batch, i, MARK_DEFERRED);
    }
    sweep_commit(core, &batch, any && (sweep_is_resumable(core) || !again));
}

/* What it has still to take, or to be told by others, it does not see. */
static bool sees_all(const struct core *core)
{
    if (!sweep_reaches_all(core))
        return false;
    for (uint32_t i = 0; i < view_partition_count(core); i++)
        if (view_owner(core, i, core->id) && (view_mute(core, i) || !view_holds(core, i)))
            return false;
    return true;
}

/* Those that were noted by all for so long that whoever was only asleep has stored anew. They have
 * closed their files too, so a revisit of the kept files is worth its small cost. */
static void age(struct core *core, size_t complete)
{
    struct sweep *sweep = &core->retire->sweep;
    if (sweep->aged_us != 0 && sweep->aged_us <= core->now_us) {
        sweep->upto = sweep->aging;
        sweep->aged_us = 0;
        sweep->retries = 0;
        if (!sweep->kept_files.is_incomplete)
            sweep->retry_us = 0;
    }
    if (sweep->aged_us == 0 && complete > sweep->upto) {
        sweep->aging = complete;
        sweep->aged_us = core->now_us + retire_probes_us(core, SWEEP_PROBES);
    }
}

/* ---- sessions that have ended cleanly ---- */

static void end_on_read(struct core *core, uint64_t index, const struct toystore_result *result)
{
    struct sweep *sweep = &core->retire->sweep;
    struct batch batch = {0};
    sweep->reads_session = false;
    if (session_is_range(&core->retire->list[index])) {
        sweep_mark(core, &batch, index, MARK_SWEPT); /* its sessions have their own marks */
    } else if (grace_end_of(result) == SESSION_CLEAN) {
        sweep_mark(core, &batch, index, MARK_DEFERRED);
        core_log(core, LOG_DEBUG, "a retired session has ended cleanly, and starts no sweep");
    } else {
        sweep->unclean = index + 1;
    }
    sweep_commit(core, &batch, false);
    retire_wake(core);
}

/* Returns true if the session with this index and MARK_NOTED needs a pass, whatever its record says
 * or because of that. */
static bool needs_pass(const struct core *core, size_t index)
{
    const struct retire *retire = core->retire;
    return index + 1 == retire->sweep.unclean || retire->again[index] ||
           !protocol_allows(core, PROTOCOL_CLEAN_ENDS);
}

/* Returns true if a session has been deferred for a month. The time is stored, so that restarts do
 * not prolong it. A time in the future is that of a wrong clock. */
static bool is_deferral_over(struct core *core)
{
    struct sweep *sweep = &core->retire->sweep;
    uint64_t wall_us = core->wall_us > 0 ? (uint64_t)core->wall_us : 1;
    if (sweep_find_mark(core, MARK_DEFERRED) == SIZE_MAX)
        return false;
    if (sweep->deferred_wall_us == 0 || sweep->deferred_wall_us > wall_us) {
        sweep->deferred_wall_us = wall_us;
        sweep_commit(core, &(struct batch){0}, true);
    }
    return wall_us - sweep->deferred_wall_us >= retire_probes_us(core, SWEEP_DEFERRED_PROBES);
}

/* ---- the next pass ---- */

static void begin_if_due(struct core *core)
{
    struct retire *retire = core->retire;
    struct sweep *sweep = &retire->sweep;
    size_t noted = sweep_find_mark(core, MARK_NOTED);
    bool has_unfinished = sweep_find_mark(core, MARK_SWEEPING) != SIZE_MAX;
    bool has_kept = sweep_find_mark(core, MARK_KEPT) != SIZE_MAX;
    bool retries = (has_unfinished || has_kept) && sweep->retry_us <= core->now_us;
    bool is_overdue = is_deferral_over(core);
    if ((noted == SIZE_MAX && !retries && !is_overdue) || !sees_all(core))
        return;
    if (sweep->position != NULL && (has_unfinished || has_kept)) {
        sweep_pass_begin(core, SWEEP_RESUMED);
    } else if (is_overdue || (noted != SIZE_MAX && needs_pass(core, noted)) ||
               (retries && (has_unfinished || sweep->kept_files.is_incomplete))) {
        sweep_pass_begin(core, SWEEP_ALL_FILES);
    } else if (noted != SIZE_MAX) {
        sweep->reads_session = true;
        grace_read_session(core, &retire->list[noted], end_on_read, noted);
    } else {
        sweep_pass_begin(core, SWEEP_KEPT_FILES);
    }
}

void retire_sweep(struct core *core)
{
    struct retire *retire = core->retire;
    struct sweep *sweep = &retire->sweep;
    bool is_moving = view_oldest(core) != view_newest(core);
    if (view_newest(core)->number == sweep->layout)
        sweep->in_layout_us = core->now_us;
    if (sweep->state != PASS_NONE) {
        sweep_pass_check(core);
        return;
    }
    if (sweep->reads_session)
        return;
    if (!core->ready || is_moving) {
        sweep_repair_step(core, false);
        return;
    }
    if (view_newest(core)->number != sweep->layout)
        enter_layout(core);
    size_t complete = retire_complete(core);
    age(core, complete);
    if (sweep->repair.state == REPAIR_NONE && sweep->repair.is_unfinished && sees_all(core))
        sweep_repair_continue(core);
    bool is_wanted = sweep->repair.state == REPAIR_WANTED;
    if (is_wanted && sweep_repair_step(core, complete >= sweep->upto && sees_all(core)))
        sweep_pass_begin(core, sweep->repair.passes > 0 && !sweep->kept_files.is_incomplete
                                   ? SWEEP_REPAIR_KEPT_FILES
                                   : SWEEP_REPAIR);
    else if (!is_wanted && complete >= sweep->upto)
        begin_if_due(core);
}
