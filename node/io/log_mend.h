/* log_mend: RocksDB reads no further in a block of its log than to the first record that is
 * damaged, and so leaves out up to a hundred others. Here each damaged record is replaced by empty
 * ones, which it passes over. */
#ifndef TOYSTORE_IO_LOG_MEND_H
#define TOYSTORE_IO_LOG_MEND_H

#include "base/base.h"

/* Returns -EPROTO, with the file's name in `error`, if a log has an intact record of a type that we
 * never write. The functions below would take that record for corruption. */
int log_check_formats(const char *database, char *error, size_t error_size);

/* All logs of a database that is not open, in place: to be given a copy. */
int log_mend(const char *database);

/* Is what is damaged in the logs only what was never synced? `number`, `size`: the newest log that
 * was, and how far. Then a power loss has torn it, and what comes behind it must not count either.
 */
bool log_is_torn(const char *database, uint64_t number, uint64_t size);

#endif
