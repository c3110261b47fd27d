/* report: members, ring, status, metrics and locate KEY, from local memory: they work when the
 * cluster does not. */
#include "core/report/report.h"
#include "core/ask/ask.h"
#include "core/check/check.h"
#include "core/collect/collect.h"
#include "core/coord/lead.h"
#include "core/history/history.h"
#include "core/lease/grant.h"
#include "core/lease/key_cache.h"
#include "core/losses/losses.h"
#include "core/version/negotiate.h"
#include "core/members/progress.h"
#include "core/move/move.h"
#include "core/repair/body_status.h"
#include "core/repair/entropy.h"
#include "core/replica/grave.h"
#include "core/replica/hint.h"
#include "core/replica/retained.h"
#include "core/replica/tree.h"
#include "core/report/corrupt_files.h"
#include "core/report/gap_log.h"
#include "core/report/lost_data.h"
#include "core/report/member_versions.h"
#include "core/report/paths.h"
#include "core/report/report_cluster.h"
#include "core/report/report_top.h"
#include "core/report/workload.h"
#include "core/state/load.h"
#include "core/delegate/delegate.h"
#include "core/report/health.h"
#include "core/retire/retire.h"
#include "core/view/view.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/json.h"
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

void report_cluster(struct json *json, const char *name, const uint8_t *id)
{
    char text[2 * CLUSTER_ID_SIZE + 1];
    for (size_t i = 0; i < CLUSTER_ID_SIZE; i++)
        snprintf(text + 2 * i, 3, "%02x", id[i]);
    json_text(json, name, text);
}

/* ---- members ---- */

/* 0 bytes: it has none, or has not said. */
static void put_disk(struct json *json, const struct condition *condition)
{
    json_u64(json, "disk_bytes", condition->disk_size);
    json_u64(json, "disk_free_bytes", condition->disk_free);
}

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

void report_members(const struct core *core, struct json *json,
                    const struct member_versions *versions)
{
    const struct layout *newest = view_newest(core);
    bool shows_roles = knows_a_witness(core);
    json_open(json, NULL, '[');
    for (size_t i = 0; i < members_count(core); i++) {
        const struct member *member = members_at(core, i);
        json_open(json, NULL, '{');
        json_text(json, "name", member->name);
        json_hex64(json, "id", member->id);
        json_text(json, "state", state_word(member->state));
        json_bool(json, "storing", member->storing);
        json_text(json, "host", member->rpc.host);
        json_u64(json, "rpc_port", member->rpc.port);
        json_u64(json, "gossip_port", member->gossip.port);
        json_text(json, "zone", member->zone);
        json_u64(json, "weight", member->weight);
        json_u64(json, "layout", member->layout_newest);
        json_u64(json, "incarnation", member->incarnation);
        json_i64(json, "clock_ahead_ms", swim_clock_ahead_us(core, i) / 1000);
        put_disk(json, members_condition(core, member->id));
        json_bool(json, "in_ring", newest != NULL && layout_find(newest, member->id) != NULL);
        if (shows_roles)
            json_text(json, "role", role_of(core, member));
        const char *version = versions != NULL ? member_versions_find(versions, member->id) : NULL;
        if (version != NULL)
            json_text(json, "version", version);
        else if (versions != NULL)
            json_null(json, "version");
        json_close(json, '}');
    }
    json_close(json, ']');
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
static void put_clocks(const struct core *core, struct json *json)
{
    json_open(json, "clocks_ahead", '[');
    for (size_t i = 1; i < members_count(core); i++)
        if (swim_clock_wrong(core, i) && members_alive(core, members_at(core, i)->id))
            json_text(json, NULL, members_at(core, i)->name);
    json_close(json, ']');
}

static int64_t clock_ahead_max(const struct core *core)
{
    int64_t ahead_us = 0;
    for (size_t i = 1; i < members_count(core); i++)
        if (swim_clock_ahead_us(core, i) > ahead_us && members_alive(core, members_at(core, i)->id))
            ahead_us = swim_clock_ahead_us(core, i);
    return ahead_us;
}

static void put_address(struct json *json, const char *name, const struct address *address)
{
    char text[HOST_SIZE_MAX + 10];
    snprintf(text, sizeof text, strchr(address->host, ':') ? "[%s]:%u" : "%s:%u", address->host,
             address->port);
    json_text(json, name, text);
}

static void put_secrets(const struct secret_ids *secrets, struct json *json)
{
    json_open(json, "secrets", '[');
    for (unsigned i = 0; i < secrets->count; i++)
        json_format(json, NULL, "%08x", secrets->ids[i]);
    if (secrets->open)
        json_text(json, NULL, "open");
    json_close(json, ']');
}

static void report_status(struct core *core, struct json *json, const struct survey_result *survey)
{
    const struct layout *oldest = view_oldest(core), *newest = view_newest(core);
    struct partition_counts counts = count_partitions(core);
    char refusal[400];
    json_open(json, NULL, '{');
    json_text(json, "name", core->self.name);
    json_hex64(json, "id", core->id);
    put_address(json, "rpc_address", &core->self.rpc);
    json_text(json, "version", core->config.release);
    json_text(json, "cluster_name", core->config.cluster_name);
    report_cluster(json, "cluster", core->self.cluster);
    json_u64(json, "probe_interval_ms", core->config.probe_interval_ms);
    negotiate_report(core, json);
    history_report(core, json);
    last_check_report(core, json);
    json_bool(json, "ready", core->ready);
    json_bool(json, "storing", core->config.storing);
    json_text(json, "place", core->config.storing ? move_place(core) : "client");
    json_u64(json, "layout", newest ? newest->number : 0);
    json_u64(json, "layout_members", newest ? newest->member_count : 0);
    json_u64(json, "live_layouts", newest ? newest->number - oldest->number + 1 : 0);
    json_bool(json, "moving", newest != oldest);
    json_u64(json, "members_alive", members_alive_count(core));
    json_u64(json, "members", members_count(core));
    report_absent(core, json);
    if (survey != NULL)
        report_tolerance_fields(core, json, survey);
    rpc_refusal(core, refusal, sizeof refusal);
    json_text(json, "refused_by", refusal);
    put_secrets(&core->reports->secrets, json);
    put_clocks(core, json);
    put_disk(json, &core->condition);
    json_u64(json, "partitions_owned", counts.owned);
    json_u64(json, "partitions_held", counts.held);
    json_u64(json, "partitions_unheld", counts.owned - counts.held);
    json_u64(json, "partitions_recovering", counts.mute);
    json_u64(json, "partitions_uncounted", count_uncounted(core));
    json_u64(json, "write_counter", progress_own(core).writes);
    if (newest != NULL && newest->witnessed)
        json_u64(json, "partitions_uncompared", counts.uncompared);
    uint64_t bars_us = core->config.storing ? grants_barred_until(core) : 0;
    json_u64(json, "leases_forgotten_ms",
             bars_us > core->now_us ? (bars_us - core->now_us) / 1000 + 1 : 0);
    json_u64(json, "partitions_led", counts.led);
    json_u64(json, "keys", counts.keys);
    json_u64(json, "coded_chunks", counts.coded_chunks);
    json_u64(json, "requests_served", core->rpc->served);
    json_u64(json, "copies_damaged_now", tree_marked_count(core) + body_status_counts(core).lost);
    json_u64(json, "conflicts_stored", core->replica->conflicts);
    json_u64(json, "hints", hints_count(core, 0));
    hints_report(core, json);
    struct entropy_progress repair;
    entropy_progress(core, &repair);
    json_u64(json, "repair_left", repair.left);
    json_u64(json, "repair_lag_ms", repair.lag_us / 1000);
    json_u64(json, "scrub_permille", repair.permille);
    report_movements(core, json);
    report_disk_fields(core, json);
    collect_report(core, json);
    retire_report(core, json);
    delegate_report(core, json);
    losses_report(core, json);
    lost_data_report(core, json);
    workload_report(core, json);
    health_report(core, json);
    json_close(json, '}');
}

/* ---- metrics ---- */

static void report_metrics(struct core *core, struct json *json)
{
    struct entropy_progress repair;
    entropy_progress(core, &repair);
    const struct rpc *rpc = core->rpc;
    const struct swim *swim = core->swim;
    json_open(json, NULL, '{');
    json_u64(json, "uptime_ms", (core->now_us - swim->started_us) / 1000);
    json_u64(json, "operations", core->sequence);
    json_u64(json, "calls_open", core->calls_open);
    json_u64(json, "rpc_calls", rpc->calls);
    json_u64(json, "rpc_answers", rpc->answers);
    json_u64(json, "rpc_timeouts", rpc->timeouts);
    json_u64(json, "rpc_refused", rpc->refused);
    json_u64(json, "rpc_open", rpc->open_count);
    json_u64(json, "rpc_served", rpc->served);
    json_u64(json, "rpc_serving", rpc->inbound_open);
    json_u64(json, "rpc_p95_us", rpc->p95_us);
    json_u64(json, "connections_in", rpc->inbounds.count);
    json_u64(json, "connections_out", rpc->peers_by_conn.count);
    json_u64(json, "probes", swim->probes);
    json_u64(json, "probes_failed", swim->probes_failed);
    json_u64(json, "suspicions_refuted", swim->refutes);
    json_u64(json, "awareness", swim->awareness);
    json_i64(json, "clock_ahead_ms_max", clock_ahead_max(core) / 1000);
    json_u64(json, "datagrams_in", swim->datagrams_in);
    json_u64(json, "datagrams_out", swim->datagrams_out);
    json_u64(json, "datagrams_bad", swim->datagrams_bad);
    json_u64(json, "hints", hints_count(core, 0));
    json_u64(json, "repair_lag_ms", repair.lag_us / 1000);
    json_u64(json, "scrub_passes", repair.passes);
    json_u64(json, "scrub_read", repair.read);
    json_u64(json, "copies_damaged", core->replica->damaged + body_status_counts(core).corrupt);
    json_u64(json, "copies_mended", core->replica->mended + body_status_counts(core).repaired);
    json_u64(json, "chunks_scrubbed", body_status_report(core)->scrubbed);
    retire_report(core, json);
    key_cache_report(core, json);
    times_report(core, json);
    json_close(json, '}');
}

/* ---- locate ---- */

static void put_place(const struct core *core, struct json *json, node_id id, const char *role)
{
    const struct member *member = members_find(core, id);
    json_open(json, NULL, '{');
    json_text(json, "role", role);
    json_hex64(json, "id", id);
    json_text(json, "name", member ? member->name : "");
    json_text(json, "host", member ? member->rpc.host : "");
    json_u64(json, "rpc_port", member ? member->rpc.port : 0);
    json_text(json, "state", member ? state_word(member->state) : "unknown");
    json_close(json, '}');
}

static void report_locate(struct core *core, struct json *json, struct slice key)
{
    const struct layout *layout = view_newest(core);
    json_open(json, NULL, '{');
    json_bytes(json, "key", key);
    if (layout != NULL) {
        uint32_t partition = view_partition_of(core, key);
        node_id ranked[REPLICAS_MAX];
        struct electorate electorate;
        view_electorate_key(core, key, 0, 0, &electorate);
        json_u64(json, "partition", partition);
        json_u64(json, "layout", layout->number);
        json_open(json, "replicas", '[');
        for (unsigned i = 0; i < electorate.member_count; i++)
            put_place(core, json, electorate.members[i],
                      electorate.witnesses >> i & 1 ? "witness" : "owner");
        size_t count = layout_rank_storing(layout, partition, ranked, REPLICAS_MAX);
        for (size_t i = 0; i < count; i++)
            if (electorate_index(&electorate, ranked[i]) < 0)
                put_place(core, json, ranked[i], "fallback");
        json_close(json, ']');
    }
    json_close(json, '}');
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

bool report_make(struct core *core, struct slice what, struct slice argument, struct buf *out)
{
    struct json json = {.out = out};
    if (!core->started)
        return false;
    if (slice_equal(what, slice_str("members")))
        report_members(core, &json, NULL);
    else if (slice_equal(what, slice_str("version")))
        json_text(&json, NULL, core->config.release);
    else if (slice_equal(what, slice_str("ring")))
        report_ring(core, &json);
    else if (slice_equal(what, slice_str("status")))
        report_status(core, &json, NULL);
    else if (slice_equal(what, slice_str("metrics")))
        report_metrics(core, &json);
    else if (slice_equal(what, slice_str("load")) && counts_load(core))
        load_report(core, &json);
    else if (slice_equal(what, slice_str("disks")))
        report_disks(core, &json);
    else if (slice_equal(what, slice_str("moments")))
        history_moments(core, &json);
    else if (slice_equal(what, slice_str("locate")))
        report_locate(core, &json, argument);
    else if (slice_equal(what, slice_str("locks")) && core->reports->locks != NULL)
        core->reports->locks(core->reports->locks_arg, argument, out);
    else
        return false;
    buf_append(out, "\n", 1);
    return true;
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
    struct buf out = {0};
    if (result == NULL) {
        reply(core, origin, slice_str("status"), slice_of(NULL, 0));
        return;
    }
    report_status(core, &(struct json){.out = &out}, result);
    buf_append(&out, "\n", 1);
    RPC_REPLY(core, origin, report_reply, {.status = TOYSTORE_OK, .json = buf_slice(&out)});
    buf_free(&out);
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
