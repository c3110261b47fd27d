/* body_index: the rows that locate bodies, in ROCKSDB_BODY_INDEX. Numbers are big-endian.
 *
 *   ROW_PLACE, key                     -> state (1 byte), disk, pack, offset, size (4 each)
 *   ROW_MISSING, key                   -> nothing; for missing and bad bodies
 *   ROW_LOCATION, disk, pack, offset   -> state (1), size (4), key
 *
 * The first kind is the truth, and the others follow from it. disk_and_pack_catalog.c has the other
 * rows.
 */
#include <stdlib.h>

#include "io/disks/packs.h"
#include "base/byte_order.h"
#include "io/store/stores.h"

enum { PLACE_SIZE = 17, LOCATION_KEY_SIZE = 13, LOCATION_FIXED = 5 };

struct index_step {
    struct place before, after;
    uint32_t span_before;
};

static struct blob *key_row(uint8_t kind, struct slice key)
{
    struct blob *row = blob_new(1 + key.size);
    row->data[0] = kind;
    memcpy(row->data + 1, key.data, key.size);
    return row;
}

static struct slice location_key(uint8_t out[LOCATION_KEY_SIZE], const struct place *place)
{
    out[0] = ROW_LOCATION;
    store_be(out + 1, place->disk, 4);
    store_be(out + 5, place->pack, 4);
    store_be(out + 9, place->offset, 4);
    return slice_of(out, LOCATION_KEY_SIZE);
}

static bool place_is_possible(const struct place *place)
{
    return place->offset < PACK_SIZE_MAX && place->size <= PACK_BODY_MAX &&
           place->pack < UINT32_MAX;
}

bool place_decode(struct slice value, struct place *ret)
{
    const uint8_t *at = value.data;
    if (value.size < PLACE_SIZE || at[0] < PLACE_MISSING || at[0] > PLACE_GOOD)
        return false;
    *ret = (struct place){at[0], (uint32_t)load_be(at + 1, 4), (uint32_t)load_be(at + 5, 4),
                          (uint32_t)load_be(at + 9, 4), (uint32_t)load_be(at + 13, 4)};
    return place_is_possible(ret);
}

bool location_decode(struct scan_pair row, struct place *ret_place, struct slice *ret_key)
{
    const uint8_t *at = row.key.data;
    if (row.key.size != LOCATION_KEY_SIZE || row.value.size <= LOCATION_FIXED ||
        row.value.size > LOCATION_FIXED + TOYSTORE_KEY_SIZE_MAX)
        return false;
    *ret_place =
        (struct place){row.value.data[0] == PLACE_GOOD ? PLACE_GOOD : PLACE_BAD,
                       (uint32_t)load_be(at + 1, 4), (uint32_t)load_be(at + 5, 4),
                       (uint32_t)load_be(at + 9, 4), (uint32_t)load_be(row.value.data + 1, 4)};
    *ret_key = slice_of(row.value.data + LOCATION_FIXED, row.value.size - LOCATION_FIXED);
    return place_is_possible(ret_place);
}

int place_read(struct packs *packs, uint8_t kind, struct slice key, struct place *ret)
{
    struct blob *row = key_row(kind, key), *value = NULL;
    int status = index_read(packs->host.store, ROCKSDB_BODY_INDEX, blob_slice(row), &value);
    *ret = (struct place){.state = PLACE_NONE};
    if (status == 0 && (!place_decode(blob_slice(value), ret) ||
                        (place_located(ret) && disk_by_number(packs, ret->disk) == NULL)))
        *ret = (struct place){.state = PLACE_MISSING};
    blob_unref(&row);
    blob_unref(&value);
    return status == -ENOENT ? 0 : status;
}

int body_find(struct packs *packs, struct slice key, struct place *ret)
{
    return place_read(packs, ROW_PLACE, key, ret);
}

/* ---- updates ---- */

int update_find(struct index_update *update, struct slice key, struct place *ret)
{
    const struct place *latest = map_get(&update->latest, key);
    if (latest == NULL)
        return body_find(update->packs, key, ret);
    *ret = *latest;
    return 0;
}

static bool is_listed(const struct place *place)
{
    return place->state == PLACE_MISSING || place->state == PLACE_BAD;
}

static struct pack *pack_at(struct packs *packs, const struct place *place)
{
    return pack_ensure(disk_by_number(packs, place->disk), place->pack);
}

/* Subtracts the body at `place` from the count of missing bodies and from its pack's counts. They
 * stop at 0: a write that has failed may still be in the database, so a count may be too low. */
static void count_out(struct packs *packs, const struct place *place)
{
    packs->missing -= is_listed(place) && packs->missing > 0;
    if (!place_located(place))
        return;
    struct pack *pack = pack_at(packs, place);
    pack_count(pack, pack->bodies - (pack->bodies > 0),
               pack->bad - (place->state == PLACE_BAD && pack->bad > 0),
               pack->bytes - min_u64(pack->bytes, place->size));
}

static void count_in(struct packs *packs, const struct place *place)
{
    packs->missing += is_listed(place);
    if (!place_located(place))
        return;
    struct pack *pack = pack_at(packs, place);
    pack_count(pack, pack->bodies + 1, pack->bad + (place->state == PLACE_BAD),
               pack->bytes + place->size);
}

void place_row(struct batch *rows, uint8_t kind, struct slice key, const struct place *place)
{
    struct blob *row = key_row(kind, key);
    uint8_t value[PLACE_SIZE] = {(uint8_t)place->state};
    store_be(value + 1, place->disk, 4);
    store_be(value + 5, place->pack, 4);
    store_be(value + 9, place->offset, 4);
    store_be(value + 13, place->size, 4);
    if (place->state == PLACE_NONE)
        batch_remove(rows, ROCKSDB_BODY_INDEX, blob_slice(row));
    else
        batch_put(rows, ROCKSDB_BODY_INDEX, blob_slice(row), slice_of(value, sizeof value));
    blob_unref(&row);
}

static void put_location(struct batch *rows, struct slice key, const struct place *place)
{
    uint8_t row[LOCATION_KEY_SIZE];
    struct blob *value = blob_new(LOCATION_FIXED + key.size);
    value->data[0] = (uint8_t)place->state;
    store_be(value->data + 1, place->size, 4);
    memcpy(value->data + LOCATION_FIXED, key.data, key.size);
    batch_put_blob(rows, ROCKSDB_BODY_INDEX, location_key(row, place), value);
}

void update_set(struct index_update *update, struct slice key, const struct place *before,
                const struct place *after)
{
    uint8_t location[LOCATION_KEY_SIZE];
    place_row(&update->rows, ROW_PLACE, key, after);
    if (is_listed(before) != is_listed(after)) {
        struct blob *row = key_row(ROW_MISSING, key);
        if (is_listed(after))
            batch_put(&update->rows, ROCKSDB_BODY_INDEX, blob_slice(row), slice_str(""));
        else
            batch_remove(&update->rows, ROCKSDB_BODY_INDEX, blob_slice(row));
        blob_unref(&row);
    }
    if (place_located(before) && !place_same(before, after))
        batch_remove(&update->rows, ROCKSDB_BODY_INDEX, location_key(location, before));
    if (place_located(after))
        put_location(&update->rows, key, after);
    count_out(update->packs, before);
    count_in(update->packs, after);
    ARRAY_RESERVE(update->steps, update->count, update->capacity, 4);
    update->steps[update->count++] =
        (struct index_step){*before, *after, pack_span(key.size, before->size)};
    free(map_get(&update->latest, key));
    map_put(&update->latest, key, base_copy(after, sizeof *after));
}

static bool step_frees(const struct index_step *step)
{
    return place_located(&step->before) && !place_same(&step->before, &step->after);
}

/* Adds to the update the row of each pack that gains or frees a body. The rows of the packs that
 * free a body come last, so that they replace the others. */
static void put_pack_rows(struct index_update *update)
{
    for (int frees = 0; frees < 2; frees++) {
        const struct pack *last = NULL;
        for (size_t i = 0; i < update->count; i++) {
            const struct index_step *step = &update->steps[i];
            if (frees ? !step_frees(step) : !place_located(&step->after))
                continue;
            const struct pack *pack = pack_at(update->packs, frees ? &step->before : &step->after);
            if (pack != last)
                pack_row(&update->rows, pack, frees);
            last = pack;
        }
    }
}

static void put_serial_row(struct index_update *update, struct disk *disk, uint64_t *slots)
{
    if ((*slots >> disk->slot & 1) == 0)
        serial_row(&update->rows, disk, serial_next(disk));
    *slots |= 1ULL << disk->slot;
}

/* Adds to the update the next serial of each disk that gets a newly written body, or on which one
 * will be punched. Returns a bit for the slot of each. */
static uint64_t put_serial_rows(struct index_update *update)
{
    struct packs *packs = update->packs;
    uint64_t slots = 0;
    for (size_t i = 0; i < update->count; i++) {
        const struct index_step *step = &update->steps[i];
        struct pack *added = place_located(&step->after) && !place_same(&step->before, &step->after)
                                 ? pack_at(packs, &step->after)
                                 : NULL;
        struct disk *freed = step_frees(step) ? disk_by_number(packs, step->before.disk) : NULL;
        if (added != NULL && added->is_own)
            put_serial_row(update, added->disk, &slots);
        if (freed != NULL && disk_is_online(freed) && packs->rollback.state == ROLLBACK_NONE)
            put_serial_row(update, freed, &slots);
    }
    /* The new serial replaces the disk's proof of a rollback. */
    if (slots != 0 && update->packs->rollback.unsaved)
        rollback_row(&update->rows, update->packs);
    return slots;
}

/* Reverts the counts in memory after an update has failed, and marks its packs for a sweep. A
 * failed write may reappear when the database is reopened. So nothing is freed here, and the sweep
 * later follows whatever the index says. */
static void update_undo(struct index_update *update)
{
    for (size_t i = update->count; i-- > 0;) {
        const struct index_step *step = &update->steps[i];
        count_out(update->packs, &step->after);
        count_in(update->packs, &step->before);
        if (place_located(&step->after))
            pack_want_sweep(pack_at(update->packs, &step->after));
        if (step_frees(step))
            pack_want_sweep(pack_at(update->packs, &step->before));
    }
}

int update_commit(struct index_update *update, int status, const struct toystore_write *writes,
                  size_t count)
{
    struct packs *packs = update->packs;
    bool newly_missing = false;
    put_pack_rows(update);
    uint64_t grown_slots = put_serial_rows(update);
    if (status == 0)
        status = index_write(packs->host.store, writes, count, &update->rows);
    if (status < 0)
        update_undo(update);
    for (size_t i = 0; i < packs->disk_count && status == 0; i++)
        if ((grown_slots >> i & 1) != 0)
            serial_committed(packs->disks[i]);
    for (size_t i = 0; i < update->count && status == 0; i++) {
        const struct index_step *step = &update->steps[i];
        newly_missing = newly_missing || (is_listed(&step->after) && !is_listed(&step->before));
        if (step_frees(step))
            pack_free_range(pack_at(packs, &step->before),
                            (struct pack_range){step->before.offset, step->span_before});
    }
    if (status == 0 && update->rows.count > 0)
        packs->host.want_sync(packs->host.arg);
    if (newly_missing)
        packs->host.changed(packs->host.arg);
    map_free_with_values(&update->latest);
    batch_free(&update->rows);
    free(update->steps);
    *update = (struct index_update){.packs = packs};
    return status;
}

/* ---- scans ---- */

static int locations_page(struct disk *disk, const struct place *from, uint32_t end_pack,
                          struct slice after, struct index_page *page)
{
    uint8_t first[LOCATION_KEY_SIZE], end[LOCATION_KEY_SIZE];
    return index_page_read(
        page, disk->packs->host.store, ROCKSDB_BODY_INDEX,
        location_key(first, &(struct place){.disk = disk->number, from->pack, from->offset}), after,
        location_key(end, &(struct place){.disk = disk->number, end_pack}));
}

int bodies_page(struct disk *disk, const struct place *from, uint32_t end, struct index_page *page)
{
    return locations_page(disk, from, end, slice_of(NULL, 0), page);
}

/* Returns the failed disk with bodies that has the lowest number above `number`, or NULL. */
static struct disk *next_failed(struct packs *packs, uint32_t number)
{
    struct disk *next = NULL;
    for (size_t i = 0; i < packs->disk_count; i++) {
        struct disk *disk = packs->disks[i];
        if (disk->number > number && disk->bodies > 0 && disk_state(disk) == DISK_FAILED &&
            (next == NULL || disk->number < next->number))
            next = disk;
    }
    return next;
}

/* Reads a page of the bodies to fetch from other nodes, after position `after`: first the missing
 * bodies, then those of failed disks. In each pair the key is a position (the key of an index row),
 * and the value is the chunk's key. */
int missing_page(struct packs *packs, struct slice after, struct index_page *page)
{
    const uint8_t first = ROW_MISSING, end = ROW_MISSING + 1;
    int status = index_page_read(page, packs->host.store, ROCKSDB_BODY_INDEX, slice_of(&first, 1),
                                 after, slice_of(&end, 1));
    if (status == 0 && after.size == 0 && !page->more)
        packs->missing = page->count; /* corrects the count after a failed write */
    for (struct disk *disk = next_failed(packs, 0); disk != NULL && status == 0;
         disk = next_failed(packs, disk->number))
        status = locations_page(disk, &(struct place){0}, UINT32_MAX, after, page);
    for (size_t i = 0; i < page->count && status == 0; i++) {
        struct scan_pair *row = &page->pairs[i];
        struct place place;
        if (row->key.data[0] == ROW_MISSING)
            row->value = slice_of(row->key.data + 1, row->key.size - 1);
        else if (!location_decode(*row, &place, &row->value))
            status = -EUCLEAN;
    }
    if (status < 0)
        page->count = 0;
    return status;
}
