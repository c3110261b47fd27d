/* chunk_refetch_transfer: fetches one missing body. It reads the head, asks the replicas and then
 * all other storage nodes in turn, verifies the body against the head, fsyncs it, and attaches it
 * if the head is still there. For a coded chunk it gathers k shards, decodes and verifies the
 * value, and computes this node's own shard.
 *
 * Whatever has asked for a body, only fill_on_spare_copies() lets it make snapshots expire. */
#include "core/losses/acknowledged_losses.h"
#include "core/members/members.h"
#include "core/repair/chunk_refetch_priv.h"
#include "core/repair/chunk_redundancy_query.h"
#include "core/replica/replica_priv.h"
#include "core/view/view.h"
#include "rules/chunk.h"
#include "rules/key.h"
#include "rules/reed_solomon_shards.h"

static uint64_t id_of_body(struct slice key, struct slice head)
{
    struct arena arena = {0};
    struct slice origin = chunk_decode(&arena, head)->chunk.origin;
    uint64_t id = lost_part_id(origin.size > 0 ? origin : key);
    arena_free(&arena);
    return id;
}

static void fill_on_store(struct core *core, struct replica_work *work)
{
    (void)work;
    core->filler->status.filled_mark = received_note(core);
}

static void ask_next(struct core *core, struct fill *fill);

static void fill_on_spare_copies(struct core *core, uint64_t handle,
                                 const struct rpc_answer *answers, size_t count)
{
    struct fill *fill = pool_get(&core->filler->fills, handle);
    if (spare_copies_exist(blob_slice(fill->head), answers, count) ||
        spare_copies_are_undecided(core, blob_slice(fill->key), answers, count)) {
        core->filler->pass.paused += fill->is_listed;
        filler_note_waiting(core->filler, fill->key);
        fill_end(core, fill);
        return;
    }
    fill->is_urgent = true;
    fill->next_source = 0;
    blob_unref(&fill->frame);
    ask_next(core, fill);
}

/* Checks whether the chunk has spare copies elsewhere. If so, it is not stored now, because the
 * space for it would make snapshots expire. */
static void fill_pause(struct core *core, struct fill *fill)
{
    if (!spare_copies_ask(core, blob_slice(fill->key), fill_on_spare_copies, fill->handle))
        fill_on_spare_copies(core, fill->handle, NULL, 0);
}

static void fill_on_stored(struct core *core, struct replica_work *work)
{
    struct filler *filler = core->filler;
    struct fill *fill = pool_get(&filler->fills, work->handle);
    if (work->status == -EDQUOT && !fill->is_urgent) {
        fill_pause(core, fill);
        return;
    }
    if (work->status == 0)
        filler->status.filled += work->has_body;
    else if (work->status == -EBUSY)
        filler->pass.unavailable++;
    else
        filler->pass.no_space = true;
    if (work->status != 0)
        filler_note_waiting(filler, fill->key);
    fill_end(core, fill);
}

/* Collects `shard`. Returns this node's own shard once it can be computed, and otherwise NULL. */
static struct blob *own_shard(const struct core *core, struct fill *fill, const struct record *head,
                              struct slice shard, struct blob *in)
{
    struct buf own = {0};
    int point = view_point(core, core->id);
    if (fill->shards == NULL)
        fill->shards = base_alloc(sizeof *fill->shards);
    if (point < 0 || !shard_set_add(fill->shards, head, shard, in))
        return NULL;
    struct blob *value = shard_set_decode(fill->shards, head);
    shard_set_clear(fill->shards);
    if (value == NULL)
        return NULL;
    shard_encode(&own, blob_slice(value), head->chunk.stripe, (uint8_t)point);
    blob_unref(&value);
    return buf_take(&own);
}

/* Returns true if `*body`, from a reply, is the missing chunk or the last shard needed. `*body` is
 * then set to the bytes to store, which lie in fill->frame. */
static bool take_body(const struct core *core, struct fill *fill, struct slice *body,
                      struct blob *in)
{
    struct arena arena = {0};
    const struct record *head = chunk_decode(&arena, blob_slice(fill->head));
    if (head->chunk.stripe != 0) {
        fill->frame = own_shard(core, fill, head, *body, in);
        *body = blob_slice(fill->frame);
    } else if (chunk_body_fits(head, *body)) {
        fill->frame = blob_ref(in);
    }
    arena_free(&arena);
    return fill->frame != NULL;
}

static void fill_on_reply(struct core *core, uint64_t handle, uint64_t index,
                          const struct rpc_answer *answer)
{
    struct fill *fill = pool_get(&core->filler->fills, handle);
    struct body_reply reply;
    (void)index;
    if (answer->status != TOYSTORE_OK || !body_reply_decode(answer->result, &reply))
        reply = (struct body_reply){.status = TOYSTORE_UNAVAILABLE};
    if (reply.status != TOYSTORE_OK || !take_body(core, fill, &reply.body, answer->frame)) {
        fill->on_absent_disk |= reply.status == TOYSTORE_IO;
        fill->unanswered |= reply.status != TOYSTORE_OK && reply.status != TOYSTORE_NOT_FOUND &&
                            reply.status != TOYSTORE_IO;
        ask_next(core, fill);
        return;
    }
    const struct replica_incoming fetched = {.record = blob_slice(fill->head),
                                             .body = reply.body,
                                             .in = fill->frame,
                                             .durable = true,
                                             .background = true,
                                             .is_urgent = fill->is_urgent};
    replica_run_immutable(core, blob_slice(fill->key), &fetched, fill_on_store, fill_on_stored,
                          handle, 0);
}

static void ask_next(struct core *core, struct fill *fill)
{
    while (fill->next_source < fill->source_count && !core->stopping) {
        node_id source = fill->sources[fill->next_source++];
        if (members_alive(core, source)) {
            struct paced_body_request request = {blob_slice(fill->key), fill->priority};
            rpc_call(core, source, METHOD_BODY, rpc_pack_paced_body_request(&request),
                     BODY_TIMEOUT_MS, fill_on_reply, fill->handle, 0);
            return;
        }
        fill->unanswered = true;
    }
    fill->unanswered |= core->stopping;
    fill_fail(core, fill);
}

static bool may_have_body(const struct core *core, const struct fill *fill, node_id id)
{
    return id != core->id && !gone_is(core, id) &&
           !(view_is_witness(core, id) && key_is_file_chunk(blob_slice(fill->key)));
}

/* Lists in fill->sources the nodes to ask for the body. First come the other replicas, starting at
 * one that depends on the key, so that they share the load. Then come all other storage nodes: a
 * former replica or a fallback node may have the only copy. */
static void list_sources(struct core *core, struct fill *fill, const struct electorate *replicas)
{
    uint64_t first = hash64(blob_slice(fill->key));
    fill->sources = base_alloc((replicas->member_count + members_count(core)) * sizeof(node_id));
    for (unsigned i = 0; i < replicas->member_count; i++) {
        node_id id = replicas->members[i];
        if (may_have_body(core, fill, id))
            fill->sources[fill->source_count++] = id;
    }
    if (fill->source_count > 1) {
        node_id chosen = fill->sources[first % fill->source_count];
        fill->sources[first % fill->source_count] = fill->sources[0];
        fill->sources[0] = chosen;
    }
    for (size_t i = 0; i < members_count(core); i++) {
        const struct member *member = members_at(core, i);
        if (member->storing && !view_member_is_empty(core, member) &&
            may_have_body(core, fill, member->id) && electorate_index(replicas, member->id) < 0)
            fill->sources[fill->source_count++] = member->id;
    }
}

static void fill_on_head(struct core *core, struct replica_work *work)
{
    struct fill *fill = pool_get(&core->filler->fills, work->handle);
    struct electorate replicas;
    view_electorate_key(core, work->key, 0, 0, &replicas);
    core->filler->pass.unavailable += work->status != 0 || work->damaged;
    bool lacks = work->status == 0 && !work->has_body && chunk_body_size(work->entry.record) > 0;
    if (lacks)
        fill->id = id_of_body(work->key, work->entry.record);
    if (!lacks || electorate_index(&replicas, core->id) < 0 ||
        replica_is_undecodable(core, work->key)) {
        bool is_given_up = lacks && replica_is_undecodable(core, work->key);
        core->filler->pass.skipped += lacks && !is_given_up;
        if (is_given_up && !filler_note_if_acknowledged(core, fill)) {
            core->filler->pass.abandoned++;
            filler_note_unreadable(core->filler, fill);
        }
        fill_end(core, fill);
        return;
    }
    fill->head = blob_copy(work->entry.record);
    list_sources(core, fill, &replicas);
    if (core->filler->pass.paused > 0) /* saves fetching it in vain */
        fill_pause(core, fill);
    else
        ask_next(core, fill);
}

void fill_fetch(struct core *core, struct fill *fill)
{
    static const struct replica_incoming listed = {.listed = true, .background = true};
    replica_run_immutable(core, blob_slice(fill->key), &listed, replica_no_change, fill_on_head,
                          fill->handle, 0);
}
