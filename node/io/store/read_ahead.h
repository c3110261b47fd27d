/* read_ahead: loads the next records of a directory into the block cache while a program reads its
 * files in name order.
 *
 * Each read that misses RocksDB's caches costs a hand-off to a thread and back, even if the page
 * cache has the block. After a run of reads with ascending keys, a miss therefore also has a thread
 * read the following rows. No request waits for that thread, and it returns nothing, so it cannot
 * change the result of a read. */
#ifndef TOYSTORE_IO_STORE_READ_AHEAD_H
#define TOYSTORE_IO_STORE_READ_AHEAD_H

#include "base/buf.h"

enum {
    READ_AHEAD_DIRECTORIES = 64,
    /* Ascending reads that start a read-ahead; one in 40,320 random sequences of this length
     * ascends. */
    READ_AHEAD_RUN_MIN = 8,
    READ_AHEAD_PATIENCE_MAX = 32,
    /* Rows read ahead per cache hit; a replica gets only some of the reads of its rows. */
    READ_AHEAD_ROWS_PER_HIT = 3,
    READ_AHEAD_ROWS_MAX = 256,
    READ_AHEAD_BYTES_MAX = 512 << 10
};

struct rocks;

/* Read patterns of the directories with a recent cache miss. Zero-initialized, it is empty. */
struct read_ahead {
    struct read_run {
        uint64_t directory; /* a hash of the key up to its last slash */
        uint64_t used;      /* read_ahead.reads at the directory's last read, for LRU eviction */
        /* Cache hits and misses of the ascending reads since the last read-ahead. */
        size_t hits, misses;
        /* Misses needed to start a read-ahead; raised after one that was of little use. */
        size_t patience;
        struct buf key; /* key of the last read in the directory */
    } runs[READ_AHEAD_DIRECTORIES];
    uint64_t reads;
};

/* Notes a read of a record. Returns how many rows to read ahead from `key` on, usually 0. */
size_t read_ahead_note(struct read_ahead *ahead, struct slice key, bool has_missed);
void read_ahead_free(struct read_ahead *ahead);
/* Reads up to `rows` records from `key` on into the block cache. Blocks, and may run on any thread.
 * The caller keeps the database open. An error is left to the read that needs the row. */
void read_ahead_run(struct rocks *rocks, struct slice key, size_t rows);

#endif
