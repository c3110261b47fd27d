/* entropy_round: a round that a person asks for (`toystore repair`): every partition is compared
 * with every other owner, and every own copy is read again; then how far it is. Enters from
 * dispatch.c and report.c; leaves to entropy.c, entropy_scrub.c and back to who asked.
 *
 * On a node with many keys, a round stays *open* until a command has reported its result. The next
 * command joins an open round, so that an interrupted repair keeps its scrubs and its sweep. */
#include "core/repair/chunk_damage_status.h"
#include "core/repair/chunk_reference_search.h"
#include "core/repair/entropy_priv.h"
#include "core/repair/chunk_refetch.h"
#include "core/replica/replica_priv.h"
#include "core/replica/tree.h"
#include "core/retire/retire.h"
#include "core/state/chunk_body_store.h"
#include "core/sweep/orphan_sweep_for_repair.h"
#include "core/view/view.h"
#include "rules/key.h"
#include "wire/reports.h"

static void begin_comparing(struct core *core)
{
    trees_verify(core);
    entropy_ask_all(core);
    entropy_pump(core);
    core->entropy->round_fetch_passes = filler_status(core).passes;
    filler_retry(core);
}

/* The commit of scrub_begin() also makes the other requests durable. */
static void begin(struct core *core)
{
    core_log(core, LOG_INFO, "starting a round of repair, as requested");
    begin_comparing(core);
    body_scrub(core);
    retire_sweep_again(core);
    sweep_repair_store(core);
    scrub_begin(core);
}

/* The scrubs go on by themselves, also after a restart. */
static void go_on(struct core *core)
{
    begin_comparing(core);
    sweep_repair_continue(core);
}

/* ---- the open round ---- */

/* Returns the corrupt copies that this process has found, less those that it has repaired. */
static uint64_t count_unrepaired(const struct core *core)
{
    struct body_counts bodies = body_status_counts(core);
    return core->replica->damaged + bodies.corrupt - core->replica->mended - bodies.repaired;
}

static bool has_damage(const struct core *core)
{
    return (int64_t)(count_unrepaired(core) - core->entropy->round_unrepaired) > 0;
}

static bool is_working(const struct core *core)
{
    return core->entropy->scrub.asked || body_status_report(core)->scrub_asked ||
           sweep_repair_is_running(core);
}

static void round_close(struct core *core)
{
    core->entropy->has_joined_round = false;
    if (sweep_repair_round(core).times.began_us != 0)
        sweep_repair_set_round(core, (struct open_round){0});
}

static void round_open(struct core *core)
{
    uint64_t keys = 0, now_us = core_cluster_us(core);
    for (uint32_t i = 0; i < view_partition_count(core); i++)
        keys += tree_key_count(core, i);
    round_close(core);
    core->entropy->round_unrepaired = count_unrepaired(core);
    core->entropy->round_tick_us = core->now_us;
    if (keys >= job_keys_min(core->config.check_buffer_size))
        sweep_repair_set_round(core, (struct open_round){.times = {now_us, now_us, 0}});
}

/* Returns false if there is no open round whose work still counts. A command reports only the
 * losses that are found while it runs, so a round that has found one is repeated. */
static bool round_join(struct core *core)
{
    struct open_round round = sweep_repair_round(core);
    if (!job_may_continue(&round.times, core_cluster_us(core)) || has_damage(core))
        return false;
    round.times.active_us = core_cluster_us(core);
    sweep_repair_set_round(core, round);
    core->entropy->has_joined_round = true;
    return true;
}

void round_tick(struct core *core)
{
    struct open_round round = sweep_repair_round(core);
    uint64_t since_us = core->entropy->round_tick_us;
    core->entropy->round_tick_us = core->now_us;
    if (round.times.began_us == 0 || !core->ready ||
        (!is_working(core) && round.has_damage == has_damage(core)))
        return;
    if (since_us != 0 && is_working(core)) /* the process may have been stopped meanwhile */
        round.times.worked_us +=
            min_u64(core->now_us - since_us, 2000ULL * core->config.handoff_interval_ms);
    if (!job_may_continue(&round.times, core_cluster_us(core))) {
        round_close(core);
        return;
    }
    round.times.active_us = core_cluster_us(core);
    round.has_damage = has_damage(core);
    sweep_repair_set_round(core, round);
}

/* ---- progress ---- */

/* What a partition waits for that is not compared yet. */
static void count_waiting(struct core *core, uint32_t number, const struct electorate *electorate,
                          struct entropy_progress *ret)
{
    uint32_t peers = core->entropy->partitions[number].asked;
    bool there = false, speaks = false;
    for (unsigned i = 0; i < electorate->member_count; i++) {
        if ((peers >> i & 1) == 0)
            continue;
        there = there || rpc_reachable(core, electorate->members[i]);
        speaks = speaks || view_reachable(core, number, electorate->members[i]);
    }
    ret->left++;
    ret->absent += !there;
    ret->recovering += there && (!speaks || !view_holds(core, number));
}

void entropy_progress(struct core *core, struct entropy_progress *ret)
{
    struct entropy *entropy = core->entropy;
    const struct scrub *scrub = &entropy->scrub;
    *ret = (struct entropy_progress){.reading = scrub->asked,
                                     .permille = scrub_permille(scrub),
                                     .read = scrub->keys_read,
                                     .passes = scrub->passes};
    for (uint32_t i = 0; i < entropy->partition_count; i++) {
        const struct entropy_partition *partition = &entropy->partitions[i];
        struct electorate electorate;
        if (!entropy_shares(core, i, &electorate))
            continue;
        bool compares = entropy_compares(core, i, &electorate);
        ret->partitions += compares || partition->asked != 0;
        if (compares)
            ret->lag_us = max_u64(ret->lag_us, core->now_us - partition->compared_us);
        if (partition->asked != 0)
            count_waiting(core, i, &electorate, ret);
    }
}

uint32_t entropy_round_uncompared(struct core *core)
{
    struct entropy_progress progress;
    entropy_progress(core, &progress);
    return progress.left - progress.absent - progress.recovering;
}

/* The slowest disk decides when the scrub ends. */
static unsigned body_scrub_permille(const struct body_report *report)
{
    unsigned least = 1000;
    for (size_t i = 0; report->scrub_asked && i < report->disk_count; i++)
        if (report->disks[i].bodies > 0 && report->disks[i].scrub_permille > 0)
            least = (unsigned)min_u64(least, report->disks[i].scrub_permille);
    return report->scrub_asked && least == 1000 ? 0 : least;
}

/* A repair waits for the filler's running pass and the next, which may search large files for their
 * missing chunks. Later passes repeat that search, and must not hide that the repair is stuck. */
static uint64_t filler_pages_read(const struct core *core)
{
    bool is_awaited = filler_status(core).passes - core->entropy->round_fetch_passes < 2;
    return is_awaited ? chunk_use_pages_read(core, SEARCH_OF_ORPHANS) : 0;
}

/* `outdated`: the last report of the body store may be from before its scrub began. */
static void reply(struct core *core, const struct rpc_origin *origin, bool outdated)
{
    const struct body_report *report = body_status_report(core);
    struct body_counts bodies = body_status_counts(core);
    struct entropy_progress progress;
    entropy_progress(core, &progress);
    struct buf out = {0};
    struct arena arena = {0};
    struct repair_report repair = {0};
    repair.name = core->self.name;
    repair.partitions = progress.partitions;
    repair.left = progress.left;
    repair.absent = progress.absent;
    repair.recovering = known_u64(progress.recovering);
    repair.reading = progress.reading || report->scrub_asked || outdated ||
                     recount_is_running(core, RECOUNT_TREES);
    repair.read_permille =
        min_u64(report->scrub_asked && !progress.reading ? 1000 : progress.permille,
                body_scrub_permille(report));
    char process[OP_TEXT_SIZE + 1]; /* the counters are this process's */
    op_text(process, &(struct op_id){.sequence = core->self.nonces[0]});
    repair.process = known_text(process + 2 * SESSION_SIZE);
    repair.read = progress.read;
    repair.chunks_scrubbed = known_u64(report->scrubbed);
    repair.damaged = core->replica->damaged + bodies.corrupt + report->adopted;
    repair.mended = core->replica->mended + bodies.repaired + report->adopted;
    repair.damaged_now = known_u64(tree_marked_count(core) + bodies.lost);
    repair.chunks_missing = known_u64(bodies.missing);
    repair.chunks_to_fetch = known_u64(bodies.to_fetch);
    repair.chunks_blocked = known_u64(bodies.blocked);
    repair.fetch_passes = known_u64(filler_status(core).passes);
    uint64_t now_us = core_cluster_us(core), began_us = sweep_repair_round(core).times.began_us;
    if (core->entropy->has_joined_round)
        repair.continued_seconds = known_u64((now_us - min_u64(began_us, now_us)) / 1000000);
    sweep_repair_report(core, filler_pages_read(core), &arena, &repair);
    REPORT_ENCODE(repair_report, &out, &repair);
    arena_free(&arena);
    RPC_REPLY(core, origin, report_reply, {.status = TOYSTORE_OK, .json = buf_slice(&out)});
    buf_free(&out);
}

/* The first reply has the counters from before the round, which the caller subtracts. */
static void begin_on_measured(struct core *core, const struct rpc_origin *origin,
                              const struct core_event *event)
{
    (void)event;
    round_close(core);
    begin(core);
    reply(core, origin, true);
}

static void anew_on_measured(struct core *core, const struct rpc_origin *origin,
                             const struct core_event *event)
{
    (void)event;
    round_open(core);
    begin(core);
    reply(core, origin, true);
}

static void join_on_measured(struct core *core, const struct rpc_origin *origin,
                             const struct core_event *event)
{
    if (!round_join(core)) {
        anew_on_measured(core, origin, event);
        return;
    }
    core_log(core, LOG_INFO, "continuing an interrupted round of repair, as requested");
    go_on(core);
    reply(core, origin, true);
}

static void close_on_measured(struct core *core, const struct rpc_origin *origin,
                              const struct core_event *event)
{
    (void)event;
    if (!is_working(core)) /* else the command has lost this node */
        round_close(core);
    reply(core, origin, true);
}

static void continue_on_measured(struct core *core, const struct rpc_origin *origin,
                                 const struct core_event *event)
{
    (void)event;
    go_on(core);
    reply(core, origin, true);
}

static void progress_on_measured(struct core *core, const struct rpc_origin *origin,
                                 const struct core_event *event)
{
    reply(core, origin, event == NULL && body_status_can_measure(core));
}

void entropy_round_handle(struct core *core, const struct rpc_request *request)
{
    struct round_request round;
    struct continue_round_request longer;
    struct lasting_round_request lasting;
    static body_status_reply_fn *const actions[] = {[ROUND_JOIN] = join_on_measured,
                                                    [ROUND_ANEW] = anew_on_measured,
                                                    [ROUND_CLOSE] = close_on_measured};
    if (lasting_round_request_decode(request->params, &lasting) &&
        lasting.action < ARRAY_COUNT(actions))
        body_status_refresh(core, &request->origin, actions[lasting.action]);
    else if (continue_round_request_decode(request->params, &longer) && longer.continues)
        body_status_refresh(core, &request->origin, continue_on_measured);
    else if (round_request_decode(request->params, &round))
        body_status_refresh(core, &request->origin,
                            round.begin ? begin_on_measured : progress_on_measured);
    else
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Round");
}
