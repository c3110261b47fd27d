/* move_change: CHANGE: a member is asked to leave, to join again, to have another one removed, or
 * to have another number of copies kept (protocol/rebalancing.md#layout-changes). Whatever can be
 * refused is refused here, with what to do instead; then the wish is written, fsynced, and
 * answered: from there on it is carried out by whoever is alive (move_wish.c), and Report says how
 * far it is. Enters from core.c; leaves to move_save_changes or gone_note. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/losses/losses.h"
#include "core/members/members.h"
#include "core/members/protocol_version.h"
#include "core/move/move_priv.h"
#include "core/move/quorum_change.h"
#include "core/version/negotiate.h"
#include "core/view/abandoned_history_peers.h"

enum { FORWARD_TIMEOUT_MS = 20000 }; /* longer than the survey before a forced removal */
enum { PING_TIMEOUT_MS = 3000 };

#define STILL_RUNNING "that member is still running; stop it first, or remove it without --force"

struct change_parked {
    bool of_call; /* EVENT_CHANGE, else CHANGE */
    uint64_t call;
    struct rpc_origin origin;
    node_id node;
    node_id through; /* whom it was given to; 0: it is this node's */
    enum { CHANGE_RING, CHANGE_JOIN, CHANGE_STRIPE, CHANGE_RESUME, CHANGE_UPGRADE, CHANGE_QUORUM } kind;
    bool forced, accepts_loss;
    bool is_strict;    /* of CHANGE_QUORUM */
    uint32_t copies;   /* 0: it is about a member */
    char message[120]; /* with OK */
};

struct refusal {
    enum toystore_status status;
    char message[400];
};

__attribute__((format(printf, 3, 4))) static bool
refuse(struct refusal *refusal, enum toystore_status status, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    refusal->status = status;
    vsnprintf(refusal->message, sizeof refusal->message, format, args);
    va_end(args);
    return false;
}

/* ---- who is meant ---- */

/* A name, 16 hex digits, or HOST:RPCPORT. */
static bool called(const struct member *member, const char *word)
{
    char id[17], address[HOST_SIZE_MAX + 10];
    snprintf(id, sizeof id, "%016llx", (unsigned long long)member->id);
    snprintf(address, sizeof address, strchr(member->rpc.host, ':') ? "[%s]:%u" : "%s:%u",
             member->rpc.host, member->rpc.port);
    return strcmp(word, id) == 0 || strcmp(word, member->name) == 0 || strcmp(word, address) == 0;
}

/* An id may be one that gossip does not know: of a member of the layout, or of nobody any more. */
static bool id_of_word(const char *word, node_id *ret)
{
    char *end;
    if (strlen(word) != 16)
        return false;
    *ret = strtoull(word, &end, 16);
    return *end == 0 && *ret != 0;
}

static bool in_a_live_layout(const struct core *core, node_id id)
{
    const struct layout *newest = view_newest(core);
    return newest && (layout_find(newest, id) || layout_find(view_oldest(core), id));
}

/* The HOST of HOST:RPCPORT alone; an IPv6 address with or without its brackets. */
static bool listens_at(const struct member *member, const char *word)
{
    char bracketed[HOST_SIZE_MAX + 2];
    snprintf(bracketed, sizeof bracketed, "[%s]", member->rpc.host);
    return strcmp(word, member->rpc.host) == 0 || strcmp(word, bracketed) == 0;
}

/* A mount and a node of one machine often share a name and an address: the node is meant. */
enum { RANK_CLIENT, RANK_STORING, RANK_OWNER };

static unsigned rank_of(const struct core *core, const struct member *member)
{
    if (in_a_live_layout(core, member->id))
        return RANK_OWNER;
    return member->storing ? RANK_STORING : RANK_CLIENT;
}

struct matches {
    unsigned count, rank; /* members of the highest rank that match */
    node_id id;
    char names[300]; /* "n1 (ID, down), n2 (ID, running)", as far as there is room */
};

static void add_match(struct matches *matches, const struct member *member, bool alive)
{
    char one[NAME_SIZE_MAX + 32];
    size_t used = strlen(matches->names), room = sizeof matches->names - used;
    int size = snprintf(one, sizeof one, "%s%s (%016llx, %s)", used ? ", " : "", member->name,
                        (unsigned long long)member->id, alive ? "running" : "down");
    if ((size_t)size < room)
        memcpy(matches->names + used, one, (size_t)size + 1);
    matches->id = member->id;
    matches->count++;
}

static struct matches match(const struct core *core, const char *word,
                            bool (*is_meant)(const struct member *member, const char *word))
{
    struct matches matches = {0};
    for (size_t i = 0; i < members_count(core); i++) {
        const struct member *member = members_at(core, i);
        unsigned rank = rank_of(core, member);
        if (!is_meant(member, word) || (matches.count > 0 && rank < matches.rank))
            continue;
        if (rank > matches.rank)
            matches = (struct matches){.rank = rank};
        add_match(&matches, member, members_alive(core, member->id));
    }
    return matches;
}

static bool find_member(const struct core *core, const char *word, node_id *ret,
                        struct refusal *refusal)
{
    struct matches found = match(core, word, called);
    if (found.count == 0)
        found = match(core, word, listens_at);
    if (found.count > 1)
        return refuse(refusal, TOYSTORE_INVALID,
                      "%u members have this name or address: %s; use an id", found.count,
                      found.names);
    if (found.count == 0 && (!id_of_word(word, &found.id) || !in_a_live_layout(core, found.id)))
        return refuse(refusal, TOYSTORE_NOT_FOUND,
                      "there is no member \"%s\"; use a name, id or address from toystore members",
                      word);
    *ret = found.id;
    return true;
}

bool move_member_named(const struct core *core, struct slice word, node_id *ret, char *error,
                       size_t error_size)
{
    char text[HOST_SIZE_MAX + NAME_SIZE_MAX];
    struct refusal refusal = {.message = "the member's name is too long"};
    snprintf(text, sizeof text, "%.*s", (int)min_size(word.size, sizeof text),
             (const char *)word.data);
    if (word.size < sizeof text && find_member(core, text, ret, &refusal))
        return true;
    snprintf(error, error_size, "%s", refusal.message);
    return false;
}

/* ---- what must not happen ---- */

/* A witness cannot take the data of the last data node. But if that is lost, the witness has the
 * last copy of the names, and only a forced removal lets a new data node in. */
static bool leaves_a_home(const struct core *core, node_id leaver, bool force,
                          struct refusal *refusal)
{
    const struct layout *newest = view_newest(core);
    size_t members = 0, data_nodes = 0;
    for (size_t i = 0; i < newest->member_count; i++) {
        const struct layout_member *member = &newest->members[i];
        bool stays = member->id != leaver && !move_unwanted(core, member->id);
        members += stays;
        data_nodes += stays && !member->witness;
    }
    return data_nodes > 0 || (members > 0 && force) ||
           refuse(refusal, TOYSTORE_CONFLICT,
                  "the last %s cannot leave or be removed, because its data would have nowhere to "
                  "go; add a node first",
                  members > 0 ? "data node" : "member");
}

/* Counts the partitions in which fewer replicas answer than a catch-up needs
 * (protocol/terms.md#layouts-and-quorums: F). */
static uint32_t count_stalled(const struct core *core)
{
    uint32_t stalled = 0;
    for (uint32_t partition = 0; partition < view_partition_count(core); partition++) {
        struct electorate electorate;
        uint32_t reachable = 0;
        view_electorate(core, partition, 0, 0, &electorate);
        for (unsigned i = 0; i < electorate.member_count; i++)
            reachable |= (uint32_t)rpc_reachable(core, electorate.members[i]) << i;
        stalled += !electorate_has(&electorate, reachable, QUORUM_MEET);
    }
    return stalled;
}

static bool can_rebalance(const struct core *core, struct refusal *refusal)
{
    uint32_t stalled = count_stalled(core);
    return stalled == 0 ||
           refuse(refusal, TOYSTORE_CONFLICT,
                  "cannot rebalance %u of %u partitions: too few replicas answer; start the members "
                  "that are down, or use remove --force on those that will never return",
                  stalled, view_partition_count(core));
}

static bool keeps_quorums(const struct core *core, node_id leaver, uint32_t copies,
                          struct refusal *refusal)
{
    char reason[250];
    if (move_quorum_allows(core, leaver, copies, reason, sizeof reason))
        return true;
    if (copies != 0)
        return refuse(refusal, TOYSTORE_CONFLICT, "cannot change copies to %u: %s", copies, reason);
    return refuse(refusal, TOYSTORE_CONFLICT, "cannot take this member out of the ring: %s", reason);
}

static bool keeps_stripes(const struct core *core, node_id leaver, uint32_t copies,
                          struct refusal *refusal)
{
    char reason[200];
    return move_stripe_allows(core, leaver, copies, reason, sizeof reason) ||
           refuse(refusal, TOYSTORE_CONFLICT, "the cluster uses erasure coding: %s", reason);
}

static bool may_leave(struct core *core, struct refusal *refusal, char message[120])
{
    if (!core->config.storing)
        return refuse(refusal, TOYSTORE_INVALID,
                      "this node stores no data and needs no decommission; just stop it");
    if (core->move->place != PLACE_IN) {
        snprintf(message, 120, "the member is already being decommissioned or removed");
        return true;
    }
    if (!view_newest(core))
        return refuse(refusal, TOYSTORE_UNAVAILABLE, "this node is not in a cluster yet");
    return leaves_a_home(core, core->id, false, refusal) &&
           keeps_stripes(core, core->id, 0, refusal) && keeps_quorums(core, core->id, 0, refusal);
}

/* With what it has: as an owner that is new it compares that with the others' before it counts. */
static bool may_join(const struct core *core, struct refusal *refusal, char message[120])
{
    if (!core->config.storing)
        return refuse(refusal, TOYSTORE_INVALID,
                      "this node was started without storage, so it cannot join the ring");
    if (!view_newest(core))
        return refuse(refusal, TOYSTORE_UNAVAILABLE, "this node is not in a cluster yet");
    if (core->move->place != PLACE_IN && layout_find(view_newest(core), core->id))
        return refuse(
            refusal, TOYSTORE_CONFLICT,
            "the node is still being decommissioned; repeat the command when that is complete");
    if (core->config.witness && move_witnesses_refused(core) != NULL)
        return refuse(refusal, TOYSTORE_CONFLICT, "%s", move_witnesses_refused(core));
    if (core->move->place == PLACE_IN)
        snprintf(message, 120, "the node is already a storage node, or about to become one");
    return true;
}

static bool may_set_quorum(const struct core *core, struct slice word, bool *ret_is_strict,
                           struct refusal *refusal)
{
    *ret_is_strict = slice_equal(word, slice_str("strict"));
    if (!*ret_is_strict && !slice_equal(word, slice_str("sloppy")))
        return refuse(refusal, TOYSTORE_INVALID, "quorum must be strict or sloppy");
    if (!view_newest(core))
        return refuse(refusal, TOYSTORE_UNAVAILABLE, "this node is not in a cluster yet");
    return protocol_allows(core, PROTOCOL_QUORUM_SETTING) ||
           refuse(refusal, TOYSTORE_CONFLICT,
                  "an older toystore is still in the cluster, or the upgrade is held; see "
                  "toystore upgrade");
}

/* For a forced removal. */
static bool seems_down(const struct core *core, node_id id, struct refusal *refusal)
{
    return !rpc_reachable(core, id) || refuse(refusal, TOYSTORE_CONFLICT, STILL_RUNNING);
}

static bool may_remove(const struct core *core, const struct core_change *in, node_id id,
                       struct refusal *refusal, char message[120])
{
    const struct member *member = members_find(core, id);
    if (member && !member->storing)
        return refuse(refusal, TOYSTORE_INVALID,
                      "that member stores no data and needs no removal; just stop it");
    if (in->force &&
        lineage_has_divergence(core, id)) /* it is kept out, so gossip shows it as dead */
        return refuse(refusal, TOYSTORE_CONFLICT, STILL_RUNNING);
    if (in->force && gone_is(core, id)) {
        snprintf(message, 120, "the member is already permanently removed");
        return true;
    }
    if (!in->force && !in_a_live_layout(core, id))
        return refuse(refusal, TOYSTORE_NOT_FOUND, "that member is not in the ring");
    if (!in->force && move_unwanted(core, id)) {
        snprintf(message, 120, "the member is already being decommissioned or removed");
        return true;
    }
    if (layout_find(view_newest(core), id) && !leaves_a_home(core, id, in->force, refusal))
        return false;
    if (in->force) /* a survey decides */
        return true;
    return keeps_stripes(core, id, 0, refusal) &&
           (in->accept_loss || (can_rebalance(core, refusal) && keeps_quorums(core, id, 0, refusal)));
}

/* ---- the wish ---- */

static void answer(struct core *core, const struct change_parked *parked,
                   enum toystore_status status, const char *message)
{
    if (!parked->of_call) {
        RPC_REPLY(core, &parked->origin, change_reply,
                  {.status = status, .message = slice_str(message), .node = parked->node});
        return;
    }
    struct action *action = core_act(core, ACTION_REPLY);
    action->call = parked->call;
    action->result = result_copy(&(struct toystore_result){.status = status, .message = message});
}

static void kept(struct core *core, const struct core_event *event, struct resume resume)
{
    struct change_parked *parked = pool_get(&core->move->changes, resume.handle);
    if (event->status == 0)
        answer(core, parked, TOYSTORE_OK, parked->message);
    else
        answer(core, parked, TOYSTORE_IO, "cannot save the requested change to this node's disk");
    pool_delete(&core->move->changes, resume.handle);
    core->move->version++; /* it is told */
    move_wake(core);
}

static void copies_kept(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct change_parked *parked = pool_get(&core->move->changes, handle);
    answer(core, parked, result->status,
           result->status == TOYSTORE_OK ? parked->message
                                         : toystore_status_meaning(result->status));
    pool_delete(&core->move->changes, handle);
}

static void quorum_on_changed(struct core *core, uint64_t handle, enum toystore_status status,
                              const char *message)
{
    answer(core, pool_get(&core->move->changes, handle), status, message);
    pool_delete(&core->move->changes, handle);
}

static bool add_removal(struct move *move, node_id id)
{
    for (size_t i = 0; i < move->removal_count; i++)
        if (move->removals[i] == id)
            return true;
    if (move->removal_count == CHANGES_MAX)
        return false;
    move->removals =
        base_realloc(move->removals, (move->removal_count + 1) * sizeof *move->removals);
    move->removals[move->removal_count++] = id;
    return true;
}

static bool carry_out(struct core *core, const struct change_parked *parked, struct resume resume)
{
    struct move *move = core->move;
    if (parked->copies != 0) {
        move_copies_put(core, parked->copies, copies_kept, resume.handle);
        return true;
    }
    if (parked->kind == CHANGE_QUORUM) {
        quorum_change_start(core, parked->is_strict, quorum_on_changed, resume.handle);
        return true;
    }
    if (parked->kind != CHANGE_RING && parked->kind != CHANGE_JOIN) { /* judge() has begun it */
        disk_commit(core, &(struct batch){0}, parked->kind == CHANGE_UPGRADE, resume);
        return true;
    }
    if (parked->forced)
        return gone_note(core, &parked->node, 1, resume);
    if (parked->kind == CHANGE_JOIN) {
        move->rejoins = move->rejoins || move->place != PLACE_IN;
        move->place = PLACE_IN;
        move->came_outside = false;
    } else if (parked->node == core->id)
        move->place = move->place == PLACE_IN ? PLACE_LEAVING : move->place;
    else if (!add_removal(move, parked->node))
        return false;
    move_save_changes(core, resume);
    return true;
}

/* ---- at a node that stores nothing ---- */

/* It has no wishes of its own and keeps none: a member of the layout that it can reach is asked. */
static bool may_forward(const struct core *core, const struct core_change *in,
                        struct change_parked *parked, struct refusal *refusal)
{
    const struct layout *newest = view_newest(core);
    (void)in;
    for (size_t i = 0; newest && i < newest->member_count; i++) {
        node_id id = newest->members[i].id;
        if (id == parked->node || !rpc_reachable(core, id) || !members_alive(core, id))
            continue;
        parked->through = id;
        return true;
    }
    return refuse(
        refusal, TOYSTORE_UNAVAILABLE,
        "this node stores no data, and cannot reach a storage node to pass the change on to");
}

static void forwarded(struct core *core, uint64_t handle, uint64_t index,
                      const struct rpc_answer *answered)
{
    struct change_parked *parked = pool_get(&core->move->changes, handle);
    struct change_reply reply;
    char message[sizeof((struct refusal *)0)->message] =
        "the storage node that was given the change did not answer";
    enum toystore_status status = answered->status;
    (void)index;
    if (status == TOYSTORE_OK && change_reply_decode(answered->result, &reply)) {
        status = (enum toystore_status)reply.status;
        snprintf(message, sizeof message, "%.*s", (int)min_size(reply.message.size, 300),
                 (const char *)reply.message.data);
    }
    answer(core, parked, status, message);
    pool_delete(&core->move->changes, handle);
}

static void forward(struct core *core, const struct change_parked *parked,
                    const struct core_change *in, pool_handle handle)
{
    char id[17];
    snprintf(id, sizeof id, "%016llx", (unsigned long long)parked->node);
    struct slice member = parked->kind == CHANGE_RING ? slice_str(id) : in->member;
    rpc_call(core, parked->through, METHOD_CHANGE,
             RPC_PARAMS(change_request, {.what = in->what,
                                         .member = member,
                                         .force = in->force,
                                         .accept_loss = in->accept_loss}),
             FORWARD_TIMEOUT_MS, forwarded, handle, 0);
}

static bool judge(struct core *core, const struct core_change *in, struct change_parked *parked,
                  struct refusal *refusal)
{
    char word[HOST_SIZE_MAX + NAME_SIZE_MAX];
    bool leave = slice_equal(in->what, slice_str("leave"));
    parked->kind = slice_equal(in->what, slice_str("join"))      ? CHANGE_JOIN
                   : slice_equal(in->what, slice_str("resume"))  ? CHANGE_RESUME
                   : slice_equal(in->what, slice_str("stripe"))  ? CHANGE_STRIPE
                   : slice_equal(in->what, slice_str("upgrade")) ? CHANGE_UPGRADE
                   : slice_equal(in->what, slice_str("quorum"))  ? CHANGE_QUORUM
                                                                 : CHANGE_RING;
    if (parked->kind == CHANGE_JOIN)
        return may_join(core, refusal, parked->message);
    if (parked->kind == CHANGE_QUORUM)
        return may_set_quorum(core, in->member, &parked->is_strict, refusal);
    if (parked->kind == CHANGE_RESUME) {
        char reason[300];
        return move_resume(core, reason, sizeof reason) ||
               refuse(refusal, TOYSTORE_CONFLICT, "%s", reason);
    }
    if (parked->kind != CHANGE_RING && !core->config.storing)
        return may_forward(core, in, parked, refusal);
    if (parked->kind == CHANGE_UPGRADE) {
        const char *reason = negotiate_finish(core);
        return reason == NULL || refuse(refusal, TOYSTORE_BUSY, "%s", reason);
    }
    if (parked->kind == CHANGE_STRIPE) {
        char reason[300];
        enum toystore_status status = move_stripe_request(core, in->member, reason, sizeof reason);
        return status == TOYSTORE_OK || refuse(refusal, status, "%s", reason);
    }
    if (slice_equal(in->what, slice_str("copies"))) {
        enum toystore_status status = move_copies_judge(core, in->member, &parked->copies,
                                                        parked->message, sizeof parked->message);
        if (status != TOYSTORE_OK)
            return refuse(refusal, status, "%s", parked->message);
        return keeps_stripes(core, 0, parked->copies, refusal) &&
               keeps_quorums(core, 0, parked->copies, refusal);
    }
    if (!leave && !slice_equal(in->what, slice_str("remove")))
        return refuse(refusal, TOYSTORE_INVALID, "unknown membership change");
    if (in->member.size >= sizeof word)
        return refuse(refusal, TOYSTORE_INVALID, "the member's name is too long");
    snprintf(word, sizeof word, "%.*s", (int)in->member.size, (const char *)in->member.data);
    parked->node = core->id;
    if (!leave && !find_member(core, word, &parked->node, refusal))
        return false;
    if (!core->config.storing && !leave)
        return may_forward(core, in, parked, refusal);
    if (parked->node == core->id)
        return in->force ? refuse(refusal, TOYSTORE_INVALID,
                                  "that member is the node that you are connected to, so it is "
                                  "running; remove it without --force")
                         : may_leave(core, refusal, parked->message);
    if (!view_newest(core))
        return refuse(refusal, TOYSTORE_UNAVAILABLE, "this node is not in a cluster yet");
    parked->forced = in->force;
    parked->accepts_loss = in->accept_loss;
    return may_remove(core, in, parked->node, refusal, parked->message);
}

/* The other conditions are checked again, since the member may have returned meanwhile. With
 * --accept-loss, the survey only decides whether a loss is recorded. */
static void force_on_surveyed(struct core *core, uint64_t handle, const struct survey_result *result)
{
    struct change_parked *parked = pool_get(&core->move->changes, handle);
    struct refusal refusal;
    refusal.status = move_force_judge(core, result, refusal.message, sizeof refusal.message);
    bool is_safe = refusal.status == TOYSTORE_OK;
    const struct member *member = members_find(core, parked->node);
    char name[NAME_SIZE_MAX + 1];
    snprintf(name, sizeof name, "%s", member != NULL ? member->name : "a member");
    if ((is_safe || parked->accepts_loss) && seems_down(core, parked->node, &refusal) &&
        may_remove(core, &(struct core_change){.force = true}, parked->node, &refusal,
                   parked->message)) {
        if (!is_safe) { /* first, so that no crash leaves the removal without its loss */
            losses_add(core, LOSS_ACCEPTED, slice_of(NULL, 0),
                       "%s was removed with --accept-loss, and may have had the last copy of some "
                       "writes",
                       name);
            losses_save(core);
        }
        if (carry_out(core, parked, resume_to(kept, handle, 0)))
            return;
        refuse(&refusal, TOYSTORE_BUSY, "too many membership changes are pending; try again");
    }
    answer(core, parked, refusal.status, refusal.message);
    pool_delete(&core->move->changes, handle);
}

/* A node that has just died seems reachable until a request to it fails. */
static void force_on_pinged(struct core *core, uint64_t handle, uint64_t index,
                            const struct rpc_answer *answered)
{
    struct change_parked *parked = pool_get(&core->move->changes, handle);
    (void)index;
    if (answered->status == TOYSTORE_OK)
        answer(core, parked, TOYSTORE_CONFLICT, STILL_RUNNING);
    else if (rpc_reachable(core, parked->node))
        answer(core, parked, TOYSTORE_BUSY,
               "that member does not answer, but may only be slow; repeat the command");
    else if (survey_start(core, SURVEY_THOROUGH, parked->node, force_on_surveyed, handle))
        return;
    else
        answer(core, parked, TOYSTORE_BUSY, "too many membership changes are pending; try again");
    pool_delete(&core->move->changes, handle);
}

static void change(struct core *core, struct change_parked parked, const struct core_change *in)
{
    struct refusal refusal = {.status = TOYSTORE_BUSY,
                              .message = "too many membership changes are pending; try again"};
    pool_handle handle;
    struct change_parked *slot = NULL;
    if (judge(core, in, &parked, &refusal))
        slot = pool_new(&core->move->changes, &handle);
    if (slot) {
        *slot = parked;
        if (parked.through != 0) {
            forward(core, &parked, in, handle);
            return;
        }
        if (parked.forced && rpc_reachable(core, parked.node)) {
            rpc_ping(core, parked.node, PING_TIMEOUT_MS, force_on_pinged, handle);
            return;
        }
        bool is_guarded = parked.forced && !gone_is(core, parked.node);
        if (is_guarded ? survey_start(core, SURVEY_THOROUGH, parked.node, force_on_surveyed, handle)
                       : carry_out(core, &parked, resume_to(kept, handle, 0)))
            return;
        pool_delete(&core->move->changes, handle);
    }
    answer(core, &parked, refusal.status, refusal.message);
}

void move_change(struct core *core, uint64_t call, const struct core_change *in)
{
    change(core, (struct change_parked){.of_call = true, .call = call}, in);
}

void move_handle_change(struct core *core, const struct rpc_request *request)
{
    struct change_request in;
    if (!change_request_decode(request->params, &in)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Change");
        return;
    }
    change(core, (struct change_parked){.origin = request->origin},
           &(struct core_change){in.what, in.member, in.force, in.accept_loss});
}

void move_changes_init(struct move *move)
{
    pool_init(&move->changes, sizeof(struct change_parked), CHANGES_MAX);
    quorum_changes_init(&move->quorum_changes);
}
