/* index_rebuild: makes the index of bodies consistent after a repair of the database, which may
 * have lost any row. The derived rows are written again from the places. A head without a place
 * becomes a missing body, and all packs are marked to be searched for such bodies. If this is
 * interrupted, the next start repeats it. */
#include "core/replica/tree.h"
#include "io/disks/packs.h"
#include "io/store/stores.h"
#include "io/store/value_files.h"
#include "rules/key.h"
#include "wire/record.h"

enum { UPDATE_ROWS = 4096 };

static int commit_if_large(struct index_update *update)
{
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

static enum record_kind record_kind(struct toystore_store *store, struct slice key)
{
    struct value_reference file;
    struct blob *stored = NULL;
    struct arena arena = {0};
    struct entry entry;
    struct record record = {0};
    if (rocksdb_find_value_file(store, key, &file) != NULL)
        return RECORD_OTHER;
    int status = index_read(store, TOYSTORE_RECORDS, key, &stored);
    if (status == -ENOENT)
        return RECORD_OTHER;
    bool decoded = status == 0 && entry_decode(blob_slice(stored), &entry) == 0 &&
                   record_decode(&arena, entry.record, &record) == 0;
    blob_unref(&stored);
    arena_free(&arena);
    return !decoded ? RECORD_UNKNOWN : record.chunk.body_size != 0 ? RECORD_HEAD : RECORD_OTHER;
}

/* Restores a body's place in the index from a saved row, or removes the row if the record is gone.
 * A body without its head stays in its pack, as a gap, for as long as aside-DATE exists. */
static int restore_place(void *arg, struct slice row, struct slice value)
{
    struct index_update *update = arg;
    struct slice key = slice_of(row.data + 1, row.size - 1);
    struct place place;
    if (record_kind(update->packs->host.store, key) == RECORD_OTHER)
        return remove_row(update, row, value);
    if (!place_decode(value, &place) ||
        (place_located(&place) && disk_ensure(update->packs, place.disk) == NULL))
        place = (struct place){.state = PLACE_MISSING};
    update_set(update, key, &(struct place){.state = PLACE_NONE}, &place);
    return commit_if_large(update);
}

/* Lists a chunk's body as missing if its head has no place in the index. It is called for each row
 * of the tokens, because a scan of those reads no value file. */
static int want_body(void *arg, struct slice token, struct slice value)
{
    struct index_update *update = arg;
    struct hash128 digest;
    struct slice key;
    struct place place;
    (void)token;
    if (!token_decode(value, &digest, &key) || !key_is_immutable(key))
        return 0;
    int status = update_find(update, key, &place);
    if (status < 0 || place.state != PLACE_NONE ||
        record_kind(update->packs->host.store, key) != RECORD_HEAD)
        return status;
    update_set(update, key, &place, &(struct place){.state = PLACE_MISSING});
    return commit_if_large(update);
}

static int walk_rows(struct index_update *update, enum toystore_space space, struct slice prefix,
                     int (*row)(void *arg, struct slice key, struct slice value))
{
    int status = index_walk(update->packs->host.store, space, prefix, row, update);
    return update_commit(update, status, NULL, 0);
}

int index_rebuild(struct packs *packs)
{
    static const uint8_t kinds[] = {ROW_MISSING, ROW_LOCATION, ROW_PLACE};
    struct index_update update = {.packs = packs};
    packs->missing = 0;
    for (size_t i = 0; i < packs->disk_count; i++)
        for (size_t j = 0; j < packs->disks[i]->pack_count; j++) {
            struct pack *pack = packs->disks[i]->table[j];
            pack_count(pack, 0, 0, 0);
            pack->must_search = true;
            pack_want_sweep(pack);
            pack_row(&update.rows, pack, false);
        }
    int status = walk_rows(&update, ROCKSDB_BODY_INDEX, slice_of(kinds, 1), remove_row);
    if (status == 0)
        status = walk_rows(&update, ROCKSDB_BODY_INDEX, slice_of(kinds + 1, 1), remove_row);
    if (status == 0)
        status = walk_rows(&update, ROCKSDB_BODY_INDEX, slice_of(kinds + 2, 1), restore_place);
    if (status == 0)
        status = walk_rows(&update, TOYSTORE_TOKENS, slice_of(NULL, 0), want_body);
    for (size_t i = 0; i < packs->disk_count && status == 0; i++) {
        struct disk *disk = packs->disks[i];
        disk->must_list = disk->pack_count > 0 || packs->missing > 0;
        if (disk->must_list)
            disk_save(disk);
    }
    return status;
}
