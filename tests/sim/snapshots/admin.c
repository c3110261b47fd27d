/* admin: the administrator of the snapshot workload. It takes, holds and releases snapshots and
 * changes the settings with the same requests as toystore(1), one command at a time. */
#include "sim/snapshots/snapshots.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/members/members.h"
#include "core/members/protocol_version.h"
#include "core/view/view.h"
#include "rules/snapshot_settings_edit.h"
#include "rules/key.h"
#include "sim/movers.h"
#include "wire/messages.h"

enum { INSTANT_US = 2 * SECOND };

/* Changes the settings, or returns false to leave them. */
typedef bool edit_fn(struct sim *sim, struct history_settings *settings);

struct admin {
    struct history_settings settings; /* as last read */
    struct toystore_op version;
    actor_step_fn *on_settings;
    edit_fn *edit;

    unsigned name_count;
    char name[SNAPSHOT_NAME_SIZE]; /* of the snapshot that is being taken; empty: a hold */
    uint64_t requested_tick, answered_tick, requested_us, at_us;
    bool taken;
};

struct admin *admin_new(void)
{
    return base_alloc(sizeof(struct admin));
}

static void call_snapshot(struct sim *sim, struct actor *actor, struct snapshot_request message,
                          actor_reply_fn *on_reply)
{
    struct buf value = {0};
    snapshot_request_encode(&value, &message);
    struct toystore_request request = {.type = TOYSTORE_SNAPSHOT,
                                       .value = slice_to_public(buf_slice(&value))};
    actor_call(sim, actor, &request, on_reply);
    buf_free(&value);
}

static void ignore_reply(struct sim *sim, struct actor *actor, const struct toystore_result *result)
{
    (void)sim, (void)actor, (void)result;
}

static void on_settings_read(struct sim *sim, struct actor *actor,
                             const struct toystore_result *result)
{
    struct admin *admin = sim->snapshots->admin;
    history_settings_init(&admin->settings);
    admin->version = (struct toystore_op){0};
    if (result->status == TOYSTORE_OK) {
        admin->version = result->versions[0].op;
        if (!history_settings_decode(slice_public(result->versions[0].value), &admin->settings))
            sim_fail(sim, "the history settings are malformed");
    }
    if (result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND)
        actor_continue(sim, actor, 1, admin->on_settings);
}

static void read_settings(struct sim *sim, struct actor *actor, actor_step_fn *next)
{
    struct toystore_request get = {
        .type = TOYSTORE_GET, .key = slice_to_public(slice_str(KEY_HISTORY)), .strict = 1};
    sim->snapshots->admin->on_settings = next;
    actor_call(sim, actor, &get, on_settings_read);
}

/* ---- taking and holding ---- */

static void await_listing(struct sim *sim, struct actor *actor);

static void note_hold(struct known_snapshot *snapshot, const struct actor *actor)
{
    snapshot->holder = actor->node;
    snapshot->holder_life = actor->life;
}

static void note_taken(struct sim *sim, struct actor *actor)
{
    struct admin *admin = sim->snapshots->admin;
    const struct snapshot *stored = history_find_at(&admin->settings, admin->at_us);
    if (stored != NULL && stored->state != SNAPSHOT_SEALED && admin->answered_tick != NEVER)
        sim_fail(sim, "an instant snapshot is not listed when its request returns");
    if (stored != NULL && stored->state != SNAPSHOT_SEALED &&
        (!sim->snapshots->stopped || sim->snapshots->verifying))
        actor_continue(sim, actor, SECOND, await_listing);
    if (stored == NULL || stored->state != SNAPSHOT_SEALED)
        return;
    struct known_snapshot *snapshot = oracle_snapshot(sim, stored->at_us, stored->time_us);
    admin->taken = true;
    if (snapshot == NULL)
        return;
    if (!stored->complete || snapshot->incomplete)
        sim_fail(sim, "a snapshot that was asked for omits transient files");
    oracle_narrow(sim, snapshot, admin->requested_tick, admin->answered_tick);
    if (admin->name[0] != '\0')
        memcpy(snapshot->name, admin->name, sizeof snapshot->name);
    else
        note_hold(snapshot, actor);
}

static void await_listing(struct sim *sim, struct actor *actor)
{
    read_settings(sim, actor, note_taken);
}

/* All nodes answer promptly, and all clocks have always been right. */
static bool is_ideal(const struct sim *sim)
{
    return sim->snapshots->verifying && sim->clock_ahead_max_us + sim->clock_behind_max_us == 0 &&
           sim->plan.sync_max_us == 0 && sim->plan.delay_high_us <= 20 * MS;
}

/* A storage node that was replaced, but not removed, may have the body of a lost chunk. A snapshot
 * waits for that node until the write is old
 * (protocol/snapshot-durability.md#keys-that-cannot-be-repaired). */
static bool has_dead_member(const struct core *core)
{
    size_t count;
    bool dead = false;
    node_id *members = view_everybody(core, &count);
    for (size_t i = 0; i < count; i++)
        dead = dead || (members[i] != core_id(core) && !members_alive(core, members[i]));
    free(members);
    return dead;
}

static void on_taken(struct sim *sim, struct actor *actor, const struct toystore_result *result)
{
    struct admin *admin = sim->snapshots->admin;
    struct snapshot_reply reply;
    trace_say(sim, actor->node, "snapshots: taking \"%s\": %s %s", admin->name,
              toystore_status_word(result->status), result->message);
    if (result->status != TOYSTORE_OK)
        return;
    if (!snapshot_reply_decode(slice_public(result->versions[0].value), &reply))
        sim_fail(sim, "the reply to taking a snapshot is malformed");
    /* The barrier checks each new body, which takes seconds on disks that seek. */
    bool slow = sim->now_us > admin->requested_us + INSTANT_US && sim->plan.seek_max_us == 0 &&
                !has_dead_member(actor->node->core);
    bool is_awaited = reply.at_us % RETENTION_SECOND_US == 0;
    if (is_ideal(sim) && (is_awaited || slow))
        sim_fail(sim, "a snapshot of a healthy cluster is not instant: %.*s",
                 (int)reply.delayed.size, (const char *)reply.delayed.data);
    admin->at_us = reply.at_us;
    admin->answered_tick = is_awaited ? NEVER : ++sim->snapshots->tick;
    actor_continue(sim, actor, 1, await_listing);
}

static void take(struct sim *sim, struct actor *actor, bool named)
{
    struct admin *admin = sim->snapshots->admin;
    admin->name[0] = '\0';
    if (named)
        snprintf(admin->name, sizeof admin->name, "n%u", ++admin->name_count);
    admin->requested_tick = ++sim->snapshots->tick;
    admin->requested_us = sim->now_us;
    admin->taken = false;
    trace_say(sim, actor->node, "snapshots: takes \"%s\"", admin->name);
    call_snapshot(
        sim, actor,
        (struct snapshot_request){.action = SNAPSHOT_TAKE, .name = slice_str(admin->name)},
        on_taken);
}

static void on_held(struct sim *sim, struct actor *actor, const struct toystore_result *result)
{
    trace_say(sim, actor->node, "snapshots: holding %llu: %s",
              (unsigned long long)actor->snapshot->time_us, toystore_status_word(result->status));
    if (result->status == TOYSTORE_OK && !snapshots_is_superseded(sim, actor))
        note_hold(actor->snapshot, actor);
}

static void hold_or_unhold(struct sim *sim, struct actor *actor)
{
    struct known_snapshot *listed[KNOWN_SNAPSHOTS_MAX];
    size_t count = snapshots_list(sim, actor->node, listed);
    if (count == 0)
        return;
    actor->snapshot = listed[snapshots_between(sim, 0, count - 1)];
    struct snapshot_request request = {.action = SNAPSHOT_HOLD,
                                       .time_us = actor->snapshot->time_us};
    if (actor->snapshot->holder == actor->node) {
        actor->snapshot->holder = NULL;
        request.action = SNAPSHOT_UNHOLD;
    }
    call_snapshot(sim, actor, request, request.action == SNAPSHOT_HOLD ? on_held : ignore_reply);
}

/* ---- changes of the settings ---- */

static bool release(struct sim *sim, struct history_settings *settings)
{
    if (settings->name_count == 0)
        return false;
    struct snapshot_name name =
        settings->names[snapshots_between(sim, 0, settings->name_count - 1)];
    const struct snapshot *stored = history_find_at(settings, name.at_us);
    trace_say(sim, NULL, "snapshots: releases %s", name.text);
    for (size_t i = 0; i < sim->snapshots->known_count; i++) {
        struct known_snapshot *snapshot = &sim->snapshots->known[i];
        if (stored == NULL || snapshot->id != stored->at_us)
            continue;
        snapshot->holder = NULL;
        if (strcmp(snapshot->name, name.text) == 0)
            snapshot->name[0] = '\0';
    }
    return history_release(settings, name.text) == HISTORY_DONE;
}

static bool change_schedule(struct sim *sim, struct history_settings *settings)
{
    static const char *const texts[] = {"default", "none", "1m:2m", "1m:3m,4m:12m", "2m:6m"};
    const char *text = texts[snapshots_between(sim, 0, ARRAY_COUNT(texts) - 1)];
    struct schedule schedule;
    trace_say(sim, NULL, "snapshots: sets the schedule %s", text);
    return settings->generation != 0 && schedule_parse(text, &schedule) == NULL &&
           history_set_schedule(settings, &schedule) == HISTORY_DONE;
}

static bool change_limit(struct sim *sim, struct history_settings *settings)
{
    settings->limit_bytes = settings->limit_bytes == 0 ? snapshots_between(sim, 1, 50000) : 0;
    trace_say(sim, NULL, "snapshots: sets the limit to %llu bytes",
              (unsigned long long)settings->limit_bytes);
    return settings->generation != 0;
}

static bool turn_on(struct sim *sim, struct history_settings *settings)
{
    const struct sim_node *node = sim->snapshots->actors[SNAPSHOT_ADMIN].node;
    if (settings->minute_us != 0 || core_protocol(node->core) < PROTOCOL_SNAPSHOTS)
        return false;
    trace_say(sim, NULL, "snapshots: turns history on");
    history_turn_on(settings, snapshots_report_number(node, "moments", "clock_us"));
    return true;
}

static bool release_all_and_turn_off(struct sim *sim, struct history_settings *settings)
{
    trace_say(sim, NULL, "snapshots: turns history off");
    for (size_t i = 0; i < sim->snapshots->known_count; i++)
        sim->snapshots->known[i].holder = NULL;
    history_turn_off(settings);
    return true;
}

static bool turn_off(struct sim *sim, struct history_settings *settings)
{
    return settings->name_count == 0 && release_all_and_turn_off(sim, settings);
}

static bool shorten_minute(struct sim *sim, struct history_settings *settings)
{
    if (settings->minute_us == 0)
        return false;
    settings->minute_us = sim->plan.minute_us;
    return true;
}

static void announce(struct sim *sim, struct actor *actor)
{
    call_snapshot(sim, actor, (struct snapshot_request){.action = SNAPSHOT_ANNOUNCE}, ignore_reply);
}

/* A command may be interrupted before it has announced its change. */
static void on_settings_put(struct sim *sim, struct actor *actor,
                            const struct toystore_result *result)
{
    trace_say(sim, actor->node, "snapshots: the settings are put: %s",
              toystore_status_word(result->status));
    if (result->status == TOYSTORE_OK && (sim->snapshots->stopped || snapshots_chance(sim, 70)))
        actor_continue(sim, actor, 1, announce);
}

static void edit_and_put(struct sim *sim, struct actor *actor)
{
    struct admin *admin = sim->snapshots->admin;
    history_begin_edit(&admin->settings, core_protocol(actor->node->core) >= PROTOCOL_SEALS,
                       snapshots_report_number(actor->node, "moments", "now_us"), 0);
    if (!admin->edit(sim, &admin->settings))
        return;
    struct buf value = {0};
    history_settings_encode(&admin->settings, &value);
    struct toystore_request put = {.type = TOYSTORE_PUT,
                                   .key = slice_to_public(slice_str(KEY_HISTORY)),
                                   .condition = TOYSTORE_IF_MATCH,
                                   .match = &admin->version,
                                   .match_count = admin->version.sequence != 0,
                                   .exclusive = true,
                                   .durable = true,
                                   .kind = TOYSTORE_INTERNAL,
                                   .value = slice_to_public(buf_slice(&value))};
    actor_call(sim, actor, &put, on_settings_put);
    buf_free(&value);
}

static void change_settings(struct sim *sim, struct actor *actor, edit_fn *edit)
{
    sim->snapshots->admin->edit = edit;
    read_settings(sim, actor, edit_and_put);
}

/* ---- commands ---- */

void admin_refresh(struct sim *sim, struct actor *actor)
{
    call_snapshot(sim, actor, (struct snapshot_request){.action = SNAPSHOT_LIST}, ignore_reply);
}

void admin_act(struct sim *sim)
{
    struct actor *actor = actor_begin(sim, SNAPSHOT_ADMIN, 1);
    if (actor == NULL)
        return;
    uint64_t drawn = snapshots_between(sim, 0, 99);
    if (snapshots_report_number(actor->node, "moments", "minute_us") == 0)
        change_settings(sim, actor, turn_on);
    else if (drawn < 55)
        take(sim, actor, drawn < 40);
    else if (drawn < 70)
        hold_or_unhold(sim, actor);
    else if (drawn < 83)
        change_settings(sim, actor, release);
    else if (drawn < 93)
        change_settings(sim, actor, change_schedule);
    else
        change_settings(sim, actor, drawn < 96 ? change_limit : turn_off);
}

static void run_change(struct sim *sim, edit_fn *edit)
{
    change_settings(sim, actor_await(sim, SNAPSHOT_ADMIN), edit);
    sim_wait_for(sim, snapshots_busy, 120 * SECOND, "while the history settings are changed");
}

/* The minute must be the same on all nodes before the first write. */
static const char *minute_differs(struct sim *sim)
{
    for (unsigned i = 0; i < sim->node_count; i++)
        if (sim->nodes[i].state == NODE_UP &&
            snapshots_report_number(&sim->nodes[i], "moments", "minute_us") !=
                sim->plan.minute_us) {
            run_change(sim, shorten_minute);
            return "a node has not read the settings";
        }
    return NULL;
}

void snapshots_configure(struct sim *sim)
{
    if (sim->plan.minute_us != 0)
        sim_wait_for(sim, minute_differs, 120 * SECOND, "before anything fails");
}

/* A cluster whose nodes were never all up together negotiates its version only after the faults. */
static const char *version_is_older(struct sim *sim)
{
    for (unsigned i = 0; i < sim->node_count; i++)
        if (sim->nodes[i].state == NODE_UP && !protocol_allows(sim->nodes[i].core, PROTOCOL_SEALS))
            return "a node has not activated the version for snapshots";
    return NULL;
}

void admin_take_last(struct sim *sim)
{
    sim_wait_for(sim, version_is_older, 60 * SECOND, "before the last snapshot");
    run_change(sim, turn_on);
    /* A disk that needs seconds for a sync can make a request time out. A killed mount with
     * -o delegate fails each request after 2 s, until its registration expires after 60 s. */
    unsigned tries_max = sim->plan.sync_max_us != 0 ? 10 : 1;
    sim->snapshots->admin->taken = false;
    for (unsigned tries = sim->movers != NULL && sim->movers->delegates ? 35 : tries_max;
         tries > 0 && !sim->snapshots->admin->taken; tries--) {
        take(sim, actor_await(sim, SNAPSHOT_ADMIN), true);
        sim_wait_for(sim, snapshots_busy, 600 * SECOND, "while the last snapshot is taken");
    }
    if (!sim->snapshots->admin->taken)
        sim_fail(sim, "a healthy cluster takes no snapshot");
}

static const char *history_remains(struct sim *sim)
{
    for (unsigned i = 0; i < sim->node_count; i++) {
        const struct sim_node *node = &sim->nodes[i];
        if (!node_answers(node) || !node->storing)
            continue;
        if (snapshots_report_number(node, "moments", "minute_us") != 0) {
            run_change(sim, release_all_and_turn_off);
            return "a node has not read the settings";
        }
        /* A leader that has lost its notes of old versions frees them only at the key's next put.
         */
        if (sim->plan.weights[FAULT_LOSE_TABLE] == 0 &&
            snapshots_report_number(node, "status", "deleted_bytes_kept") != 0)
            return "a node still keeps old versions";
    }
    return NULL;
}

void snapshots_turn_off(struct sim *sim)
{
    /* A node keeps versions for a snapshot that was confirmed and never taken for another 70 s. */
    sim_wait_for(sim, history_remains, 90 * SECOND + 60 * sim->plan.sync_max_us,
                 "after history was turned off");
}
