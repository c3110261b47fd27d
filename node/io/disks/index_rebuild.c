/* index_rebuild: makes the index of bodies consistent after a repair of the database, which may
 * have lost any row. The derived rows are written again from the places. A head without a place
 * becomes a missing body, and all packs are marked to be searched for such bodies. If this is
 * interrupted, the next start repeats it. All walks are in the order of the keys, so their lookups
 * mostly find the block of the previous one. */
#include "io/disks/packs.h"
#include "io/disks/shared_chunk_bodies.h"
#include "io/recovery/repair_progress.h"
#include "io/store/stores.h"
#include "rules/key.h"
#include "wire/record.h"

enum { UPDATE_ROWS = 4096, PAGE_KEYS = 1024 };

struct rebuild {
    struct index_update update;
    bool is_witness;
    struct repair_progress progress;
    uint64_t rows;
};

/* A witness has only the head of a file chunk, and nothing would ever remove its rows. */
static bool belongs_in_index(struct index_update *update, struct slice key)
{
    const struct rebuild *rebuild = container_of(update, struct rebuild, update);
    return !rebuild->is_witness || !key_is_file_chunk(key);
}

static int commit_if_large(struct index_update *update)
{
    struct rebuild *rebuild = container_of(update, struct rebuild, update);
    rebuild->rows++;
    if (progress_is_due(&rebuild->progress, 1))
        progress_report(&rebuild->progress, "rebuilding the index of chunks: %llu rows",
                        (unsigned long long)rebuild->rows);
    return update->rows.count < UPDATE_ROWS ? 0 : update_commit(update, 0, NULL, 0);
}

static int remove_row(void *arg, struct slice key, struct slice value)
{
    struct index_update *update = arg;
    (void)value;
    batch_remove(&update->rows, ROCKSDB_BODY_INDEX, key);
    return commit_if_large(update);
}

enum record_kind { RECORD_OTHER, RECORD_HEAD, RECORD_UNKNOWN };

/* `ret_origin`, unless it is NULL, gets the origin of a clone's head. */
static enum record_kind record_kind(struct toystore_store *store, struct slice key,
                                    struct blob **ret_origin)
{
    struct blob *stored = NULL;
    struct arena arena = {0};
    struct entry entry;
    struct record record = {0};
    if (rocksdb_has_value_file(store, key))
        return RECORD_OTHER;
    int status = index_read(store, TOYSTORE_RECORDS, key, &stored);
    if (status == -ENOENT)
        return RECORD_OTHER;
    bool decoded = status == 0 && entry_decode(blob_slice(stored), &entry) == 0 &&
                   record_decode(&arena, entry.record, &record) == 0;
    if (decoded && ret_origin != NULL && record.chunk.origin.size > 0)
        *ret_origin = blob_copy(record.chunk.origin);
    blob_unref(&stored);
    arena_free(&arena);
    return !decoded ? RECORD_UNKNOWN : record.chunk.body_size != 0 ? RECORD_HEAD : RECORD_OTHER;
}

static struct sharing sharing_of(const struct index_update *update)
{
    return (struct sharing){update->packs->host.store, ROCKSDB_BODY_INDEX, true};
}

static int restore_sharing(struct index_update *update, struct slice key)
{
    struct sharing sharing = sharing_of(update);
    struct blob *origin = NULL;
    if (belongs_in_index(update, key))
        record_kind(sharing.store, key, &origin);
    if (origin != NULL)
        sharing_add(&sharing, &update->rows, key, blob_slice(origin),
                    record_kind(sharing.store, blob_slice(origin), NULL) != RECORD_OTHER);
    blob_unref(&origin);
    return commit_if_large(update);
}

/* Restores a body's place in the index from a saved row, or removes the row if the record is gone.
 * A body without its head stays in its pack, as a gap, for as long as aside-DATE exists. */
static int restore_place(void *arg, struct slice row, struct slice value)
{
    struct index_update *update = arg;
    struct slice key = slice_of(row.data + 1, row.size - 1);
    struct place place;
    struct sharing sharing = sharing_of(update);
    if (!belongs_in_index(update, key) || (record_kind(sharing.store, key, NULL) == RECORD_OTHER &&
                                           !sharing_is_origin(&sharing, key)))
        return remove_row(update, row, value);
    if (!place_decode(value, &place) ||
        (place_located(&place) && disk_ensure(update->packs, place.disk) == NULL))
        place = (struct place){.state = PLACE_MISSING};
    update_set(update, key, &(struct place){.state = PLACE_NONE}, &place);
    return commit_if_large(update);
}

/* Lists a chunk's body as missing if its head has no place in the index. */
static int want_body(struct index_update *update, struct slice key)
{
    struct place place;
    struct blob *origin = NULL;
    if (!belongs_in_index(update, key) ||
        record_kind(update->packs->host.store, key, &origin) != RECORD_HEAD)
        return commit_if_large(update);
    key = origin != NULL ? blob_slice(origin) : key;
    int status = update_find(update, key, &place);
    if (status == 0 && place.state == PLACE_NONE)
        update_set(update, key, &place, &(struct place){.state = PLACE_MISSING});
    blob_unref(&origin);
    return status < 0 ? status : commit_if_large(update);
}

static int walk_rows(struct index_update *update, enum toystore_space space, struct slice prefix,
                     int (*row)(void *arg, struct slice key, struct slice value))
{
    int status = index_walk(update->packs->host.store, space, prefix, row, update);
    return update_commit(update, status, NULL, 0);
}

struct key_page {
    struct blob *keys[PAGE_KEYS], *next;
    size_t count;
};

static bool page_on_key(void *arg, struct toystore_bytes key, struct toystore_bytes value)
{
    struct key_page *page = arg;
    (void)value;
    *(page->count < PAGE_KEYS ? &page->keys[page->count++] : &page->next) =
        blob_copy(slice_from(key));
    return page->next == NULL;
}

/* Calls `visit` for the key of each chunk and page. A scan of keys reads no value file. */
static int walk_chunks(struct index_update *update,
                       int (*visit)(struct index_update *update, struct slice key))
{
    static const char *const prefixes[] = {KEY_CHUNKS, KEY_PAGES};
    struct toystore_store *store = update->packs->host.store;
    int status = 0;
    for (size_t i = 0; i < ARRAY_COUNT(prefixes); i++) {
        struct blob *from = blob_copy(slice_str(prefixes[i])), *end = blob_copy(blob_slice(from));
        end->data[end->size - 1]++;
        while (from != NULL && status == 0) {
            struct key_page page = {0};
            status = store->ops->scan_keys(store, TOYSTORE_RECORDS, bytes_of(blob_slice(from)),
                                           bytes_of(blob_slice(end)), page_on_key, &page);
            for (size_t at = 0; at < page.count; at++) {
                status = status == 0 ? visit(update, blob_slice(page.keys[at])) : status;
                blob_unref(&page.keys[at]);
            }
            blob_unref(&from);
            from = page.next;
        }
        blob_unref(&from);
        blob_unref(&end);
    }
    return update_commit(update, status, NULL, 0);
}

static void log_progress(void *arg, const char *line)
{
    const struct packs *packs = arg;
    packs->host.log(packs->host.arg, 1, line);
}

int index_rebuild(struct packs *packs, bool is_witness)
{
    static const uint8_t kinds[] = {ROW_MISSING, ROW_LOCATION, ROW_PLACE};
    struct rebuild rebuild = {.update.packs = packs,
                              .is_witness = is_witness,
                              .progress = {.report = log_progress, .arg = packs}};
    struct index_update *update = &rebuild.update;
    packs->missing = 0;
    for (size_t i = 0; i < packs->disk_count; i++)
        for (size_t j = 0; j < packs->disks[i]->pack_count; j++) {
            struct pack *pack = packs->disks[i]->table[j];
            pack_count(pack, 0, 0, 0);
            pack->must_search = true;
            pack_want_sweep(pack);
            pack_row(&update->rows, pack, false);
        }
    int status = walk_rows(update, ROCKSDB_BODY_INDEX, slice_of(kinds, 1), remove_row);
    if (status == 0)
        status = walk_rows(update, ROCKSDB_BODY_INDEX, slice_of(kinds + 1, 1), remove_row);
    if (status == 0)
        status = walk_chunks(update, restore_sharing);
    if (status == 0)
        status = walk_rows(update, ROCKSDB_BODY_INDEX, slice_of(kinds + 2, 1), restore_place);
    if (status == 0)
        status = walk_chunks(update, want_body);
    for (size_t i = 0; i < packs->disk_count && status == 0; i++) {
        struct disk *disk = packs->disks[i];
        disk->must_list = disk->pack_count > 0 || packs->missing > 0;
        if (disk->must_list)
            disk_save(disk);
    }
    return status;
}
