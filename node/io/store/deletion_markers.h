/* deletion_markers: finds the range of the listing index in which RocksDB's deletion markers slow
 * scans down.
 *
 * A removed row leaves a marker until a compaction has carried it to the last level, and every scan
 * steps over the markers in its range. RocksDB compacts only when new writes push it, so an emptied
 * directory could stay slow for ever. The node compacts such a range itself, once the scans have
 * wasted about as much time as that takes. */
#ifndef TOYSTORE_IO_STORE_DELETION_MARKERS_H
#define TOYSTORE_IO_STORE_DELETION_MARKERS_H

#include "base/blob.h"

#include <pthread.h>

enum {
    MARKERS_IGNORED = 1024, /* a scan that skips fewer deletion markers is not noticeably slower */
    /* A scan that skips this many deletion markers takes milliseconds, too long for the event
     * loop. */
    MARKERS_URGENT = 32768
};

struct markers {
    pthread_mutex_t mutex;
    uint64_t skipped; /* deletion markers that slow scans have skipped since the last compaction */
    bool is_urgent;
    struct blob *first, *last; /* the range of the latest slow scan */
};

void markers_init(struct markers *markers);
void markers_free(struct markers *markers);

/* Returns how many RocksDB deletion markers this thread's iterators have skipped so far. They are
 * counted only from this call until the next rocks_read_begin(). */
uint64_t markers_skipped_by_thread(void);
/* Records that a scan from `first` to `last` has skipped so many deletion markers. Thread-safe. */
void markers_note_scan(struct markers *markers, uint64_t skipped, struct slice first,
                       struct slice last);
/* Returns true, and a key range to compact, if scans have skipped enough RocksDB deletion markers
 * in it; then resets the count. The caller releases both blobs. */
bool markers_take_range(struct markers *markers, uint64_t database_bytes, struct blob **ret_first,
                        struct blob **ret_last);

#endif
