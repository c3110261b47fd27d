/* merged_key_scan: merges the ordered scans of all storage nodes. A key is passed on only when
 * every node has shown what it has of that key, so its absence is a fact and not a lack of answers.
 * A request that fails is repeated (check_may_retry()); then the check fails. */
#include "core/check/check_priv.h"

#include "core/members/members.h"
#include "core/view/view.h"

#include <stdlib.h>

void stream_free(struct scan_stream *stream)
{
    for (size_t i = 0; i < stream->source_count; i++)
        blob_unref(&stream->sources[i].frame);
    free(stream->sources);
    buf_free(&stream->from);
    buf_free(&stream->taken);
    *stream = (struct scan_stream){0};
}

void stream_open(struct check *check, enum stream_id id, const char *from, const char *to)
{
    struct scan_stream *stream = &check->streams[id];
    for (size_t i = 0; i < stream->source_count; i++)
        assert(stream->sources[i].state != SOURCE_ASKED); /* its page would join the new range */
    stream_free(stream);
    stream->to = to;
    buf_append(&stream->from, from, strlen(from));
    stream->source_count = check->node_count;
    stream->sources = base_alloc((check->node_count + 1) * sizeof *stream->sources);
    for (size_t i = 0; i < check->node_count; i++)
        stream->sources[i].node = check->nodes[i];
}

void stream_seek(struct scan_stream *stream, struct slice key)
{
    if (slice_compare(key, buf_slice(&stream->from)) <= 0)
        return;
    stream->from.size = 0;
    buf_append(&stream->from, key.data, key.size);
}

static void source_on_page(struct core *core, uint64_t handle, uint64_t index,
                           const struct rpc_answer *answer)
{
    struct check *check = check_find(core, handle);
    if (check == NULL || check->problem[0] != '\0')
        return;
    assert(index / STREAMS < check->streams[index % STREAMS].source_count);
    struct scan_source *source = &check->streams[index % STREAMS].sources[index / STREAMS];
    assert(source->state == SOURCE_ASKED && !source->has_head && source->items_left == 0);
    struct scan_reply reply = {.status = answer->status};
    if (answer->status == TOYSTORE_OK && !scan_reply_decode(answer->result, &reply))
        reply.status = TOYSTORE_INVALID;
    source->state = SOURCE_IDLE;
    if (reply.status == TOYSTORE_OK) {
        blob_unref(&source->frame);
        source->frame = blob_ref(answer->frame);
        source->items = cursor_of(reply.items.items);
        source->items_left = reply.items.count;
        source->next = reply.next;
        source->state = reply.next.size > 0 ? SOURCE_IDLE : SOURCE_ENDED;
        source->retry = (struct check_retry){0};
        check->keys_read += reply.items.count;
        check_on_answer(core, check, source->asked_us);
    } else if (check_may_retry(core, check, &source->retry, members_alive(core, source->node))) {
        check->not_before_us = core->now_us + CHECK_RETRY_MS * 1000ULL;
    } else {
        check_fail_at_node(core, check, source->node, (enum toystore_status)reply.status);
    }
    check_continue(core, check);
}

/* A page behind many deleted records, or on a slow disk, may need longer than the first tries. */
static uint32_t timeout_ms(const struct scan_source *source)
{
    enum { LONG_TIMEOUT_MS = 60000 };
    return source->retry.failures < CHECK_TRIES ? CHECK_TIMEOUT_MS : LONG_TIMEOUT_MS;
}

/* Returns true if the source is at its first key from the stream's position on, or has none. */
static bool source_advance(struct core *core, struct check *check, enum stream_id id, size_t index)
{
    struct scan_stream *stream = &check->streams[id];
    struct scan_source *source = &stream->sources[index];
    struct slice from = buf_slice(&stream->from);
    while (!source->has_head || slice_compare(source->head.key, from) < 0) {
        source->has_head = false;
        if (source->items_left == 0)
            break;
        source->items_left--;
        /* A key that is out of order has been judged absent from this node already. */
        source->has_head = scan_item_read(&source->items, &source->head) &&
                           (stream->taken.size == 0 ||
                            slice_compare(source->head.key, buf_slice(&stream->taken)) > 0);
        if (!source->has_head) {
            check_fail_at_node(core, check, source->node, TOYSTORE_INVALID);
            return false;
        }
    }
    if (source->has_head || source->state == SOURCE_ENDED)
        return true;
    if (source->state == SOURCE_IDLE && check_may_ask(core, check)) {
        source->state = SOURCE_ASKED;
        source->asked_us = core->now_us;
        from = slice_compare(source->next, from) > 0 ? source->next : from;
        rpc_call(core, source->node, METHOD_SCAN,
                 RPC_PARAMS(scan_request, {.from = from, .to = slice_str(stream->to)}),
                 timeout_ms(source), source_on_page, check->operation.handle, index * STREAMS + id);
    }
    return false;
}

enum stream_state stream_peek(struct core *core, struct check *check, enum stream_id id,
                              struct slice *ret_key)
{
    const struct scan_stream *stream = &check->streams[id];
    const struct slice *first = NULL;
    bool waits = false;
    for (size_t i = 0; i < stream->source_count; i++) {
        const struct scan_source *source = &stream->sources[i];
        if (!source_advance(core, check, id, i))
            waits = true;
        else if (source->has_head && (first == NULL || slice_compare(source->head.key, *first) < 0))
            first = &source->head.key;
    }
    if (waits || first == NULL)
        return waits ? STREAM_WAITS : STREAM_AT_END;
    *ret_key = *first;
    return STREAM_HAS_KEY;
}

static void add_immutable(struct scanned *scanned, const struct scan_item *item)
{
    scanned->copies += item->state == SCAN_INTACT;
    scanned->absent += item->state == SCAN_BODY_ABSENT;
    scanned->deleted = scanned->deleted || item->deleted || item->state == SCAN_TOMBSTONE;
    scanned->size = max_u64(scanned->size, item->size);
    scanned->stripe = (unsigned)max_u64(scanned->stripe, item->stripe);
}

static void add_record(struct core *core, struct arena *arena, struct scanned *scanned,
                       struct slice bytes, struct slice *newest)
{
    struct record record;
    if (slice_equal(bytes, *newest)) {
        scanned->copies++;
        return;
    }
    if (record_take(arena, bytes, view_collected(core, scanned->key), &record) != 0) {
        scanned->corrupt++;
        return;
    }
    const struct reg *known = &scanned->record.reg;
    bool is_same = scanned->copies > 0 && op_id_equal(&record.reg.version.op, &known->version.op);
    if (is_same) {
        scanned->copies++;
    } else if (scanned->copies == 0 || ballot_compare(&record.reg.ballot, &known->ballot) > 0) {
        scanned->copies = 1;
        *newest = bytes;
    }
    if (scanned->record.has_register || scanned->record.sloppy_count > 0)
        record_merge(arena, &scanned->record, &record, &scanned->record);
    else
        scanned->record = record;
}

/* Any other node may have a corrupt record of a key that never had a value, such as a promise. */
static bool is_replica(const struct core *core, struct slice key, node_id node)
{
    return view_owner(core, view_partition_of(core, key), node);
}

void stream_take(struct core *core, struct check *check, enum stream_id id, struct arena *arena,
                 struct slice key, struct scanned *ret)
{
    struct scan_stream *stream = &check->streams[id];
    struct slice newest = {0};
    *ret = (struct scanned){.key = key};
    check->checkpoint.keys++;
    stream->taken.size = 0;
    buf_append(&stream->taken, key.data, key.size);
    for (size_t i = 0; i < stream->source_count; i++) {
        struct scan_source *source = &stream->sources[i];
        int order = source->has_head ? slice_compare(source->head.key, key) : 1;
        /* Every node has shown this key, a later one, or the end of the range. */
        assert(order >= 0 && (source->has_head || source->state == SOURCE_ENDED));
        if (order > 0)
            continue;
        source->has_head = false;
        if (source->head.state == SCAN_CORRUPT)
            ret->corrupt += is_replica(core, key, source->node);
        else if (id == STREAM_OF_PAGES || id == STREAM_OF_CHUNKS)
            add_immutable(ret, &source->head);
        else if (source->head.record.size > 0)
            add_record(core, arena, ret, source->head.record, &newest);
    }
}

unsigned scanned_wanted(const struct core *core, const struct scanned *scanned)
{
    const struct layout *layout = view_newest(core);
    size_t remaining = 0;
    if (scanned->stripe != 0)
        return scanned->stripe + layout->n - 1;
    bool needs_data_nodes = key_is_file_chunk(scanned->key);
    size_t copies = needs_data_nodes ? layout_data_owner_count(layout) : layout_owner_count(layout);
    if (scanned->copies >= copies)
        return (unsigned)copies;
    for (size_t i = 0; i < layout->member_count; i++)
        remaining += !layout->members[i].gone && !(needs_data_nodes && layout->members[i].witness);
    return (unsigned)min_size(copies, remaining);
}
