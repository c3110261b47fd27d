/* cluster_open_files: reads which files the members have announced as open
 * (protocol/open-files.md#reclaiming).
 *
 * The file systems of a process share one census, so its requests do not grow with their garbage.
 * It sends nothing while no caller waits. */
#ifndef TOYSTORE_FS_CORE_OPEN_CLUSTER_OPEN_FILES_H
#define TOYSTORE_FS_CORE_OPEN_CLUSTER_OPEN_FILES_H

#include "fs/core/store/store_interface.h"

#include "base/list.h"
#include "rules/open_files.h"
#include "wire/messages.h"

enum {
    /* minimum age of garbage before the check for open files begins */
    CENSUS_SIGNAL_AFTER_MS = 3000,
    /* delay from the put of the signal record to the read of the lists of open files */
    CENSUS_READ_AFTER_MS = 2000
};

/* One member's stored list of open files, as it was last read. */
struct census_list {
    struct op_id id; /* session of the process that owns the list, and the list's number */
    struct toystore_op version; /* version of the stored list; none: the list could not be read */
    struct open_item *items;    /* the open files, sorted by FILEID */
    size_t count;
};

/* A caller that waits for a read of the cluster's open files. Zero it, and set `done`. */
struct census_wait {
    struct list link;
    uint64_t made_ns;
    void (*done)(struct census_wait *wait, int error);
};

struct open_census *open_census_new(const struct store_face *face);
/* Frees the reader of the cluster's open files. Call this when the store answers no more requests.
 * Accepts NULL. */
void open_census_free(struct open_census *census);

/* Starts a read of the cluster's open files that is late enough to decide whether chunks that
 * became unused up to the monotonic time `made_ns` may be deleted; with 0, there is no grace
 * period. Calls wait->done once from the event loop, unless census_cancel() comes first. */
void census_ask(struct open_census *census, struct census_wait *wait, uint64_t made_ns);
static inline bool census_is_awaited(const struct census_wait *wait)
{
    return list_linked(&wait->link);
}
static inline void census_cancel(struct census_wait *wait)
{
    list_remove(&wait->link);
}

/* Returns true if the last read of the open files was complete, and late enough to decide whether
 * garbage made at `made_ns` may be deleted. */
bool census_covers(const struct open_census *census, uint64_t made_ns);
/* Returns true if the last read of the open files was complete, and began at most a few seconds
 * ago. */
bool census_is_recent(const struct open_census *census);
/* Returns the lists of open files from the last read. They stay valid until the event loop runs
 * again. */
const struct census_list *census_lists(const struct open_census *census, size_t *ret_count);
/* Returns true if an open file in `list` still needs the chunks of these replaced versions of
 * `file`. */
bool census_list_keeps(const struct census_list *list, const struct op_id *file,
                       struct replaced_versions replaced);
/* Returns true if an open file of any member still needs the chunks of these replaced versions. */
bool census_keeps(const struct open_census *census, const struct op_id *file,
                  struct replaced_versions replaced);
/* Returns true if a mount has announced the file as open, but not with this content version. */
bool census_has_other_version(const struct open_census *census, const struct op_id *file,
                              uint32_t version);

#endif
