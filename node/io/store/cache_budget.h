/* cache_budget: how much memory the database's caches and memtables get, and how many of its
 * tables stay open. See "Cache sizes" in node/README.md. */
#ifndef TOYSTORE_IO_STORE_CACHE_BUDGET_H
#define TOYSTORE_IO_STORE_CACHE_BUDGET_H

#include "io/store/machine_limits.h"

struct cache_sizes {
    uint64_t block_bytes;     /* RocksDB's block cache, without the blocks that open tables pin */
    uint64_t record_bytes;    /* io/store/record_cache.h */
    uint64_t memtables_bytes; /* of all column families together */
};

struct cache_budget {
    struct machine_limits limits;
    uint64_t bytes; /* of all cache_sizes together, at most */
    bool is_given;  /* by --cache-size */
    unsigned open_tables;
};

/* `given_bytes` is the value of --cache-size, or 0 to derive it from the memory. */
struct cache_budget cache_budget_derive(struct machine_limits limits, uint64_t given_bytes);
/* Returns the sizes for a database whose tables take `table_bytes`. A small database gets less than
 * the budget, unless that was given. */
struct cache_sizes cache_budget_split(const struct cache_budget *budget, uint64_t table_bytes);
/* Writes the largest sizes and their origin as a line for the log. */
void cache_budget_describe(const struct cache_budget *budget, char *text, size_t text_size);

/* The limits belong to the process, and so does their override. It applies to the databases that
 * are opened from now on; 0 removes it. Any thread. */
void cache_budget_override(uint64_t given_bytes);
/* Reads the process's limits, and derives the budget. */
struct cache_budget cache_budget_of_process(void);

#endif
