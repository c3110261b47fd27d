/* Reports what an automatic snapshot omits; see omissions.h. */
#include "backup/omissions.h"

#include "client/omissions.h"
#include "vfs/vfs_snapshots.h"

/* The cut of a mirror's receiver is a named snapshot, and has all files. */
static bool may_lack_files(const struct scan_entry *entry, const char *only)
{
    return entry->directory != NULL && !entry->directory->is_in_cut &&
           path_is_within(entry->path, only) &&
           vfs_may_have_transient_files(entry->directory->node);
}

unsigned omissions_report(struct remote *remote, uint64_t time_us, const struct scan *scan,
                          const char *only)
{
    unsigned count = 0;
    for (size_t i = 0; i < scan->count; i++) {
        const struct scan_entry *entry = &scan->entries[i];
        if (!may_lack_files(entry, only) ||
            (i > 0 && may_lack_files(&scan->entries[entry->parent], only)))
            continue;
        if (count == 0 && snapshot_is_complete(remote, time_us))
            return 0;
        omissions_print(entry->path);
        count++;
    }
    return count;
}
