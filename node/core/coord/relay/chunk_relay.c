/* chunk_relay: the progress of one relayed chunk; see chunk_relay.h. */
#include "core/coord/relay/chunk_relay_priv.h"

#include "core/members/members.h"
#include "core/members/protocol_version.h"
#include "core/rpc/send_record_to_member.h"

#include <stdlib.h>

enum {
    PATIENCE_MIN_MS = 250, /* longer than the usual pauses of a busy machine */
    TOOK_FIRST_MS = 250,   /* assumed before the first chunk is measured */
    RECHECK_MS = 50
};

void coord_relay_init(struct coord *coord)
{
    coord->relays = base_alloc(sizeof *coord->relays);
    coord->relays->took_us = TOOK_FIRST_MS * 1000ULL;
    relay_syncs_init(coord->relays);
}

void coord_relay_free_all(struct coord *coord)
{
    relay_syncs_free(coord->relays);
    map_free(&coord->relays->by_key);
    free(coord->relays);
}

/* ---- waiting ---- */

/* Returns true if other relays are keeping this writer waiting too, and none has finished a later
 * chunk. The cause is then probably the writer's own link, which direct copies would only load. */
static bool are_all_slow(const struct relays *relays, const struct relay *relay)
{
    if (relays->overtaken_us >= relay->begun_us)
        return false;
    MAP_VALUES (const struct relay, other, &relays->by_key)
        if (other->node != relay->node && other->state == RELAY_WAITING)
            return true;
    return false;
}

static bool is_overdue(const struct core *core, const struct relay *relay)
{
    const struct relays *relays = core->coord->relays;
    const struct quorum_call *call = relay->call;
    if (core->now_us >= relay->limit_us || !members_alive(core, relay->node) ||
        relay_is_avoided(core, relay->node))
        return true;
    /* All relays may be cut off from their peers. Direct copies need the rest of the time. */
    bool has_chunk = (quorum_pending(call) & 1U << relay->member) == 0;
    if (has_chunk && core->now_us >= (relay->begun_us + call->deadline_us) / 2)
        return true;
    uint64_t patience_us = PATIENCE_MIN_MS * 1000ULL + 2 * relays->took_us;
    return core->now_us - relay->begun_us >= patience_us && !are_all_slow(relays, relay);
}

/* Checks whether the relay is overdue. Repeats, since each finished chunk changes the timeout. */
static void relay_on_timer(struct core *core, struct timer *timer)
{
    struct relay *relay = container_of(timer, struct relay, timer);
    assert(relay->state == RELAY_WAITING);
    if (is_overdue(core, relay))
        relay->on_overdue(core, relay);
    else
        timer_set_after_ms(core, timer, RECHECK_MS, relay_on_timer);
}

/* ---- the steps of a chunk ---- */

static bool may_relay(const struct core *core, const struct quorum_call *call)
{
    size_t size_min = core->config.relay_min != 0 ? core->config.relay_min : RELAY_SIZE_MIN;
    return !core->config.storing && protocol_allows(core, PROTOCOL_RELAYS) &&
           call->params->size >= size_min &&
           map_get(&core->coord->relays->by_key, call->key) == NULL;
}

bool relay_begin(struct core *core, struct relay *relay, struct quorum_call *call,
                 const struct relay_options *options)
{
    assert(relay->state == RELAY_UNUSED && call->method == METHOD_TRANSFER);
    const struct electorate *electorate = &call->tally.electorate;
    uint32_t data_replicas = options->replicas & ~electorate->witnesses;
    if (!may_relay(core, call) || __builtin_popcount(data_replicas) < 2 ||
        core->now_us >= options->limit_us)
        return false;
    int member = relay_choose(core, electorate, data_replicas & options->reachable);
    if (member < 0)
        return false;
    *relay = (struct relay){.state = RELAY_WAITING,
                            .call = call,
                            .member = (unsigned)member,
                            .node = electorate->members[member],
                            .size = call->params->size,
                            .entrusted = data_replicas & ~(1U << member),
                            .begun_us = core->now_us,
                            .limit_us = options->limit_us,
                            .on_overdue = options->on_overdue};
    map_put(&core->coord->relays->by_key, call->key, relay);
    for (uint32_t left = relay->entrusted; left != 0; left &= left - 1)
        quorum_send_relay(core, call, (unsigned)__builtin_ctz(left), relay->node,
                          options->on_reply);
    timer_set_after_ms(core, &relay->timer, PATIENCE_MIN_MS, relay_on_timer);
    return true;
}

enum relay_outcome relay_on_reply(struct core *core, struct relay *relay, unsigned member,
                                  const struct rpc_answer *answer)
{
    uint32_t bit = 1U << member;
    bool is_only_copy = (relay->entrusted & ~relay->call->failed & bit) != 0;
    enum toystore_status status = transfer_status(answer);
    /* INVALID is a wrong checksum, which the relay may have caused. */
    bool has_replied = answer->status == TOYSTORE_OK && status != TOYSTORE_INVALID;
    if (has_replied)
        relay->entrusted &= ~bit;
    else if (is_only_copy)
        relay->call->failed |= bit;
    if (status == TOYSTORE_OK && (relay->call->good & bit) == 0)
        relay->taken_back &= ~bit;
    relay_syncs_resume(core, relay);
    if (has_replied)
        return RELAY_REPLIED;
    return is_only_copy ? RELAY_FAILED : RELAY_OBSOLETE;
}

uint32_t relay_take_back(struct core *core, struct relay *relay)
{
    assert(relay->state == RELAY_WAITING);
    timer_cancel(core, &relay->timer);
    relay->state = RELAY_TAKEN_BACK;
    relay->taken_back = relay->entrusted;
    relay->entrusted = 0;
    relay->call->asked &= ~relay->taken_back;
    relay->call->failed &= ~relay->taken_back;
    return relay->taken_back;
}

void relay_on_quorum(struct core *core, struct relay *relay)
{
    struct relays *relays = core->coord->relays;
    if (!relay_lacks_quorum(relay))
        return;
    timer_cancel(core, &relay->timer);
    relay->state = RELAY_FINISHING;
    relays->overtaken_us = max_u64(relays->overtaken_us, relay->begun_us);
    /* Only the first of a stalled relay's chunks counts, or each would raise the patience. */
    if (relay_is_avoided(core, relay->node))
        return;
    uint64_t took_us = core->now_us - relay->begun_us;
    relays->took_us = relay_recent_peak(relays->took_us, took_us);
    relay_note_duration(core, relay->node, took_us);
    if ((relay->taken_back & relay->call->good) != 0) /* a direct copy has won */
        relay_avoid(core, relay->node);
}

void relay_end(struct core *core, struct relay *relay)
{
    if (relay->state == RELAY_UNUSED)
        return;
    timer_cancel(core, &relay->timer);
    map_remove(&core->coord->relays->by_key, relay->call->key);
    *relay = (struct relay){0};
    relay_syncs_resume(core, relay);
}
