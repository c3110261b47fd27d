/* wal_sync_mark: records, beside the database, how much of its write-ahead log was durable at the
 * last sync. RocksDB itself accepts a missing, empty or truncated log. Only a process's first mark
 * is synced: a log only grows, so an older mark is still a valid lower bound. */
#ifndef TOYSTORE_IO_RECOVERY_WAL_SYNC_MARK_H
#define TOYSTORE_IO_RECOVERY_WAL_SYNC_MARK_H

#include "base/base.h"

#define LOG_MARK ".synced" /* appended to the path of the database */

struct log_mark {
    uint64_t number, size;
};

struct log_mark_file {
    int fd; /* descriptor of the file that stores the log's synced length; -1 if closed */
    uint64_t identity;
    /* True once the file was fsynced with any log length in it; log_mark_close() keeps this. */
    bool is_durable;
};

/* Stores the synced length of the write-ahead log in the file beside the database, and leaves that
 * file open. Errors are ignored. */
void log_mark_put(struct log_mark_file *file, const char *database, const struct log_mark *mark);
void log_mark_close(struct log_mark_file *file);
void log_mark_remove(const char *database);
/* Returns true if the write-ahead log is corrupt only beyond its stored synced length; see
 * wal_is_torn(). */
bool log_mark_torn(const char *database);
/* Checks the write-ahead log against its stored synced length, if there is one. Returns -EUCLEAN,
 * with the log's name in `error`, if the log is missing or shorter than that. */
int log_mark_check(const char *database, char *error, size_t error_size);
/* Returns true if a synced length is stored, and the write-ahead log passes log_mark_check(). */
bool log_mark_proves(const char *database);

/* A copy of the mark at `copy` is fsynced, and does not go back in time with the database and its
 * mark. It thus shows that a restored database is older than the files beside it. */

/* Copies the stored synced length of the log to the file `copy`. Returns false if that fails. */
bool log_mark_copy(const char *database, const char *copy);
/* Replaces the log's stored synced length with the one in the file `copy` if that is later, for
 * log_mark_check(). Returns false if the copy belongs to another database, such as the result of a
 * repair. */
bool log_mark_restore(const char *database, const char *copy);

#endif
