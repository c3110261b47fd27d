/* Finds the snapshots that contain a mirror's staged files; see forget_staged.h. */
#include "cli/cmd/forget_staged.h"

#include "client/overlay/receivers.h"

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

void staged_versions_collect(struct cli *cli, struct staged_versions *staged, const char *path,
                             uint64_t time_us)
{
    struct store_io io;
    struct receivers receivers;
    char *clean = path_clean(path); /* NULL for a path with "..", which may then be anywhere */
    store_io_open_at(&io, cli->client.remote, time_us);
    receivers_read(&io, &receivers);
    bool is_unreadable = receivers.notes == NOTES_UNREADABLE || receivers.outage.error != 0;
    MAP_EACH(entry, &receivers.staging_paths)
    {
        const char *staging = entry->value;
        int found = clean == NULL || stages(staging, clean) ? has_staged_entry(&io, staging) : 0;
        is_unreadable = is_unreadable || found < 0;
        if (found > 0) {
            free(staged->directory);
            staged->directory = base_string(slice_str(staging));
        }
    }
    staged->is_unknown |= is_unreadable && io.state != STORE_IO_EXPIRED;
    receivers_free(&receivers);
    store_io_close(&io);
    free(clean);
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
                   "read failed; see toystore status",
                   quote_name(path));
}

void staged_versions_free(struct staged_versions *staged)
{
    free(staged->directory);
}
