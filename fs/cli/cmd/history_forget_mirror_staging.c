/* Finds the snapshots that contain a mirror's staged files; see history_forget_mirror_staging.h. */
#include "cli/cmd/history_forget_mirror_staging.h"

#include "client/overlay/mirror_targets.h"
#include "client/files/real_path.h"

#include <ctype.h>
#include <stdlib.h>

/* Returns 1 if the staging directory has a staged file or directory, whose name is a number, and 0
 * if it has none or is missing. Otherwise returns a negative errno. */
static int has_staged_entry(struct store_io *io, const char *staging)
{
    uint64_t after = 0;
    int result;
    do {
        struct reply page = {0};
        vfs_list(io->vfs, (struct vfs_path){.text = staging}, after, VFS_LIST_NAMES, reply_store,
                 &page);
        result = store_io_wait(io, &page);
        for (size_t i = 0; result == 0 && i < page.count; i++)
            result = isdigit((unsigned char)page.entries[i].name[0]) != 0;
        after = page.next;
        reply_clear(&page);
    } while (result == 0 && after != 0);
    return result == -ENOENT || result == -ENOTDIR ? 0 : result;
}

/* Returns true if the receiver that has this staging directory may stage `path` there. */
static bool stages(const char *staging, const char *path)
{
    char *receiver = base_string(path_parent(staging));
    bool result = path_is_within(path, receiver) && !path_is_within(path, staging);
    free(receiver);
    return result;
}

/* Adds to `used` each staging directory that has files in the snapshot at `time_us`. Returns false
 * if there may be others. */
static bool list_used(struct remote *remote, uint64_t time_us, struct map *used)
{
    struct store_io io;
    struct receivers receivers;
    store_io_open_at(&io, remote, time_us);
    receivers_read(&io, &receivers);
    bool known = receivers.notes != NOTES_UNREADABLE && !receivers.has_unreadable_path &&
                 receivers.outage.error == 0;
    MAP_VALUES (const char, staging, &receivers.staging_paths) {
        int found = map_get(used, slice_str(staging)) == NULL ? has_staged_entry(&io, staging) : 0;
        known = known && found >= 0;
        if (found > 0)
            map_put(used, slice_str(staging), used);
    }
    known = known || io.state == STORE_IO_EXPIRED;
    receivers_free(&receivers);
    store_io_close(&io);
    return known;
}

/* Notes the first of the `used` staging directories in which `path` may have been staged, given the
 * symbolic links of the snapshot at `time_us`, or of the present if that is 0. */
static void match_path(struct remote *remote, uint64_t time_us, const char *path, char *const *used,
                       struct staged_versions *staged)
{
    struct store_io io;
    struct reply reply = {0};
    char *real;
    if (time_us == 0)
        store_io_open(&io, remote);
    else
        store_io_open_at(&io, remote, time_us);
    int error = real_path(&io, path, &reply, &real);
    staged->is_unknown |= error < 0 && error != -ENOENT && io.state != STORE_IO_EXPIRED;
    for (; error == 0 && *used != NULL && staged->directory == NULL; used++)
        if (stages(*used, real))
            staged->directory = base_string(slice_str(*used));
    free(real);
    reply_clear(&reply);
    store_io_close(&io);
}

struct staged_versions staged_versions_find(struct remote *remote, const char *path,
                                            const uint64_t *times_us, size_t time_count)
{
    struct staged_versions staged = {0};
    struct map set = {0};
    for (size_t i = 0; i < time_count; i++)
        staged.is_unknown |= !list_used(remote, times_us[i], &set);
    char **used = paths_sorted(&set);
    for (size_t i = 0; used[0] != NULL && staged.directory == NULL && i <= time_count; i++)
        match_path(remote, i == 0 ? 0 : times_us[i - 1], path, used, &staged);
    paths_free(used);
    map_free(&set);
    return staged;
}

void staged_versions_report(const struct staged_versions *staged, const char *path)
{
    if (staged->directory != NULL) {
        char *directory = base_string(slice_str(quote_name(staged->directory)));
        client_say("%s: old versions may remain under other names in snapshots that were taken "
                   "during a mirror's run",
                   quote_name(path));
        client_say("in a mount, search .toystore/at/*/%s for the file's contents, and forget each "
                   "copy as %s/NAME; or release those snapshots, or let them expire, and then "
                   "repeat this command",
                   directory, directory);
        free(directory);
    }
    if (staged->is_unknown)
        client_say("%s: cannot check all snapshots for copies that a mirror has staged, because a "
                   "read failed; see toystore status and toystore check, and repeat this command",
                   quote_name(path));
}

void staged_versions_free(struct staged_versions *staged)
{
    free(staged->directory);
}
