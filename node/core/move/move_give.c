/* move_give: hands over the partitions of which this node is no longer a replica
 * (protocol/rebalancing.md#finishing-and-cleaning-up), once every replica has caught up. An attempt
 * compares the partition with each replica, and sends the sloppy puts and immutable keys that the
 * replica lacks. partition_deletion.c then deletes exactly what was compared. If only dead replicas
 * are waited for, the others are compared and nothing is deleted: the data then has another home,
 * and a node that is being decommissioned may be stopped. */
#include "core/move/move_give.h"

#include "core/replica/replica.h"
#include "core/replica/sync.h"
#include "core/replica/tree.h"
#include "core/rpc/send_record_to_member.h"
#include "rules/key.h"

#include <stdlib.h>

enum { ROUND_PAUSE_MAX_MS = 10 * GIVE_RETRY_MS };

/* A key that differs at a replica. */
struct give_key {
    pool_handle self;
    uint64_t attempt, sync;
    struct blob *key, *theirs;
};

static struct give *give_of(struct core *core, uint64_t attempt)
{
    return pool_get(&core->move->gives->attempts, attempt);
}

void give_end(struct core *core, struct give *give, bool succeeded)
{
    struct gives *gives = core->move->gives;
    gives->progress = gives->progress || succeeded;
    gives->key_count -= give->key_count;
    pace_end(core, &give->step);
    give_clear(give);
    pool_delete(&gives->attempts, give->self);
    move_give(core);
    if (succeeded && gives->attempts.count == 0)
        move_wake(core);
}

void give_fail_at(struct core *core, struct give *give, struct blob *key, node_id replica)
{
    struct gives *gives = core->move->gives;
    give->changed = true;
    if (gives->obstacle.key == NULL)
        gives->obstacle = (struct give_obstacle){blob_ref(key), replica};
}

struct slice move_give_wait(const struct core *core, node_id *ret_replica)
{
    const struct give_obstacle *obstacle = &core->move->gives->last_obstacle;
    *ret_replica = obstacle->replica;
    return blob_slice(obstacle->key);
}

bool give_is_allowed(struct core *core, uint32_t partition)
{
    return view_oldest(core) == view_newest(core) && !view_learning(core) &&
           !view_owner(core, partition, core->id) && move_everybody_holds(core, partition);
}

/* q data replicas hold, and the owners that do not cannot be reached. */
static bool only_dead_lack(struct core *core, uint32_t partition)
{
    struct electorate electorate;
    node_id owners[REPLICAS_MAX];
    unsigned hold = 0, lack = 0;
    if (view_oldest(core) != view_newest(core) || view_learning(core) ||
        view_owner(core, partition, core->id))
        return false;
    size_t n = layout_owners(view_newest(core), partition, owners);
    for (size_t i = 0; i < n; i++) {
        bool reachable = rpc_reachable(core, owners[i]);
        if (reachable && !holder_took(core, owners[i], partition))
            return false;
        hold += reachable && !view_is_witness(core, owners[i]);
        lack += !reachable;
    }
    view_electorate(core, partition, 0, 0, &electorate);
    return lack != 0 && hold >= electorate.layouts[0].q;
}

bool move_only_keeps(struct core *core, uint32_t partition)
{
    const struct move *move = core->move;
    struct hash128 root = tree_root(core, partition);
    return move->kept && only_dead_lack(core, partition) &&
           memcmp(&root, &move->kept[partition], sizeof root) == 0;
}

static struct give_key *key_new(struct core *core, struct give *give, struct slice key)
{
    pool_handle handle;
    struct give_key *item = pool_new(&core->move->gives->keys, &handle);
    if (item)
        *item = (struct give_key){.self = handle, .attempt = give->self, .key = blob_copy(key)};
    return item;
}

static void key_free(struct core *core, struct give_key *item)
{
    blob_unref(&item->key);
    blob_unref(&item->theirs);
    pool_delete(&core->move->gives->keys, item->self);
}

/* ---- what the owners lack ---- */

static void key_compared(struct core *core, struct give_key *item, bool stored)
{
    struct give *give = give_of(core, item->attempt);
    uint64_t sync = item->sync;
    if (give && !stored)
        give_fail_at(core, give, item->key, give->owners[give->owner]);
    key_free(core, item);
    sync_next(core, sync);
}

static void key_sent(struct core *core, uint64_t handle, uint64_t index,
                     const struct rpc_answer *answer)
{
    (void)index;
    key_compared(core, pool_get(&core->move->gives->keys, handle),
                 transfer_status(answer) == TOYSTORE_OK);
}

static void send_key(struct core *core, const struct give *give, struct give_key *item,
                     struct slice record)
{
    bool immutable = key_is_immutable(blob_slice(item->key));
    struct blob *params = transfer_pack(
        (struct transfer_request){.view = view_of(core, give->partition),
                                  .partition = give->partition,
                                  .reason = immutable ? TRANSFER_IMMUTABLE : TRANSFER_MOVE,
                                  .durable = true},
        &(struct transfer_item){.key = blob_slice(item->key), .record = record});
    rpc_call(core, give->owners[give->owner], METHOD_TRANSFER, params, SYNC_TIMEOUT_MS, key_sent,
             item->self, 0);
}

static bool is_tombstone(const struct record *record)
{
    return record->has_register && record->reg.version.kind == TOYSTORE_TOMBSTONE;
}

/* Also true if only this node keeps the deleted chunk for a snapshot. */
static bool lacks_deletion(const struct record *ours, const struct record *theirs)
{
    return is_tombstone(ours) ? !is_tombstone(theirs) : ours->chunk.deleted_us != 0;
}

static void count_lacking(struct give *give, struct slice key)
{
    size_t *count = map_get(&give->corrupt, key);
    if (count == NULL) {
        count = base_alloc(sizeof *count);
        map_put(&give->corrupt, key, count);
    }
    (*count)++;
}

/* Registers stay behind: the owners have taken, each from F, what of them matters. */
static void key_read(struct core *core, struct replica_work *work)
{
    struct give_key *item = pool_get(&core->move->gives->keys, work->handle);
    struct give *give = give_of(core, item->attempt);
    struct record theirs = {0}, both;
    struct slice bytes = blob_slice(item->theirs);
    if (!give || work->status != 0 ||
        (bytes.size != 0 &&
         record_take(&work->arena, bytes, view_collected(core, work->key), &theirs) != 0)) {
        key_compared(core, item, false);
        return;
    }
    if (work->damaged && bytes.size == 0)
        count_lacking(give, work->key);
    if (key_is_immutable(work->key)) {
        bool lacks = bytes.size == 0 || lacks_deletion(&work->record, &theirs);
        if (lacks && !work->damaged && work->entry.record.size != 0)
            send_key(core, give, item, work->entry.record);
        else
            key_compared(core, item, true);
        return;
    }
    struct record ours = work->record;
    ours.has_register = false;
    record_merge(&work->arena, &ours, &theirs, &both);
    if (work->damaged || (ours.sloppy_count == 0 && !ours.has_register) ||
        record_equal(&both, &theirs)) {
        key_compared(core, item, true);
        return;
    }
    struct buf record = {0};
    record_encode(&record, &ours);
    send_key(core, give, item, buf_slice(&record));
    buf_free(&record);
}

static void differs(struct core *core, uint64_t sync, uint64_t attempt, struct slice key,
                    struct slice theirs, bool theirs_settled)
{
    struct give *give = give_of(core, attempt);
    struct give_key *item = give ? key_new(core, give, key) : NULL;
    (void)theirs_settled;
    if (!item) {
        if (give)
            give->changed = true;
        sync_next(core, sync);
        return;
    }
    item->sync = sync;
    item->theirs = blob_copy(theirs);
    replica_run(core, blob_slice(item->key), replica_no_change, key_read, item->self, 0);
}

/* ---- one partition ---- */

static void compared(struct core *core, uint64_t attempt, node_id from,
                     enum toystore_status status);

static void compare_next(struct core *core, struct give *give)
{
    if (give->owner == give->owner_count) {
        give_drop(core, give);
        return;
    }
    give->sync = sync_start(core, give->partition, give->owners[give->owner], TREE_COMPARE,
                            PACE_NORMAL, differs, compared, give->self);
    if (give->sync == 0) {
        core->move->gives->left = 0; /* too many comparisons are running: end the round */
        give_end(core, give, false);
    }
}

static void compared(struct core *core, uint64_t attempt, node_id from, enum toystore_status status)
{
    struct give *give = give_of(core, attempt);
    (void)from;
    if (!give)
        return;
    give->sync = 0;
    if (status != TOYSTORE_OK || give->changed) {
        give_end(core, give, false);
        return;
    }
    give->owner++;
    compare_next(core, give);
}

/* Those to compare with before anything is given up; of dead ones nobody knows what they lack. */
static size_t owners_to_ask(struct core *core, const struct give *give,
                            node_id ret_owners[REPLICAS_MAX])
{
    node_id owners[REPLICAS_MAX];
    size_t n = layout_owners(view_newest(core), give->partition, owners), count = 0;
    for (size_t i = 0; i < n; i++)
        if (!give->keeps || rpc_reachable(core, owners[i]))
            ret_owners[count++] = owners[i];
    return count;
}

static void give_try(struct core *core, uint32_t partition)
{
    pool_handle handle;
    if (tree_key_count(core, partition) == 0 || !tree_is_known(core, partition))
        return;
    bool may = give_is_allowed(core, partition);
    if (!may && (!only_dead_lack(core, partition) || move_only_keeps(core, partition)))
        return;
    struct give *give = pool_new(&core->move->gives->attempts, &handle);
    give->self = handle;
    give->partition = partition;
    give->key_count = tree_key_count(core, partition);
    core->move->gives->key_count += give->key_count;
    give->root = tree_root(core, partition);
    give->keeps = !may;
    give->owner_count = owners_to_ask(core, give, give->owners);
    compare_next(core, give);
}

/* A round without progress is repeated after a pause at least as long as it took. */
static void round_end(struct core *core, struct gives *gives)
{
    uint64_t took_us = min_u64(core->now_us - gives->round_began_us, ROUND_PAUSE_MAX_MS * 1000ull);
    uint64_t pause_us = gives->progress ? 0 : max_u64(GIVE_RETRY_MS * 1000ull, took_us);
    gives->next_round_us = core->now_us + pause_us;
    gives->round_began_us = 0;
    blob_unref(&gives->last_obstacle.key);
    gives->last_obstacle = gives->obstacle;
    gives->obstacle = (struct give_obstacle){0};
}

static bool has_capacity(const struct gives *gives)
{
    return gives->attempts.count < (gives->key_count < GIVES_KEYS_MAX ? GIVES_MAX : GIVES_MIN);
}

void move_give(struct core *core)
{
    struct gives *gives = core->move->gives;
    uint32_t count = view_partition_count(core);
    bool moving = view_oldest(core) != view_newest(core);
    if (gives->round_began_us == 0) {
        if (moving || core->now_us < gives->next_round_us)
            return;
        gives->round_began_us = max_u64(core->now_us, 1);
        gives->left = count;
        gives->progress = false;
    }
    while (gives->left > 0 && has_capacity(gives)) {
        gives->left--;
        give_try(core, gives->next++ % count);
    }
    if (gives->round_began_us != 0 && gives->attempts.count == 0)
        round_end(core, gives);
}

void move_give_init(struct move *move)
{
    move->gives = base_alloc(sizeof *move->gives);
    pool_init(&move->gives->attempts, sizeof(struct give), GIVES_MAX);
    pool_init(&move->gives->keys, sizeof(struct give_key), (size_t)GIVES_MAX * SYNC_OPEN_MAX);
}

void move_give_free(struct move *move)
{
    struct give_key *item;
    struct give *give;
    POOL_EACH(item, &move->gives->keys)
    {
        blob_unref(&item->key);
        blob_unref(&item->theirs);
    }
    POOL_EACH(give, &move->gives->attempts)
    {
        give_clear(give);
    }
    blob_unref(&move->gives->obstacle.key);
    blob_unref(&move->gives->last_obstacle.key);
    pool_free(&move->gives->keys);
    pool_free(&move->gives->attempts);
    free(move->gives);
    free(move->kept);
}
