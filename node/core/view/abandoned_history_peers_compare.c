/* abandoned_history_peers_compare: describes this member's history for a Hello, and compares a
 * peer's description with it (protocol/abandoned-histories.md#comparing-histories). */
#include "core/members/members.h"
#include "core/view/abandoned_history_peers_priv.h"
#include "core/view/view_priv.h"
#include "rules/partition_recovery_sources.h"

enum { LINEAGE_PROTOCOL = 8 }; /* version of the first release that sends a lineage_item */

bool lineage_is_set_back(const struct core *core)
{
    for (uint32_t i = 0; core->config.storing && i < view_partition_count(core); i++)
        if (view_mute(core, i) && era_is_unknown(core->views->slots[i].now.voted))
            return true;
    return false;
}

static void count_members(const struct core *core, node_id receiver, struct lineage_item *item)
{
    const struct layout *newest = view_newest(core);
    for (size_t i = 0; i < newest->member_count; i++) {
        node_id id = newest->members[i].id;
        if (newest->members[i].gone)
            continue;
        item->size++;
        item->running += id != receiver && rpc_reachable(core, id);
        item->flags |= id == core->id ? LINEAGE_LISTS_SENDER : 0;
        item->flags |= id == receiver ? LINEAGE_LISTS_RECEIVER : 0;
    }
}

void lineage_describe(const struct core *core, node_id receiver, struct buf *out)
{
    if (core->protocol.speaks < LINEAGE_PROTOCOL)
        return;
    struct buf removed = {0};
    for (size_t i = 0; i < gone_count(core); i++)
        wire_put_NODE(&removed, gone_at(core, i));
    struct lineage_item item = {.flags = lineage_divergence_flags(core, receiver) |
                                         (core->config.storing ? LINEAGE_STORES : 0U) |
                                         (core->started ? LINEAGE_STARTED : 0U) |
                                         (lineage_is_set_back(core) ? LINEAGE_SET_BACK : 0U),
                                .protocol = core->protocol.agreed,
                                .removed = {(uint32_t)gone_count(core), buf_slice(&removed)},
                                .name = slice_str(core->config.name),
                                .host = slice_str(core->config.rpc.host),
                                .port = core->config.rpc.port};
    if (view_newest(core) != NULL) {
        item.layout = view_newest(core)->number;
        item.digest = lineage_digest(view_newest(core));
        count_members(core, receiver, &item);
    }
    lineage_item_encode(out, &item);
    buf_free(&removed);
}

/* An older release does not report how many nodes share its history, so it counts as confirmed. */
struct blob *lineage_item_of(const struct core *core, const struct rpc_greeting *greeting)
{
    struct lineage_item item;
    if (lineage_item_decode(greeting->lineage, &item) && item.removed.count <= GONE_MAX &&
        item.size <= MEMBERS_MAX && item.running <= item.size)
        return blob_copy(greeting->lineage);
    struct buf removed = {0}, out = {0};
    if (greeting->says_removed)
        wire_put_NODE(&removed, core->id);
    item = (struct lineage_item){.flags = LINEAGE_STARTED | LINEAGE_LISTS_RECEIVER |
                                          (greeting->stores ? LINEAGE_STORES : 0U),
                                 .layout = greeting->layout,
                                 .size = 1,
                                 .running = 1,
                                 .removed = {greeting->says_removed, buf_slice(&removed)},
                                 .host = slice_str(greeting->host)};
    lineage_item_encode(&out, &item);
    buf_free(&removed);
    return buf_take(&out);
}

/* Returns true if the peer's newest layout differs from this member's layout of that number. If
 * this member no longer has that layout, uses other signs of diverged histories. */
static bool has_other_layout(const struct core *core, const struct lineage_peer *peer)
{
    const struct lineage_item *said = &peer->said;
    if (said->digest == 0 || said->layout > view_newest(core)->number)
        return false;
    const struct layout *own = view_layout(core, said->layout);
    if (own != NULL)
        return lineage_digest(own) != said->digest;
    return peer->memory == MEMORY_LATER ||
           ((said->flags & LINEAGE_LISTS_SENDER) != 0 && members_find(core, peer->id) == NULL &&
            !gone_is(core, peer->id) && !view_was_in(core, peer->id));
}

/* Returns true if adopting the peer's later protocol version would lock out a running program. */
static bool has_later_protocol(const struct core *core, const struct lineage_item *said)
{
    char name[1];
    return said->protocol > core->protocol.agreed &&
           said->protocol > rpc_guest(core, name, sizeof name);
}

enum lineage_relation lineage_compare(const struct core *core, const struct lineage_peer *peer)
{
    const struct lineage_item *said = &peer->said;
    if (view_newest(core) == NULL) /* a newcomer must not join an abandoned history */
        return (said->flags & LINEAGE_DISPUTED) != 0 && 2 * said->running <= said->size
                   ? LINEAGE_FORKED
                   : LINEAGE_WITHIN;
    struct cursor cursor = cursor_of(said->removed.items);
    bool is_ahead = said->layout > view_newest(core)->number || has_later_protocol(core, said);
    bool removes_self = false;
    node_id id;
    for (uint32_t i = 0; i < said->removed.count && wire_get_NODE(&cursor, &id); i++) {
        removes_self = removes_self || id == core->id;
        is_ahead = is_ahead || !gone_is(core, id);
    }
    if (removes_self) /* two members that have removed each other are of two histories */
        return gone_is(core, peer->id) ? LINEAGE_FORKED : LINEAGE_REMOVES;
    if (has_other_layout(core, peer))
        return LINEAGE_FORKED;
    return is_ahead ? LINEAGE_AHEAD : LINEAGE_WITHIN;
}
