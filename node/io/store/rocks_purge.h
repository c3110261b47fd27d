/* rocks_purge: removes overwritten and deleted values of chosen keys from a database's files. */
#ifndef TOYSTORE_IO_STORE_ROCKS_PURGE_H
#define TOYSTORE_IO_STORE_ROCKS_PURGE_H

#include "io/store/rocks.h"

/* Erases old values of `keys` from the database's files, by flushing and compacting.
 *
 * After a return of 0, no log or table holds a value of these keys of `family` that had been
 * overwritten or deleted before the call. A count of 0 means all keys. Key names may remain. Sorts
 * `keys`. Blocks; may run on any thread while others read and write, but only one call at a time.
 *
 * Errors, after which the call may be repeated: -ENOSPC, there is no space to rewrite the tables;
 * -EBUSY, RocksDB did not finish or did not delete an old file in time; -ESHUTDOWN, see
 * rocks_purge_cancel(); -EIO; -EUCLEAN. */
int rocks_purge(struct rocks *rocks, size_t family, struct slice *keys, size_t count);

/* Compacts a range of `family` down to the last level, which drops its deletion markers. Threads
 * and errors as for rocks_purge(), but the result is not verified. */
int rocks_compact_range(struct rocks *rocks, size_t family, struct slice first, struct slice last);

/* Makes a running rocks_purge() or rocks_compact_range(), and every later one, return soon. Call it
 * before closing the database. */
void rocks_purge_cancel(struct rocks *rocks);

#endif
