/* chunk_encoding: see chunk_encoding.h. */
#include "core/coord/put/chunk_encoding.h"

#include "base/bulk_buffer.h"
#include "core/members/protocol_version.h"
#include "core/state/large_value_computation.h"
#include "rules/compression_frames.h"
#include "rules/key.h"
#include "rules/reed_solomon_shards.h"

#include <stdlib.h>

enum { FRAMED_PAGE_MIN = 2048 };

struct encoding {
    struct work work;
    struct arena arena;
    struct toystore_request request;
    struct op_id op;
    store_encoded_fn *encoded;
    ask_done_fn *done;
    uint64_t handle;
    bool is_framed;
    uint8_t points[ELECTORATE_MAX];
    unsigned point_count;
    struct blob *padded; /* buffer that holds value.stored, unless that points into the request */
    struct encoded_value value;
};

/* Returns true if the value is stored in frames, and so compressed. Small extent pages are too:
 * they shrink to a fifth, and scattered writes rewrite one after every few fsyncs. */
static bool gets_frames(const struct core *core, const struct toystore_request *request)
{
    size_t least = core->config.body_min != 0 ? core->config.body_min : BODY_SIZE_MIN;
    if (key_has_prefix(slice_public(request->key), KEY_PAGES))
        least = min_size(least, FRAMED_PAGE_MIN);
    return protocol_allows(core, PROTOCOL_FRAMES) && request->value.size >= least &&
           request->extra.size == 0 && request->type != TOYSTORE_LINK &&
           request->change != TOYSTORE_DELETE;
}

static void encode_frames(struct arena *arena, const struct toystore_request *request,
                          bool is_framed, struct encoded_value *value)
{
    bool compress = (key_chunk_format(slice_public(request->key)) & CHUNK_UNCOMPRESSED) == 0;
    value->stored = slice_public(request->value);
    if (is_framed)
        value->stored = frames_encode(arena, value->stored, compress, &value->table);
}

/* Compresses, checksums and erasure-codes a value. Its bulk buffers cache the checksums. */
static void encoding_run(struct work *work)
{
    struct encoding *encoding = container_of(work, struct encoding, work);
    struct encoded_value *value = &encoding->value;
    struct slice plain = slice_public(encoding->request.value);
    encode_frames(&encoding->arena, &encoding->request, encoding->is_framed, value);
    bulk_checksum(plain, 0);
    if (!bulk_has_padding(value->stored)) {
        encoding->padded = bulk_copy(value->stored);
        value->stored = blob_slice(encoding->padded);
    }
    bulk_checksum(value->stored, 0);
    for (unsigned i = 0; i < encoding->point_count; i++) {
        struct buf shard = {.blob = bulk_new(shard_size(value->stored.size, value->stripe))};
        shard_encode(&shard, value->stored, value->stripe, encoding->points[i]);
        value->shards[i] = buf_take(&shard);
    }
}

static void encoding_on_done(struct core *core, struct work *work)
{
    struct encoding *encoding = container_of(work, struct encoding, work);
    encoding->encoded(core, &encoding->request, encoding->op, &encoding->value, encoding->done,
                      encoding->handle);
}

static void encoding_free(struct work *work)
{
    struct encoding *encoding = container_of(work, struct encoding, work);
    for (unsigned i = 0; i < encoding->point_count; i++)
        blob_unref(&encoding->value.shards[i]);
    blob_unref(&encoding->padded);
    arena_free(&encoding->arena);
    free(encoding);
}

static void note_points(const struct core *core, struct encoding *encoding)
{
    struct electorate electorate;
    view_electorate_key(core, slice_public(encoding->request.key), 0, 0, &electorate);
    encoding->value.stripe = view_newest(core)->stripe;
    for (unsigned i = 0; i < electorate.member_count && encoding->value.stripe != 0; i++) {
        int point = view_point(core, electorate.members[i]);
        if (point >= 0)
            encoding->points[encoding->point_count++] = (uint8_t)point;
    }
}

void store_encode(struct core *core, const struct toystore_request *request, struct op_id op,
                  store_encoded_fn *encoded, ask_done_fn *done, uint64_t handle)
{
    if (!is_offloaded(request->value.size)) {
        struct arena arena = {0};
        struct encoded_value value = {0};
        encode_frames(&arena, request, gets_frames(core, request), &value);
        encoded(core, request, op, &value, done, handle);
        arena_free(&arena);
        return;
    }
    struct encoding *encoding = base_alloc(sizeof *encoding);
    *encoding = (struct encoding){
        .work = {.run = encoding_run, .done = encoding_on_done, .free = encoding_free},
        .op = op,
        .encoded = encoded,
        .done = done,
        .handle = handle,
        .is_framed = gets_frames(core, request)};
    request_copy(&encoding->arena, request, &encoding->request);
    if (key_is_coded(slice_public(request->key)))
        note_points(core, encoding);
    work_start(core, &encoding->work);
}
