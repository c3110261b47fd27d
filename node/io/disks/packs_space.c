/* packs_space: the size and free space of a node's disks, as last measured, and how far background
 * work may fill them. A file system that several disks share counts once. */
#include "core/members/disk_usage.h"
#include "io/disks/packs.h"

/* Background writes stop 1/100 of the size before snapshots would expire early. */
enum { MARGIN_SHARE = 100 };

struct pool_space disk_space_usable(const struct disk *disk)
{
    uint64_t free = disk->space.available - min_u64(disk->space.available, disk_reserve(disk));
    return (struct pool_space){disk->space.used + free, free};
}

static bool is_on_metadata_device(const struct disk *disk)
{
    return disk->device == disk->packs->disks[0]->device;
}

static bool adds_space(const struct disk *disk)
{
    return disk_is_configured(disk) && disk_state(disk) == DISK_OK;
}

/* Returns the first disk other than `except` that adds the space of this device, or NULL. */
static const struct disk *first_on(const struct packs *packs, uint64_t device,
                                   const struct disk *except)
{
    for (size_t i = 0; i < packs->disk_count; i++) {
        const struct disk *disk = packs->disks[i];
        if (disk != except && adds_space(disk) && disk->device == device)
            return disk;
    }
    return NULL;
}

static struct pool_space bodies_space(const struct packs *packs, struct pool_space metadata)
{
    struct pool_space all = {0};
    for (size_t i = 0; i < packs->disk_count && packs->state == PACKS_ACTIVE; i++) {
        const struct disk *disk = packs->disks[i];
        if (first_on(packs, disk->device, NULL) != disk)
            continue;
        struct pool_space one = is_on_metadata_device(disk) ? metadata : disk_space_usable(disk);
        all.size += one.size;
        all.free += one.free;
    }
    return all;
}

/* Returns the free space that disks of `size` bytes may claim beside a nearly full data directory.
 * Other members know only these totals, and must find them full exactly when the directory is. */
static uint64_t free_beside(struct pool_space metadata, uint64_t size)
{
    uint64_t share = (uint64_t)((double)size * (double)metadata.free / (double)metadata.size);
    return metadata.free < disk_full_below(metadata.size) ? min_u64(share, metadata.free)
                                                          : max_u64(share, metadata.free);
}

void packs_space(struct bodies *bodies, uint64_t *size, uint64_t *free)
{
    const struct packs *packs = container_of(bodies, struct packs, bodies);
    struct pool_space all = bodies_space(packs, (struct pool_space){*size, *free});
    if (all.size == 0) /* no disk works; that is reported as such, and not as a full disk */
        return;
    if (*free < *size / SPACE_SHORT_SHARE && all.size != *size)
        all.free = min_u64(all.free, free_beside((struct pool_space){*size, *free}, all.size));
    *size = all.size;
    *free = all.free;
}

/* ---- pools ---- */

static unsigned pools_of(const struct disk *disk)
{
    if (!disk_is_online(disk))
        return 0;
    return (is_on_metadata_device(disk) ? 1U << SPACE_METADATA : 0) |
           (first_on(disk->packs, disk->device, NULL) != NULL ? 1U << SPACE_BODIES : 0);
}

static uint64_t bytes_to_punch(const struct disk *disk)
{
    uint64_t bytes = 0;
    LIST_ITEMS (const struct pack, pack, &disk->untidy, untidy)
        for (size_t i = 0; i < pack->freed_count; i++)
            bytes += pack->freed[i].range.size;
    return bytes;
}

void packs_pools(struct bodies *bodies, struct pool_space metadata, struct body_report *report)
{
    const struct packs *packs = container_of(bodies, struct packs, bodies);
    report->pools[SPACE_METADATA] = metadata;
    report->pools[SPACE_BODIES] = bodies_space(packs, metadata);
    report->metadata_takes_bodies = first_on(packs, packs->disks[0]->device, NULL) != NULL;
    for (size_t i = 0; i < packs->disk_count; i++) {
        uint64_t bytes = bytes_to_punch(packs->disks[i]);
        for (unsigned pool = 0; pool < SPACE_POOLS; pool++)
            report->pools[pool].free += (pools_of(packs->disks[i]) >> pool & 1) != 0 ? bytes : 0;
    }
}

int packs_measure(struct bodies *bodies, struct slice key, struct body_usage *ret,
                  struct blob **ret_group)
{
    struct packs *packs = container_of(bodies, struct packs, bodies);
    struct place place;
    int status = body_find(packs, key, &place);
    *ret = (struct body_usage){0};
    if (status < 0 || place.state != PLACE_GOOD)
        return status == 0 && place.state == PLACE_NONE ? -ENOENT : status;
    struct disk *disk = disk_by_number(packs, place.disk);
    const struct pack *pack = pack_find(disk, place.pack);
    if (!disk_is_online(disk) || pack == NULL || pack->doubt == DOUBT_REPLACED)
        return 0;
    *ret = (struct body_usage){.bytes = place.size, .pools = pools_of(disk)};
    if (disk->cannot_punch) { /* only unlinking the pack gives space back */
        const uint32_t name[] = {0, place.disk, place.pack};
        *ret = (struct body_usage){pack->bytes, ret->pools, pack->bodies};
        *ret_group = blob_copy(slice_of(name, sizeof name));
    }
    return 0;
}

/* ---- headroom ---- */

/* The space of the disk's file system once the writes under way have ended. */
static struct pool_space device_space(const struct disk *disk)
{
    struct pool_space space = disk_space_usable(disk);
    uint64_t writing = 0;
    for (size_t i = 0; i < disk->packs->disk_count; i++) {
        const struct disk *other = disk->packs->disks[i];
        if (other->device != disk->device || !adds_space(other))
            continue;
        space.free = min_u64(space.free, disk_space_usable(other).free);
        writing += other->writing_bytes;
    }
    space.free -= min_u64(space.free, writing);
    return space;
}

static int64_t headroom_of(struct pool_space space)
{
    return (int64_t)space.free -
           (int64_t)(space.size / SPACE_SHORT_SHARE + space.size / MARGIN_SHARE);
}

static int64_t background_space_of(struct pool_space space)
{
    return (int64_t)space.free - (int64_t)(space.size / BACKGROUND_SHARE);
}

int64_t disk_headroom(const struct disk *disk)
{
    struct pool_space space = device_space(disk);
    if (is_on_metadata_device(disk)) /* it is a pool by itself */
        return headroom_of(space);
    return background_space_of(space);
}

int64_t packs_headroom(const struct packs *packs, const struct disk *except)
{
    struct pool_space all = {0};
    int64_t on_disks = 0;
    for (size_t i = 0; i < packs->disk_count; i++) {
        const struct disk *disk = packs->disks[i];
        if (first_on(packs, disk->device, except) != disk)
            continue;
        struct pool_space one = device_space(disk);
        int64_t headroom = disk_headroom(disk);
        all.size += one.size;
        all.free += one.free;
        on_disks += headroom > 0 ? headroom : 0;
    }
    return headroom_of(all) < on_disks ? headroom_of(all) : on_disks;
}

int64_t packs_background_space(const struct packs *packs, const struct disk *except)
{
    int64_t bytes = 0;
    for (size_t i = 0; i < packs->disk_count; i++) {
        const struct disk *disk = packs->disks[i];
        if (first_on(packs, disk->device, except) != disk)
            continue;
        int64_t on_disk = background_space_of(device_space(disk));
        bytes += on_disk > 0 ? on_disk : 0;
    }
    return bytes;
}

uint64_t disk_bytes_to_move(const struct disk *disk)
{
    bool stays_on_device =
        disk_is_online(disk) && first_on(disk->packs, disk->device, disk) != NULL;
    return (stays_on_device ? 0 : disk->bytes) + disk->bodies * PACK_BLOCK;
}
