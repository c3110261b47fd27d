/* A key's record as bytes, format 1: [1, register or nil, [sloppy ...]] in MessagePack, shortest
 * forms only, lists in order. No record is no bytes. In format 2 the register says besides since
 * when it has stood, and what stood before: what has neither is written in format 1, so that it is
 * the same bytes as ever. Format 3 adds `has_final_stamp` to the register and two stamps to each sloppy
 * put, and is used only if one of these is set. Format 4 is for an immutable key that is a head, or
 * deleted, or both: [4, register as in format 1, and the six fields of
 * struct chunk_fields]. Framed, coded and cloned chunks have it too.
 * From protocol version 6 on, the list of old versions may end with the register's `sibling`, whose
 * `how` is raised by PAST_SIBLING. */
#include "wire/record.h"

#include "base/bulk_buffer.h"
#include "wire/messages.h"
#include "wire/pack.h"
#include "wire/values.h"

/* Fewest bytes that one can take, so that a count bounds an allocation by the bytes that came. */
enum { COVER_SIZE_MIN = 18, SLOPPY_SIZE_MIN = 52, PAST_SIZE_MIN = 50 };
enum { PAST_SIBLING = PAST_GAP + 1 };

uint64_t version_checksum(const struct version *version)
{
    return hash64_seeded(version->extra, bulk_checksum(version->value, 0));
}

/* Omits the value's bytes if `ret_gap` is not NULL, and sets it to their offset. */
static void put_version(struct buf *out, const struct version *version, size_t *ret_gap)
{
    pack_array(out, 9);
    wire_put_OPID(out, version->op);
    pack_u64(out, version->kind);
    wire_put_ATTRIBUTES(out, version->attributes);
    if (ret_gap == NULL) {
        pack_bytes(out, version->value);
    } else {
        pack_bytes_head(out, version->value.size);
        *ret_gap = out->size;
    }
    pack_bytes(out, version->extra);
    pack_u64(out, version->checksum);
    pack_u64(out, version->time_us);
    pack_u64(out, version->node);
    pack_array(out, (uint32_t)version->cover_count);
    for (size_t i = 0; i < version->cover_count; i++) {
        const struct cover *cover = &version->covers[i];
        pack_array(out, 3);
        wire_put_SESSION(out, cover->session);
        pack_u64(out, cover->sequence);
        wire_put_ERA(out, cover->era);
    }
}

static bool has_past(const struct reg *reg)
{
    return reg->since_us != 0 || reg->past_count > 0 || reg->sibling != NULL;
}

static uint64_t format_of(const struct record *record)
{
    if (record->chunk.body_size != 0 || record->chunk.deleted_us != 0 ||
        record->chunk.frames.size != 0)
        return RECORD_FORMAT_CHUNK;
    if (record->has_register && record->reg.has_final_stamp)
        return RECORD_FORMAT_STAMPED;
    for (size_t i = 0; i < record->sloppy_count; i++)
        if (record->sloppy[i].since_us != 0)
            return RECORD_FORMAT_STAMPED;
    return record->has_register && has_past(&record->reg) ? RECORD_FORMAT_PAST : RECORD_FORMAT;
}

static uint32_t register_fields(uint64_t format)
{
    return format == RECORD_FORMAT ? 5 : format == RECORD_FORMAT_PAST ? 7 : 8;
}

static void put_past(struct buf *out, const struct reg *reg)
{
    pack_u64(out, reg->since_us);
    pack_array(out, (uint32_t)reg->past_count + (reg->sibling != NULL));
    for (size_t i = 0; i < reg->past_count; i++) {
        pack_array(out, 3);
        pack_u64(out, reg->past[i].since_us);
        pack_u64(out, reg->past[i].how);
        put_version(out, &reg->past[i].version, NULL);
    }
    if (reg->sibling != NULL) {
        pack_array(out, 3);
        pack_u64(out, reg->since_us);
        pack_u64(out, reg->sibling->how + PAST_SIBLING);
        put_version(out, &reg->sibling->version, NULL);
    }
}

static void put_register(struct buf *out, uint64_t format, const struct reg *reg, size_t *ret_gap)
{
    pack_array(out, register_fields(format));
    wire_put_BALLOT(out, reg->ballot);
    put_version(out, &reg->version, ret_gap);
    pack_array(out, (uint32_t)reg->recent_count);
    for (size_t i = 0; i < reg->recent_count; i++) {
        const struct recent *recent = &reg->recent[i];
        pack_array(out, 5);
        wire_put_SESSION(out, recent->session);
        pack_u64(out, recent->sequence);
        pack_u64(out, recent->time_us);
        wire_put_ERA(out, recent->era);
        pack_u64(out, recent->answer);
    }
    pack_u64(out, reg->floor);
    wire_put_ERA(out, reg->born);
    if (format != RECORD_FORMAT)
        put_past(out, reg);
    if (format == RECORD_FORMAT_STAMPED)
        pack_bool(out, reg->has_final_stamp);
}

static void put_chunk(struct buf *out, const struct record *record, size_t *ret_gap)
{
    put_register(out, RECORD_FORMAT, &record->reg, ret_gap);
    pack_array(out, 6);
    pack_u64(out, record->chunk.body_size);
    pack_u64(out, record->chunk.deleted_us);
    wire_put_HASH(out, record->chunk.plain);
    pack_bytes(out, record->chunk.frames);
    pack_u64(out, record->chunk.stripe);
    pack_bytes(out, record->chunk.origin);
}

static void put_record(struct buf *out, const struct record *record, size_t *ret_gap)
{
    pack_array(out, 3);
    uint64_t format = format_of(record);
    pack_u64(out, format);
    if (format == RECORD_FORMAT_CHUNK) {
        put_chunk(out, record, ret_gap);
        return;
    }
    if (record->has_register)
        put_register(out, format, &record->reg, ret_gap);
    else
        pack_nil(out);
    pack_array(out, (uint32_t)record->sloppy_count);
    for (size_t i = 0; i < record->sloppy_count; i++) {
        pack_array(out, format == RECORD_FORMAT_STAMPED ? 4 : 2);
        put_version(out, &record->sloppy[i].version, NULL);
        wire_put_BALLOT(out, record->sloppy[i].sees);
        if (format == RECORD_FORMAT_STAMPED) {
            pack_u64(out, record->sloppy[i].since_us);
            pack_u64(out, record->sloppy[i].first_us);
        }
    }
}

void record_encode(struct buf *out, const struct record *record)
{
    if (!record->has_register && record->sloppy_count == 0)
        return;
    /* at once, so that a large value is not copied again when the buffer grows behind it */
    buf_reserve(out, record->reg.version.value.size + record->reg.version.extra.size + 1024);
    put_record(out, record, NULL);
}

size_t record_encode_around(struct buf *out, const struct record *record)
{
    size_t gap = 0;
    assert(record->has_register);
    buf_reserve(out, record->reg.version.extra.size + 512);
    put_record(out, record, &gap);
    return gap;
}

static bool get_fields(struct cursor *cursor, uint32_t count)
{
    uint32_t tail;
    return wire_array_begin(cursor, count, &tail);
}

static bool get_u8(struct cursor *cursor, uint64_t max, uint8_t *ret)
{
    uint64_t value;
    if (!cursor_u64(cursor, &value))
        return false;
    if (value > max)
        return wire_fail(cursor);
    *ret = (uint8_t)value;
    return true;
}

/* An array whose items take at least `item_size` bytes each. */
static bool get_count(struct cursor *cursor, size_t item_size, size_t *ret)
{
    uint32_t count;
    if (!cursor_array(cursor, &count))
        return false;
    if (count > (size_t)(cursor->end - cursor->at) / item_size)
        return wire_fail(cursor);
    *ret = count;
    return true;
}

static bool get_covers(struct cursor *cursor, struct arena *arena, struct version *ret)
{
    if (!get_count(cursor, COVER_SIZE_MIN, &ret->cover_count))
        return false;
    if (ret->cover_count == 0)
        return true;
    ret->covers = arena_alloc(arena, ret->cover_count * sizeof *ret->covers);
    for (size_t i = 0; i < ret->cover_count; i++) {
        struct cover *cover = &ret->covers[i];
        if (!get_fields(cursor, 3) || !wire_get_SESSION(cursor, &cover->session) ||
            !cursor_u64(cursor, &cover->sequence) || !wire_get_ERA(cursor, &cover->era))
            return false;
        if (i > 0 && session_compare(&cover[-1].session, &cover->session) >= 0)
            return wire_fail(cursor);
    }
    return true;
}

static bool get_version(struct cursor *cursor, struct arena *arena, struct version *ret)
{
    return get_fields(cursor, 9) && wire_get_OPID(cursor, &ret->op) &&
           get_u8(cursor, TOYSTORE_INTERNAL, &ret->kind) &&
           wire_get_ATTRIBUTES(cursor, &ret->attributes) && cursor_bytes(cursor, &ret->value) &&
           cursor_bytes(cursor, &ret->extra) && cursor_u64(cursor, &ret->checksum) &&
           cursor_u64(cursor, &ret->time_us) && cursor_u64(cursor, &ret->node) &&
           get_covers(cursor, arena, ret);
}

static bool get_recent(struct cursor *cursor, struct reg *ret)
{
    uint32_t count;
    if (!cursor_array(cursor, &count))
        return false;
    if (count > RECENT_MAX)
        return wire_fail(cursor);
    ret->recent_count = count;
    for (size_t i = 0; i < count; i++) {
        struct recent *recent = &ret->recent[i];
        if (!get_fields(cursor, 5) || !wire_get_SESSION(cursor, &recent->session) ||
            !cursor_u64(cursor, &recent->sequence) || !cursor_u64(cursor, &recent->time_us) ||
            !wire_get_ERA(cursor, &recent->era) || !get_u8(cursor, UINT8_MAX, &recent->answer))
            return false;
    }
    return true;
}

static bool get_past(struct cursor *cursor, struct arena *arena, struct reg *ret)
{
    if (!cursor_u64(cursor, &ret->since_us) || !get_count(cursor, PAST_SIZE_MIN, &ret->past_count))
        return false;
    if (ret->past_count > PAST_VERSIONS_MAX + 1)
        return wire_fail(cursor);
    if (ret->past_count == 0)
        return true;
    struct past *past = arena_alloc(arena, ret->past_count * sizeof *past);
    ret->past = past;
    for (size_t i = 0; i < ret->past_count; i++) {
        if (!get_fields(cursor, 3) || !cursor_u64(cursor, &past[i].since_us) ||
            !get_u8(cursor, i + 1 < ret->past_count ? PAST_GAP : PAST_SIBLING + PAST_GAP,
                    &past[i].how) ||
            !get_version(cursor, arena, &past[i].version))
            return false;
        if (i > 0 && past[i - 1].since_us > past[i].since_us)
            return wire_fail(cursor);
    }
    if (past[ret->past_count - 1].how >= PAST_SIBLING) {
        struct past *sibling = &past[--ret->past_count];
        sibling->how -= PAST_SIBLING;
        ret->sibling = sibling;
        if (sibling->how == PAST_COPY || sibling->since_us != ret->since_us)
            return wire_fail(cursor);
    }
    return ret->past_count <= PAST_VERSIONS_MAX || wire_fail(cursor);
}

static bool get_register(struct cursor *cursor, struct arena *arena, uint64_t format,
                         struct reg *ret)
{
    return get_fields(cursor, register_fields(format)) &&
           wire_get_BALLOT(cursor, &ret->ballot) && get_version(cursor, arena, &ret->version) &&
           get_recent(cursor, ret) && cursor_u64(cursor, &ret->floor) &&
           wire_get_ERA(cursor, &ret->born) &&
           (format == RECORD_FORMAT || get_past(cursor, arena, ret)) &&
           (format != RECORD_FORMAT_STAMPED || cursor_bool(cursor, &ret->has_final_stamp));
}

static bool get_sloppy(struct cursor *cursor, struct arena *arena, uint64_t format,
                       struct record *ret)
{
    bool stamped = format == RECORD_FORMAT_STAMPED;
    if (!get_count(cursor, SLOPPY_SIZE_MIN, &ret->sloppy_count))
        return false;
    if (ret->sloppy_count == 0)
        return ret->has_register || wire_fail(cursor); /* nothing at all is no bytes at all */
    ret->sloppy = arena_alloc(arena, ret->sloppy_count * sizeof *ret->sloppy);
    for (size_t i = 0; i < ret->sloppy_count; i++) {
        struct sloppy *sloppy = &ret->sloppy[i];
        if (!get_fields(cursor, stamped ? 4 : 2) || !get_version(cursor, arena, &sloppy->version) ||
            !wire_get_BALLOT(cursor, &sloppy->sees))
            return false;
        if (stamped &&
            (!cursor_u64(cursor, &sloppy->since_us) || !cursor_u64(cursor, &sloppy->first_us)))
            return false;
        if (sloppy->first_us > sloppy->since_us)
            return wire_fail(cursor);
        if (i > 0 && op_id_compare(&sloppy[-1].version.op, &sloppy->version.op) >= 0)
            return wire_fail(cursor);
    }
    return true;
}

static bool get_chunk(struct cursor *cursor, struct arena *arena, struct record *ret)
{
    const struct version *version = &ret->reg.version;
    struct chunk_fields *chunk = &ret->chunk;
    ret->has_register = true;
    if (!get_register(cursor, arena, RECORD_FORMAT, &ret->reg) || !get_fields(cursor, 6) ||
        !cursor_u64(cursor, &chunk->body_size) || !cursor_u64(cursor, &chunk->deleted_us) ||
        !wire_get_HASH(cursor, &chunk->plain) || !cursor_bytes(cursor, &chunk->frames) ||
        !wire_get_U32(cursor, &chunk->stripe) || !cursor_bytes(cursor, &chunk->origin))
        return false;
    /* Only a head is coded or has an origin, and only a coded one can travel with its body. */
    bool fits = chunk->body_size == 0 ? chunk->stripe == 0 && chunk->origin.size == 0
                                      : chunk->stripe != 0 || version->value.size == 0;
    return fits && ballot_none(&ret->reg.ballot) && version->kind != TOYSTORE_TOMBSTONE &&
           chunk->body_size <= RECORD_SIZE_MAX && chunk->stripe <= STRIPE_MAX &&
           chunk->origin.size <= TOYSTORE_KEY_SIZE_MAX;
}

static bool get_contents(struct cursor *cursor, struct arena *arena, uint64_t format,
                         struct record *ret)
{
    if (format == RECORD_FORMAT_CHUNK)
        return get_chunk(cursor, arena, ret);
    ret->has_register = cursor_peek(cursor) != CURSOR_NIL;
    return (ret->has_register ? get_register(cursor, arena, format, &ret->reg)
                              : cursor_nil(cursor)) &&
           get_sloppy(cursor, arena, format, ret);
}

static bool version_intact(const struct version *version)
{
    return version->checksum == version_checksum(version);
}

static bool record_intact(const struct record *record)
{
    if (record->chunk.body_size != 0) /* the checksum covers the body */
        return true;
    if (record->has_register && !version_intact(&record->reg.version))
        return false;
    for (size_t i = 0; i < record->reg.past_count; i++)
        if (record->reg.past[i].how == PAST_WHOLE && !version_intact(&record->reg.past[i].version))
            return false;
    const struct past *sibling = record->reg.sibling;
    if (sibling != NULL && sibling->how == PAST_WHOLE && !version_intact(&sibling->version))
        return false;
    for (size_t i = 0; i < record->sloppy_count; i++) {
        if (!version_intact(&record->sloppy[i].version))
            return false;
    }
    return true;
}

int record_parse(struct arena *arena, struct slice bytes, struct record *ret_record)
{
    struct record record = {0};
    if (bytes.size > 0) {
        struct cursor cursor = cursor_of(bytes);
        cursor.canonical = true;
        uint32_t count;
        uint64_t format;
        if (!cursor_array(&cursor, &count) || count == 0 || !cursor_u64(&cursor, &format))
            return -EBADMSG;
        if (format > RECORD_FORMAT_CHUNK)
            return -EPROTO;
        if (format < RECORD_FORMAT || count != 3)
            return -EBADMSG;
        if (!get_contents(&cursor, arena, format, &record) || cursor.at != cursor.end ||
            format != format_of(&record))
            return -EBADMSG;
    }
    *ret_record = record;
    return 0;
}

int record_decode(struct arena *arena, struct slice bytes, struct record *ret_record)
{
    struct record record;
    int error = record_parse(arena, bytes, &record);
    if (error != 0)
        return error;
    if (!record_intact(&record))
        return -EUCLEAN;
    *ret_record = record;
    return 0;
}
