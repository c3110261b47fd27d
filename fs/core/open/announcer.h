/* announcer: tells the cluster which files with chunks this process keeps open, so that other
 * processes do not free their data (PROTOCOL 28). The file systems of a member share one. */
#ifndef TOYSTORE_FS_OPEN_ANNOUNCER_H
#define TOYSTORE_FS_OPEN_ANNOUNCER_H

#include "fs/core/store/state_io.h"
#include "fs/core/store/store_face.h"

#include "base/heap.h"
#include "base/list.h"
#include "rules/open_files.h"

enum {
    ANNOUNCE_AFTER_MS = 2000, /* a file or version that lasts less long costs no message */
    ANNOUNCE_TICK_MS = 500,
    OPEN_LIST_MAX = 2048 /* entries */
};

/* One open file. A zeroed one is not announced. Only the announcer assigns to the members. */
struct announcement {
    struct announcer *announcer;
    struct toystore_op file;
    struct toystore_op session; /* of this process, when the file was opened */
    uint32_t version;           /* as in open_item */
    uint64_t version_ns;        /* since when it has had that */
    struct heap_node due;       /* while its entry is missing, or may be outdated */
    struct own_list *list;      /* NULL: it has no entry yet */
    struct list link;           /* in that list */
    uint32_t listed_version;
};

struct announcer *announcer_new(const struct store_face *face);
/* Call this when the store answers no more requests. Announcements may be ended afterwards. */
void announcer_free(struct announcer *announcer);

/* Notes that `file` is open with `version`. Call it again whenever that may have changed. */
void announce(struct announcer *announcer, struct announcement *announcement,
              const struct toystore_op *file, uint32_t version);
void announcement_end(struct announcement *announcement);

/* ---- a handover; these accept NULL ---- */

/* Announces all open files at once, under a session that outlives this process. */
void announcer_park(struct announcer *announcer, struct toystore_op placeholder);
/* Returns true until the lists of announcer_park() are stored. */
bool announcer_is_parking(const struct announcer *announcer);
void announcer_state(struct state_io *io, struct announcer *announcer);
/* Takes the parked files back under this process's session, if there are any. */
void announcer_resume(struct announcer *announcer);

#endif
