/* chunk_body_requests: the requests that concern bodies (protocol/chunks.md#heads-and-bodies). Get
 * and Part of a head read the body after the key's queue has been left, so a slow disk delays no
 * other operation. Body serves a replica that fills in its copy. Keeps tells a former replica that
 * it may drop its own. */
#include "base/bulk_buffer.h"
#include "core/replica/replica_priv.h"
#include "core/state/chunk_body_store.h"
#include "core/view/view.h"
#include "rules/chunk.h"
#include "rules/compression_frames.h"
#include "rules/key.h"
#include "rules/reed_solomon_shards.h"
#include "wire/pack.h"

/* ---- Get and Part ---- */

/* Replies with `out`, into which `value` is inserted at the offset `gap`. A body that comes from
 * a disk is not copied for that. */
static void reply_around(struct core *core, const struct replica_request *request, struct buf *out,
                         size_t gap, struct slice value)
{
    struct blob *whole = bulk_insert(buf_slice(out), gap, value);
    buf_free(out);
    rpc_reply(core, &request->origin, &(struct buf){whole, whole->size});
}

/* Replies to the request with `record`, in a replica_reply. */
static void reply_with_record(struct core *core, const struct replica_request *request,
                              const struct record *record)
{
    struct slice value = record->reg.version.value;
    struct buf out = {0};
    buf_reserve(&out, 1024);
    pack_array(&out, 5);
    wire_put_U32(&out, TOYSTORE_OK);
    wire_put_VIEW(&out, view_of(core, request->partition));
    wire_put_BALLOT(&out, view_partition(core, request->partition)->promised);
    wire_put_BOOL(&out, false);
    size_t begun = pack_bytes_begin(&out);
    size_t gap = record_encode_around(&out, record);
    pack_bytes_end_around(&out, begun, value.size);
    reply_around(core, request, &out, gap, value);
}

static void reply_unreadable(struct core *core, struct replica_request *request, int error)
{
    if (error == -EBUSY)
        rpc_fail(core, &request->origin, TOYSTORE_BUSY, "too many reads wait for the disk");
    else
        RPC_REPLY(core, &request->origin, replica_reply,
                  {.status = TOYSTORE_UNKNOWN, .view = view_of(core, request->partition)});
    replica_request_free(core, request);
}

/* Replies with `record`, which has its value, and frees the request. */
static void reply_with_value(struct core *core, struct replica_request *request,
                             struct arena *arena, struct record record)
{
    if (request->method == METHOD_PART && record.chunk.stripe == 0) {
        if (!chunk_cut(arena, &record, request->part.offset, request->part.size)) {
            reply_unreadable(core, request, -EUCLEAN);
            return;
        }
        record.reg.version.checksum = version_checksum(&record.reg.version);
    }
    reply_with_record(core, request, &record);
    replica_request_free(core, request);
}

static void get_on_body(struct core *core, const struct core_event *event, struct resume resume)
{
    struct replica_request *request = pool_get(&core->replica->requests, resume.handle);
    struct arena arena = {0};
    const struct record *head = chunk_decode(&arena, blob_slice(request->head));
    if (event->status == 0)
        reply_with_value(core, request, &arena, chunk_join(head, blob_slice(event->bytes)));
    else
        reply_unreadable(core, request, event->status);
    arena_free(&arena);
}

/* Returns true if a Part can be answered from some of the body's frames. */
static bool needs_some_frames(const struct replica_request *request, const struct record *head,
                              struct frame_span *ret_span)
{
    return request->method == METHOD_PART &&
           frames_span_within(head->chunk.frames, head->chunk.body_size, request->part.offset,
                              request->part.size, ret_span);
}

static void part_on_frames(struct core *core, const struct core_event *event, struct resume resume)
{
    struct replica_request *request = pool_get(&core->replica->requests, resume.handle);
    struct arena arena = {0};
    struct record record = *chunk_decode(&arena, blob_slice(request->head));
    struct version *version = &record.reg.version;
    struct frame_span span;
    if (event->status != 0) {
        reply_unreadable(core, request, event->status);
    } else if (needs_some_frames(request, &record, &span) &&
               frames_decode(&arena, record.chunk.frames, &span, blob_slice(event->bytes),
                             &version->value)) {
        record.chunk = (struct chunk_fields){0};
        version->checksum = version_checksum(version);
        reply_with_record(core, request, &record);
        replica_request_free(core, request);
    } else { /* the store verifies only whole bodies, and must notice the corruption */
        body_load(core, request->key, 0, resume_to(get_on_body, request->handle, 0));
    }
    arena_free(&arena);
}

/* Replies to a Part of a coded chunk with the rows of this node's shard that the frames need. The
 * rows are not verified, and the point is that of the layout, not of the stored shard. If either is
 * wrong, the reader finds a corrupt frame and asks for whole shards. */
static void part_on_rows(struct core *core, const struct core_event *event, struct resume resume)
{
    struct replica_request *request = pool_get(&core->replica->requests, resume.handle);
    int point = view_point(core, core->id);
    if (event->status != 0 || point < 0) {
        reply_unreadable(core, request, event->status);
        return;
    }
    struct arena arena = {0};
    struct buf shard = {0};
    shard_wrap(&shard, (uint8_t)point, blob_slice(event->bytes));
    const struct record *head = chunk_decode(&arena, blob_slice(request->head));
    reply_with_value(core, request, &arena, chunk_join(head, buf_slice(&shard)));
    buf_free(&shard);
    arena_free(&arena);
}

static void load_frames(struct core *core, struct replica_request *request,
                        const struct record *head, const struct frame_span *span)
{
    if (head->chunk.stripe == 0) {
        body_load_range(core, request->key, span->stored_offset, span->stored_size,
                        resume_to(part_on_frames, request->handle, 0));
        return;
    }
    struct shard_rows rows = shard_rows_of(head, span->stored_offset, span->stored_size);
    body_load_range(core, request->key, rows.shard_offset, rows.shard_size,
                    resume_to(part_on_rows, request->handle, 0));
}

void replica_reply_with_body(struct core *core, struct replica_request *request,
                             const struct replica_work *work)
{
    struct arena arena = {0};
    const struct record *record = chunk_decode(&arena, work->entry.record);
    struct frame_span span;
    if (record->chunk.body_size > 0)
        request->head = blob_copy(work->entry.record);
    if (record->chunk.body_size == 0)
        reply_with_value(core, request, &arena, *record);
    else if (replica_discards_body(core, work->key))
        reply_unreadable(core, request, -ENODATA);
    else if (needs_some_frames(request, record, &span))
        load_frames(core, request, record, &span);
    else
        body_load(core, work->key, 0, resume_to(get_on_body, request->handle, 0));
    arena_free(&arena);
}

/* ---- Body ---- */

static void body_reply(struct core *core, struct replica_request *request,
                       enum toystore_status status, struct slice body)
{
    struct buf out = {0};
    pack_array(&out, 2); /* a body_reply */
    wire_put_U32(&out, status);
    pack_bytes_head(&out, body.size);
    reply_around(core, request, &out, out.size, body);
    replica_request_free(core, request);
}

/* The status is IO for a shard on an absent disk, because the chunk may become decodable again. */
static void body_on_checked(struct core *core, const struct core_event *event, struct resume resume)
{
    bool may_return = event->status == -ENXIO || event->status == -ENODEV || event->status == 0;
    body_reply(core, pool_get(&core->replica->requests, resume.handle),
               may_return ? TOYSTORE_IO : TOYSTORE_NOT_FOUND, slice_of(NULL, 0));
}

static void body_on_loaded(struct core *core, const struct core_event *event, struct resume resume)
{
    struct replica_request *request = pool_get(&core->replica->requests, resume.handle);
    if (event->status == -ENODATA && key_is_coded(request->key)) {
        body_check(core, request->key, 0, resume_to(body_on_checked, resume.handle, 0));
        return;
    }
    enum toystore_status status = event->status == 0        ? TOYSTORE_OK
                                  : event->status == -EBUSY ? TOYSTORE_BUSY
                                                            : TOYSTORE_NOT_FOUND;
    body_reply(core, request, status, blob_slice(event->bytes));
}

/* After a rollback, the disks may have the body of a head that the recovery has yet to bring. */
static bool is_recovering(const struct core *core, struct slice key)
{
    return view_partition_count(core) > 0 && view_mute(core, view_partition_of(core, key));
}

/* Answers a Body request once the key's record has been read. Loads the body from the body store,
 * also if the head is corrupt, because the body may have outlived it. For a chunk that is not yet
 * converted, replies with the value in its record. */
static void body_on_record(struct core *core, struct replica_work *work)
{
    struct replica_request *request = pool_get(&core->replica->requests, work->handle);
    const struct record *record = chunk_decode(&work->arena, work->entry.record);
    if (work->status != 0)
        body_reply(core, request, TOYSTORE_BUSY, slice_of(NULL, 0));
    else if (work->damaged || (record != NULL && record->chunk.body_size > 0))
        body_load(core, work->key, BODY_BACKGROUND, resume_to(body_on_loaded, work->handle, 0));
    else if (record != NULL && record->reg.version.value.size > 0)
        body_reply(core, request, TOYSTORE_OK, record->reg.version.value);
    else
        body_reply(core, request,
                   is_recovering(core, work->key) ? TOYSTORE_BUSY : TOYSTORE_NOT_FOUND,
                   slice_of(NULL, 0));
}

static bool is_chunk_key(struct slice key)
{
    char error[160];
    return key_check(key, error, sizeof error) == TOYSTORE_OK && key_is_immutable(key);
}

static void body_on_turn(struct core *core, struct pace_step *step)
{
    struct replica_request *request = container_of(step, struct replica_request, step);
    replica_read(core, request->key, replica_no_change, body_on_record, request->handle, 0);
}

void replica_serve_body(struct core *core, const struct rpc_request *request)
{
    struct body_request body;
    if (!body_request_decode(request->params, &body) || !is_chunk_key(body.key)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed request for a body");
        return;
    }
    struct replica_request *own = replica_request_new(core, request);
    if (own == NULL)
        return;
    own->key = body.key;
    struct paced_body_request paced;
    bool is_paced = paced_body_request_decode(request->params, &paced);
    pace_request(core, &own->step, PACE_DISK,
                 is_paced ? pace_priority_decode(paced.priority) : PACE_FOREGROUND, body_on_turn);
}

/* ---- Keeps ---- */

enum { UNDECODABLE_MAX = 1 << 16, UNDECODABLE_MS = 600000 };

void replica_note_undecodable(struct core *core, struct slice key)
{
    struct replica *replica = core->replica;
    if (core->now_us >= replica->undecodable_until_us) {
        map_free(&replica->undecodable);
        replica->undecodable = (struct map){0};
        replica->undecodable_until_us = core->now_us + UNDECODABLE_MS * 1000ULL;
    }
    if (replica->undecodable.count < UNDECODABLE_MAX)
        map_put(&replica->undecodable, key, replica);
}

bool replica_is_undecodable(const struct core *core, struct slice key)
{
    return core->now_us < core->replica->undecodable_until_us &&
           map_get(&core->replica->undecodable, key) != NULL;
}

static void keeps_work(struct core *core, struct replica_work *work)
{
    struct replica_request *request = pool_get(&core->replica->requests, work->handle);
    bool lacks_body = chunk_body_size(work->entry.record) > 0 && !work->has_body &&
                      !replica_discards_body(core, work->key) &&
                      !replica_is_undecodable(core, work->key);
    bool keeps = !work->damaged && work->entry.record.size > 0 && !lacks_body;
    request->results[work->index] = keeps ? TOYSTORE_OK : TOYSTORE_UNKNOWN;
    work->durable = keeps;
}

static void keeps_on_key(struct core *core, struct replica_work *work)
{
    struct replica_request *request = pool_get(&core->replica->requests, work->handle);
    struct buf results = {0};
    if (work->status != 0)
        request->results[work->index] = TOYSTORE_UNKNOWN;
    if (--request->open > 0)
        return;
    for (uint32_t i = 0; i < request->keeps.keys.count; i++)
        wire_put_U32(&results, request->results[i]);
    RPC_REPLY(core, &request->origin, keeps_reply,
              {.status = replica_still(core, request),
               .view = view_of(core, request->partition),
               .results = {request->keeps.keys.count, buf_slice(&results)}});
    buf_free(&results);
    replica_request_free(core, request);
}

static bool keeps_decode(struct core *core, const struct rpc_request *request,
                         struct keeps_request *ret)
{
    struct slice key;
    if (!keeps_request_decode(request->params, ret) || ret->keys.count == 0 ||
        ret->keys.count > KEEPS_KEYS_MAX)
        return false;
    struct cursor keys = cursor_of(ret->keys.items);
    for (uint32_t i = 0; i < ret->keys.count; i++)
        if (!wire_get_BYTES(&keys, &key) || !is_chunk_key(key) ||
            view_partition_of(core, key) != ret->partition)
            return false;
    return true;
}

void replica_serve_keeps(struct core *core, const struct rpc_request *request)
{
    struct keeps_request keeps;
    struct slice key;
    if (!keeps_decode(core, request, &keeps)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Keeps request");
        return;
    }
    if (!replica_admit(core, request, keeps.partition, &keeps.view))
        return;
    struct replica_request *own = replica_request_new(core, request);
    if (own == NULL)
        return;
    own->keeps = keeps;
    own->partition = keeps.partition;
    own->view = keeps.view;
    own->open = keeps.keys.count;
    own->results = base_alloc(keeps.keys.count * sizeof *own->results);
    struct cursor keys = cursor_of(keeps.keys.items);
    const struct replica_incoming nothing = {.durable = true, .background = true};
    for (uint32_t i = 0; i < keeps.keys.count && wire_get_BYTES(&keys, &key); i++)
        replica_run_immutable(core, key, &nothing, keeps_work, keeps_on_key, own->handle, i);
}
