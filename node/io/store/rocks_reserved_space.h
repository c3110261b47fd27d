/* rocks_reserved_space: lends a database the space of its reserve file (reserve_file.h), and takes
 * it back. The functions do nothing for a database without that file. Any thread that does not hold
 * the database's lock may call them. */
#ifndef TOYSTORE_IO_STORE_ROCKS_RESERVED_SPACE_H
#define TOYSTORE_IO_STORE_ROCKS_RESERVED_SPACE_H

#include "io/store/rocks.h"

/* Fits the reserve file to a database of `table_bytes`, as far as the disk has space. */
void rocks_space_fit(struct rocks *rocks, uint64_t table_bytes);
/* Returns true if a compaction may need the reserve file's space. */
bool rocks_space_is_short(const struct rocks *rocks);
/* Frees space of the reserve file for the database. Each call needs a later
 * rocks_space_return(). */
void rocks_space_borrow(struct rocks *rocks, enum reserve_loan loan);
void rocks_space_return(struct rocks *rocks);

#endif
