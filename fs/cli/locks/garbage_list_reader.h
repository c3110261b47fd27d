/* Blocking reads of the garbage lists, and of the open lists that decide which garbage is kept
 * (protocol/open-files.md#garbage). The reads use strict quorums, and hold one garbage list in
 * memory at a time.
 *
 * Each read returns NULL, or else the cause of its failure, which lasts like a result of
 * name_quoting.h. It may have visited some items by then. */
#ifndef TOYSTORE_FS_CLI_LOCKS_GARBAGE_LIST_READER_H
#define TOYSTORE_FS_CLI_LOCKS_GARBAGE_LIST_READER_H

#include "client/files/blocking_store_io.h"
#include "fs/core/open/cluster_open_files.h"

/* Callback for each item of `list`, a stored list of data that awaits deletion. It may block, and
 * must copy any data that it keeps. */
typedef void garbage_visit_fn(void *arg, const struct op_id *list, const struct garbage_item *item);

/* Refreshes the connection's view of which files are open in the cluster (the census). Returns
 * NULL, or the cause of a failure. */
const char *garbage_read_census(struct store_io *io);
/* Calls `visit` for each item of `list`, a stored list of data that awaits deletion; a deleted list
 * has none. Returns NULL, or the cause of a failure. */
const char *garbage_read_list(struct store_io *io, const struct op_id *list,
                              garbage_visit_fn *visit, void *arg);
const char *garbage_read_all(struct store_io *io, garbage_visit_fn *visit, void *arg);
/* Waits until the data that this command has queued for deletion is deleted, except data that open
 * files keep. Returns NULL, or the cause of a failure. */
const char *garbage_await_own(struct store_io *io);

static inline struct replaced_versions garbage_versions(const struct garbage_item *item)
{
    return (struct replaced_versions){item->first_version, item->version_count};
}

#endif
