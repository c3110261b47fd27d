/* negotiate: polls the other members for the protocol versions that they support, and activates a
 * newer version when all of them do; see negotiate.h. */
#include "core/version/negotiate.h"
#include "core/members/members_priv.h"
#include "core/members/protocol_version.h"
#include "core/members/quorum_setting.h"
#include "core/view/view.h"
#include "wire/upgrade_blockers.h"
#include "wire/reports.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    /* Probe intervals to wait after a start, so that mounts, which are not stored, can
     * reconnect. */
    SETTLE_PROBES = 6,
    SETTLE_MS = 2000, /* minimum wait after a start */
    ANNOUNCE_MS = 10
};

struct negotiation {
    struct timer round_on_timer;
    uint64_t settled_us;
    size_t pending;  /* unanswered requests of the current round */
    uint32_t held;   /* highest version that negotiate_hold() allows; 0: no limit */
    bool announces;  /* this node activated a version, and announces it in one more round */
    char *hold_file; /* description of the file that holds back upgrades; NULL: none */
};

struct negotiation *negotiate_new(void)
{
    return base_alloc(sizeof(struct negotiation));
}

void negotiate_free(struct negotiation *negotiation)
{
    free(negotiation->hold_file);
    free(negotiation);
}

void negotiate_hold(struct core *core, uint32_t version)
{
    core->negotiation->held = version;
}

void negotiate_set_hold_file(struct core *core, const char *description)
{
    assert(core->config.storing);
    free(core->negotiation->hold_file);
    core->negotiation->hold_file =
        description[0] != '\0' ? base_string(slice_str(description)) : NULL;
}

/* Returns the highest version to which this member would agree without a hold file. */
static uint32_t unheld_version(const struct core *core)
{
    uint32_t held = core->negotiation->held, speaks = core->protocol.speaks;
    return held != 0 && held < speaks ? held : speaks;
}

/* Returns the highest version that a storage node is known to require of its peers. The cluster
 * cannot return to a release below it, so a hold would only leave the activation half done. */
static uint32_t irreversible_version(const struct core *core)
{
    uint64_t version = core->protocol.lets_in;
    for (size_t i = 1; i < members_count(core); i++) {
        const struct member_entry *m = core->members->list[i];
        if (m->own.storing)
            version = max_u64(version, m->spoken.lets_in);
    }
    return (uint32_t)version;
}

/* Returns the highest version to which this member agrees now. */
static uint32_t offered_version(const struct core *core)
{
    return core->negotiation->hold_file != NULL
               ? (uint32_t)min_u64(unheld_version(core), irreversible_version(core))
               : unheld_version(core);
}

/* Returns the highest version that the hold files of all nodes allow. A node that joins or has left
 * the ring counts too, while it answers. */
static uint32_t version_under_holds(const struct core *core)
{
    uint64_t version = offered_version(core);
    for (size_t i = 1; i < members_count(core); i++) {
        const struct spoken *spoken = &core->members->list[i]->spoken;
        if (spoken->answers && spoken->speaks < spoken->speaks_unheld)
            version = min_u64(version, spoken->speaks);
    }
    return (uint32_t)version;
}

static uint64_t interval_ms(const struct core *core)
{
    return max_u64(core->config.probe_interval_ms, 10);
}

/* Returns the other members whose versions matter: all that may have data and, on a storage node,
 * also the clients that have not left. Clients do not call each other. The caller frees the
 * array. */
static node_id *members_to_consult(const struct core *core, size_t *ret_count)
{
    node_id *ids = view_everybody(core, ret_count);
    size_t kept = 0;
    for (size_t i = 0; i < *ret_count; i++)
        if (ids[i] != core->id)
            ids[kept++] = ids[i];
    for (size_t i = 1; core->config.storing && i < members_count(core); i++) {
        const struct member *member = members_at(core, i);
        if (!member->storing && member->state != TOYSTORE_LEFT)
            ids[kept++] = member->id;
    }
    *ret_count = kept;
    return ids;
}

/* ---- evaluating a round ---- */

/* Returns the versions that a member has reported, or zeros for an unknown member. */
static struct spoken versions_of(const struct core *core, node_id id)
{
    const struct member_entry *m = members_get(core, id);
    return m != NULL ? m->spoken : (struct spoken){0};
}

/* Computes the highest version that all other members and the processes connected to them support
 * (*ret_speak), and the lowest that any member accepts (*ret_let_in). Returns false if a member has
 * another layout, so that there may be members unknown to this node. */
static bool lowest_versions(const struct core *core, uint32_t *ret_speak, uint32_t *ret_let_in)
{
    char guest[GUEST_SIZE];
    size_t count;
    node_id *ids = members_to_consult(core, &count);
    uint64_t speak = rpc_guest(core, guest, sizeof guest), let_in = core->protocol.speaks;
    bool same_layout = true;
    for (size_t i = 0; i < count; i++) {
        struct spoken spoken = versions_of(core, ids[i]);
        uint64_t speaks = min_u64(spoken.speaks_unheld, spoken.guest_speaks);
        speak = min_u64(speak, spoken.answers ? speaks : spoken.lets_in);
        let_in = min_u64(let_in, spoken.lets_in);
        same_layout &= !spoken.answers || spoken.layout == view_newest(core)->number;
    }
    free(ids);
    *ret_speak = (uint32_t)speak;
    *ret_let_in = (uint32_t)let_in;
    return same_layout;
}

static void round_on_timer(struct core *core, struct timer *timer);

/* Whether this member has run long enough to know all others. */
static bool has_settled(const struct core *core)
{
    /* A witness cannot join, and so is not ready, before the version that it needs is active. */
    bool takes_part = core->ready || core->config.witness;
    return takes_part && view_newest(core) != NULL && core->now_us >= core->negotiation->settled_us;
}

const char *negotiate_finish(struct core *core)
{
    uint32_t speak, let_in, newest = core->protocol.speaks;
    assert(core->config.storing);
    if (core->protocol.lets_in >= newest)
        return NULL;
    if (!has_settled(core) || unheld_version(core) < newest)
        return "the node has just started, and may not know all mounts yet; try again";
    if (!lowest_versions(core, &speak, &let_in))
        return "the members do not have the same layout yet; try again";
    if (speak < newest)
        return "a member runs an older release or does not answer; see toystore upgrade";
    core_log(core, LOG_INFO, "finishing the upgrade to protocol version %u on request", newest);
    rpc_let_in(core, newest);
    return NULL;
}

static void round_finish(struct core *core)
{
    struct negotiation *negotiation = core->negotiation;
    uint32_t speak, let_in;
    if (!has_settled(core) || !lowest_versions(core, &speak, &let_in))
        return;
    speak = (uint32_t)min_u64(speak, version_under_holds(core));
    let_in = (uint32_t)min_u64(let_in, offered_version(core));
    if (!core->config.storing) {
        rpc_let_in(core, let_in); /* the storage nodes know the other clients */
        return;
    }
    rpc_let_in(core, speak);
    negotiation->announces = rpc_agreed(core, (uint32_t)min_u64(let_in, rpc_lets_in(core)));
    if (negotiation->announces)
        timer_set_after_ms(core, &negotiation->round_on_timer, ANNOUNCE_MS, round_on_timer);
}

/* ---- polling ---- */

static void record_reply(struct spoken *spoken, const struct rpc_answer *answer)
{
    struct protocol_reply reply;
    struct protocol_hold_reply hold;
    spoken->answers = true;
    if (answer->status == TOYSTORE_OK && protocol_reply_decode(answer->result, &reply)) {
        spoken->speaks = reply.speaks;
        spoken->speaks_unheld =
            protocol_hold_reply_decode(answer->result, &hold) ? hold.speaks_unheld : reply.speaks;
        spoken->lets_in = (uint32_t)max_u64(spoken->lets_in, reply.lets_in);
        spoken->layout = reply.layout;
        spoken->guest_speaks = reply.guest_speaks;
        snprintf(spoken->guest, sizeof spoken->guest, "%.*s",
                 (int)min_size(reply.guest.size, GUEST_SIZE - 1), (const char *)reply.guest.data);
    } else if (answer->status == TOYSTORE_NO_METHOD) {
        *spoken = (struct spoken){
            .answers = true, .speaks = 1, .speaks_unheld = 1, .lets_in = 1, .guest_speaks = 1};
    } else {
        spoken->answers = false;
    }
}

/* Sends Want to a member of an older release, which stays at version 2 until it is asked for 3. */
static void request_version_3(struct core *core, node_id id, const struct spoken *spoken)
{
    if (spoken->answers && spoken->speaks >= PROTOCOL_MOVES &&
        spoken->lets_in == PROTOCOL_MOVES - 1)
        rpc_call(core, id, METHOD_WANT, RPC_PARAMS(want_request, {.version = PROTOCOL_MOVES}),
                 REPLICA_TIMEOUT_MS, NULL, 0, 0);
}

static void round_on_reply(struct core *core, uint64_t id, uint64_t index,
                           const struct rpc_answer *answer)
{
    struct negotiation *negotiation = core->negotiation;
    struct member_entry *m = members_get(core, id);
    struct protocol_reply reply;
    (void)index;
    if (m != NULL) {
        record_reply(&m->spoken, answer);
        request_version_3(core, id, &m->spoken);
    }
    if (answer->status == TOYSTORE_OK && protocol_reply_decode(answer->result, &reply))
        rpc_agreed(core, reply.agreed);
    if (--negotiation->pending == 0)
        round_finish(core);
}

static void round_start(struct core *core)
{
    struct negotiation *negotiation = core->negotiation;
    struct blob *params = RPC_PARAMS(
        protocol_request, {.lets_in = rpc_lets_in(core), .agreed = core->protocol.agreed});
    negotiation->pending = 1;
    for (size_t i = 1; i < members_count(core); i++) {
        struct member_entry *m = core->members->list[i];
        bool asked = rpc_reachable(core, m->own.id) && (core->config.storing || m->own.storing);
        m->spoken.answers = m->spoken.answers && asked;
        if (!asked)
            continue;
        negotiation->pending++;
        rpc_call(core, m->own.id, METHOD_PROTOCOL, blob_ref(params), REPLICA_TIMEOUT_MS,
                 round_on_reply, m->own.id, 0);
    }
    blob_unref(&params);
    if (--negotiation->pending == 0)
        round_finish(core);
}

static bool is_newest_active(const struct core *core)
{
    return core->protocol.agreed >= core->protocol.speaks;
}

static void round_on_timer(struct core *core, struct timer *timer)
{
    struct negotiation *negotiation = core->negotiation;
    const struct protocol *protocol = &core->protocol;
    if (is_newest_active(core) && !negotiation->announces)
        return;
    bool early = negotiation->announces && protocol->agreed != protocol->agreed_coming;
    timer_set_after_ms(core, timer, early ? ANNOUNCE_MS : interval_ms(core), round_on_timer);
    if (early || negotiation->pending != 0 || !view_newest(core))
        return;
    negotiation->announces = false;
    round_start(core);
}

void negotiate_start(struct core *core)
{
    uint64_t settle_ms = max_u64(SETTLE_PROBES * interval_ms(core), SETTLE_MS);
    core->negotiation->settled_us = core->now_us + settle_ms * 1000;
    if (!is_newest_active(core))
        timer_set_after_ms(core, &core->negotiation->round_on_timer, interval_ms(core),
                           round_on_timer);
}

/* ---- serving ---- */

void negotiate_handle_want(struct core *core, const struct rpc_request *request)
{
    struct want_request in;
    if (!want_request_decode(request->params, &in)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Want");
        return;
    }
    RPC_REPLY(core, &request->origin, want_reply, {.status = TOYSTORE_OK});
}

void negotiate_handle(struct core *core, const struct rpc_request *request)
{
    struct protocol_request in;
    char guest[GUEST_SIZE];
    if (core->protocol.speaks == 1) { /* the first version has no such method */
        rpc_fail(core, &request->origin, TOYSTORE_NO_METHOD, "no such method");
        return;
    }
    if (!protocol_request_decode(request->params, &in)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Protocol");
        return;
    }
    struct member_entry *m = members_get(core, request->from);
    if (m != NULL) /* it may be down when this node polls it */
        m->spoken.lets_in = (uint32_t)max_u64(m->spoken.lets_in, in.lets_in);
    rpc_agreed(core, in.agreed);
    uint32_t guest_speaks = rpc_guest(core, guest, sizeof guest);
    const struct layout *newest = view_newest(core);
    RPC_REPLY(core, &request->origin, protocol_hold_reply,
              {.speaks = offered_version(core),
               .lets_in = rpc_lets_in(core),
               .agreed = core->protocol.agreed,
               .layout = newest ? newest->number : 0,
               .guest_speaks = guest_speaks,
               .guest = slice_str(guest),
               .speaks_unheld = unheld_version(core)});
}

/* ---- status ---- */

static void report_blocker(struct arena *arena, struct status_report *status, const char *name,
                           const char *why)
{
    *REPORT_APPEND(arena, &status->protocol_waits_for) =
        (struct blocker_info){.name = report_copy(arena, name), .why = why};
}

static void report_older(struct arena *arena, struct status_report *status, const char *name,
                         uint32_t speaks)
{
    report_blocker(arena, status, name, arena_format(arena, BLOCKER_OLDER " than %u", speaks));
}

static void report_member(const struct core *core, struct arena *arena,
                          struct status_report *status, node_id id)
{
    const struct member *member = members_find(core, id);
    const char *name = member ? member->name : "a member that was never seen";
    struct spoken spoken = versions_of(core, id);
    uint32_t wanted = core->protocol.speaks;
    if (spoken.lets_in >= wanted)
        return;
    if (!spoken.answers) {
        report_blocker(arena, status, name, BLOCKER_SILENT);
    } else if (spoken.speaks_unheld < wanted) {
        report_older(arena, status, name, spoken.speaks_unheld);
    } else if (spoken.speaks < wanted) {
        report_blocker(arena, status, name, BLOCKER_HOLDS);
    } else if (core->protocol.lets_in >= wanted) {
        report_blocker(arena, status, name, BLOCKER_ACCEPTS);
    }
}

/* Whether the status report already covers `guest`, a connected non-member: it is the name of a
 * member in `ids`, or of the guest of one of the first `before` members. */
static bool is_reported(const struct core *core, const node_id *ids, size_t count, size_t before,
                        const char *guest)
{
    for (size_t i = 0; i < count; i++) {
        const struct member *member = members_find(core, ids[i]);
        struct spoken spoken = versions_of(core, ids[i]);
        if ((member && strcmp(member->name, guest) == 0) ||
            (i < before && spoken.answers && strcmp(spoken.guest, guest) == 0))
            return true;
    }
    return false;
}

void negotiate_report(const struct core *core, struct arena *arena, struct status_report *status)
{
    const struct protocol *protocol = &core->protocol;
    char guest[GUEST_SIZE];
    size_t count = 0;
    bool done = is_newest_active(core) || !view_newest(core);
    bool holds = !done && offered_version(core) < unheld_version(core);
    status->protocol = known_u64(protocol->agreed);
    status->protocol_minimum = known_u64(protocol->lets_in);
    status->protocol_supported = known_u64(protocol->speaks);
    status->upgrade_hold =
        known_text(core->negotiation->hold_file ? core->negotiation->hold_file : "");
    status->upgrade_held = known_bool(holds);
    if (view_newest(core) != NULL)
        status->quorum = known_text(quorum_setting_word(core));
    status->protocol_waits_for.is_known = true;
    if (holds)
        report_blocker(arena, status, core->self.name, BLOCKER_HOLDS);
    node_id *ids = done ? NULL : members_to_consult(core, &count);
    for (size_t i = 0; i < count; i++) {
        struct spoken spoken = versions_of(core, ids[i]);
        report_member(core, arena, status, ids[i]);
        if (spoken.answers && spoken.guest[0] && !is_reported(core, ids, count, i, spoken.guest))
            report_older(arena, status, spoken.guest, spoken.guest_speaks);
    }
    uint32_t guest_speaks = rpc_guest(core, guest, sizeof guest);
    if (!done && guest[0] && !is_reported(core, ids, count, count, guest))
        report_older(arena, status, guest, guest_speaks);
    free(ids);
}
