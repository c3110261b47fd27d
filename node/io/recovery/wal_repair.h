/* wal_repair: repairs RocksDB's write-ahead log. RocksDB stops reading a log block at the first
 * corrupt record, which loses up to a hundred intact ones. The repair replaces each corrupt record
 * with empty records, which RocksDB skips. */
#ifndef TOYSTORE_IO_RECOVERY_WAL_REPAIR_H
#define TOYSTORE_IO_RECOVERY_WAL_REPAIR_H

#include "base/base.h"

/* Checks the record types in all write-ahead logs of the database. Returns -EPROTO, with the file's
 * name in `error`, if a log has an intact record of a type that we never write. The functions below
 * would take that record for corruption. */
int wal_check_formats(const char *database, char *error, size_t error_size);

/* Repairs all logs of a closed database in place, so call it on a copy. */
int wal_repair(const char *database);

/* Returns true if the logs are corrupt, but only beyond the last sync, which reached `size` bytes
 * of log `number`. That is a torn write from a power loss, and the records after it must be
 * discarded too. */
bool wal_is_torn(const char *database, uint64_t number, uint64_t size);

#endif
