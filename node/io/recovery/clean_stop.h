/* clean_stop: a note beside the database that spares the next start from reading every table's
 * footer and listing every value file.
 *
 * The note has a fingerprint of the files as this process left them, and counts only while that
 * matches. Opening the database writes a new MANIFEST, so any later run, of any release, makes it
 * stale; so does a restore or a copy. It is never synced: without it, a start checks everything. */
#ifndef TOYSTORE_IO_RECOVERY_CLEAN_STOP_H
#define TOYSTORE_IO_RECOVERY_CLEAN_STOP_H

#include "base/base.h"

struct clean_stop {
    uint64_t next_value_file; /* no value file has this number, or a higher one */
    uint64_t table_format;    /* no table file has a later format version than this */
};

/* Writes the file that lets the next start skip its checks of the database in `directory`. The
 * database must be closed, and have no unreferenced value files. Errors are ignored. */
void clean_stop_write(const char *directory, const struct clean_stop *note);
/* Reads the record of a clean stop. Returns false if it is absent, or the database has changed. */
bool clean_stop_read(const char *directory, struct clean_stop *ret_note);

#endif
