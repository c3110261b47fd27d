/* The stored forms of version lists, stamps, labels and IDs. Numbers are little-endian.
 *
 *   list    u8 format   u8 intent kind   op intent   op shown   i64 began   entry...
 *   entry   ID   op identity   u8 state   u8 marker   u8 mode   u8 hold   i64 until   u64 order
 *           i64 created   u64 size   u16 size of the place   place
 *   stamp   u8 format   ID   op identity   op bucket   key
 *   label   u8 format   u8 mode   u8 hold   i64 until   u64 order   i64 created */
#include "vfs/versions/list.h"

#include "base/byte_order.h"
#include "base/hash.h"
#include "fs/core/store/op_id_encoding.h"
#include "fs/core/store/xattr_list.h"

#include <stdio.h>

enum { FORMAT = 1, OP_SIZE = 20, ENTRY_SIZE_MIN = VERSION_ID_SIZE + OP_SIZE + 38 };

/* ---- IDs ---- */

bool version_id_equal(const struct version_id *a, const struct version_id *b)
{
    return memcmp(a->bytes, b->bytes, VERSION_ID_SIZE) == 0;
}

bool version_id_is_null(const struct version_id *id)
{
    return version_id_equal(id, &(struct version_id){{0}});
}

struct version_id version_id_implied(void)
{
    struct version_id id;
    memset(id.bytes, UINT8_MAX, VERSION_ID_SIZE);
    return id;
}

bool version_id_is_implied(const struct version_id *id)
{
    struct version_id implied = version_id_implied();
    return version_id_equal(id, &implied);
}

struct version_id version_id_from(struct slice seed)
{
    struct version_id id;
    struct hash128 hash = hash128(seed);
    memcpy(id.bytes, hash.bytes, VERSION_ID_SIZE);
    return id;
}

struct version_id version_id_of_op(const struct toystore_op *op)
{
    struct buf seed = {0};
    put_op(&seed, op);
    struct version_id id = version_id_from(buf_slice(&seed));
    buf_free(&seed);
    return id;
}

struct version_id version_id_new(const struct store_face *face)
{
    struct toystore_op op = face->op_new(face->arg);
    return version_id_of_op(&op);
}

void version_id_format(const struct version_id *id, char ret[VERSION_ID_TEXT_SIZE])
{
    for (size_t i = 0; i < VERSION_ID_SIZE; i++)
        snprintf(ret + 2 * i, 3, "%02x", id->bytes[i]);
    if (version_id_is_null(id))
        memcpy(ret, "null", sizeof "null");
}

bool version_id_parse(const char *text, struct version_id *ret)
{
    static const char digits[] = "0123456789abcdef";
    const size_t size = VERSION_ID_TEXT_SIZE - 1;
    *ret = (struct version_id){{0}};
    if (strlen(text) != size || strspn(text, digits) != size)
        return strcmp(text, "null") == 0;
    for (size_t i = 0; i < size; i++)
        ret->bytes[i / 2] = (uint8_t)(ret->bytes[i / 2] << 4 | (strchr(digits, text[i]) - digits));
    return !version_id_is_null(ret);
}

/* ---- reading ---- */

struct reader {
    struct slice rest;
    bool is_short;
};

static struct slice take_bytes(struct reader *reader, size_t size)
{
    reader->is_short = reader->is_short || reader->rest.size < size;
    if (reader->is_short)
        return slice_of("", 0);
    struct slice taken = slice_of(reader->rest.data, size);
    reader->rest = slice_of(reader->rest.data + size, reader->rest.size - size);
    return taken;
}

static uint64_t take_number(struct reader *reader, size_t size)
{
    struct slice bytes = take_bytes(reader, size);
    return load_le(bytes.data, bytes.size);
}

static void take_into(struct reader *reader, uint8_t *to, size_t size)
{
    struct slice bytes = take_bytes(reader, size);
    memcpy(to, bytes.data, bytes.size);
}

static struct toystore_op take_op(struct reader *reader)
{
    struct toystore_op op = {0};
    take_into(reader, op.session, sizeof op.session);
    op.sequence = take_number(reader, 8);
    return op;
}

static bool take_entry(struct reader *reader, struct version_list *list)
{
    struct object_version version = {.is_stored = true};
    take_into(reader, version.id.bytes, VERSION_ID_SIZE);
    version.identity = take_op(reader);
    uint64_t state = take_number(reader, 1);
    uint64_t marker = take_number(reader, 1);
    uint64_t mode = take_number(reader, 1);
    uint64_t hold = take_number(reader, 1);
    version.lock.until_ms = (int64_t)take_number(reader, 8);
    version.order = take_number(reader, 8);
    version.created_ns = (int64_t)take_number(reader, 8);
    version.size = take_number(reader, 8);
    struct slice place = take_bytes(reader, take_number(reader, 2));
    bool is_pending = state == ENTRY_ADDED || state == ENTRY_REMOVED;
    if (reader->is_short || state > ENTRY_TRASH || marker > 1 || hold > 1 ||
        mode > RETENTION_COMPLIANCE || op_none(&version.identity) ||
        (is_pending && list->intent.kind == INTENT_NONE) || memchr(place.data, 0, place.size))
        return false;
    version.is_marker = marker;
    version.lock.mode = (enum retention_mode)mode;
    version.lock.legal_hold = hold;
    version.place = place.size > 0 ? arena_string(&list->arena, place) : "";
    list->entries[list->count++] = (struct list_entry){version, (enum entry_state)state};
    return true;
}

bool version_list_decode(struct slice value, struct version_list *ret)
{
    struct reader reader = {.rest = value};
    *ret = (struct version_list){0};
    ret->entries =
        arena_alloc(&ret->arena, (value.size / ENTRY_SIZE_MIN + 1) * sizeof *ret->entries);
    if (value.size == 0)
        return true;
    uint64_t format = take_number(&reader, 1);
    uint64_t kind = take_number(&reader, 1);
    ret->intent.id = take_op(&reader);
    ret->intent.shown = take_op(&reader);
    ret->intent.began_ns = (int64_t)take_number(&reader, 8);
    bool is_valid = !reader.is_short && format == FORMAT && kind <= INTENT_IMPORTS;
    ret->intent.kind = is_valid ? (enum intent_kind)kind : INTENT_NONE;
    while (is_valid && reader.rest.size > 0)
        is_valid = take_entry(&reader, ret);
    if (!is_valid) {
        ret->count = 0;
        ret->intent = (struct intent){0};
    }
    return is_valid;
}

void version_list_reserve(struct version_list *list, size_t count)
{
    if (count == 0)
        return;
    struct list_entry *entries =
        arena_alloc(&list->arena, (list->count + count + 1) * sizeof *entries);
    for (size_t i = 0; i < list->count; i++)
        entries[i] = list->entries[i];
    list->entries = entries;
}

void version_list_free(struct version_list *list)
{
    arena_free(&list->arena);
    *list = (struct version_list){0};
}

bool version_stamp_decode(struct slice value, struct version_stamp *ret)
{
    struct reader reader = {.rest = value};
    uint64_t format = take_number(&reader, 1);
    take_into(&reader, ret->id.bytes, VERSION_ID_SIZE);
    ret->identity = take_op(&reader);
    ret->bucket = take_op(&reader);
    ret->key = reader.rest;
    return !reader.is_short && format == FORMAT && ret->key.size > 0;
}

void version_labels_apply(struct slice xattrs, struct object_version *version)
{
    int64_t until_ms[RETENTION_COMPLIANCE + 1] = {0}; /* the latest date of each mode */
    bool is_held = false;
    bool has_label = false;
    struct slice name;
    for (struct reader reader = {0}; xattr_next(&xattrs, XATTR_LABEL, &name, &reader.rest);) {
        uint64_t format = take_number(&reader, 1);
        uint64_t mode = take_number(&reader, 1);
        uint64_t hold = take_number(&reader, 1);
        int64_t until = (int64_t)take_number(&reader, 8);
        uint64_t order = take_number(&reader, 8);
        int64_t created_ns = (int64_t)take_number(&reader, 8);
        bool is_valid = !reader.is_short && format == FORMAT && mode <= RETENTION_COMPLIANCE;
        reader.is_short = false;
        is_held = is_held || hold != 0 || !is_valid;
        if (!is_valid)
            continue;
        has_label = true;
        until_ms[mode] = until > until_ms[mode] ? until : until_ms[mode];
        version->order = order;
        version->created_ns = created_ns;
    }
    enum retention_mode mode = until_ms[RETENTION_COMPLIANCE] > 0   ? RETENTION_COMPLIANCE
                               : until_ms[RETENTION_GOVERNANCE] > 0 ? RETENTION_GOVERNANCE
                                                                    : RETENTION_NONE;
    /* A hold stands for a GOVERNANCE date beyond the COMPLIANCE one: the same keys can lift it. */
    version->lock = (struct version_lock){
        .mode = mode,
        .until_ms = mode == RETENTION_NONE ? 0 : until_ms[mode],
        .legal_hold = is_held || !has_label || until_ms[RETENTION_GOVERNANCE] > until_ms[mode]};
}

/* ---- writing ---- */

void version_label_encode(const struct object_version *version, struct buf *out)
{
    append_le(out, FORMAT, 1);
    append_le(out, version->lock.mode, 1);
    append_le(out, version->lock.legal_hold, 1);
    append_le(out, (uint64_t)version->lock.until_ms, 8);
    append_le(out, version->order, 8);
    append_le(out, (uint64_t)version->created_ns, 8);
}

void version_list_encode(const struct version_list *list, struct buf *out)
{
    append_le(out, FORMAT, 1);
    append_le(out, list->intent.kind, 1);
    put_op(out, &list->intent.id);
    put_op(out, &list->intent.shown);
    append_le(out, (uint64_t)list->intent.began_ns, 8);
    for (const struct list_entry *entry = list->entries; entry < list->entries + list->count;
         entry++) {
        const struct object_version *version = &entry->version;
        buf_append(out, version->id.bytes, VERSION_ID_SIZE);
        put_op(out, &version->identity);
        append_le(out, entry->state, 1);
        append_le(out, version->is_marker, 1);
        append_le(out, version->lock.mode, 1);
        append_le(out, version->lock.legal_hold, 1);
        append_le(out, (uint64_t)version->lock.until_ms, 8);
        append_le(out, version->order, 8);
        append_le(out, (uint64_t)version->created_ns, 8);
        append_le(out, version->size, 8);
        append_le(out, strlen(version->place), 2);
        buf_append(out, version->place, strlen(version->place));
    }
}

void version_stamp_encode(const struct version_stamp *stamp, struct buf *out)
{
    append_le(out, FORMAT, 1);
    buf_append(out, stamp->id.bytes, VERSION_ID_SIZE);
    put_op(out, &stamp->identity);
    put_op(out, &stamp->bucket);
    buf_append(out, stamp->key.data, stamp->key.size);
}
