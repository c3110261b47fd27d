/* The part of `toystore history --forget` for clones that only the trash of a snapshot has.
 *
 * A snapshot keeps the copies that were unfinished at its time, and the trees that were being
 * deleted. A clone in them is another file than the erased one, and if its copy was never
 * published, no path has ever led to it. The command recognizes a clone by its name, size and
 * mtime. That is no proof, so it reports the clone and does not erase it. */
#ifndef TOYSTORE_FS_CLI_CMD_HISTORY_FORGET_CLONES_H
#define TOYSTORE_FS_CLI_CMD_HISTORY_FORGET_CLONES_H

#include "client/client.h"
#include "rules/snapshot_settings.h"

/* The search for clones of an erased file in the trash of snapshots. Starts zeroed. */
struct hidden_clones {
    struct clone_mark {
        uint64_t size;
        int64_t mtime_ns;
    } marks[2 * (SNAPSHOTS_MAX + 1)]; /* size and mtime of each erased version */
    size_t mark_count;
    uint64_t newest_us; /* the time of the newest snapshot with a clone, or 0 */
    bool is_unknown;    /* true if some snapshot could not be searched */
};

/* Records the size and mtime of an erased file version, by which its clones are recognized. */
void hidden_clones_add(struct hidden_clones *clones, const struct toystore_attributes *version);
/* Searches the trash of the snapshots at `times_us` for clones of `path`. Call this after the
 * file's old versions have been erased. */
void hidden_clones_find(struct hidden_clones *clones, struct remote *remote, const char *path,
                        const uint64_t *times_us, size_t time_count);
static inline bool hidden_clones_may_exist(const struct hidden_clones *clones)
{
    return clones->newest_us != 0 || clones->is_unknown;
}
/* Prints where clones of `path` may remain, if anywhere, and how to erase them. */
void hidden_clones_report(const struct hidden_clones *clones, const char *path);

#endif
