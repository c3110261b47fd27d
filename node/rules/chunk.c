/* Decodes, splits and compares the records of immutable keys; see chunk.h. */
#include "rules/chunk.h"

#include "base/bulk_buffer.h"
#include "base/byte_order.h"
#include "rules/compression_frames.h"
#include "rules/reed_solomon_shards.h"
#include "wire/head.h"
#include "wire/messages.h"

enum {
    ARRAY_OF_THREE = 0x93, /* the first byte of every record */
    FRAMED_BODY_MIN = 4096 /* large chunks stay out of the database unless they compress to less */
};

static bool has_chunk_format(struct slice bytes)
{
    return bytes.size > 2 && bytes.data[0] == ARRAY_OF_THREE &&
           bytes.data[1] == RECORD_FORMAT_CHUNK;
}

static struct chunk_fields fields_of(struct slice bytes)
{
    struct arena arena = {0};
    struct record record = {0};
    if (has_chunk_format(bytes) && record_decode(&arena, bytes, &record) != 0)
        record.chunk = (struct chunk_fields){0};
    arena_free(&arena);
    return record.chunk;
}

const struct record *chunk_decode(struct arena *arena, struct slice bytes)
{
    struct record *record = arena_alloc(arena, sizeof *record);
    bool valid = record_decode(arena, bytes, record) == 0 && record->has_register &&
                 record->sloppy_count == 0 && ballot_none(&record->reg.ballot);
    return valid ? record : NULL;
}

uint64_t chunk_body_size(struct slice bytes)
{
    return fields_of(bytes).body_size;
}

/* Encodes `record`, which was decoded from `original` and has been given chunk fields. */
static struct slice encode_changed(struct arena *arena, struct record *record,
                                   struct slice original)
{
    struct buf out = {0};
    if (!has_chunk_format(original))
        record->chunk.plain = hash128(original);
    record_encode(&out, record);
    struct slice bytes = arena_copy(arena, buf_slice(&out));
    buf_free(&out);
    return bytes;
}

static bool has_body_inside(const struct record *record, size_t body_min)
{
    struct slice value = record->reg.version.value;
    struct frame_span whole;
    if (record->chunk.stripe != 0)
        return shard_is_intact(record, value);
    if (frames_span(record->chunk.frames, 0, UINT64_MAX, &whole) && whole.size >= body_min)
        body_min = min_size(body_min, FRAMED_BODY_MIN);
    return value.size >= body_min && value.size <= RECORD_SIZE_MAX &&
           record->reg.version.kind != TOYSTORE_TOMBSTONE;
}

bool chunk_split(struct arena *arena, struct slice bytes, size_t body_min, struct slice *ret_head,
                 struct slice *ret_body)
{
    bool worth_decoding = bytes.size > body_min || has_chunk_format(bytes);
    const struct record *whole = worth_decoding ? chunk_decode(arena, bytes) : NULL;
    if (whole == NULL || !has_body_inside(whole, body_min))
        return false;
    struct record head = *whole;
    *ret_body = whole->reg.version.value;
    if (head.chunk.stripe == 0)
        head.chunk.body_size = ret_body->size;
    head.reg.version.value = slice_of(NULL, 0);
    *ret_head = encode_changed(arena, &head, bytes);
    return true;
}

struct record chunk_join(const struct record *head, struct slice body)
{
    struct record joined = *head;
    joined.chunk.body_size = head->chunk.stripe != 0 ? head->chunk.body_size : 0;
    joined.chunk.deleted_us = 0;
    joined.chunk.origin = slice_of(NULL, 0);
    joined.reg.version.value = body;
    return joined;
}

void chunk_set_identity(struct record *record)
{
    const struct version *version = &record->reg.version;
    struct buf identity = {0};
    wire_put_OPID(&identity, version->op);
    wire_put_U64(&identity, version->checksum);
    wire_put_U64(&identity, version->time_us);
    wire_put_U64(&identity, version->node);
    record->chunk.plain = hash128(buf_slice(&identity));
    buf_free(&identity);
}

struct record chunk_clone(const struct record *source, struct slice source_key,
                          const struct op_id *name, uint64_t time_us)
{
    struct record clone = *source;
    clone.reg.version.op = *name;
    clone.reg.version.time_us = time_us;
    clone.reg.version.node = 0; /* the replicas' copies of the source may differ in it */
    clone.chunk.deleted_us = 0;
    if (source->chunk.body_size != 0 && source->chunk.origin.size == 0)
        clone.chunk.origin = source_key;
    chunk_set_identity(&clone);
    return clone;
}

bool chunk_cut(struct arena *arena, struct record *record, uint64_t offset, uint64_t size)
{
    struct slice *value = &record->reg.version.value, frames = record->chunk.frames;
    record->chunk = (struct chunk_fields){0};
    if (frames.size > 0)
        return frames_read(arena, frames, *value, offset, size, value);
    offset = min_u64(offset, value->size);
    *value = slice_of(value->data + offset, min_u64(size, value->size - offset));
    return true;
}

bool chunk_unframe(struct arena *arena, struct record *record)
{
    struct frame_span whole;
    if (frames_span(record->chunk.frames, 0, UINT64_MAX, &whole) &&
        whole.stored_size == whole.size && whole.size == record->reg.version.value.size)
        record->chunk.frames = slice_of(NULL, 0);
    return chunk_cut(arena, record, 0, UINT64_MAX);
}

/* `bytes` is a record, or a bare value or shard. */
static void checksum_ahead(struct slice bytes)
{
    struct arena arena = {0};
    struct record record;
    if (record_decode(&arena, bytes, &record) != 0)
        bulk_checksum(bytes, 0);
    else if (record.chunk.stripe != 0)
        shard_is_intact(&record, record.reg.version.value);
    arena_free(&arena);
}

void chunk_checksum_ahead(struct slice message)
{
    struct head head;
    while (is_bulk(message.size) && head_parse(message, &head) == HEAD_OK &&
           head.body <= message.size - head.size) {
        size_t size = head.size + (size_t)head.body;
        if (head.type == CURSOR_BIN && is_bulk(head.body))
            checksum_ahead(slice_of(message.data + head.size, head.body));
        message = slice_of(message.data + size, message.size - size);
    }
}

bool chunk_body_fits(const struct record *head, struct slice body)
{
    struct version version = head->reg.version;
    version.value = body;
    return body.size == head->chunk.body_size && version_checksum(&version) == version.checksum;
}

struct slice chunk_mark_deleted(struct arena *arena, struct slice bytes, uint64_t deleted_us)
{
    const struct record *record = chunk_decode(arena, bytes);
    assert(record != NULL && record->reg.version.kind != TOYSTORE_TOMBSTONE);
    if (record->chunk.deleted_us == deleted_us)
        return bytes;
    struct record marked = *record;
    marked.chunk.deleted_us = deleted_us;
    return encode_changed(arena, &marked, bytes);
}

struct hash128 chunk_hash(struct slice bytes)
{
    struct chunk_fields fields = fields_of(bytes);
    if (fields.deleted_us == 0)
        return fields.body_size != 0 || fields.frames.size != 0 ? fields.plain : hash128(bytes);
    uint8_t marked[sizeof fields.plain.bytes + sizeof fields.deleted_us];
    memcpy(marked, fields.plain.bytes, sizeof fields.plain.bytes);
    store_le(marked + sizeof fields.plain.bytes, fields.deleted_us, sizeof fields.deleted_us);
    return hash128(slice_of(marked, sizeof marked));
}

bool chunk_stays(const struct reg *stored, const struct reg *incoming)
{
    bool gone = stored->version.kind == TOYSTORE_TOMBSTONE;
    bool goes = incoming->version.kind == TOYSTORE_TOMBSTONE;
    int order = gone && goes ? era_compare(stored->born, incoming->born) : 0;
    if (gone != goes)
        return gone;
    if (order == 0)
        order = compare_u64(incoming->version.time_us, stored->version.time_us);
    return order > 0 || (order == 0 && stored->version.node <= incoming->version.node);
}
