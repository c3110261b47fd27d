/* open_file_announcer: announces to the cluster which files with chunks this process keeps open, so
 * that other processes do not free their data (protocol/open-files.md#announcing). The file systems
 * of a member share one. */
#ifndef TOYSTORE_FS_CORE_OPEN_OPEN_FILE_ANNOUNCER_H
#define TOYSTORE_FS_CORE_OPEN_OPEN_FILE_ANNOUNCER_H

#include "fs/core/store/mount_handover_encoding.h"
#include "fs/core/store/store_interface.h"

#include "base/heap.h"
#include "base/list.h"
#include "rules/open_files.h"

enum {
    /* a file or version is announced only after it has been open this long */
    ANNOUNCE_AFTER_MS = 2000,
    ANNOUNCE_TICK_MS = 500,
    OPEN_LIST_MAX = 2048 /* limit on the entries in one stored list of open files */
};

/* The announcement that one file is open. A zeroed one is inactive. Only the announcer assigns to
 * the members. */
struct announcement {
    struct announcer *announcer;
    struct toystore_op file;
    struct toystore_op session; /* this process's session when the file was opened */
    uint32_t version;    /* content version of the file that is open, as in struct open_item */
    uint64_t version_ns; /* when the open file's content version last changed */
    /* node in the announcer's heap of due updates, while the stored list of open files lacks this
     * file or may be outdated */
    struct heap_node due;
    /* the list of open files that has this file's entry; NULL: no entry yet */
    struct own_list *list;
    struct list link; /* link among the announcements of one stored list of open files (`list`) */
    uint32_t listed_version;
};

struct announcer *announcer_new(const struct store_face *face);
/* Frees the announcer. Call this when the store answers no more requests. Announcements may be
 * ended afterwards. */
void announcer_free(struct announcer *announcer);

/* Schedules the announcement to the cluster that `file` is open with the content version `version`.
 * Call it again whenever that may have changed. */
void announce(struct announcer *announcer, struct announcement *announcement,
              const struct toystore_op *file, uint32_t version);
void announcement_end(struct announcement *announcement);

/* ---- a handover; these accept NULL ---- */

/* Announces all open files at once, under a session that outlives this process. */
void announcer_park(struct announcer *announcer, struct toystore_op placeholder);
/* Returns true until announcer_park() has stored its lists of open files. */
bool announcer_is_parking(const struct announcer *announcer);
void announcer_state(struct state_io *io, struct announcer *announcer);
/* After a handover of the mount, announces under this process's session any open files that
 * announcer_park() has moved to a temporary one. */
void announcer_resume(struct announcer *announcer);

#endif
