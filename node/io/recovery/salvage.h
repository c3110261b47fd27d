/* salvage: a database in which bits have flipped is copied, as far as it can be read, to a new one,
 * which takes its place. RocksDB itself has no way out of a damaged block: every compaction that
 * meets it fails, and then writes do. */
#ifndef TOYSTORE_IO_SALVAGE_H
#define TOYSTORE_IO_SALVAGE_H

#include "io/store/rocks.h"
/* PATH must not be open. Afterwards it holds what could be read, and OLD, which must not be there,
 * what it was, untouched. `used`: it was found damaged in use, so that its tables are not to be
 * trusted. `*ret_lossless` is true only if it is certain that nothing was left out. Errors as
 * rocks_open. */
int salvage(const char *path, const char *old, bool used, bool *ret_lossless, char *error,
            size_t error_size);

#endif
