/* The part of `toystore history --forget` for files that no path reaches
 * (protocol/trees.md#removal).
 *
 * A tree in the trash, or an unfinished copy, can have the file, another hard link of it, or a
 * clone. That data counts as current, so the erasure would leave it on the disks and in the
 * snapshots. The command therefore waits until the nodes have deleted the trees, and reports the
 * copies, which may yet be published. */
#ifndef TOYSTORE_FS_CLI_CMD_HISTORY_FORGET_TRASH_H
#define TOYSTORE_FS_CLI_CMD_HISTORY_FORGET_TRASH_H

#include "base/buf.h"
#include "client/client.h"

/* The trash entries and unfinished copies that existed when the command began, and still exist. */
struct trash_remains {
    /* Messages for the user about trees still in the trash or being copied, each ending with a
     * NUL. */
    struct buf messages;
};

/* Waits until the trees that are in the trash now are deleted, or their deletion is stuck. Call
 * this before the search for old versions. Prints only what it waits for. The caller frees the
 * result. */
struct trash_remains trash_remains_await(struct store_client *client);
static inline bool trash_remains_may_exist(const struct trash_remains *remains)
{
    return remains->messages.size > 0;
}
/* Prints where the data of `path` may remain, if anywhere, and what to do. */
void trash_remains_report(const struct trash_remains *remains, const char *path);
void trash_remains_free(struct trash_remains *remains);

#endif
