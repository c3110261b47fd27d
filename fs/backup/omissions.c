/* Reports what an automatic snapshot omits; see omissions.h. */
#include "backup/omissions.h"

#include "vfs/vfs_snapshots.h"

#include <jansson.h>
#include <stdlib.h>

static bool snapshot_is_complete(struct remote *remote, uint64_t time_us)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *text = NULL;
    bool answered = remote_report(remote, "moments", slice_str(""), &status, &text);
    json_t *report = answered && status == TOYSTORE_OK && text ? json_loads(text, 0, NULL) : NULL;
    const json_t *snapshots = json_object_get(report, "moments");
    bool complete = false;
    for (size_t i = 0; i < json_array_size(snapshots); i++) {
        const json_t *snapshot = json_array_get(snapshots, i);
        if ((uint64_t)json_integer_value(json_object_get(snapshot, "us")) == time_us)
            complete = json_is_true(json_object_get(snapshot, "complete"));
    }
    json_decref(report);
    free(text);
    return complete;
}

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
        report_path(i > 0 ? entry->path : ".",
                    "files that were created here with snapshots off are omitted, because this "
                    "snapshot is automatic; named snapshots and backups without --at have them");
        count++;
    }
    return count;
}
