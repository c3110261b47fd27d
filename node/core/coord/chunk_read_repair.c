/* chunk_read_repair: see chunk_read_repair.h.
 *
 * The record is read from the other replicas in turn, and then from all other storage nodes. It is
 * stored under the view in which it was read, so a collection in between voids the copy.
 *
 * A source is first asked for the head, because a Get omits the origin of a clone and the time of a
 * deletion. A head with either goes ahead of the body. A witness gets only the head. So does a
 * replica of a coded chunk, whose filler computes its shard. */
#include "core/coord/chunk_read_repair.h"

#include "core/members/protocol_version.h"
#include "core/rpc/send_record_to_member.h"
#include "core/view/view.h"
#include "rules/chunk.h"

#include <stdlib.h>

struct chunk_copy {
    pool_handle handle;
    chunk_copy_done_fn *done;
    uint64_t done_handle;
    struct blob *key;
    uint32_t partition;
    struct view view;
    node_id target;
    node_id *sources;
    size_t source_count, source; /* number of source nodes, and the index of the one being read */
};

static void copy_release(struct chunk_copy *copy)
{
    blob_unref(&copy->key);
    free(copy->sources);
}

static void copy_free(struct core *core, struct chunk_copy *copy)
{
    copy_release(copy);
    pool_delete(&core->coord->chunk_copies, copy->handle);
}

static void copy_end(struct core *core, struct chunk_copy *copy)
{
    chunk_copy_done_fn *done = copy->done;
    uint64_t handle = copy->done_handle;
    copy_free(core, copy);
    done(core, handle);
}

/* The step that follows a Transfer, passed as the `index` of its callback. */
enum { THEN_END, THEN_BODY };

static void copy_on_read(struct core *core, uint64_t handle, uint64_t method,
                         const struct rpc_answer *answer);

static void copy_read(struct core *core, struct chunk_copy *copy, enum wire_method method)
{
    rpc_call(core, copy->sources[copy->source], method,
             RPC_PARAMS(get_request, {.view = copy->view, .key = blob_slice(copy->key)}),
             FETCH_TIMEOUT_MS, copy_on_read, copy->handle, method);
}

/* Requests the chunk's metadata from the current source, or else its whole record. A protocol
 * version without the method Head has no clones, and anti-entropy supplies deletion times. */
static void copy_ask_source(struct core *core, struct chunk_copy *copy)
{
    bool has_head = protocol_allows(core, PROTOCOL_FRAMES) && key_is_chunk(blob_slice(copy->key));
    copy_read(core, copy, has_head ? METHOD_HEAD : METHOD_GET);
}

static void copy_on_stored(struct core *core, uint64_t handle, uint64_t next,
                           const struct rpc_answer *answer)
{
    struct chunk_copy *copy = pool_get(&core->coord->chunk_copies, handle);
    if (next == THEN_BODY && transfer_status(answer) == TOYSTORE_OK)
        copy_read(core, copy, METHOD_GET);
    else
        copy_end(core, copy);
}

static void copy_store(struct core *core, struct chunk_copy *copy, struct slice record,
                       unsigned next)
{
    struct transfer_request request = {.view = copy->view,
                                       .partition = copy->partition,
                                       .reason = TRANSFER_REPAIR,
                                       .durable = true};
    struct transfer_item item = {.key = blob_slice(copy->key), .record = record};
    rpc_call(core, copy->target, METHOD_TRANSFER, transfer_pack(request, &item), SYNC_TIMEOUT_MS,
             copy_on_stored, copy->handle, next);
}

/* Sends a record to the target, or first reads its chunk data. Returns false if it is corrupt. */
static bool copy_take(struct core *core, struct chunk_copy *copy, enum wire_method method,
                      struct slice bytes)
{
    struct arena arena = {0};
    struct slice key = blob_slice(copy->key);
    const struct record *record = chunk_decode(&arena, bytes);
    bool is_valid = record != NULL;
    bool is_head = is_valid && method == METHOD_HEAD && chunk_body_size(bytes) > 0;
    bool is_plain = is_valid && record->chunk.origin.size == 0 && record->chunk.deleted_us == 0;
    bool needs_body = is_head && !key_is_coded(key) &&
                      !(view_is_witness(core, copy->target) && key_is_file_chunk(key));
    arena_free(&arena);
    if (needs_body && is_plain)
        copy_read(core, copy, METHOD_GET);
    else if (is_valid)
        copy_store(core, copy, bytes, needs_body ? THEN_BODY : THEN_END);
    return is_valid;
}

static void copy_on_read(struct core *core, uint64_t handle, uint64_t method,
                         const struct rpc_answer *answer)
{
    struct chunk_copy *copy = pool_get(&core->coord->chunk_copies, handle);
    struct replica_reply reply;
    if (answer->status != TOYSTORE_OK || !replica_reply_decode(answer->result, &reply))
        reply = (struct replica_reply){.status = TOYSTORE_UNAVAILABLE};
    if (reply.status == TOYSTORE_OK && reply.record.size > 0 &&
        copy_take(core, copy, (enum wire_method)method, reply.record))
        return;
    if (reply.status == TOYSTORE_STALE)
        view_adopt(core, copy->partition, &reply.view, answer->from, REPLICA_TIMEOUT_MS, NULL, 0);
    if (reply.status == TOYSTORE_STALE || ++copy->source == copy->source_count)
        copy_end(core, copy);
    else
        copy_ask_source(core, copy);
}

static void add_source(const struct core *core, struct chunk_copy *copy, node_id id)
{
    if (id != copy->target && rpc_reachable(core, id))
        copy->sources[copy->source_count++] = id;
}

static void list_sources(const struct core *core, struct chunk_copy *copy)
{
    struct electorate replicas;
    size_t count;
    node_id *nodes = view_everybody(core, &count);
    view_electorate_key(core, blob_slice(copy->key), 0, 0, &replicas);
    copy->sources = base_alloc((replicas.member_count + count) * sizeof *copy->sources);
    /* The replicas that a rebalance adds come first in the electorate, and are the least likely to
     * have the chunk. */
    for (unsigned i = replicas.member_count; i-- > 0;)
        add_source(core, copy, replicas.members[i]);
    for (size_t i = 0; i < count; i++)
        if (electorate_index(&replicas, nodes[i]) < 0)
            add_source(core, copy, nodes[i]);
    free(nodes);
}

bool chunk_copy(struct core *core, struct slice key, node_id target, chunk_copy_done_fn *done,
                uint64_t handle)
{
    pool_handle own;
    struct chunk_copy *copy = pool_new(&core->coord->chunk_copies, &own);
    if (copy == NULL)
        return false;
    uint32_t partition = view_partition_of(core, key);
    *copy = (struct chunk_copy){.handle = own,
                                .done = done,
                                .done_handle = handle,
                                .key = blob_copy(key),
                                .partition = partition,
                                .view = view_of(core, partition),
                                .target = target};
    list_sources(core, copy);
    if (copy->source_count == 0) {
        copy_free(core, copy);
        return false;
    }
    copy_ask_source(core, copy);
    return true;
}

void coord_chunk_copy_init(struct coord *coord)
{
    pool_init(&coord->chunk_copies, sizeof(struct chunk_copy), CHUNK_COPIES_MAX);
}

void coord_chunk_copy_free_all(struct coord *coord)
{
    struct chunk_copy *copy;
    POOL_EACH(copy, &coord->chunk_copies)
    {
        copy_release(copy);
    }
    pool_free(&coord->chunk_copies);
}
