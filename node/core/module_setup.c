/* module_setup: creates and frees the modules of a core, and connects the hooks through which a
 * lower module reports events to higher ones. */
#include "core/core.h"

#include "core/dispatch.h"
#include "core/admin_log/admin_log.h"
#include "core/ask/ask.h"
#include "core/check/check.h"
#include "core/collect/collect.h"
#include "core/coord/lead.h"
#include "core/delegate/directory_delegation.h"
#include "core/history/cluster_snapshots.h"
#include "core/lease/dir_change_log.h"
#include "core/lease/directory_change_subscriptions.h"
#include "core/lease/key_lease_grant.h"
#include "core/lease/key_cache.h"
#include "core/lease/dir_cache.h"
#include "core/losses/losses.h"
#include "core/version/negotiate.h"
#include "core/members/members.h"
#include "core/members/rollback_fork_detection.h"
#include "core/members/rollback_detection.h"
#include "core/members/protocol_version.h"
#include "core/move/move.h"
#include "core/quota/counter.h"
#include "core/repair/chunk_damage_status.h"
#include "core/repair/chunk_reference_search.h"
#include "core/repair/chunk_format_conversion.h"
#include "core/repair/entropy.h"
#include "core/repair/chunk_refetch.h"
#include "core/repair/unneeded_missing_chunks.h"
#include "core/repair/directory_usage_serve.h"
#include "core/repair/fault_tolerance_survey_serve.h"
#include "core/replica/grave.h"
#include "core/replica/hint.h"
#include "core/replica/snapshot_audit_progress.h"
#include "core/replica/snapshot_only_data.h"
#include "core/replica/keys_awaiting_consensus.h"
#include "core/replica/sync.h"
#include "core/replica/tree.h"
#include "core/report/merge_discarded_versions.h"
#include "core/merge/merge_tasks.h"
#include "core/report/health.h"
#include "core/report/snapshot_loss_log.h"
#include "core/report/lost_data.h"
#include "core/retire/retire.h"
#include "core/state/request_load_counters.h"
#include "core/state/large_value_computation.h"
#include "core/swim/swim.h"
#include "core/view/holders.h"
#include "core/view/abandoned_history_peers.h"
#include "core/view/view.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- the hooks ---- */

static void on_member(struct core *core, enum toystore_event_type type, const struct member *member)
{
    struct action *action = core_act(core, ACTION_MEMBER);
    action->member_event = type;
    action->member = base_alloc(sizeof *action->member);
    struct member_copy *copy = action->member;
    snprintf(copy->name, sizeof copy->name, "%s", member->name);
    snprintf(copy->host, sizeof copy->host, "%s", member->rpc.host);
    snprintf(copy->zone, sizeof copy->zone, "%s", member->zone);
    copy->member = member_public(member);
    copy->member.name = copy->name;
    copy->member.host = copy->host;
    copy->member.zone = copy->zone;

    rpc_on_member(core, member->id);
    if (!core->started)
        return;
    move_on_member(core, member);
    lead_on_member(core);
    if (member->state == TOYSTORE_ALIVE) {
        hints_on_member(core, member->id);
        filler_on_member(core, member);
    }
}

static void on_session_over(struct core *core, const struct session *session, const char *name,
                            enum session_end end)
{
    retire_due(core, session, name, end);
}

static void on_gone(struct core *core, node_id id)
{
    grants_on_member_removed(core);
    view_on_gone(core, id);
}

static void on_view_changed(struct core *core)
{
    audited_on_view_changed(core);
    grants_view_changed(core);
    swim_view_changed(core);
    lead_view_changed(core);
    move_view_changed(core);
    hints_view_changed(core);
    convert_on_view_changed(core);
    entropy_view_changed(core);
    history_on_view_changed(core);
    admin_log_on_view_changed(core);
}

static void on_damaged(struct core *core, struct slice key)
{
    move_on_damage(core, key);
    health_check_soon(core);
}

static void on_lost(struct core *core, struct slice key)
{
    lost_data_add(core, key);
    health_check_soon(core);
}

static void on_body_wanted(struct core *core, struct slice key)
{
    if (key.size > 0)
        filler_hurry(core, key);
    else
        filler_wake(core);
}

static const struct core_hooks hooks = {
    .request = dispatch_request,
    .member = on_member,
    .returned = entropy_on_member,
    .covers_session = retire_covers,
    .session_over = on_session_over,
    .gone = on_gone,
    .gone_noted = swim_on_gone,
    .fewer = view_on_fewer,
    .greeted = swim_clock_greeted,
    .describe_lineage = lineage_describe,
    .hear_lineage = lineage_hear,
    .keeps_out = lineage_keeps_out,
    .hear_removed = lineage_hear_removed,
    .unmerged = move_record_unmerged_loss,
    .self_changed = swim_update_self,
    .partitions = trees_size,
    .trees_rebuilt = move_wake,
    .view_changed = on_view_changed,
    .collected = collect_heard,
    .damaged = on_damaged,
    .lost = on_lost,
    .gap = gap_log_add,
    .body_wanted = on_body_wanted,
    .outdated = move_set_back,
    .forked = move_on_fork,
    .displaced = merge_tasks_on_displaced,
    .relocated = merge_tasks_on_relocated,
    .discarded = displaced_add,
    .writes = progress_on_write,
    .advanced = swim_announce_progress,
    .snapshot = history_ask,
    .read_losses = losses_read,
    .end_delegation = delegate_end,
    .has_backlog = delegate_has_backlog,
    .uncompared = entropy_round_uncompared,
};

/* ---- creating and freeing ---- */

struct core *core_new(const struct core_config *config)
{
    struct core *core = base_alloc(sizeof *core);
    core->config = *config;
    core->hooks = &hooks;
    prng_seed(&core->prng, config->random_seed);
    list_init(&core->disk_answers);
    prng_bytes(&core->prng, core->session.bytes, SESSION_SIZE);
    pacer_init(&core->pacer);
    protocol_init(core);
    core->members = members_new();
    core->progress = progress_new();
    core->rpc = rpc_new(core);
    core->views = views_new(core);
    core->lineage = lineage_new();
    core->forks = forks_new();
    core->displaced = displaced_new();
    core->merge_tasks = merge_tasks_new();
    core->negotiation = negotiate_new();
    core->holders = holders_new();
    core->swim = swim_new(core);
    core->grants = grants_new();
    core->memory = key_cache_new();
    core->names = dir_cache_new();
    core->follows = subscriptions_new();
    core->name_logs = name_logs_new();
    core->replica = replica_new(core);
    core->trees = trees_new();
    core->syncs = syncs_new();
    core->coord = coord_new(core);
    core->asks = asks_new();
    core->load = load_new();
    list_init(&core->works);
    core->losses = losses_new(core);
    core->admin_log = admin_log_new(core);
    core->delegations = delegations_new();
    core->hints = hints_new(core);
    core->entropy = entropy_new();
    core->sum_serves = sum_serves_new();
    core->survey_serves = survey_serves_new();
    core->counters = counters_new();
    core->checker = checker_new();
    core->lead = lead_new(core);
    leading_init(core->lead);
    core->move = move_new(core);
    core->graves = graves_new();
    core->retained = retained_new();
    core->audited = audited_new();
    core->unsettled = unsettled_new();
    core->filler = filler_new();
    core->orphans = orphans_new();
    core->chunk_uses = chunk_uses_new();
    core->convert = convert_new();
    core->body_status = body_status_new();
    core->collect = collect_new();
    core->reports = reports_new();
    core->history = history_new();
    core->retire = retire_new();
    retiring_init(core->retire);
    return core;
}

void core_free(struct core *core)
{
    if (core == NULL)
        return;
    boot_free(core);
    retiring_free(core->retire);
    retire_free(core->retire);
    history_free(core->history);
    reports_free(core->reports);
    collect_free(core->collect);
    unsettled_free(core->unsettled);
    audited_free(core->audited);
    retained_free(core->retained);
    graves_free(core->graves);
    move_free(core->move);
    leading_free(core->lead);
    lead_free(core->lead);
    checker_free(core->checker);
    counters_free(core->counters);
    sum_serves_free(core->sum_serves);
    survey_serves_free(core->survey_serves);
    filler_free(core->filler);
    orphans_free(core->orphans);
    chunk_uses_free(core->chunk_uses);
    convert_free(core->convert);
    body_status_free(core->body_status);
    entropy_free(core->entropy);
    hints_end(core->hints);
    hints_free(core->hints);
    delegations_free(core->delegations);
    admin_log_free(core->admin_log);
    losses_free(core->losses);
    asks_free(core->asks);
    coord_free(core->coord);
    syncs_free(core->syncs);
    trees_free(core->trees);
    replica_free(core->replica);
    name_logs_free(core->name_logs);
    subscriptions_free(core->follows);
    dir_cache_free(core->names);
    key_cache_free(core->memory);
    grants_free(core->grants);
    swim_free(core->swim);
    holders_free(core->holders);
    negotiate_free(core->negotiation);
    lineage_free(core->lineage);
    forks_free(core->forks);
    displaced_free(core->displaced);
    merge_tasks_free(core->merge_tasks);
    views_free(core->views);
    rpc_free(core->rpc);
    progress_free(core->progress);
    members_free(core->members);
    load_free(core->load);
    work_free_all(core);
    disk_free(core);
    heap_free(&core->timers);
    free(core->nonces);
    free(core->past);
    free(core);
}
