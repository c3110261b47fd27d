/* sst_repair: checks and repairs the footers of RocksDB's table files. RocksDB reads nothing of a
 * table whose last 12 bytes are corrupt, although all of its blocks may be intact. */
#ifndef TOYSTORE_IO_RECOVERY_SST_REPAIR_H
#define TOYSTORE_IO_RECOVERY_SST_REPAIR_H

#include "base/base.h"

/* The table format that we write and parse. Every supported RocksDB reads it. */
enum { TABLE_FORMAT = 5 };

/* Checks the format version of every table file of the database. Returns -EPROTO, with the file's
 * name in `error`, if a table has a later format that the linked RocksDB cannot read. RocksDB
 * itself calls such a table corrupt, and a repair would drop it. Otherwise no table is later
 * than *ret_latest. */
int sst_check_formats(const char *database, uint32_t *ret_latest, char *error, size_t error_size);

/* Replaces each table that is recognisably of TABLE_FORMAT, but has a few wrong bytes in its
 * version or magic number, by a corrected copy. Other tables, and other links to a replaced file,
 * are left alone. The database must not be open. */
int sst_repair(const char *database);

#endif
