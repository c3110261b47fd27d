/* database_files: copies and repairs the files of a RocksDB database that is not open. */
#ifndef TOYSTORE_IO_RECOVERY_DATABASE_FILES_H
#define TOYSTORE_IO_RECOVERY_DATABASE_FILES_H

#include "base/base.h"

/* Creates the directory `to` with a copy of the files in `from`. Tables are immutable, so they are
 * hard-linked if the file system allows it. */
int database_copy(const char *from, const char *to);

/* Copies one file between two open directories. */
int database_copy_file(int from_folder, const char *from, int to_folder, const char *to);

/* Copies the tables of `from` into `to`, numbered above all files that are already there. */
int database_add_tables(const char *from, const char *to);

/* Points CURRENT at the newest MANIFEST, unless it names an existing one. -EUCLEAN: there is
 * none. */
int database_repair_current(const char *path);

/* Returns true if `path` holds the data of a database that was once complete: a table file, or a
 * non-empty log whose CURRENT file is lost. */
bool database_has_data(const char *path);

/* Returns the size of the database's files whose names end in `suffix`; 0 if there is no database. */
uint64_t database_bytes(const char *path, const char *suffix);

/* Stores a hash of the names, inode numbers, sizes and modification times of the entries of the
 * directory `path`. Hard links to the files leave it as it is. Returns 0 or a negative errno. */
int database_fingerprint(const char *path, uint64_t *ret_fingerprint);

/* Recursively removes a working directory that this process, or an earlier one, created. */
int database_remove(const char *path);

#endif
