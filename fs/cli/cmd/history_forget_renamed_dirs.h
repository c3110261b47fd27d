/* The part of `toystore history --forget` for a file whose directory has had another path.
 *
 * `toystore cp -r` builds a tree under a temporary name, `toystore rm -r` moves one into the trash,
 * and users rename directories. A snapshot of such a time can have a file that no snapshot lists
 * at the given path. Its stored key reveals it, because a key does not change when a directory
 * moves. The file may never have had the given path, so the command reports it and does not erase
 * it. */
#ifndef TOYSTORE_FS_CLI_CMD_HISTORY_FORGET_RENAMED_DIRS_H
#define TOYSTORE_FS_CLI_CMD_HISTORY_FORGET_RENAMED_DIRS_H

#include "client/client.h"

struct moved_versions {
    /* Time of the newest snapshot with the file under another path; 0 if none. */
    uint64_t newest_us;
    bool is_unknown; /* true if the search failed on a read; the cause was printed */
};

/* Searches the snapshots at `times_us` for versions of the file `path` from when its directory had
 * another path. Call this after the file's old versions have been erased. */
struct moved_versions moved_versions_find(struct store_client *client, const char *path,
                                          const uint64_t *times_us, size_t time_count);
static inline bool moved_versions_may_exist(const struct moved_versions *moved)
{
    return moved->newest_us != 0 || moved->is_unknown;
}
/* Prints where versions of `path` may remain, if anywhere, and how to erase them. */
void moved_versions_report(const struct moved_versions *moved, const char *path);

#endif
