/* The named snapshots of one side of a mirror. A *cut* is one state of the source, of which each
 * side has a snapshot; vfs/mirror_name.h has their names. */
#ifndef TOYSTORE_FS_MIRROR_CUTS_H
#define TOYSTORE_FS_MIRROR_CUTS_H

#include "client/overlay/receivers.h"
#include "mirror/run.h"

struct cut {
    struct mirror_name name; /* name.cut is 0 if there is no such cut */
    uint64_t time_us;        /* of the snapshot */
};

struct cuts {
    struct cut items[SNAPSHOT_NAMES_MAX];
    size_t count;
};

/* Lists the readable snapshots of all mirrors from and to the run's directory. */
void cuts_fetch(const struct run *run, struct cuts *ret);
/* Returns the cut of `mirror` (0: any) in this state; its name.cut is 0 if there is none. */
struct cut cuts_find(const struct cuts *cuts, uint32_t mirror, enum cut_state state);

/* Takes the snapshot for a cut that is CUT_SENDING or CUT_RECEIVING. First releases the mirror's
 * snapshots in that state, so that there are never more than two. `parts` (or NULL) are the
 * receivers' cuts that belong to the new cut; they are kept until that is released. */
struct cut cut_take(const struct run *run, uint32_t id, enum cut_state state,
                    const struct received_cuts *parts);
/* Lists the parts of a cut. */
void cut_fetch_parts(const struct run *run, const struct cut *cut, struct received_cuts *ret);
/* Puts a cut into another state and into the run's epoch, and releases the mirror's other snapshots
 * in the same durable step. */
void cut_confirm(const struct run *run, struct cut *cut, enum cut_state state);
/* Gives a confirmed cut to another mirror, and releases the old mirror's other snapshots. */
void cut_change_mirror(const struct run *run, struct cut *cut, uint32_t mirror);
/* Releases the mirror's snapshots in this state. */
void cuts_release(const struct run *run, enum cut_state state);

/* Returns the snapshot's name, which is valid until the next call. */
const char *cut_text(const struct cut *cut);

#endif
