/* tombstone_scan_limit: ends a scan that would pass too many deletion markers (deletion_markers.h).
 *
 * RocksDB's C API does not tell at which marker an iterator has given up. The tables' indexes do
 * tell how many bytes a key range takes, so the end is found by bisection, without reading a row.
 * Markers in memtables are not counted; the size of the memtables bounds them. */
#ifndef TOYSTORE_IO_STORE_TOMBSTONE_SCAN_LIMIT_H
#define TOYSTORE_IO_STORE_TOMBSTONE_SCAN_LIMIT_H

#include "base/blob.h"
#include "io/store/rocks.h"

enum {
    /* Table bytes that one scan may pass: some 10,000s of deletion markers. */
    SCAN_BOUND_BYTES = 512 << 10,
    /* Minimum bytes of the end key, so that it decodes like a row of the listing index. */
    SCAN_BOUND_KEY_MIN = 40
};

/* Returns a key between `from` and `to`, up to which the tables of `family` have about
 * SCAN_BOUND_BYTES, or NULL if the whole range has no more. The caller releases it. May read from
 * the disk. The caller keeps the database open. */
struct blob *scan_bound_find(struct rocks *rocks, size_t family, struct slice from,
                             struct slice to);

#endif
