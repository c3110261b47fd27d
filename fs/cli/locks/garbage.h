/* Blocking reads of the garbage lists, and of the open lists that decide which garbage is kept
 * (PROTOCOL 28). The reads use strict quorums, and hold one garbage list in memory at a time.
 *
 * Each read returns NULL, or else the cause of its failure, which lasts like a result of quote.h.
 * It may have visited some items by then. */
#ifndef TOYSTORE_CLI_LOCKS_GARBAGE_H
#define TOYSTORE_CLI_LOCKS_GARBAGE_H

#include "client/files/store_io.h"
#include "fs/core/open/census.h"

/* Gets an item of the garbage list `list`. It may block, and must copy what it keeps. */
typedef void garbage_visit_fn(void *arg, const struct op_id *list, const struct garbage_item *item);

/* Brings the census of the remote up to date. */
const char *garbage_read_census(struct store_io *io);
/* Visits the items of one list, which has none once it is deleted. */
const char *garbage_read_list(struct store_io *io, const struct op_id *list,
                              garbage_visit_fn *visit, void *arg);
const char *garbage_read_all(struct store_io *io, garbage_visit_fn *visit, void *arg);
/* Waits until the garbage that this command has stored is deleted, except what open files keep. */
const char *garbage_await_own(struct store_io *io);

static inline struct replaced_versions garbage_versions(const struct garbage_item *item)
{
    return (struct replaced_versions){item->first_version, item->version_count};
}

#endif
