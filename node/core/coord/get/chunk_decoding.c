/* chunk_decoding: see chunk_decoding.h. */
#include "core/coord/get/chunk_decoding.h"

#include "base/bulk_buffer.h"
#include "core/state/large_value_computation.h"
#include "rules/chunk.h"
#include "rules/compression_frames.h"

#include <stdlib.h>

struct decoding {
    struct work work;
    struct arena arena;
    struct rpc_answer answer; /* the held-back reply; holds a reference to its frame */
    struct record record;
    struct shard_set shards;
    fetch_decoded_fn *decoded;
    uint64_t handle, index;
    struct blob *contents;
};

static void decoding_run(struct work *work)
{
    struct decoding *decoding = container_of(work, struct decoding, work);
    struct record *record = &decoding->record;
    struct blob *stored = NULL;
    if (record->chunk.stripe != 0) {
        stored = shard_set_decode(&decoding->shards, record);
        if (stored == NULL)
            return;
        record->reg.version.value = blob_slice(stored);
    }
    if (chunk_unframe(&decoding->arena, record)) {
        decoding->contents = bulk_share(record->reg.version.value);
        bulk_checksum(blob_slice(decoding->contents), 0); /* for the reader's comparison */
    }
    blob_unref(&stored);
}

static void decoding_on_done(struct core *core, struct work *work)
{
    struct decoding *decoding = container_of(work, struct decoding, work);
    decoding->decoded(core, decoding->handle, decoding->index, &decoding->answer,
                      decoding->contents);
}

static void decoding_free(struct work *work)
{
    struct decoding *decoding = container_of(work, struct decoding, work);
    shard_set_clear(&decoding->shards);
    blob_unref(&decoding->answer.frame);
    blob_unref(&decoding->contents);
    arena_free(&decoding->arena);
    free(decoding);
}

/* Returns true if the record is of a large chunk, and has a shard or compressed frames. */
static bool needs_work(const struct record *record)
{
    struct frame_span whole;
    if (!frames_span(record->chunk.frames, 0, UINT64_MAX, &whole) || !is_offloaded(whole.size))
        return false;
    return record->chunk.stripe != 0 ||
           (record->chunk.body_size == 0 && whole.stored_size != whole.size);
}

/* Collects the `earlier` shards and the reply's. Returns true if they suffice for decoding. */
static bool gather_shards(struct decoding *decoding, const struct shard_set *earlier)
{
    decoding->shards = *earlier;
    for (unsigned i = 0; i < earlier->count; i++)
        blob_ref(earlier->in[i]);
    return shard_set_add(&decoding->shards, &decoding->record, decoding->record.reg.version.value,
                         decoding->answer.frame);
}

bool fetch_decode(struct core *core, const struct shard_set *shards,
                  const struct rpc_answer *answer, fetch_decoded_fn *decoded, uint64_t handle,
                  uint64_t index)
{
    struct replica_reply reply;
    if (answer->status != TOYSTORE_OK || !replica_reply_decode(answer->result, &reply) ||
        reply.status != TOYSTORE_OK)
        return false;
    struct decoding *decoding = base_alloc(sizeof *decoding);
    decoding->work =
        (struct work){.run = decoding_run, .done = decoding_on_done, .free = decoding_free};
    decoding->answer = *answer;
    decoding->decoded = decoded;
    decoding->handle = handle;
    decoding->index = index;
    blob_ref(answer->frame);
    bool starts = record_decode(&decoding->arena, reply.record, &decoding->record) == 0 &&
                  needs_work(&decoding->record) &&
                  (decoding->record.chunk.stripe == 0 || gather_shards(decoding, shards));
    if (starts)
        work_start(core, &decoding->work);
    else
        decoding_free(&decoding->work);
    return starts;
}
