/* disk_fullness: see disk_fullness.h. */
#include "core/report/disk_fullness.h"

static double used_share(struct pool_space space)
{
    return (double)(space.size - min_u64(space.free, space.size)) / (double)space.size;
}

unsigned space_full_percent(struct pool_space space)
{
    return (unsigned)(100 * used_share(space));
}

/* Returns the first disk that takes chunks if all of them share its file system, or else "". */
static const char *path_of_chunk_space(const struct body_report *report)
{
    const struct disk_report *first = NULL;
    for (size_t i = 0; i < report->disk_count; i++) {
        const struct disk_report *disk = &report->disks[i];
        if (disk->state != DISK_OK || (disk->role == ROLE_BOTH && !report->metadata_takes_bodies))
            continue;
        if (first != NULL && disk->file_system != first->file_system)
            return "";
        first = first != NULL ? first : disk;
    }
    return first != NULL ? first->path : "";
}

struct fullest devices_fullest(const struct body_report *report)
{
    struct fullest metadata = {.pool = SPACE_METADATA, .path = ""};
    struct pool_space chunks = report->pools[SPACE_BODIES];
    for (size_t i = 0; i < body_report_devices(report); i++) {
        const struct disk_report *disk = &report->disks[i];
        if (disk->role != ROLE_CHUNKS)
            metadata = (struct fullest){{disk->size, disk->free}, SPACE_METADATA, disk->path};
    }
    if (metadata.space.size == 0 || chunks.size == 0 ||
        used_share(chunks) <= used_share(metadata.space))
        return metadata;
    return (struct fullest){chunks, SPACE_BODIES, path_of_chunk_space(report)};
}
