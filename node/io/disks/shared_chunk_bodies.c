/* shared_chunk_bodies: see shared_chunk_bodies.h. The rows about shared bodies, after a prefix of
 * 16 bytes 0xff and one for the kind:
 *
 *   ROW_ALIAS, key                -> the origin
 *   ROW_HOLDER, origin, 0, key    -> the key
 *   ROW_ORIGIN, origin            -> "1" if the origin's own head is here, "0" if it is not
 *
 * A row that cannot be read counts as present, so that a body is leaked rather than lost. */
#include "io/disks/shared_chunk_bodies.h"

#include "io/disks/body_index_row_io.h"
#include "wire/record.h"

enum { PREFIX_SIZE = 16, ROW_ALIAS = 'a', ROW_HOLDER = 'h', ROW_ORIGIN = 'o' };
enum { HOLDERS_COUNTED = 1 << 16 };
/* Sharing keys that are examined to find a chunk that is not deleted. */
enum { HOLDERS_TRIED = 256 };

static struct buf row_key(uint8_t kind, struct slice key)
{
    uint8_t prefix[PREFIX_SIZE + 1];
    struct buf row = {0};
    memset(prefix, 0xff, PREFIX_SIZE);
    prefix[PREFIX_SIZE] = kind;
    buf_append(&row, prefix, sizeof prefix);
    buf_append(&row, key.data, key.size);
    return row;
}

static struct buf holder_key(struct slice origin, uint8_t separator, struct slice key)
{
    struct buf row = row_key(ROW_HOLDER, origin);
    buf_append(&row, &separator, 1);
    buf_append(&row, key.data, key.size);
    return row;
}

static int row_get(const struct sharing *sharing, uint8_t kind, struct slice key, struct blob **ret)
{
    if (!sharing->in_use)
        return -ENOENT;
    struct buf row = row_key(kind, key);
    int status = index_read(sharing->store, sharing->space, buf_slice(&row), ret);
    buf_free(&row);
    return status;
}

/* Frees `row`. An empty value removes it. */
static void row_set(const struct sharing *sharing, struct batch *rows, struct buf row,
                    struct slice value)
{
    if (value.size > 0)
        batch_put(rows, sharing->space, buf_slice(&row), value);
    else
        batch_remove(rows, sharing->space, buf_slice(&row));
    buf_free(&row);
}

static int read_page(const struct sharing *sharing, struct buf first, struct buf end,
                     struct index_page *page)
{
    int status = index_page_read(page, sharing->store, sharing->space, buf_slice(&first),
                                 slice_of(NULL, 0), buf_slice(&end));
    buf_free(&first);
    buf_free(&end);
    return status;
}

static int read_holders(const struct sharing *sharing, struct slice origin, struct index_page *page)
{
    struct slice none = slice_of("", 0);
    return read_page(sharing, holder_key(origin, 0, none), holder_key(origin, 1, none), page);
}

void sharing_open(struct sharing *sharing, struct toystore_store *store, enum toystore_space space)
{
    struct index_page page = {.limit = 1};
    struct slice none = slice_of("", 0);
    *sharing = (struct sharing){store, space, false};
    int status = read_page(sharing, row_key(ROW_ALIAS, none), row_key(ROW_ALIAS + 1, none), &page);
    sharing->in_use = status < 0 || page.count > 0;
    index_page_free(&page);
}

static bool is_removed_origin(const struct sharing *sharing, struct slice key)
{
    struct blob *value = NULL;
    bool removed = row_get(sharing, ROW_ORIGIN, key, &value) == 0 &&
                   slice_equal(blob_slice(value), slice_str("0"));
    blob_unref(&value);
    return removed;
}

struct blob *sharing_resolve(const struct sharing *sharing, struct slice key)
{
    struct blob *origin = NULL;
    if (row_get(sharing, ROW_ALIAS, key, &origin) == 0)
        return origin;
    return is_removed_origin(sharing, key) ? NULL : blob_copy(key);
}

/* Returns true if the key has a head, and the chunk is not only kept for snapshots. */
static bool is_live(const struct sharing *sharing, struct slice key)
{
    struct blob *stored = NULL;
    struct arena arena = {0};
    struct entry entry;
    struct record head = {0};
    bool live = index_read(sharing->store, TOYSTORE_RECORDS, key, &stored) == 0 &&
                entry_decode(blob_slice(stored), &entry) == 0 &&
                record_decode(&arena, entry.record, &head) == 0 && head.chunk.body_size != 0 &&
                head.chunk.deleted_us == 0;
    arena_free(&arena);
    blob_unref(&stored);
    return live;
}

struct blob *sharing_holder(const struct sharing *sharing, struct slice stored)
{
    struct index_page page = {.limit = HOLDERS_TRIED};
    if (!sharing_is_origin(sharing, stored) || is_live(sharing, stored))
        return blob_copy(stored);
    size_t count = read_holders(sharing, stored, &page) == 0 ? page.count : 0;
    size_t live = 0;
    while (live < count && !is_live(sharing, page.pairs[live].value))
        live++;
    bool needs_clone = live < count || (count > 0 && is_removed_origin(sharing, stored));
    struct blob *holder =
        blob_copy(needs_clone ? page.pairs[live < count ? live : 0].value : stored);
    index_page_free(&page);
    return holder;
}

bool sharing_is_origin(const struct sharing *sharing, struct slice origin)
{
    return row_get(sharing, ROW_ORIGIN, origin, NULL) != -ENOENT;
}

uint32_t sharing_count_keys(const struct sharing *sharing, struct slice origin)
{
    uint32_t count = UINT32_MAX;
    bool more = true;
    for (size_t limit = 4; more && limit <= HOLDERS_COUNTED; limit *= 4) {
        struct index_page page = {.limit = limit};
        int status = read_holders(sharing, origin, &page);
        more = status == 0 && page.more;
        if (status == 0 && !more)
            count = (uint32_t)page.count + !is_removed_origin(sharing, origin);
        index_page_free(&page);
    }
    return count;
}

bool sharing_concerns(const struct sharing *sharing, const struct body_change *change)
{
    struct slice key = blob_slice(change->key);
    return change->kind == BODY_SHARE ||
           (change->kind != BODY_UNCHANGED &&
            (row_get(sharing, ROW_ALIAS, key, NULL) == 0 || sharing_is_origin(sharing, key)));
}

static void set_origin(const struct sharing *sharing, struct batch *rows, struct slice origin,
                       bool has_head)
{
    row_set(sharing, rows, row_key(ROW_ORIGIN, origin), slice_str(has_head ? "1" : "0"));
}

void sharing_add(struct sharing *sharing, struct batch *rows, struct slice key, struct slice origin,
                 bool origin_has_head)
{
    row_set(sharing, rows, row_key(ROW_ALIAS, key), origin);
    row_set(sharing, rows, holder_key(origin, 0, key), key);
    set_origin(sharing, rows, origin, origin_has_head);
    sharing->in_use = true;
}

/* Returns true if the body has no other key, and is to be freed. */
static bool remove_holder(const struct sharing *sharing, struct batch *rows, struct slice key,
                          struct slice origin)
{
    struct index_page page = {.limit = 2};
    struct slice none = slice_of("", 0);
    bool last = read_holders(sharing, origin, &page) == 0 && page.count == 1 &&
                slice_equal(page.pairs[0].value, key);
    index_page_free(&page);
    row_set(sharing, rows, row_key(ROW_ALIAS, key), none);
    row_set(sharing, rows, holder_key(origin, 0, key), none);
    if (last)
        row_set(sharing, rows, row_key(ROW_ORIGIN, origin), none);
    return last && is_removed_origin(sharing, origin);
}

void sharing_translate(struct sharing *sharing, struct batch *batch, bool origin_is_stored)
{
    struct body_change *change = &batch->body;
    struct slice key = blob_slice(change->key);
    struct blob *origin = blob_ref(change->origin);
    if (change->kind == BODY_SHARE) {
        struct slice name = blob_slice(origin);
        sharing_add(sharing, batch, key, name,
                    origin_is_stored && !is_removed_origin(sharing, name));
        change->kind = origin_is_stored ? BODY_UNCHANGED : BODY_WANT;
    } else if (row_get(sharing, ROW_ALIAS, key, &origin) != 0) { /* the key is an origin */
        set_origin(sharing, batch, key, change->kind != BODY_REMOVE);
        change->kind = change->kind == BODY_REMOVE ? BODY_UNCHANGED : change->kind;
        return;
    } else if (change->kind == BODY_REMOVE &&
               !remove_holder(sharing, batch, key, blob_slice(origin))) {
        change->kind = BODY_UNCHANGED;
    }
    blob_unref(&change->key);
    change->key = origin;
}
