/* request_routing: decides whether a request of a delegating mount is answered from the local
 * table, goes to the replicas, or must wait (protocol/delegations.md#steps). */
#include "core/delegate/directory_delegation_priv.h"
#include "core/lease/key_cache.h"

#include <stdlib.h>

static bool has_key(const struct held_call *call, const char *key)
{
    return slice_equal(slice_public(call->request.key), slice_str(key));
}

static enum route answer(struct core *core, const struct held_call *call,
                         enum toystore_status status, const char *message)
{
    call->done(core, call->done_handle,
               &(struct toystore_result){.status = status, .message = message});
    return ROUTE_DONE;
}

/* Sends a request to the replicas, as any mount's. */
static enum route pass(struct core *core, const struct held_call *call,
                       struct toystore_request request)
{
    bool reads = request.type == TOYSTORE_GET || request.type == TOYSTORE_STAT ||
                 request.type == TOYSTORE_WATCH || request.type == TOYSTORE_LIST;
    request.attributes.flags &= ~PUT_RENAMES;
    request.attributes.flags |= reads ? REQUEST_OF_HOLDER : 0; /* for the gate */
    if (request.type == TOYSTORE_PUT)
        request.key_count = 0;
    if (call->handle != 0)
        request.deadline_ms = until_ms(core, call->deadline_us, UINT32_MAX);
    ask_any(core, &request, &(struct session){{0}}, call->done, call->done_handle);
    return ROUTE_DONE;
}

/* Returns true once the changes that were made before the call's first try are published. */
static bool follows_backlog(struct core *core, struct held_call *call)
{
    if (!call->has_barrier)
        call->barrier = backlog_barrier(&core->delegations->backlog);
    call->has_barrier = true;
    return backlog_passed(core, call->barrier);
}

/* Returns what a call waits for while its tree's table may not answer. */
static enum route wait_for_tree(const struct core *core, const struct tree *tree)
{
    uint64_t barrier = tree->state == TREE_ENDING ? tree->barrier : tree->recall_barrier;
    return barrier > core->delegations->backlog.published ? ROUTE_WAIT_BACKLOG : ROUTE_WAIT;
}

/* ---- syncs ---- */

/* Returns the version of `key` that a sync must find, in place of the mount's `op`. A batch skips
 * versions that were replaced while they waited. Zero stands for whatever the replicas have. */
static struct toystore_op op_to_sync(const struct core *core, struct slice key,
                                     struct toystore_op op)
{
    static const struct toystore_op any;
    const struct held_name *name = map_get(&core->delegations->names, key);
    if (name != NULL)
        return name->conflict_key != NULL ? any : name->stored_op;
    bool is_held = map_get(&core->delegations->dirs, key_parent(key)) != NULL;
    return is_held || unapplied_includes(core, key, op) ? any : op;
}

static enum route route_sync(struct core *core, struct held_call *call)
{
    struct toystore_request sync = call->request;
    bool waits = call->has_barrier;
    for (size_t i = 0; i < sync.key_count && !waits; i++) {
        const struct held_name *name =
            map_get(&core->delegations->names, slice_public(sync.keys[i]));
        waits = name != NULL && (list_linked(&name->dirty) || name->publication != NULL ||
                                 list_linked(&name->dir->written));
    }
    if (waits && !follows_backlog(core, call))
        return ROUTE_WAIT_BACKLOG;
    struct toystore_op *ops = base_alloc((sync.key_count + 1) * sizeof *ops);
    for (size_t i = 0; i < sync.key_count; i++)
        ops[i] = op_to_sync(core, slice_public(sync.keys[i]),
                            sync.key_ops ? sync.key_ops[i] : (struct toystore_op){0});
    sync.key_ops = ops;
    pass(core, call, sync);
    free(ops);
    return ROUTE_DONE;
}

static void applied_on_synced(struct core *core, uint64_t handle,
                              const struct toystore_result *synced)
{
    const struct held_call *call = pool_get(&core->delegations->calls, handle);
    if (call == NULL)
        return;
    struct toystore_result result = call->result;
    result.status = synced->status == TOYSTORE_OK ? TOYSTORE_OK : TOYSTORE_INDETERMINATE;
    call_finish(core, handle, &result);
}

/* Answers a put of the table once it is published and, if it is durable, synced. */
static enum route route_applied(struct core *core, struct held_call *call)
{
    if (!backlog_passed(core, call->barrier))
        return ROUTE_WAIT_BACKLOG;
    if (!call->request.durable) {
        call->done(core, call->done_handle, &call->result);
        return ROUTE_DONE;
    }
    struct toystore_op op = op_to_sync(core, slice_public(call->request.key), call->result.op);
    struct toystore_request sync = {.type = TOYSTORE_SYNC,
                                    .keys = &call->request.key,
                                    .key_count = 1,
                                    .key_ops = &op,
                                    .deadline_ms = until_ms(core, call->deadline_us, UINT32_MAX)};
    call->state = CALL_SENT;
    ask(core, &sync, NULL, applied_on_synced, call->handle);
    return ROUTE_WAIT;
}

/* ---- puts ---- */

/* Returns true for the puts that rename or recreate a directory, and for those whose op or session
 * the table cannot honour. */
static bool needs_replicas(const struct core *core, const struct toystore_request *put)
{
    static const uint8_t no_session[SESSION_SIZE];
    bool other_session = memcmp(put->op.session, no_session, SESSION_SIZE) != 0 &&
                         memcmp(put->op.session, core->session.bytes, SESSION_SIZE) != 0;
    bool places = put->kind == TOYSTORE_DIRECTORY &&
                  (put->attributes.flags & (TOYSTORE_FLAG_MOVING | TOYSTORE_FLAG_PREFIX));
    return other_session || put->op.sequence != 0 || places;
}

/* Returns true if `put` gives a new name to a file of which no version has left this mount. */
static bool renames_new_file(const struct core *core, const struct toystore_request *put)
{
    const struct held_name *source =
        (put->attributes.flags & PUT_RENAMES) && put->key_count == 1
            ? map_get(&core->delegations->names, slice_public(put->keys[0]))
            : NULL;
    return source != NULL && put->kind != TOYSTORE_REFERENCE &&
           !table_is_exposed(source, put->attributes.file);
}

/* Returns true if the mount's next step relies on the replicas having this put: the deletion of a
 * renamed file's old name, or the removal of a directory that is sealed now. */
static bool must_be_published(const struct toystore_request *put, const struct held_name *name)
{
    bool renames = (put->attributes.flags & PUT_RENAMES) != 0;
    bool seals = put->kind == TOYSTORE_DIRECTORY &&
                 (put->attributes.flags & TOYSTORE_FLAG_CLOSING) &&
                 table_is_exposed(name, put->attributes.file);
    return put->durable || renames || seals;
}

static enum route put_in_table(struct core *core, struct held_call *call, struct held_dir *dir)
{
    static const struct held_version absent;
    struct delegations *all = core->delegations;
    const struct toystore_request *put = &call->request;
    const struct held_name *old = map_get(&all->names, slice_public(put->key));
    struct toystore_version version;
    enum toystore_status status =
        held_version_judge(core, old ? &old->now : &absent, put, &version);
    if (status != TOYSTORE_OK)
        return answer(core, call, status, "");
    if (!backlog_admits(core, dir, &version)) {
        backlog_passed(core, backlog_barrier(&all->backlog));
        return ROUTE_WAIT_BACKLOG;
    }
    version.attributes.flags &= ~PUT_RENAMES;
    bool stays_here = renames_new_file(core, put);
    call->result = (struct toystore_result){
        .message = "",
        .op = version.op,
        .created = version.kind != TOYSTORE_TOMBSTONE &&
                   (old == NULL || old->now.shown.kind == TOYSTORE_TOMBSTONE),
        .more = stays_here || (put->kind == TOYSTORE_DIRECTORY && put->change == TOYSTORE_SET)};
    struct held_name *name = table_put(core, dir, slice_public(put->key), &version);
    backlog_add(core, name, put->change == TOYSTORE_TOUCH);
    if (stays_here || !must_be_published(put, name)) {
        call->done(core, call->done_handle, &call->result);
        return ROUTE_DONE;
    }
    call->state = CALL_APPLIED;
    call->barrier = backlog_barrier(&all->backlog);
    return route_applied(core, call);
}

static enum route route_put_below(struct core *core, struct held_call *call, struct held_dir *dir)
{
    struct tree *tree = dir->tree;
    if (tree->state != TREE_ENDING &&
        (needs_replicas(core, &call->request) || core->delegations->bytes > TABLE_BYTES_MAX))
        tree_end(core, tree);
    return tree_use(core, tree) ? put_in_table(core, call, dir) : wait_for_tree(core, tree);
}

/* Routes a put of a tree's top record. The replicas do not recall the writer, so the put must keep
 * the flag, or wait until the tree has ended. */
static enum route route_put_top(struct core *core, struct held_call *call, struct tree *tree)
{
    const struct toystore_request *put = &call->request;
    struct toystore_version version;
    if (tree->busy || tree->top.shown.kind == TOYSTORE_TOMBSTONE)
        return wait_for_tree(core, tree);
    enum toystore_status status = held_version_judge(core, &tree->top, put, &version);
    if (status != TOYSTORE_OK) /* so the put cannot replace the flagged version */
        return tree_use(core, tree) ? answer(core, call, status, "") : pass(core, call, *put);
    bool keeps = version.kind == TOYSTORE_DIRECTORY && !needs_replicas(core, put) &&
                 !(version.attributes.flags & TOYSTORE_FLAG_CLOSING);
    if (!keeps) {
        held_version_clear(&tree->top); /* this put will remove the flag */
        tree_end(core, tree);
        return wait_for_tree(core, tree);
    }
    if (call->handle == 0)
        return ROUTE_KEEP;
    call->state = CALL_SENT;
    tree_put_top(core, tree, &version, call);
    return ROUTE_WAIT;
}

/* Routes a put outside the trees. It follows the backlog, so that a marker, an unlock or the
 * deletion of a file record is never published before the files that were closed earlier. */
static enum route route_put_outside(struct core *core, struct held_call *call)
{
    const struct toystore_request *put = &call->request;
    bool is_unordered = put->change == TOYSTORE_TOUCH || escape_is_private_record(core, put);
    if (!is_unordered && !follows_backlog(core, call))
        return ROUTE_WAIT_BACKLOG;
    if (core->delegations->trees.count > 0 && escape_end_trees(core, put))
        return core->delegations->backlog.full ? ROUTE_WAIT_BACKLOG : ROUTE_WAIT;
    if (!tree_may_begin(core, put))
        return pass(core, call, *put);
    if (call->handle == 0)
        return ROUTE_KEEP;
    call->state = CALL_SENT;
    tree_begin(core, call);
    return ROUTE_WAIT;
}

static enum route route_put(struct core *core, struct held_call *call)
{
    struct slice key = slice_public(call->request.key);
    struct held_dir *dir = map_get(&core->delegations->dirs, key_parent(key));
    struct tree *tree = map_get(&core->delegations->tops, key);
    if (dir != NULL)
        return route_put_below(core, call, dir);
    return tree != NULL ? route_put_top(core, call, tree) : route_put_outside(core, call);
}

/* ---- other requests ---- */

static enum route route_unmount(struct core *core, struct held_call *call)
{
    const struct delegations *all = core->delegations;
    if (call->handle == 0)
        return ROUTE_KEEP;
    trees_end(core);
    registration_update(core);
    if (all->trees.count > 0 || all->releases > 0 || all->registration.may_exist)
        return ROUTE_WAIT; /* also on a full disk, which may get space before the deadline */
    return answer(core, call, TOYSTORE_OK, "");
}

static enum route route_get(struct core *core, struct held_call *call)
{
    struct delegations *all = core->delegations;
    struct slice key = slice_public(call->request.key);
    if (has_key(call, KEY_DELEGATION_END))
        return route_unmount(core, call);
    if (has_key(call, KEY_DELEGATION_LOST) || has_key(call, KEY_DELEGATION_MOVED)) {
        conflicts_answer(core, call);
        return ROUTE_DONE;
    }
    const struct held_dir *dir = map_get(&all->dirs, key_parent(key));
    struct tree *tree = dir != NULL ? dir->tree : map_get(&all->tops, key);
    if (tree == NULL)
        return pass(core, call, call->request);
    if (!tree_use(core, tree))
        return dir != NULL || tree->state == TREE_ACTIVE ? wait_for_tree(core, tree)
                                                         : pass(core, call, call->request);
    const struct held_name *name = map_get(&all->names, key);
    table_answer_get(core, dir == NULL ? &tree->top : name ? &name->now : NULL, call);
    return ROUTE_DONE;
}

static enum route route_list(struct core *core, struct held_call *call)
{
    struct held_dir *dir = map_get(&core->delegations->dirs, slice_public(call->request.key));
    if (dir == NULL)
        return pass(core, call, call->request);
    if (!tree_use(core, dir->tree))
        return wait_for_tree(core, dir->tree);
    table_answer_list(core, dir, call);
    return ROUTE_DONE;
}

enum route route_call(struct core *core, struct held_call *call)
{
    if (call->state == CALL_SENT)
        return ROUTE_WAIT;
    if (call->state == CALL_APPLIED)
        return route_applied(core, call);
    if (call->done == NULL) {
        if (!backlog_passed(core, call->barrier))
            return call->is_flush ? ROUTE_WAIT_BACKLOG : ROUTE_WAIT;
        key_cache_handle_recall(core, &call->recall);
        return ROUTE_DONE;
    }
    switch (call->request.type) {
    case TOYSTORE_GET:
    case TOYSTORE_STAT:
        return route_get(core, call);
    case TOYSTORE_LIST:
        return route_list(core, call);
    case TOYSTORE_PUT:
        return route_put(core, call);
    case TOYSTORE_SYNC:
        return route_sync(core, call);
    case TOYSTORE_SUM:
    case TOYSTORE_LIST_SORTED:
        return follows_backlog(core, call) ? pass(core, call, call->request) : ROUTE_WAIT_BACKLOG;
    default:
        return pass(core, call, call->request);
    }
}
