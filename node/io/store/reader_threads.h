/* reader_threads: lets code on the event loop read the store without waiting for the disk.
 *
 * The code wraps its ordinary, synchronous reads in an attempt:
 *
 *     attempt_begin(&job->reads, readers, JOB_CLIENT, job_on_rows_read);
 *     status = store->ops->get(...);
 *     if (!attempt_end(&job->reads))
 *         return;
 *
 * If all reads hit a cache, that is all. Otherwise some have returned -EWOULDBLOCK, threads fetch
 * those rows (async_row_fetch.h), and the callback runs the same code again. So the code inside an
 * attempt must be repeatable, and the results of the attempt that succeeds are current. Only
 * store_rocksdb is read in this way; any other store answers each read at once, on the loop. */
#ifndef TOYSTORE_IO_STORE_READER_THREADS_H
#define TOYSTORE_IO_STORE_READER_THREADS_H

#include "io/disks/disk_io_threads.h"
#include "io/store/async_row_fetch.h"

struct readers;

/* A repeatable group of non-blocking reads. Starts zeroed. Only attempt_move() may move it. */
struct attempt {
    struct fetch_set rows;
    struct readers *readers;
    void (*retry)(struct attempt *attempt);
    enum job_priority priority;
    unsigned failures; /* consecutive tries that have missed the caches */
};

/* Creates the thread pools that read `store` from disk for the event loop. Returns NULL, which
 * attempt_begin() accepts, unless the store is RocksDB. */
struct readers *readers_new(struct workers *workers, struct toystore_store *store);
/* Waits for the threads that still use the store. Call it after workers_stop(). */
void readers_free(struct readers *readers);

/* Makes reads of the store non-blocking until attempt_end(). Attempts do not nest, so call neither
 * the core nor a callback inside one. */
void attempt_begin(struct attempt *attempt, struct readers *readers, enum job_priority priority,
                   void (*retry)(struct attempt *attempt));
/* Returns true if no store read since attempt_begin() needed the disk. Otherwise discard the
 * results: the loop calls `retry` once the rows are in memory, or the workers have stopped. */
bool attempt_end(struct attempt *attempt);
/* Frees the fetched rows, and cancels the call of `retry`. The attempt can be used again. */
void attempt_release(struct attempt *attempt);
/* Moves pending non-blocking reads, with their rows and retry callback, to the unused `to`. */
void attempt_move(struct attempt *to, struct attempt *from);

static inline bool attempt_waits(const struct attempt *attempt)
{
    return attempt->rows.unfinished > 0;
}

#endif
