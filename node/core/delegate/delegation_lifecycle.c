/* delegation_lifecycle: the life of one delegation: its mkdir, its lease, the holder's own puts of
 * the top record, and its end (protocol/delegations.md#steps).
 *
 * The table answers only under a lease on a version of the top record that has the flag. Such a
 * lease proves that no visitor has entered, because the flag is never set again. A tree ends when
 * a lease shows another version, when leases are refused, and when it is idle. */
#include "core/delegate/directory_delegation_priv.h"
#include "core/coord/get/coord_get.h"
#include "core/members/members.h"
#include "core/members/protocol_version.h"

enum {
    HELD_TERM_MS = LEASE_TERM_MS * 9 / 10, /* from the request, as for any lease holder */
    MARGIN_MS = 500,                       /* of the lease, left for publishing the backlog */
    RENEW_MS = 1200,                       /* a lease in use is renewed when this much is left */
    IDLE_MS = 2000, /* without a change; reads do not count, because prefetching makes some */
    TICK_MS = 100,
    REFUSALS_MAX = 5,
    REFUSAL_PAUSE_MS = 10
};

static bool has_backlog(const struct core *core, const struct tree *tree)
{
    return tree->barrier > core->delegations->backlog.published;
}

/* ---- the end ---- */

void tree_end(struct core *core, struct tree *tree)
{
    tree->state = TREE_ENDING;
    backlog_passed(core, tree->barrier);
    calls_wake(core);
}

void trees_end(struct core *core)
{
    struct tree *tree;
    POOL_EACH(tree, &core->delegations->trees)
    if (tree->state != TREE_ENDING)
        tree_end(core, tree);
}

bool delegate_end(struct core *core, struct slice key)
{
    struct tree *tree = map_get(&core->delegations->tops, key);
    if (tree != NULL)
        tree_end(core, tree);
    return tree != NULL;
}

void delegated_tree_free(struct delegations *all, struct tree *tree)
{
    map_remove(&all->tops, blob_slice(tree->top_dir->key));
    table_free(all, tree);
    held_version_clear(&tree->top);
    held_version_clear(&tree->put);
    pool_delete(&all->trees, tree->handle);
}

static void release_on_put(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    (void)handle, (void)result; /* the first visitor removes a flag that remains */
    core->delegations->releases--;
    calls_wake(core);
}

/* Removes the flag from the top record, so that no visitor has to. */
static void release(struct core *core, const struct tree *tree)
{
    const struct toystore_version *top = &tree->top.shown;
    struct toystore_request put = put_of_version(blob_slice(tree->top_dir->key), top, &top->op);
    put.attributes.flags &= ~DIRECTORY_DELEGATED;
    put.deadline_ms = LEASE_TERM_MS;
    core->delegations->releases++;
    ask_put(core, &put, NULL, release_on_put, 0);
}

bool trees_reap(struct core *core)
{
    bool any = false;
    struct tree *tree;
    POOL_EACH(tree, &core->delegations->trees)
    {
        if (tree->state != TREE_ENDING || tree->busy || has_backlog(core, tree))
            continue;
        if (tree->top.shown.kind == TOYSTORE_DIRECTORY)
            release(core, tree);
        delegated_tree_free(core->delegations, tree);
        any = true;
    }
    return any;
}

/* ---- the lease ---- */

void tree_on_recall(struct tree *tree)
{
    tree->lease_until_us = 0;
    tree->recalled = true;
    tree->recall_barrier = tree->barrier;
}

static void lease_on_result(struct core *core, uint64_t handle,
                            const struct toystore_result *result)
{
    struct tree *tree = pool_get(&core->delegations->trees, handle);
    uint64_t until_us = tree->busy_since_us + HELD_TERM_MS * 1000ULL;
    bool answered = result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND;
    bool has_flag = result->status == TOYSTORE_OK && result->version_count == 1 &&
                    same_op(result->versions[0].op, tree->top.shown.op);
    bool is_usable = result->more && until_us > core->now_us + MARGIN_MS * 1000ULL;
    tree->busy = false;
    if (answered && !has_flag)
        held_version_clear(&tree->top);
    if (tree->state == TREE_ACTIVE && has_flag && is_usable && !tree->recalled) {
        tree->lease_until_us = tree->safe_until_us = until_us;
        tree->refusals = 0;
    } else if (!has_flag || ++tree->refusals >= REFUSALS_MAX) {
        tree_end(core, tree);
    } else {
        tree->lease_again_us = core->now_us + REFUSAL_PAUSE_MS * 1000ULL * (tree->refusals - 1);
    }
    calls_wake(core);
}

/* Asks for a lease, unless a Recall is still waiting for the backlog. The request never overlaps a
 * put of the top record, because the replicas would recall the lease for that put. */
static void lease_request(struct core *core, struct tree *tree)
{
    if (tree->state != TREE_ACTIVE || tree->busy || core->now_us < tree->lease_again_us ||
        !backlog_passed(core, tree->recall_barrier))
        return;
    tree->busy = true;
    tree->busy_since_us = core->now_us;
    tree->recalled = false;
    coord_get_lease(core, blob_slice(tree->top_dir->key), HELD_TERM_MS, lease_on_result,
                    tree->handle);
}

bool tree_use(struct core *core, struct tree *tree)
{
    bool has_lease = tree->lease_until_us > core->now_us + MARGIN_MS * 1000ULL;
    tree->used_us = core->now_us;
    if (core->stopping && tree->state == TREE_ACTIVE) /* a member that has left gets no Recall */
        tree_end(core, tree);
    if (!has_lease)
        lease_request(core, tree);
    return tree->state == TREE_ACTIVE && has_lease && registration_is_valid(core);
}

static void tick(struct core *core, struct timer *timer)
{
    struct delegations *all = core->delegations;
    struct tree *tree;
    POOL_EACH(tree, &all->trees)
    {
        bool is_busy = has_backlog(core, tree);
        if (tree->state != TREE_ACTIVE)
            continue;
        if (!is_busy && core->now_us - tree->changed_us >= IDLE_MS * 1000ULL)
            tree_end(core, tree);
        else if ((is_busy || tree->used_us > tree->busy_since_us) &&
                 tree->lease_until_us < core->now_us + RENEW_MS * 1000ULL)
            lease_request(core, tree);
    }
    calls_wake(core);
    if (all->trees.count > 0 || all->registration.may_exist || conflicts_exist(core))
        timer_set_after_ms(core, timer, all->trees.count > 0 ? TICK_MS : 10 * TICK_MS, tick);
}

/* ---- puts of the top record ---- */

static void top_on_put(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct tree *tree = pool_get(&core->delegations->trees, handle);
    bool is_mkdir = tree->top.shown.kind == TOYSTORE_TOMBSTONE;
    tree->busy = false;
    held_version_clear(&tree->top);
    if (result->status == TOYSTORE_OK) {
        tree->top = tree->put;
        tree->top.shown.op = result->op;
        tree->put = (struct held_version){0};
    } else {
        tree_end(core, tree);
    }
    if (tree->state == TREE_CREATING) {
        struct backlog *backlog = &core->delegations->backlog;
        if (!backlog->running)
            backlog->wave_us = core->now_us - tree->busy_since_us;
        tree->state = TREE_ACTIVE;
        tree->changed_us = core->now_us;
        lease_request(core, tree);
    }
    /* After a conflict a visitor has removed the flag, which is no conflict for the caller. */
    bool repeats = result->status == TOYSTORE_CONFLICT && !is_mkdir;
    call_finish(core, tree->put_call, repeats ? NULL : result);
    calls_wake(core);
}

void tree_put_top(struct core *core, struct tree *tree, const struct toystore_version *version,
                  const struct held_call *call)
{
    bool exists = tree->top.shown.kind != TOYSTORE_TOMBSTONE;
    held_version_set(&tree->put, version);
    tree->put.shown.attributes.flags |= DIRECTORY_HELD;
    tree->put_call = call->handle;
    tree->busy = true;
    if (!exists)
        tree->busy_since_us = core->now_us;
    struct toystore_request put = put_of_version(blob_slice(tree->top_dir->key), &tree->put.shown,
                                                 exists ? &tree->top.shown.op : NULL);
    put.durable = call->request.durable;
    put.deadline_ms = until_ms(core, call->deadline_us, UINT32_MAX);
    ask_put(core, &put, NULL, top_on_put, tree->handle);
}

/* ---- the beginning ---- */

/* Returns true if a storage node could not take a whole table. */
static bool space_is_low(const struct core *core)
{
    for (size_t i = 0; i < members_count(core); i++) {
        node_id id = members_at(core, i)->id;
        const struct condition *disk = members_condition(core, id);
        bool is_low = disk->disk_full || disk->disk_free < 2ULL * TABLE_BYTES_MAX;
        if (disk->disk_size != 0 && is_low && members_alive(core, id))
            return true;
    }
    return core->delegations->backlog.full;
}

bool tree_may_begin(const struct core *core, const struct toystore_request *put)
{
    const struct delegations *all = core->delegations;
    return put->kind == TOYSTORE_DIRECTORY && put->change == TOYSTORE_SET &&
           put->condition == TOYSTORE_IF_ABSENT && put->attributes.flags == 0 &&
           put->attributes.file.sequence != 0 && put->key.size > 0 &&
           protocol_allows(core, PROTOCOL_DELEGATIONS) &&
           key_cache_may_lease(core, slice_public(put->key)) && all->trees.count < TREES_MAX &&
           all->unmounts == 0 && core->now_us >= all->registration.again_us && !space_is_low(core);
}

/* Notes the ancestors that the mkdir names. Late changes may have to recreate them. */
static void add_ancestors(struct tree *tree, const struct toystore_request *mkdir)
{
    struct held_dir *child = tree->top_dir;
    for (size_t i = 0; i < mkdir->key_count && mkdir->key_ops != NULL; i++) {
        child->parent = table_add_dir(tree, slice_public(mkdir->keys[i]),
                                      key_parent(blob_slice(child->key)), mkdir->key_ops[i]);
        child = child->parent;
    }
}

void tree_begin(struct core *core, const struct held_call *call)
{
    struct delegations *all = core->delegations;
    const struct toystore_request *mkdir = &call->request;
    struct slice key = slice_public(mkdir->key);
    pool_handle handle;
    struct tree *tree = pool_new(&all->trees, &handle);
    tree->handle = handle;
    tree->uid = mkdir->attributes.uid;
    tree->gid = mkdir->attributes.gid;
    list_init(&tree->dirs);
    tree->top_dir = table_add_new_dir(core, tree, key, mkdir->attributes.file);
    map_put(&all->tops, key, tree);
    add_ancestors(tree, mkdir);
    struct toystore_version version;
    enum toystore_status status = held_version_judge(core, &tree->top, mkdir, &version);
    assert(status == TOYSTORE_OK);
    tree_put_top(core, tree, &version, call);
    registration_update(core);
    if (all->trees.count == 1)
        timer_set_after_ms(core, &all->tick, TICK_MS, tick);
}
