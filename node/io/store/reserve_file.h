/* reserve_file: disk space that no other program can take, so that a full disk allows deletions.
 *
 * A deletion is a write, and RocksDB needs space to open, flush and compact. The store therefore
 * keeps blocks allocated in an empty file, `db.reserve`. Work that lacks space borrows them, and
 * the file takes them back when that work ends, before a program that is still writing can. A file
 * system without fallocate(2) has no such protection.
 *
 * Any thread may call these functions. */
#ifndef TOYSTORE_IO_STORE_RESERVE_FILE_H
#define TOYSTORE_IO_STORE_RESERVE_FILE_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct reserve_file {
    char *directory, *path;
    pthread_mutex_t mutex; /* held while the file changes */
    /* Running jobs that use the reserved space; the file does not grow while there are any. */
    unsigned borrowers;
    atomic_ullong wanted_bytes, held_bytes;
    atomic_ullong retry_at_ms; /* earliest time of the next allocation, after one has failed */
    atomic_bool is_unsupported;
};

/* How much of the reserved space to free. Another program can take whatever is freed, so long work
 * first tries with half. */
enum reserve_loan { LOAN_HALF, LOAN_ALL };

/* Frees the space that an earlier process has left in the file, since opening the database may need
 * it. The caller has locked the data directory. */
void reserve_file_open(struct reserve_file *reserve, const char *directory);
void reserve_file_close(struct reserve_file *reserve); /* does not delete the file */

/* Sets the size that the file should have, for a database of `table_bytes` whose compactions need
 * at most `workspace_bytes`. Returns true if reserve_file_fill() has to change the file. */
bool reserve_file_plan(struct reserve_file *reserve, uint64_t table_bytes,
                       uint64_t workspace_bytes);
/* Grows the reserve file towards its planned size, as far as the disk has free space. If space is
 * short and the database `is_compacting`, it leaves half. */
void reserve_file_fill(struct reserve_file *reserve, bool is_compacting);
/* Returns true if the file is too small, and reserve_file_fill() could enlarge it. */
bool reserve_file_can_grow(const struct reserve_file *reserve);
/* Returns the free bytes of the reserve file's file system, or 0 if they are unknown. */
uint64_t reserve_file_free_beside(const struct reserve_file *reserve);

/* Frees half or all of the reserved space until reserve_file_end_loan(), after which the next
 * reserve_file_fill() allocates it again. */
void reserve_file_borrow(struct reserve_file *reserve, enum reserve_loan loan);
void reserve_file_end_loan(struct reserve_file *reserve);

#endif
