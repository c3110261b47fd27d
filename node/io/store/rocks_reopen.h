/* rocks_reopen: predicts whether a database that is open now could be opened again. A node keeps
 * serving reads on a disk that another program has filled, but could not start there. */
#ifndef TOYSTORE_IO_STORE_ROCKS_REOPEN_H
#define TOYSTORE_IO_STORE_ROCKS_REOPEN_H

#include <stddef.h>

/* Returns 0 if the database of the data directory `data` is writable, and its disk has the space
 * that opening takes. Otherwise returns a negative errno with a message in `error`. */
int rocks_reopen_check(const char *data, char *error, size_t error_size);

#endif
