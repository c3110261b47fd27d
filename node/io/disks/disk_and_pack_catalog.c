/* disk_and_pack_catalog: the stored form of the disks and packs, in ROCKSDB_BODY_INDEX. A start
 * reads these rows, one for each GiB, and lists no directory. Numbers are big-endian.
 *
 *   ROW_PACK, disk, pack -> flags (1 byte), bodies, bad, synced (4 each), bytes (8);
 *                           the stamp: inode, size, ctime (8 each), zero while it is in doubt
 *   ROW_DISK, disk       -> flags (1), next pack, the scrub's pack, offset and end (4 each), its
 *                           bytes done, start and last end (8 each), path
 *   ROW_OWNER            -> the owner in this node's DISK files (8)
 *   ROW_SERIAL, disk     -> see packs_rollback_counter.c (8); it outlives the disk's other rows */
#include <stdlib.h>

#include "io/disks/packs.h"
#include "base/byte_order.h"
#include "io/store/stores.h"

enum { PACK_KEY_SIZE = 9, PACK_ROW_SIZE = 21, DISK_KEY_SIZE = 5, DISK_ROW_FIXED = 41 };
/* Bytes of inode, size and ctime in a pack's row; earlier releases ignore and omit them. */
enum { PACK_STAMP_SIZE = 24 };
enum { PACK_HAS_TAIL = 1, PACK_HAS_LEFTOVERS = 2, PACK_MUST_SEARCH = 4, PACK_HAD_TAIL = 8 };
enum { DISK_DRAINS = 1, DISK_REPLACED = 2, DISK_MUST_LIST = 4, DISK_SCRUB_ASKED = 8 };

static struct slice pack_key(uint8_t out[PACK_KEY_SIZE], const struct pack *pack)
{
    out[0] = ROW_PACK;
    store_be(out + 1, pack->disk->number, 4);
    store_be(out + 5, pack->number, 4);
    return slice_of(out, PACK_KEY_SIZE);
}

static struct slice disk_key(uint8_t out[DISK_KEY_SIZE], const struct disk *disk)
{
    out[0] = ROW_DISK;
    store_be(out + 1, disk->number, 4);
    return slice_of(out, DISK_KEY_SIZE);
}

static int rows_write(struct packs *packs, struct batch *rows)
{
    int status = index_write(packs->host.store, NULL, 0, rows);
    if (status == 0)
        packs->host.want_sync(packs->host.arg);
    batch_free(rows);
    return status;
}

/* ---- writing ---- */

static void disk_rows(struct batch *rows, struct disk *disk)
{
    const struct scrub *scrub = &disk->scrub;
    const uint8_t owner_key = ROW_OWNER;
    uint8_t key[DISK_KEY_SIZE], owner[8];
    size_t path_size = disk->number == DATA_DISK ? 0 : strlen(disk->path);
    struct blob *value = blob_new(DISK_ROW_FIXED + path_size);
    value->data[0] =
        (uint8_t)((disk->drain.state != DRAIN_OFF && !disk->drain.is_implied ? DISK_DRAINS : 0) |
                  (disk->option == OPTION_REPLACED ? DISK_REPLACED : 0) |
                  (disk->must_list ? DISK_MUST_LIST : 0) | (scrub->asked ? DISK_SCRUB_ASKED : 0));
    store_be(value->data + 1, disk->next_pack, 4);
    store_be(value->data + 5, scrub->pack, 4);
    store_be(value->data + 9, scrub->offset, 4);
    store_be(value->data + 13, scrub->end_pack, 4);
    store_be(value->data + 17, scrub->done_bytes, 8);
    store_be(value->data + 25, (uint64_t)scrub->started_s, 8);
    store_be(value->data + 33, (uint64_t)scrub->ended_s, 8);
    memcpy(value->data + DISK_ROW_FIXED, disk->path, path_size);
    batch_put_blob(rows, ROCKSDB_BODY_INDEX, disk_key(key, disk), value);
    store_be(owner, disk->packs->label.owner, 8);
    batch_put(rows, ROCKSDB_BODY_INDEX, slice_of(&owner_key, 1), slice_of(owner, sizeof owner));
}

void disk_save(struct disk *disk)
{
    struct batch rows = {0};
    if (disk->number == 0)
        return;
    disk_rows(&rows, disk);
    disk->unsaved = rows_write(disk->packs, &rows) < 0;
}

void pack_row(struct batch *rows, const struct pack *pack, bool frees)
{
    uint8_t key[PACK_KEY_SIZE], value[PACK_ROW_SIZE + PACK_STAMP_SIZE];
    bool leftovers =
        frees || pack->must_sweep || pack->tidying || pack->freed_count > 0 || pack->tickets > 0;
    value[0] = (uint8_t)((pack->state != PACK_STABLE ? PACK_HAS_TAIL : 0) |
                         (leftovers ? PACK_HAS_LEFTOVERS : 0) |
                         (pack->must_search ? PACK_MUST_SEARCH : 0) |
                         (pack->has_tail ? PACK_HAD_TAIL : 0));
    store_be(value + 1, pack->bodies, 4);
    store_be(value + 5, pack->bad, 4);
    store_be(value + 9, pack->synced, 4);
    store_be(value + 13, pack->bytes, 8);
    struct pack_stamp stamp = pack->doubt == DOUBT_NONE ? pack->stamp : (struct pack_stamp){0};
    store_be(value + 21, stamp.inode, 8);
    store_be(value + 29, stamp.size, 8);
    store_be(value + 37, stamp.ctime_ns, 8);
    batch_put(rows, ROCKSDB_BODY_INDEX, pack_key(key, pack),
              slice_of(value, pack->doubt == DOUBT_UNSTAMPED ? PACK_ROW_SIZE : sizeof value));
    if (pack->disk->unsaved) /* a body must not be indexed without its disk */
        disk_rows(rows, pack->disk);
}

void pack_save(const struct pack *pack)
{
    struct batch rows = {0};
    pack_row(&rows, pack, false);
    rows_write(pack->disk->packs, &rows);
}

void pack_forget(struct pack *pack)
{
    struct batch rows = {0};
    uint8_t key[PACK_KEY_SIZE];
    batch_remove(&rows, ROCKSDB_BODY_INDEX, pack_key(key, pack));
    rows_write(pack->disk->packs, &rows);
    pack_destroy(pack);
}

void disk_forget(struct disk *disk)
{
    struct batch rows = {0};
    uint8_t key[PACK_KEY_SIZE];
    for (size_t i = 0; i < disk->pack_count; i++)
        batch_remove(&rows, ROCKSDB_BODY_INDEX, pack_key(key, disk->table[i]));
    batch_remove(&rows, ROCKSDB_BODY_INDEX, disk_key(key, disk));
    rows_write(disk->packs, &rows);
}

/* ---- reading ---- */

struct disk *disk_ensure(struct packs *packs, uint32_t number)
{
    struct disk *disk = disk_by_number(packs, number);
    if (disk == NULL && number != 0 && (disk = disk_add(packs, number, "")) != NULL)
        disk->must_list = true;
    return disk;
}

static int load_disk(void *arg, struct slice key, struct slice value)
{
    struct packs *packs = arg;
    if (key.size != DISK_KEY_SIZE || value.size < DISK_ROW_FIXED)
        return -EUCLEAN;
    struct disk *disk = disk_ensure(packs, (uint32_t)load_be(key.data + 1, 4));
    if (disk == NULL)
        return -EUCLEAN;
    const uint8_t *at = value.data;
    disk->drain.state = (at[0] & DISK_DRAINS) != 0 ? DRAIN_ON : DRAIN_OFF;
    disk->option = (at[0] & DISK_REPLACED) != 0 ? OPTION_REPLACED : OPTION_NONE;
    disk->must_list = (at[0] & DISK_MUST_LIST) != 0;
    disk->next_pack = (uint32_t)load_be(at + 1, 4);
    disk->scrub = (struct scrub){.pack = (uint32_t)load_be(at + 5, 4),
                                 .offset = (uint32_t)load_be(at + 9, 4),
                                 .end_pack = (uint32_t)load_be(at + 13, 4),
                                 .done_bytes = load_be(at + 17, 8),
                                 .started_s = (int64_t)load_be(at + 25, 8),
                                 .ended_s = (int64_t)load_be(at + 33, 8)};
    disk->scrub.asked = (at[0] & DISK_SCRUB_ASKED) != 0 && disk->scrub.end_pack != 0;
    if (disk->number != DATA_DISK) {
        free(disk->path);
        disk->path = base_string(slice_of(at + DISK_ROW_FIXED, value.size - DISK_ROW_FIXED));
    }
    return 0;
}

/* Without a stamp, or after a crash, only the fsynced length of the file is known. Its last block
 * may be partly filled. */
static void load_stamp(struct pack *pack, struct slice row)
{
    bool has_stamp = row.size >= PACK_ROW_SIZE + PACK_STAMP_SIZE;
    if (has_stamp && load_be(row.data + 37, 8) != 0 && pack->state == PACK_STABLE) {
        pack->stamp = (struct pack_stamp){load_be(row.data + 21, 8), load_be(row.data + 29, 8),
                                          load_be(row.data + 37, 8)};
        return;
    }
    pack->stamp.size = pack->synced - min_u64(pack->synced, PACK_BLOCK - 1);
    pack_doubt(pack, has_stamp || pack->state != PACK_STABLE ? DOUBT_UNKNOWN : DOUBT_UNSTAMPED);
}

static int load_pack(void *arg, struct slice key, struct slice value)
{
    if (key.size != PACK_KEY_SIZE || value.size < PACK_ROW_SIZE)
        return -EUCLEAN;
    struct disk *disk = disk_ensure(arg, (uint32_t)load_be(key.data + 1, 4));
    if (disk == NULL)
        return -EUCLEAN;
    const uint8_t *at = value.data;
    struct pack *pack = pack_insert(disk, (uint32_t)load_be(key.data + 5, 4),
                                    (at[0] & PACK_HAS_TAIL) != 0 ? PACK_UNVERIFIED : PACK_STABLE);
    pack_count(pack, (uint32_t)load_be(at + 1, 4), (uint32_t)load_be(at + 5, 4),
               load_be(at + 13, 8));
    pack->synced = pack->verify_from = (uint32_t)load_be(at + 9, 4);
    pack->must_search = (at[0] & PACK_MUST_SEARCH) != 0;
    pack->has_tail = (at[0] & (PACK_HAS_TAIL | PACK_HAD_TAIL)) != 0;
    load_stamp(pack, value);
    if (at[0] != 0 || pack->bodies == 0)
        pack_want_sweep(pack);
    return 0;
}

static int load_owner(void *arg, struct slice key, struct slice value)
{
    struct packs *packs = arg;
    if (key.size != 1 || value.size < 8)
        return -EUCLEAN;
    packs->label.owner = load_be(value.data, 8);
    return 0;
}

static bool count_missing(void *arg, struct toystore_bytes key, struct toystore_bytes value)
{
    (void)key, (void)value;
    ((struct packs *)arg)->missing++;
    return true;
}

int tables_load(struct packs *packs)
{
    static const uint8_t kinds[] = {ROW_OWNER, ROW_DISK, ROW_PACK, ROW_MISSING, ROW_MISSING + 1};
    struct toystore_store *store = packs->host.store;
    int status = index_walk(store, ROCKSDB_BODY_INDEX, slice_of(kinds, 1), load_owner, packs);
    if (status == 0)
        status = index_walk(store, ROCKSDB_BODY_INDEX, slice_of(kinds + 1, 1), load_disk, packs);
    if (status == 0)
        status = index_walk(store, ROCKSDB_BODY_INDEX, slice_of(kinds + 2, 1), load_pack, packs);
    if (status == 0)
        status =
            store->ops->scan_keys(store, ROCKSDB_BODY_INDEX, (struct toystore_bytes){kinds + 3, 1},
                                  (struct toystore_bytes){kinds + 4, 1}, count_missing, packs);
    return status;
}
