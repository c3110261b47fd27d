/* report: members, ring, status, metrics and locate KEY, from local memory: they work when the
 * cluster does not. */
#include "core/report/report.h"
#include "core/ask/ask.h"
#include "core/check/check.h"
#include "core/collect/collect.h"
#include "core/coord/lead.h"
#include "core/history/cluster_snapshots.h"
#include "core/lease/key_lease_grant.h"
#include "core/lease/key_cache.h"
#include "core/losses/losses.h"
#include "core/version/negotiate.h"
#include "core/members/rollback_detection.h"
#include "core/move/move.h"
#include "core/repair/chunk_damage_status.h"
#include "core/repair/entropy.h"
#include "core/replica/grave.h"
#include "core/replica/hint.h"
#include "core/replica/snapshot_only_data.h"
#include "core/replica/tree.h"
#include "core/report/corrupt_files.h"
#include "core/report/snapshot_loss_log.h"
#include "core/report/lost_data.h"
#include "core/report/member_versions.h"
#include "core/report/key_to_path.h"
#include "core/report/report_cluster.h"
#include "core/report/report_top.h"
#include "core/report/background_work_status.h"
#include "core/state/request_load_counters.h"
#include "core/delegate/directory_delegation.h"
#include "core/quota/counter.h"
#include "core/report/health.h"
#include "core/retire/retire.h"
#include "core/rpc/outdated_clients.h"
#include "core/view/view.h"

#include <stdlib.h>

#include "base/name_quoting.h"
#include "core/replica/replica_priv.h"
#include "core/rpc/rpc_priv.h"
#include "core/swim/swim_priv.h"
#include "rules/key.h"

enum { REPORTS_MAX = 64 }; /* of each kind that asks others */

struct reports *reports_new(void)
{
    struct reports *reports = base_alloc(sizeof *reports);
    reports->damage = corrupt_files_new();
    reports->paths = path_searches_new();
    reports->lost = lost_data_new();
    reports->gaps = gap_log_new();
    reports->troubles = health_checks_new();
    reports->workload = workload_new();
    pool_init(&reports->stats, report_stat_size, REPORTS_MAX);
    pool_init(&reports->plans, report_plan_size, REPORTS_MAX);
    pool_init(&reports->samples, report_sample_size, REPORTS_MAX);
    pool_init(&reports->drains, sizeof(struct rpc_origin), REPORTS_MAX);
    pool_init(&reports->surveys, sizeof(struct rpc_origin), REPORTS_MAX);
    report_cluster_init(&reports->collections);
    member_versions_init(&reports->version_queries);
    report_top_init(&reports->tops);
    return reports;
}

static void clear(struct pool *pool, void (*clear_one)(void *object))
{
    for (size_t i = 0; i < pool->capacity; i++)
        clear_one(pool->objects[i]);
    pool_free(pool);
}

void reports_free(struct reports *reports)
{
    path_searches_free(reports->paths);
    lost_data_free(reports->lost);
    lost_sharing_clear(&reports->sharing);
    gap_log_free(reports->gaps);
    corrupt_files_free(reports->damage);
    health_checks_free(reports->troubles);
    free(reports->workload);
    clear(&reports->stats, report_stat_clear);
    clear(&reports->plans, report_plan_clear);
    clear(&reports->samples, report_sample_clear);
    clear(&reports->collections, report_cluster_clear);
    clear(&reports->version_queries, member_versions_clear);
    pool_free(&reports->drains);
    pool_free(&reports->surveys);
    pool_free(&reports->tops);
    free(reports);
}

static const char *state_word(enum toystore_member_state state)
{
    static const char *const words[] = {"alive", "suspect", "dead", "left"};
    return words[state];
}

const char *report_cluster_id(struct arena *arena, const uint8_t *id)
{
    return report_copy(arena, quote_hex(slice_of(id, CLUSTER_ID_SIZE)));
}

/* ---- members ---- */

const char *report_role(const struct layout *layout, const struct layout_member *member)
{
    return !member->witness ? "data" : layout_is_standby(layout, member) ? "standby" : "witness";
}

static const char *role_of(const struct core *core, const struct member *member)
{
    const struct layout *newest = view_newest(core);
    const struct layout_member *placed = newest != NULL ? layout_find(newest, member->id) : NULL;
    if (placed != NULL)
        return report_role(newest, placed);
    return member->witness ? "witness" : member->storing ? "data" : "client";
}

static bool knows_a_witness(const struct core *core)
{
    for (size_t i = 0; i < members_count(core); i++)
        if (view_is_witness(core, members_at(core, i)->id))
            return true;
    return false;
}

void report_members(const struct core *core, struct arena *arena, struct member_info_list *ret)
{
    const struct layout *newest = view_newest(core);
    bool shows_roles = knows_a_witness(core);
    for (size_t i = 0; i < members_count(core); i++) {
        const struct member *member = members_at(core, i);
        struct member_info *info = REPORT_APPEND(arena, ret);
        info->name = report_copy(arena, member->name);
        info->id = report_id(arena, member->id);
        info->state = state_word(member->state);
        info->storing = member->storing;
        info->host = report_copy(arena, member->rpc.host);
        info->rpc_port = member->rpc.port;
        info->gossip_port = member->gossip.port;
        info->zone = report_copy(arena, member->zone);
        info->weight = member->weight;
        info->layout = member->layout_newest;
        info->incarnation = member->incarnation;
        info->clock_ahead_ms = swim_clock_ahead_us(core, i) / 1000;
        info->disk_bytes = known_u64(members_condition(core, member->id)->disk_size);
        info->disk_free_bytes = known_u64(members_condition(core, member->id)->disk_free);
        info->in_ring = known_bool(newest != NULL && layout_find(newest, member->id) != NULL);
        if (shows_roles)
            info->role = known_text(role_of(core, member));
    }
}

/* ---- status ---- */

struct partition_counts {
    size_t owned, held, mute, led, uncompared;
    uint64_t keys, coded_chunks;
};

static uint64_t count_live_keys(struct core *core, uint32_t partition)
{
    struct grave_counts graves = grave_counts(core, partition);
    uint64_t keys = tree_key_count(core, partition);
    return keys - min_u64(keys, (uint64_t)graves.old + graves.fresh);
}

/* The other indexes are not counted by partition, so they count as one. */
static uint64_t count_uncounted(const struct core *core)
{
    uint64_t count = 0;
    for (uint32_t p = 0; p < view_partition_count(core); p++)
        count += !tree_is_known(core, p);
    return max_u64(count, trees_unknown_count(core) > 0 || !graves_are_counted(core) ||
                              !retained_is_counted(core));
}

static struct partition_counts count_partitions(struct core *core)
{
    struct partition_counts counts = {0};
    struct ballot ballot;
    for (uint32_t p = 0; core->config.storing && p < view_partition_count(core); p++) {
        const struct partition *partition = view_partition(core, p);
        counts.keys += tree_key_count(core, p);
        if (p >= view_ring_size(core))
            counts.coded_chunks += count_live_keys(core, p);
        if (!view_owner(core, p, core->id))
            continue;
        counts.owned++;
        counts.held += view_holds(core, p);
        counts.mute += partition->mute;
        counts.uncompared += view_newest(core)->witnessed && entropy_behind(core, p);
        counts.led += lead_leads(core, p, &ballot);
    }
    return counts;
}

/* Members whose wall clocks are far ahead of this node's. */
static void put_clocks(const struct core *core, struct arena *arena, struct status_report *status)
{
    for (size_t i = 1; i < members_count(core); i++)
        if (swim_clock_wrong(core, i) && members_alive(core, members_at(core, i)->id))
            *REPORT_APPEND(arena, &status->clocks_ahead) = members_at(core, i)->name;
}

static int64_t clock_ahead_max(const struct core *core)
{
    int64_t ahead_us = 0;
    for (size_t i = 1; i < members_count(core); i++)
        if (swim_clock_ahead_us(core, i) > ahead_us && members_alive(core, members_at(core, i)->id))
            ahead_us = swim_clock_ahead_us(core, i);
    return ahead_us;
}

static void put_secrets(const struct secret_ids *secrets, struct arena *arena,
                        struct status_report *status)
{
    status->secrets.is_known = true;
    for (unsigned i = 0; i < secrets->count; i++)
        text_list_add(arena, &status->secrets, "%08x", secrets->ids[i]);
    if (secrets->open)
        text_list_add(arena, &status->secrets, "open");
}

static void put_collector(const struct reports *reports, struct arena *arena,
                          struct status_report *status)
{
    uint64_t bytes;
    if (reports->kept_bytes == NULL || !reports->kept_bytes(reports->kept_bytes_arg, &bytes))
        return;
    status->collector = arena_alloc(arena, sizeof *status->collector);
    status->collector->open_bytes_kept = min_u64(bytes, INT64_MAX);
}

static void put_observed(struct core *core, struct arena *arena, struct status_report *status)
{
    struct observed_info *observed = status->observed = arena_alloc(arena, sizeof *observed);
    observed->wall_us = core->wall_us;
    if (load_mount_point(core) != NULL)
        observed->mounted_at = known_bytes(slice_str(load_mount_point(core)));
    for (size_t i = 1; core->config.storing && i < members_count(core); i++) {
        const struct member_entry *entry = core->members->list[i];
        bool was_seen = entry->lost_us != 0;
        uint64_t since_us = was_seen ? entry->lost_us : entry->own.state_since_us;
        if (entry->own.storing && !state_is_alive(entry->own.state))
            *REPORT_APPEND(arena, &observed->outages) = (struct outage_info){
                report_id(arena, entry->own.id), (core->now_us - since_us) / 1000000, was_seen};
    }
    counters_report_full(core, arena, observed);
    outdated_clients_report(core, arena, observed);
}

static void report_status(struct core *core, struct arena *arena, struct status_report *status)
{
    const struct layout *oldest = view_oldest(core), *newest = view_newest(core);
    struct partition_counts counts = count_partitions(core);
    char refusal[400];
    status->name = core->self.name;
    status->id = report_id(arena, core->id);
    status->rpc_address =
        arena_format(arena, strchr(core->self.rpc.host, ':') ? "[%s]:%u" : "%s:%u",
                     core->self.rpc.host, core->self.rpc.port);
    status->version = core->config.release;
    status->cluster_name = core->config.cluster_name;
    status->cluster = report_cluster_id(arena, core->self.cluster);
    status->probe_interval_ms = known_u64(core->config.probe_interval_ms);
    negotiate_report(core, arena, status);
    history_report(core, status);
    last_check_report(core, status);
    status->ready = core->ready;
    status->storing = core->config.storing;
    status->place = core->config.storing ? move_place(core) : "client";
    status->layout = newest ? newest->number : 0;
    status->layout_members = newest ? newest->member_count : 0;
    status->live_layouts = newest ? newest->number - oldest->number + 1 : 0;
    status->moving = newest != oldest;
    status->members_alive = members_alive_count(core);
    status->members = members_count(core);
    report_absent(core, arena, status);
    rpc_refusal(core, refusal, sizeof refusal);
    status->refused_by = known_text(report_copy(arena, refusal));
    put_secrets(&core->reports->secrets, arena, status);
    put_clocks(core, arena, status);
    status->disk_bytes = known_u64(core->condition.disk_size);
    status->disk_free_bytes = known_u64(core->condition.disk_free);
    status->partitions_owned = counts.owned;
    status->partitions_held = counts.held;
    status->partitions_unheld = counts.owned - counts.held;
    status->partitions_recovering = counts.mute;
    status->partitions_uncounted = known_u64(count_uncounted(core));
    status->write_counter = known_u64(progress_own(core).writes);
    if (newest != NULL && newest->witnessed)
        status->partitions_uncompared = known_u64(counts.uncompared);
    uint64_t bars_us = core->config.storing ? grants_barred_until(core) : 0;
    status->leases_forgotten_ms =
        known_u64(bars_us > core->now_us ? (bars_us - core->now_us) / 1000 + 1 : 0);
    status->partitions_led = counts.led;
    status->keys = counts.keys;
    status->coded_chunks = known_u64(counts.coded_chunks);
    status->requests_served = known_u64(core->rpc->served);
    status->copies_damaged_now = known_u64(tree_marked_count(core) + body_status_counts(core).lost);
    status->conflicts_stored = known_u64(core->replica->conflicts);
    status->hints = hints_count(core, 0);
    hints_report(core, arena, status);
    struct entropy_progress repair;
    entropy_progress(core, &repair);
    status->repair_left = repair.left;
    status->repair_lag_ms = repair.lag_us / 1000;
    status->scrub_permille = repair.permille;
    report_movements(core, arena, status);
    report_disk_fields(core, arena, &status->storage);
    collect_report(core, arena, status);
    retire_report(core, &status->retire);
    delegate_report(core, status);
    losses_report(core, status);
    lost_data_report(core, status);
    workload_report(core, arena, status);
    put_collector(core->reports, arena, status);
    put_observed(core, arena, status);
    health_report(core, arena, status);
}

/* ---- metrics ---- */

static void report_metrics(struct core *core, struct arena *arena, struct metrics_report *metrics)
{
    struct entropy_progress repair;
    entropy_progress(core, &repair);
    const struct rpc *rpc = core->rpc;
    const struct swim *swim = core->swim;
    metrics->uptime_ms = (core->now_us - swim->started_us) / 1000;
    metrics->operations = core->sequence;
    metrics->calls_open = core->calls_open;
    metrics->rpc_calls = rpc->calls;
    metrics->rpc_answers = rpc->answers;
    metrics->rpc_timeouts = rpc->timeouts;
    metrics->rpc_refused = rpc->refused;
    metrics->rpc_open = rpc->open_count;
    metrics->rpc_served = rpc->served;
    metrics->rpc_serving = rpc->inbound_open;
    metrics->rpc_p95_us = rpc->p95_us;
    metrics->connections_in = rpc->inbounds.count;
    metrics->connections_out = rpc->peers_by_conn.count;
    metrics->probes = swim->probes;
    metrics->probes_failed = swim->probes_failed;
    metrics->suspicions_refuted = swim->refutes;
    metrics->awareness = swim->awareness;
    metrics->clock_ahead_ms_max = clock_ahead_max(core) / 1000;
    metrics->datagrams_in = swim->datagrams_in;
    metrics->datagrams_out = swim->datagrams_out;
    metrics->datagrams_bad = swim->datagrams_bad;
    metrics->hints = hints_count(core, 0);
    metrics->repair_lag_ms = repair.lag_us / 1000;
    metrics->scrub_passes = repair.passes;
    metrics->scrub_read = repair.read;
    metrics->copies_damaged = core->replica->damaged + body_status_counts(core).corrupt;
    metrics->copies_mended = core->replica->mended + body_status_counts(core).repaired;
    metrics->chunks_scrubbed = known_u64(body_status_report(core)->scrubbed);
    retire_report(core, &metrics->retire);
    key_cache_report(core, metrics);
    times_report(core, arena, metrics);
}

/* ---- locate ---- */

static void put_place(const struct core *core, struct arena *arena, struct locate_report *report,
                      node_id id, const char *role)
{
    const struct member *member = members_find(core, id);
    struct placement_info *place = REPORT_APPEND(arena, &report->replicas);
    place->role = role;
    place->id = report_id(arena, id);
    place->name = member ? member->name : "";
    place->host = member ? member->rpc.host : "";
    place->rpc_port = member ? member->rpc.port : 0;
    place->state = member ? state_word(member->state) : "unknown";
}

static void report_locate(struct core *core, struct arena *arena, struct locate_report *report,
                          struct slice key)
{
    const struct layout *layout = view_newest(core);
    report->key = key;
    if (layout != NULL) {
        uint32_t partition = view_partition_of(core, key);
        node_id ranked[REPLICAS_MAX];
        struct electorate electorate;
        view_electorate_key(core, key, 0, 0, &electorate);
        report->partition = known_u64(partition);
        report->layout = known_u64(layout->number);
        report->replicas.is_known = true;
        for (unsigned i = 0; i < electorate.member_count; i++)
            put_place(core, arena, report, electorate.members[i],
                      electorate.witnesses >> i & 1 ? "witness" : "owner");
        size_t count = layout_rank_storing(layout, partition, ranked, REPLICAS_MAX);
        for (size_t i = 0; i < count; i++)
            if (electorate_index(&electorate, ranked[i]) < 0)
                put_place(core, arena, report, ranked[i], "fallback");
    }
}

/* ---- the doors ---- */

/* A node that is limited to an older protocol version answers like that release. */
static bool counts_load(const struct core *core)
{
    return core->protocol.speaks >= PROTOCOL_COMPLETE_LOG;
}

void report_set_locks(struct core *core,
                      void (*write)(void *arg, struct slice from, struct buf *out), void *arg)
{
    core->reports->locks = write;
    core->reports->locks_arg = arg;
}

void report_set_kept_bytes(struct core *core, bool (*read)(void *arg, uint64_t *ret), void *arg)
{
    core->reports->kept_bytes = read;
    core->reports->kept_bytes_arg = arg;
}

static bool write_report(struct core *core, struct arena *arena, struct slice what,
                         struct slice argument, struct buf *out)
{
    if (slice_equal(what, slice_str("members"))) {
        struct member_info_list members = {0};
        report_members(core, arena, &members);
        REPORT_ENCODE(member_info_list, out, &members);
    } else if (slice_equal(what, slice_str("version"))) {
        REPORT_ENCODE(TEXT, out, &(const char *){core->config.release});
    } else if (slice_equal(what, slice_str("ring"))) {
        struct ring_report ring = {0};
        report_ring(core, arena, &ring);
        REPORT_ENCODE(ring_report, out, &ring);
    } else if (slice_equal(what, slice_str("status"))) {
        struct status_report status = {0};
        report_status(core, arena, &status);
        REPORT_ENCODE(status_report, out, &status);
    } else if (slice_equal(what, slice_str("metrics"))) {
        struct metrics_report metrics = {0};
        report_metrics(core, arena, &metrics);
        REPORT_ENCODE(metrics_report, out, &metrics);
    } else if (slice_equal(what, slice_str("load")) && counts_load(core)) {
        struct load_report load = {0};
        load_report(core, arena, &load);
        REPORT_ENCODE(load_report, out, &load);
    } else if (slice_equal(what, slice_str("disks"))) {
        struct disks_report disks = {.name = core->self.name, .id = report_id(arena, core->id)};
        report_disk_fields(core, arena, &disks.storage);
        REPORT_ENCODE(disks_report, out, &disks);
    } else if (slice_equal(what, slice_str("moments"))) {
        history_moments(core, out);
    } else if (slice_equal(what, slice_str("locate"))) {
        struct locate_report locate = {0};
        report_locate(core, arena, &locate, argument);
        REPORT_ENCODE(locate_report, out, &locate);
    } else if (slice_equal(what, slice_str("locks")) && core->reports->locks != NULL) {
        core->reports->locks(core->reports->locks_arg, argument, out);
    } else {
        return false;
    }
    buf_append(out, "\n", 1);
    return true;
}

bool report_make(struct core *core, struct slice what, struct slice argument, struct buf *out)
{
    struct arena arena = {0};
    bool exists = core->started && write_report(core, &arena, what, argument, out);
    arena_free(&arena);
    return exists;
}

void report_send(const struct report_type *type, struct core *core, const struct rpc_origin *origin,
                 const void *value)
{
    struct buf out = {0};
    report_encode(type, &out, value);
    buf_append(&out, "\n", 1);
    RPC_REPLY(core, origin, report_reply, {.status = TOYSTORE_OK, .json = buf_slice(&out)});
    buf_free(&out);
}

static void reply(struct core *core, const struct rpc_origin *origin, struct slice what,
                  struct slice argument)
{
    struct buf out = {0};
    if (report_make(core, what, argument, &out))
        RPC_REPLY(core, origin, report_reply, {.status = TOYSTORE_OK, .json = buf_slice(&out)});
    else
        rpc_fail(core, origin, TOYSTORE_INVALID, "no such report");
    buf_free(&out);
}

static void status_on_measured(struct core *core, const struct rpc_origin *origin,
                               const struct core_event *event)
{
    if (event != NULL)
        health_on_disk_measured(core, event);
    reply(core, origin, slice_str("status"), slice_of(NULL, 0));
}

void report_reply_status(struct core *core, const struct rpc_origin *origin,
                         const struct survey_result *result)
{
    struct arena arena = {0};
    struct status_report status = {0};
    if (result == NULL) {
        reply(core, origin, slice_str("status"), slice_of(NULL, 0));
        return;
    }
    report_status(core, &arena, &status);
    report_tolerance_fields(core, &status.survey, result);
    REPORT_REPLY(status_report, core, origin, &status);
    arena_free(&arena);
}

static void tolerance_on_measured(struct core *core, const struct rpc_origin *origin,
                                  const struct core_event *event)
{
    if (event != NULL)
        health_on_disk_measured(core, event);
    report_tolerance(core, origin);
}

static void disks_on_measured(struct core *core, const struct rpc_origin *origin,
                              const struct core_event *event)
{
    if (event != NULL)
        health_on_disk_measured(core, event);
    reply(core, origin, slice_str("disks"), slice_of(NULL, 0));
}

void report_reply_disks(struct core *core, const struct rpc_origin *origin)
{
    body_status_refresh(core, origin, disks_on_measured);
}

void report_handle(struct core *core, const struct rpc_request *request)
{
    struct report_request ask;
    char error[160];
    if (!report_request_decode(request->params, &ask)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Report");
        return;
    }
    bool of_key =
        slice_equal(ask.what, slice_str("stat")) || slice_equal(ask.what, slice_str("locate"));
    enum toystore_status status =
        of_key ? key_check(ask.argument, error, sizeof error) : TOYSTORE_OK;
    if (status != TOYSTORE_OK) {
        rpc_fail(core, &request->origin, status, error);
        return;
    }
    if (slice_equal(ask.what, slice_str("stat"))) {
        report_stat(core, request, ask.argument);
        return;
    }
    if (slice_equal(ask.what, slice_str("plan"))) {
        report_plan(core, request, ask.argument);
        return;
    }
    if (slice_equal(ask.what, slice_str("cluster"))) {
        report_cluster_handle(core, &request->origin, ask.argument);
        return;
    }
    if (slice_equal(ask.what, slice_str("members")) &&
        slice_equal(ask.argument, slice_str("versions")) && core->started) {
        member_versions_handle(core, &request->origin);
        return;
    }
    if (slice_equal(ask.what, slice_str("top")) && counts_load(core)) {
        report_top_handle(core, &request->origin);
        return;
    }
    if (slice_equal(ask.what, slice_str("moments")) && core->started) {
        history_handle_report(core, request);
        return;
    }
    bool collects = slice_equal(ask.what, slice_str("collect"));
    if (collects)
        collect_asked(core);
    if (slice_equal(ask.what, slice_str("status")) &&
        slice_equal(ask.argument, slice_str("tolerance")))
        body_status_refresh(core, &request->origin, tolerance_on_measured);
    else if (collects || slice_equal(ask.what, slice_str("status")))
        body_status_refresh(core, &request->origin, status_on_measured);
    else if (slice_equal(ask.what, slice_str("disks")))
        report_reply_disks(core, &request->origin);
    else
        reply(core, &request->origin, ask.what, ask.argument);
}
