/* Encodes, decodes and compares the versions of a key; see object_version_list.h. A key is a
 * sequence of MessagePack scalars, in the order of the structs' fields. `returned_ns` takes the
 * place of `shown_mtime_ns` unless `is_shown`; releases up to 0.4.0 ignore it there. */
#include "buckets/object_version_list.h"

#include "base/hash.h"
#include "base/map.h"
#include "base/utf8.h"
#include "client/msgpack_readers.h"
#include "rules/key.h"
#include "wire/pack.h"

#include <linux/limits.h>

#define SIZE_MAX_BYTES (UINT64_C(1) << 62)

enum { KEY_SIZE_MAX = 1024 };

int64_t saved_time_ns(struct timespec time)
{
    return (int64_t)((uint64_t)time.tv_sec * 1000000000 + (uint64_t)time.tv_nsec);
}

bool saved_path_is_valid(struct slice path, bool may_be_empty)
{
    char error[160];
    if (path.size == 0 || key_check(path, error, sizeof error) != TOYSTORE_OK)
        return may_be_empty && path.size == 0;
    return may_be_empty || (utf8_is_valid(path) && path.size <= KEY_SIZE_MAX);
}

void saved_key_free(struct saved_key *saved)
{
    arena_free(&saved->arena);
    *saved = (struct saved_key){0};
}

size_t saved_key_current(const struct saved_key *saved)
{
    if (saved->is_shown)
        return 0;
    for (size_t at = 0; saved->returned_ns != 0 && at < saved->count; at++) {
        const struct object_version *version = &saved->versions[at].version;
        if (version->created_ns == saved->returned_ns && !version->is_marker)
            return at;
    }
    return saved->count;
}

/* ---- comparing ---- */

bool saved_version_is(const struct saved_version *a, const struct saved_version *b)
{
    return memcmp(&a->version.id, &b->version.id, sizeof a->version.id) == 0 &&
           a->version.is_marker == b->version.is_marker &&
           a->version.created_ns == b->version.created_ns;
}

struct slice saved_version_tags(const struct saved_version *version)
{
    for (size_t i = 0; i < version->xattr_count; i++)
        if (strcmp(version->xattrs[i].name, SAVED_XATTR_TAGS) == 0)
            return version->xattrs[i].value;
    return slice_str("");
}

static void encode_identity(const struct object_version *version, struct buf *out)
{
    pack_bytes(out, slice_of(version->id.bytes, VERSION_ID_SIZE));
    pack_u64(out, version->is_marker);
    pack_i64(out, version->created_ns);
    pack_u64(out, version->lock.mode);
    pack_i64(out, version->lock.until_ms);
    pack_u64(out, version->lock.legal_hold);
}

uint64_t saved_version_digest(const struct saved_version *version)
{
    struct buf bytes = {0};
    encode_identity(&version->version, &bytes);
    pack_bytes(&bytes, saved_version_tags(version));
    pack_u64(&bytes, version->data == SAVED_UNREADABLE);
    uint64_t digest = hash64(buf_slice(&bytes));
    buf_free(&bytes);
    return digest;
}

uint64_t saved_key_digest(const struct saved_key *saved)
{
    uint64_t digest = saved->is_shown + (uint64_t)saved->returned_ns;
    for (size_t i = 0; i < saved->count; i++)
        digest += saved_version_digest(&saved->versions[i]);
    return hash64_seeded(slice_str(saved->key), digest);
}

/* ---- encoding ---- */

void saved_key_encode(const struct saved_key *saved, struct buf *out)
{
    pack_bytes(out, slice_str(saved->key));
    pack_u64(out, saved->is_shown);
    pack_i64(out, saved->is_shown ? saved->shown_mtime_ns : saved->returned_ns);
    pack_u64(out, saved->count);
    for (size_t i = 0; i < saved->count; i++) {
        const struct saved_version *version = &saved->versions[i];
        encode_identity(&version->version, out);
        pack_u64(out, version->version.order);
        pack_u64(out, version->version.size);
        pack_u64(out, version->data);
        pack_u64(out, version->mode);
        pack_u64(out, version->uid);
        pack_u64(out, version->gid);
        pack_i64(out, version->mtime_ns);
        pack_u64(out, version->xattr_count);
        for (size_t n = 0; n < version->xattr_count; n++) {
            pack_bytes(out, slice_str(version->xattrs[n].name));
            pack_bytes(out, version->xattrs[n].value);
        }
    }
}

static int64_t take_time(struct cursor *cursor)
{
    int64_t time = 0;
    cursor->bad = cursor->bad || !cursor_i64(cursor, &time);
    return time;
}

static const char *take_string(struct cursor *cursor, size_t most, struct arena *arena)
{
    struct slice text = take_text(cursor, most);
    cursor->bad = cursor->bad || text.size == 0;
    return arena_string(arena, text);
}

/* Reads the number of items that follow, each of at least `least_size` bytes. */
static size_t take_count(struct cursor *cursor, size_t most, size_t least_size)
{
    return take_number(cursor, min_size(most, (size_t)(cursor->end - cursor->at) / least_size));
}

static void decode_version(struct cursor *cursor, struct arena *arena, struct saved_version *ret)
{
    struct object_version *version = &ret->version;
    struct slice id = take_bytes(cursor);
    cursor->bad = cursor->bad || id.size != VERSION_ID_SIZE;
    memcpy(version->id.bytes, id.data, min_size(id.size, VERSION_ID_SIZE));
    version->is_stored = true;
    version->is_marker = take_number(cursor, 1);
    version->created_ns = take_time(cursor);
    version->lock.mode = (enum retention_mode)take_number(cursor, RETENTION_COMPLIANCE);
    version->lock.until_ms = (int64_t)take_number(cursor, INT64_MAX);
    version->lock.legal_hold = take_number(cursor, 1);
    version->order = take_number(cursor, INT64_MAX);
    version->size = take_number(cursor, SIZE_MAX_BYTES);
    ret->data = (enum saved_data)take_number(cursor, SAVED_DATA_KINDS - 1);
    ret->mode = (uint32_t)take_number(cursor, 07777);
    ret->uid = take_u32(cursor);
    ret->gid = take_u32(cursor);
    ret->mtime_ns = take_time(cursor);
    ret->xattr_count = take_count(cursor, XATTR_LIST_MAX, 4);
    ret->xattrs = arena_alloc(arena, (ret->xattr_count + 1) * sizeof *ret->xattrs);
    for (size_t i = 0; i < ret->xattr_count; i++) {
        ret->xattrs[i].name = take_string(cursor, XATTR_NAME_MAX, arena);
        ret->xattrs[i].value = arena_copy(arena, take_bytes(cursor));
        cursor->bad = cursor->bad || strncmp(ret->xattrs[i].name, "toystore.", 9) == 0;
    }
    bool is_locked = version->lock.mode != RETENTION_NONE || version->lock.legal_hold;
    cursor->bad =
        cursor->bad || (version->lock.mode == RETENTION_NONE && version->lock.until_ms != 0) ||
        (version->is_marker && (is_locked || version->size || ret->data != SAVED_ELSEWHERE));
}

bool saved_key_decode(struct cursor *cursor, struct saved_key *ret)
{
    struct map ids = {0};
    *ret = (struct saved_key){0};
    ret->key = take_string(cursor, KEY_SIZE_MAX, &ret->arena);
    ret->is_shown = take_number(cursor, 1);
    *(ret->is_shown ? &ret->shown_mtime_ns : &ret->returned_ns) = take_time(cursor);
    size_t count = take_count(cursor, VERSIONS_MAX, VERSION_ID_SIZE);
    ret->versions = arena_alloc(&ret->arena, (count + 1) * sizeof *ret->versions);
    for (; ret->count < count && !cursor->bad; ret->count++) {
        struct saved_version *version = &ret->versions[ret->count];
        decode_version(cursor, &ret->arena, version);
        map_put(&ids, slice_of(version->version.id.bytes, VERSION_ID_SIZE), version);
        cursor->bad =
            cursor->bad || (version->data == SAVED_IN_FILE && (ret->count > 0 || !ret->is_shown));
    }
    bool valid = !cursor->bad && ids.count == count &&
                 saved_path_is_valid(slice_str(ret->key), false) &&
                 (!ret->is_shown || (count > 0 && !ret->versions[0].version.is_marker));
    map_free(&ids);
    return valid;
}

void saved_key_index(const struct saved_key *saved, struct map *ret)
{
    for (size_t i = 0; i < saved->count; i++)
        map_put(ret, slice_of(saved->versions[i].version.id.bytes, VERSION_ID_SIZE),
                &saved->versions[i]);
}
