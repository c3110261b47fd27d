/* merkle_root_comparison: the first step of anti-entropy
 * (protocol/anti-entropy.md#comparing-roots).
 *
 * Keys are hashed, so any workload changes hundreds of partitions per tick, and nearly all of them
 * are equal on every replica. One Roots request per peer, a *probe*, carries all their Merkle
 * roots. Both sides record the partitions that are equal, so only one replica of a pair asks.
 *
 * A probe can only spare a comparison. Whatever it does not confirm becomes due at once: another
 * root or view, a recovering peer, an error or a timeout. */
#include "core/members/protocol_version.h"
#include "core/repair/entropy_priv.h"
#include "core/replica/tree.h"
#include "core/view/view.h"

enum {
    PROBE_ITEMS_MAX = 1024, /* about 28 KB */
    PROBES_MAX = 2 * MEMBERS_MAX
};

struct entropy_probe {
    pool_handle handle;
    node_id peer;
    uint32_t layout, count;
    struct buf items; /* the partitions' Merkle roots, as encoded roots_items */
};

void entropy_probes_init(struct entropy *entropy)
{
    pool_init(&entropy->probes, sizeof(struct entropy_probe), PROBES_MAX);
}

void entropy_probes_free(struct entropy *entropy)
{
    struct entropy_probe *probe;
    POOL_EACH(probe, &entropy->probes)
    buf_free(&probe->items);
    pool_free(&entropy->probes);
    map_free(&entropy->unsent);
}

/* Returns the bit of `peer` among the replicas of the item's partition, if this node compares that
 * partition in the very view that `layout` and the item name. Otherwise returns 0. */
static uint32_t peer_in_view(struct core *core, uint32_t layout, const struct roots_item *item,
                             node_id peer)
{
    struct electorate electorate;
    if (item->partition >= core->entropy->partition_count ||
        !entropy_compares(core, item->partition, &electorate))
        return 0;
    struct view view = view_of(core, item->partition);
    int index = electorate_index(&electorate, peer);
    bool same = view.newest == layout && view.epoch == item->epoch &&
                era_compare(view.collected, item->collected) == 0;
    return same && index >= 0 ? 1U << index : 0;
}

/* ---- asking ---- */

static void take_result(struct core *core, const struct entropy_probe *probe,
                        const struct roots_item *item, bool equal)
{
    struct entropy_partition *partition = &core->entropy->partitions[item->partition];
    struct electorate electorate;
    view_electorate(core, item->partition, 0, 0, &electorate);
    int index = electorate_index(&electorate, probe->peer);
    uint32_t peer = index < 0 ? 0 : partition->probed & 1U << index;
    if (peer == 0) /* a change of view has voided the probe */
        return;
    partition->probed &= ~peer;
    if (!equal || peer_in_view(core, probe->layout, item, probe->peer) == 0) {
        partition->due |= peer;
        return;
    }
    partition->caught_up = true;
    partition->asked &= ~peer | partition->due; /* a due peer is compared all the same */
    entropy_note_equal(core, item->partition, peer, &item->root);
    if ((partition->due | partition->probed) == 0)
        partition->compared_us = core->now_us;
}

static void probe_on_reply(struct core *core, uint64_t handle, uint64_t index,
                           const struct rpc_answer *answer)
{
    (void)index;
    struct entropy_probe *probe = pool_get(&core->entropy->probes, handle);
    struct roots_reply reply = {0};
    struct roots_item item;
    bool valid = answer->status == TOYSTORE_OK && roots_reply_decode(answer->result, &reply) &&
                 reply.status == TOYSTORE_OK && reply.equal.size == probe->count;
    struct cursor items = cursor_of(buf_slice(&probe->items));
    for (uint32_t i = 0; i < probe->count && roots_item_read(&items, &item); i++)
        take_result(core, probe, &item, valid && reply.equal.data[i] == 1);
    buf_free(&probe->items);
    pool_delete(&core->entropy->probes, handle);
    entropy_pump(core);
}

static void probe_send(struct core *core, const struct entropy_probe *probe)
{
    struct blob *params =
        RPC_PARAMS(roots_request,
                   {.layout = probe->layout, .items = {probe->count, buf_slice(&probe->items)}});
    rpc_call(core, probe->peer, METHOD_ROOTS, params, TELL_TIMEOUT_MS, probe_on_reply,
             probe->handle, 0);
}

/* Adds the partition to the peer's probe. Returns false if too many probes are under way. */
static bool probe_add(struct core *core, node_id peer, uint32_t partition)
{
    struct entropy *entropy = core->entropy;
    struct view view = view_of(core, partition);
    struct slice name = slice_of(&peer, sizeof peer);
    struct entropy_probe *probe = map_get(&entropy->unsent, name);
    if (probe == NULL) {
        pool_handle handle;
        probe = pool_new(&entropy->probes, &handle);
        if (probe == NULL)
            return false;
        *probe = (struct entropy_probe){.handle = handle, .peer = peer, .layout = view.newest};
        map_put(&entropy->unsent, name, probe);
    }
    roots_item_encode(&probe->items, &(struct roots_item){.partition = partition,
                                                          .epoch = view.epoch,
                                                          .collected = view.collected,
                                                          .root = tree_root(core, partition)});
    if (++probe->count == PROBE_ITEMS_MAX)
        probe_send(core, map_remove(&entropy->unsent, name));
    return true;
}

void entropy_probe(struct core *core, uint32_t number, const struct electorate *electorate,
                   uint32_t peers)
{
    struct entropy_partition *partition = &core->entropy->partitions[number];
    for (peers &= ~(partition->due | partition->probed); peers != 0; peers &= peers - 1) {
        node_id peer = electorate->members[__builtin_ctz(peers)];
        if (protocol_allows(core, PROTOCOL_ROOTS) && view_reachable(core, number, peer) &&
            probe_add(core, peer, number))
            partition->probed |= peers & -peers;
        else
            partition->due |= peers & -peers;
    }
}

void entropy_probes_send(struct core *core)
{
    MAP_EACH(entry, &core->entropy->unsent)
    probe_send(core, entry->value);
    map_free(&core->entropy->unsent);
    core->entropy->unsent = (struct map){0};
}

/* ---- serving ---- */

/* Returns true if this node has the root that the sender has, and records that for itself. */
static bool confirm(struct core *core, uint32_t layout, const struct roots_item *item, node_id from)
{
    uint32_t peer = peer_in_view(core, layout, item, from);
    struct hash128 root = tree_root(core, item->partition);
    if (peer == 0 || memcmp(&root, &item->root, sizeof root) != 0)
        return false;
    core->entropy->partitions[item->partition].caught_up = true;
    entropy_note_equal(core, item->partition, peer, &root);
    return true;
}

void entropy_handle_roots(struct core *core, const struct rpc_request *request)
{
    struct roots_request roots;
    struct roots_item item;
    uint8_t equal[PROBE_ITEMS_MAX] = {0};
    if (!roots_request_decode(request->params, &roots) || roots.items.count > PROBE_ITEMS_MAX) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Roots");
        return;
    }
    struct cursor items = cursor_of(roots.items.items);
    for (uint32_t i = 0; i < roots.items.count && roots_item_read(&items, &item); i++)
        equal[i] = confirm(core, roots.layout, &item, request->from);
    RPC_REPLY(core, &request->origin, roots_reply,
              {.status = TOYSTORE_OK, .equal = slice_of(equal, roots.items.count)});
}
