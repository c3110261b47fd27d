/* The named snapshots of one side of a mirror. A *cut* is one state of the source, of which each
 * side has a snapshot; vfs/mirror_snapshot_name.h has their names. */
#ifndef TOYSTORE_FS_MIRROR_MIRROR_SNAPSHOTS_H
#define TOYSTORE_FS_MIRROR_MIRROR_SNAPSHOTS_H

#include "client/overlay/mirror_targets.h"
#include "mirror/run_context.h"

struct cut {
    /* The snapshot's parsed name; name.cut is 0 if there is no such snapshot. */
    struct mirror_name name;
    uint64_t time_us; /* the snapshot's time */
};

struct cuts {
    struct cut items[SNAPSHOT_NAMES_MAX];
    size_t count;
};

/* Lists the readable snapshots of all mirrors from and to the run's directory. */
void cuts_fetch(const struct run *run, struct cuts *ret);
/* Returns the snapshot of the mirror id `mirror` (0: any) that has the transfer `state`. The
 * result's id, name.cut, is 0 if there is none. */
struct cut cuts_find(const struct cuts *cuts, uint32_t mirror, enum cut_state state);

/* Takes the mirror's snapshot `id`, as CUT_SENDING or CUT_RECEIVING. First releases its others in
 * that state, so that there are never more than two. `parts` (or NULL) are snapshots received from
 * other mirrors that are sent as part of this one; they are kept until it is released. */
struct cut cut_take(const struct run *run, uint32_t id, enum cut_state state,
                    const struct received_cuts *parts);
/* Lists the snapshots received from other mirrors that are sent as part of the snapshot `cut`. */
void cut_fetch_parts(const struct run *run, const struct cut *cut, struct received_cuts *ret);
/* Renames the snapshot `cut` to have `state` and the run's failover epoch, and releases the
 * mirror's other snapshots in the same durable step. */
void cut_confirm(const struct run *run, struct cut *cut, enum cut_state state);
/* Reassigns the fully transferred snapshot `cut` to the mirror with the id `mirror`, and releases
 * the old mirror's other snapshots. */
void cut_change_mirror(const struct run *run, struct cut *cut, uint32_t mirror);
/* Releases the snapshots of the run's mirror that have the transfer `state`. */
void cuts_release(const struct run *run, enum cut_state state);

/* Returns the snapshot's name, which is valid until the next call. */
const char *cut_text(const struct cut *cut);

#endif
