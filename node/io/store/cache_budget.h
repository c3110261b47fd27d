/* cache_budget: how much memory the database's caches and memtables get, and how many of its
 * tables stay open. See "Cache sizes" in node/README.md. */
#ifndef TOYSTORE_IO_STORE_CACHE_BUDGET_H
#define TOYSTORE_IO_STORE_CACHE_BUDGET_H

#include "io/store/machine_limits.h"

struct cache_sizes {
    uint64_t block_bytes;     /* RocksDB's block cache, without the blocks that open tables pin */
    uint64_t record_bytes;    /* the LRU cache of records (io/store/record_cache.h) */
    uint64_t memtables_bytes; /* the memtables of all column families together */
};

struct cache_budget {
    struct machine_limits limits;
    uint64_t bytes; /* upper limit for all caches and memtables together */
    bool is_given;  /* true if --cache-size has set `bytes` */
    unsigned open_tables;
};

/* Returns the cache budget: `given_bytes` (--cache-size), or if 0, a share of the memory. */
struct cache_budget cache_budget_derive(struct machine_limits limits, uint64_t given_bytes);
/* Divides the budget among the caches of a database whose tables take `table_bytes`. A small
 * database gets less than the budget, unless --cache-size has set it. */
struct cache_sizes cache_budget_split(const struct cache_budget *budget, uint64_t table_bytes);
/* Writes a log line with the maximum cache sizes, and the limit or option that they come from. */
void cache_budget_describe(const struct cache_budget *budget, char *text, size_t text_size);

/* Sets the cache budget of all databases that this process opens from now on; 0 restores the
 * default. Thread-safe. */
void cache_budget_override(uint64_t given_bytes);
/* Returns the RocksDB cache budget, from this process's limits and cache_budget_override(). */
struct cache_budget cache_budget_of_process(void);

#endif
