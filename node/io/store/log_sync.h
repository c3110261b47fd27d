/* log_sync: makes the write-ahead logs of a database durable, and records how far
 * (wal_sync_mark.h).
 *
 * RocksDB's own call holds up writers, and aborts the process when a write to the log has failed
 * just before. */
#ifndef TOYSTORE_IO_STORE_LOG_SYNC_H
#define TOYSTORE_IO_STORE_LOG_SYNC_H

#include "io/recovery/wal_sync_mark.h"

#include <pthread.h>
#include <sys/stat.h>

struct log_sync {
    pthread_mutex_t mutex;
    uint64_t newest;       /* number of the newest log; all earlier logs are written and synced */
    struct stat directory; /* the last stat of the database's directory */
    uint64_t seen_ms;      /* when a stat first returned the current `directory` */
    /* When the last listing of the directory began; 0: it must be listed again. */
    uint64_t listed_ms;
    struct log_mark_file mark;
};

void log_sync_init(struct log_sync *sync);
void log_sync_free(struct log_sync *sync);
/* Forgets which logs are synced. Call it when the database is opened again. */
void log_sync_reset(struct log_sync *sync);
/* Syncs all that was written to the logs in `database` before this call. Any thread may call it.
 * Returns 0 or a negative errno. */
int log_sync_run(struct log_sync *sync, const char *database);

#endif
