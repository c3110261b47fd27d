/* deletion_markers: tracks the scans that RocksDB's deletion markers slow down; see
 * deletion_markers.h. */
#include "io/store/deletion_markers.h"

#include <rocksdb/c.h>

/* A skipped marker takes as long as the compaction of a few bytes. A compaction of the range
 * rewrites a fraction of a small database, or a few tables of a large one. */
enum { DATABASE_BYTES_PER_MARKER = 64, MARKERS_WORTH_MAX = 1 << 24 };

void markers_init(struct markers *markers)
{
    *markers = (struct markers){.skipped = 0};
    pthread_mutex_init(&markers->mutex, NULL);
}

void markers_free(struct markers *markers)
{
    blob_unref(&markers->first);
    blob_unref(&markers->last);
    pthread_mutex_destroy(&markers->mutex);
}

uint64_t markers_skipped_by_thread(void)
{
    rocksdb_set_perf_level(rocksdb_enable_count);
    rocksdb_perfcontext_t *counters = rocksdb_perfcontext_create();
    uint64_t skipped = rocksdb_perfcontext_metric(counters, rocksdb_internal_delete_skipped_count);
    rocksdb_perfcontext_destroy(counters);
    return skipped;
}

void markers_note_scan(struct markers *markers, uint64_t skipped, struct slice first,
                       struct slice last)
{
    if (skipped < MARKERS_IGNORED)
        return;
    pthread_mutex_lock(&markers->mutex);
    markers->skipped += skipped;
    /* A scan that has stopped early goes on in the range that it has reported. */
    bool is_covered = markers->is_urgent && slice_compare(first, blob_slice(markers->first)) >= 0 &&
                      slice_compare(last, blob_slice(markers->last)) <= 0;
    if (!markers->is_urgent || (skipped >= MARKERS_URGENT && !is_covered)) {
        blob_unref(&markers->first);
        blob_unref(&markers->last);
        markers->first = blob_copy(first);
        markers->last = blob_copy(last);
        markers->is_urgent = skipped >= MARKERS_URGENT;
    }
    pthread_mutex_unlock(&markers->mutex);
}

bool markers_take_range(struct markers *markers, uint64_t database_bytes, struct blob **ret_first,
                        struct blob **ret_last)
{
    uint64_t worth = min_u64(database_bytes / DATABASE_BYTES_PER_MARKER, MARKERS_WORTH_MAX);
    pthread_mutex_lock(&markers->mutex);
    bool is_due = markers->is_urgent || markers->skipped >= max_u64(worth, MARKERS_URGENT);
    if (is_due) {
        *ret_first = markers->first;
        *ret_last = markers->last;
        markers->first = markers->last = NULL;
        markers->skipped = 0;
        markers->is_urgent = false;
    }
    pthread_mutex_unlock(&markers->mutex);
    return is_due;
}
