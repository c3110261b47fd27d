/* orphan_sweep_for_repair: see orphan_sweep_for_repair.h. The first pass frees the orphans of
 * fenced writers, and fences the writers that no member knows. A further pass frees their chunks,
 * and those of files that had just changed; it visits only the files of which the first has kept
 * something. Before each pass, the records of the lately retired sessions are read, to tell the
 * processes that have ended from the mounts that may return.
 *
 * A pass over all files stores its position, and continues there after a restart or an outage. The
 * position only says where to go on: each chunk is judged when the pass reaches it. */
#include "core/sweep/orphan_sweep_for_repair.h"

#include "core/members/protocol_version.h"
#include "core/retire/retire.h"
#include "core/retire/retire_priv.h"
#include "core/sweep/session_grace_period.h"
#include "core/sweep/orphan_sweep_saved_state.h"
#include "core/sweep/orphan_sweep_pass.h"
#include "core/view/view.h"
#include "wire/reports.h"

enum {
    REPAIR_PASSES_MAX = 3,
    COMPARE_WAIT_MS = 45000 /* a comparison can time out once, and be repeated */
};

/* The position of a pass that has ended, from which only the kept files are left to visit. */
#define POSITION_AT_END KEY_PAGES "g"

static void set_state(struct core *core, enum sweep_repair_state state, unsigned pause_ms)
{
    struct sweep_repair *repair = &core->retire->sweep.repair;
    repair->state = state;
    repair->is_unfinished = state != REPAIR_DONE;
    repair->not_before_us = core->now_us + pause_ms * UINT64_C(1000);
}

/* A node that has left, or waits to be added, owns no chunk. */
static bool is_in_layouts(const struct core *core)
{
    return view_newest(core) != NULL &&
           (layout_find(view_oldest(core), core->id) || layout_find(view_newest(core), core->id));
}

static void want_passes(struct core *core)
{
    core->retire->sweep.repair.passes = 0;
    set_state(core, is_in_layouts(core) ? REPAIR_WANTED : REPAIR_DONE, 0);
}

void sweep_repair_request(struct core *core)
{
    if (!protocol_allows(core, PROTOCOL_IN_USE))
        return;
    sweep_set_repair_progress(&core->retire->sweep, NULL);
    want_passes(core);
}

void sweep_repair_continue(struct core *core)
{
    const struct sweep_repair *repair = &core->retire->sweep.repair;
    if (repair->state == REPAIR_RUNNING || repair->state == REPAIR_DONE)
        return;
    if (repair->progress.position != NULL)
        want_passes(core);
    else
        retire_sweep_again(core);
}

void sweep_repair_store(struct core *core)
{
    sweep_commit(core, &(struct batch){0}, sweep_is_resumable(core));
}

bool sweep_repair_is_running(const struct core *core)
{
    return core->retire->sweep.repair.state == REPAIR_RUNNING;
}

struct open_round sweep_repair_round(const struct core *core)
{
    return core->retire->sweep.repair.round;
}

void sweep_repair_set_round(struct core *core, struct open_round round)
{
    core->retire->sweep.repair.round = round;
    sweep_repair_store(core);
}

bool sweep_repair_has_ended(const struct core *core, const struct session *session)
{
    return map_get(&core->retire->sweep.repair.ended, slice_of(session->bytes, SESSION_SIZE));
}

static void repair_on_session_read(struct core *core, uint64_t index,
                                   const struct toystore_result *result)
{
    struct retire *retire = core->retire;
    if (grace_has_ended(result))
        map_put(&retire->sweep.repair.ended, slice_of(retire->list[index].bytes, SESSION_SIZE),
                retire);
    retire->sweep.reads_session = false;
    retire_wake(core);
}

/* Returns false if there is no session left to read. */
static bool read_next_session(struct core *core)
{
    struct retire *retire = core->retire;
    struct sweep_repair *repair = &retire->sweep.repair;
    repair->examined = max_size(repair->examined, retire->sweep.upto);
    if (repair->examined >= retire->count)
        return false;
    size_t index = repair->examined++;
    retire->sweep.reads_session = true;
    grace_read_session(core, &retire->list[index], repair_on_session_read, index);
    return true;
}

/* This replica may lack chunks until it has compared. Any progress restarts the wait. */
static bool waits_for_comparisons(struct core *core)
{
    struct sweep_repair *repair = &core->retire->sweep.repair;
    uint32_t uncompared = repair->passes == 0 ? core->hooks->uncompared(core) : 0;
    if (uncompared < repair->uncompared)
        set_state(core, REPAIR_WANTED, 0);
    repair->uncompared = uncompared;
    return uncompared > 0 &&
           core->now_us - repair->not_before_us < COMPARE_WAIT_MS * UINT64_C(1000);
}

bool sweep_repair_step(struct core *core, bool can_run)
{
    struct retire *retire = core->retire;
    struct sweep_repair *repair = &retire->sweep.repair;
    if (repair->state != REPAIR_WANTED || core->now_us < repair->not_before_us)
        return false;
    if (can_run)
        repair->could_run_us = core->now_us;
    if (can_run && waits_for_comparisons(core))
        return false;
    bool is_fencing = retire->due_count > 0 || retire_complete(core) < retire->count;
    bool has_waited = core->now_us - repair->not_before_us >= REPAIR_WAIT_MS * UINT64_C(1000);
    if (has_waited && core->now_us - repair->could_run_us >= REPAIR_WAIT_MS * UINT64_C(1000))
        set_state(core, REPAIR_BLOCKED, 0);
    if (!can_run || (is_fencing && !has_waited) || read_next_session(core))
        return false;
    set_state(core, REPAIR_RUNNING, 0);
    return true;
}

void sweep_repair_on_pass(struct core *core, bool complete)
{
    struct sweep *sweep = &core->retire->sweep;
    struct sweep_repair *repair = &sweep->repair;
    if (repair->state != REPAIR_RUNNING)
        return; /* it was requested anew */
    const uint64_t *kept = sweep->kept;
    memcpy(repair->kept, kept, sizeof repair->kept);
    repair->examined = 0;
    bool can_do_more =
        !complete || kept[KEPT_UNTIL_FENCED] + kept[KEPT_RECENT] + kept[KEPT_UNKNOWN];
    bool repeats = can_do_more && ++repair->passes < REPAIR_PASSES_MAX;
    if (complete ? repeats && sweep->kept_files.is_incomplete : sweep_is_recovering(core))
        sweep_set_repair_progress(sweep, NULL);
    else if (complete)
        sweep_set_repair_progress(sweep, blob_copy(slice_str(POSITION_AT_END)));
    if (repeats)
        set_state(core, REPAIR_WANTED,
                  kept[KEPT_RECENT] + kept[KEPT_UNKNOWN] ? SWEEP_RECENT_MS : 0);
    else
        set_state(core, complete ? REPAIR_DONE : REPAIR_BLOCKED, 0);
}

void sweep_repair_report(struct core *core, uint64_t other_pages, struct arena *arena,
                         struct repair_report *ret)
{
    static const char *const words[] = {[REPAIR_NONE] = "unsupported",
                                        [REPAIR_WANTED] = "running",
                                        [REPAIR_RUNNING] = "running",
                                        [REPAIR_BLOCKED] = "blocked",
                                        [REPAIR_DONE] = "done"};
    const struct sweep *sweep = &core->retire->sweep;
    const uint64_t *kept = sweep->repair.kept;
    ret->sweep = known_text(words[sweep->repair.state]);
    ret->sweep_read =
        known_u64(sweep->keys_read + sweep->files_read + sweep->pages_read + other_pages);
    ret->chunks_swept = known_u64(sweep->deleted);
    ret->chunks_in_grace = known_u64(kept[KEPT_FOR_RETURN]);
    ret->chunks_undecided = known_u64(kept[KEPT_UNKNOWN] + kept[KEPT_UNTIL_FENCED]);
    char *key = arena_alloc(arena, PART_KEY_SIZE_MAX);
    if (kept[KEPT_UNKNOWN] + kept[KEPT_UNTIL_FENCED] > 0)
        ret->undecided_record =
            known_text(key_part(key, KEY_FILES, &sweep->repair.undecided, NULL).data);
    ret->grace_seconds = known_u64(grace_max_us(core) / 1000000);
}
