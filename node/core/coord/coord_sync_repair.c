/* coord_sync_repair: repairs the replicas that lack keys of a Sync, the request that makes keys
 * durable.
 *
 * A replica confirms all of its keys or none, so two replicas that lack different keys would block
 * a Sync in which each key has a quorum. If the gets have not helped, each remaining key therefore
 * gets a Sync of its own, a *part*. A Sync of one key sends that key to the replicas that still
 * lack it, and so does not wait for hints, a catch-up or the filler's passes, which may take days.
 */
#include "core/coord/chunk_read_repair.h"
#include "core/coord/coord_sync_priv.h"
#include "core/view/view.h"

enum { PARTS_MAX = CHUNK_COPIES_MAX }; /* of one Sync, at a time */

/* ---- parts ---- */

static bool all_replicas_answer(const struct core *core, const struct coord_sync *sync)
{
    for (size_t i = 0; i < sync->member_count; i++)
        if (!rpc_reachable(core, sync->members[i].id))
            return false;
    return true;
}

static bool has_nothing_to_wait_for(const struct coord_sync *sync)
{
    for (size_t k = 0; k < sync->request.key_count; k++)
        if (sync->keys[k].state != KEY_DURABLE && !sync->keys[k].is_nowhere)
            return false;
    return coord_sync_has_lost_key(sync);
}

/* The part of a lost key shows whether any replica has the key. While a replica is down it cannot,
 * and would only take the place of a part that can succeed. */
static void start_parts(struct core *core, struct coord_sync *sync)
{
    bool checks_lost = all_replicas_answer(core, sync), has_lost = coord_sync_has_lost_key(sync);
    while (sync->next_part < sync->request.key_count && sync->parts < PARTS_MAX) {
        size_t index = sync->next_part++;
        struct sync_key *key = &sync->keys[index];
        if (key->state != KEY_UNCONFIRMED || (key->lost && !checks_lost) ||
            (key->is_nowhere && has_lost))
            continue;
        struct toystore_op op = op_to_public(key->op);
        struct toystore_request request = {.type = TOYSTORE_SYNC,
                                           .keys = &sync->request.keys[index],
                                           .key_count = 1,
                                           .key_ops = &op,
                                           .deadline_ms = until_ms(core, sync->deadline_us, 60000)};
        struct coord_sync *part = coord_sync_new(core, &request);
        if (part == NULL)
            return;
        part->whole = sync->op.handle;
        part->whole_index = index;
        part->stand_in_us = sync->stand_in_us;
        key->state = KEY_IN_PART;
        key->is_nowhere = false;
        sync->parts++;
        operation_move(core, &part->op, SYNC_READ);
    }
}

void coord_sync_part_on_end(struct core *core, const struct coord_sync *part,
                            enum toystore_status status)
{
    struct coord_sync *sync = sync_find(core, part->whole);
    if (sync == NULL)
        return;
    struct sync_key *key = &sync->keys[part->whole_index];
    sync->parts--;
    if (status == TOYSTORE_OK)
        coord_sync_set_durable(sync, key);
    else if (key->state == KEY_IN_PART)
        key->state = KEY_UNCONFIRMED;
    key->is_nowhere = status == TOYSTORE_INDETERMINATE && core->now_us < part->deadline_us;
    key->lost |= key->is_nowhere && key->state != KEY_DURABLE && part->keys[0].lost;
    if (sync->unconfirmed == 0)
        coord_sync_finish(core, sync, TOYSTORE_OK);
    else if (has_nothing_to_wait_for(sync))
        coord_sync_finish(core, sync, TOYSTORE_INDETERMINATE);
    else if (status == TOYSTORE_OK || key->is_nowhere)
        start_parts(core, sync);
}

/* ---- repair of a single key ---- */

static void copy_on_done(struct core *core, uint64_t handle)
{
    struct coord_sync *sync = sync_find(core, handle);
    if (sync == NULL)
        return;
    sync->copies--;
    sync->repair_us = core->now_us + REPLICA_TIMEOUT_MS * 1000ULL;
}

static void repair_chunk(struct core *core, struct coord_sync *sync, struct slice key)
{
    for (size_t i = 0; i < sync->member_count; i++) {
        const struct sync_member *member = &sync->members[i];
        if (member->lacks && !member->full)
            sync->copies += chunk_copy(core, key, member->id, copy_on_done, sync->op.handle);
    }
}

/* Asks an up-to-date replica to send `key` to the others. Read repair would reach only the read
 * quorum, and the Sync may need more replicas. */
static void repair_record(struct core *core, struct coord_sync *sync, struct slice key)
{
    struct view view = view_of(core, view_partition_of(core, key));
    sync->repair_us = core->now_us + REPLICA_TIMEOUT_MS * 1000ULL;
    for (size_t i = 0; i < sync->member_count; i++) {
        if (!sync->members[i].synced)
            continue;
        rpc_call(core, sync->members[i].id, METHOD_REPAIR,
                 RPC_PARAMS(repair_request, {.view = view, .key = key, .behind = true}),
                 REPLICA_TIMEOUT_MS, NULL, 0, 0);
        return;
    }
}

void coord_sync_repair(struct core *core, struct coord_sync *sync)
{
    struct slice key = slice_public(sync->request.keys[0]);
    if (sync->request.key_count > 1) {
        sync->next_part %= sync->request.key_count;
        start_parts(core, sync);
    } else if (sync->copies > 0 || core->now_us < sync->repair_us) {
        return;
    } else if (key_is_immutable(key)) {
        repair_chunk(core, sync, key);
    } else {
        repair_record(core, sync, key);
    }
}
