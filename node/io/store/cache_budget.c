/* cache_budget: see cache_budget.h. The shares are small, because the page cache holds the same
 * blocks compressed, and gives its memory back when the node needs it. */
#include "io/store/cache_budget.h"

#include <stdatomic.h>
#include <stdio.h>

enum {
    MIB = 1 << 20,
    MEMORY_SHARE = 16,
    MEMORY_ASSUMED = 1024 * MIB,
    DERIVED_MIN = 16 * MIB,
    DERIVED_MAX = 1024 * MIB,
    DATABASE_SHARE = 2,
    SMALL_DATABASE_BUDGET = 48 * MIB,
    RECORD_CACHE_MAX = 64 * MIB, /* bounded because the event loop resizes and clears the cache */
    /* Larger memtables would not fill before the log reaches its limit. */
    MEMTABLES_MAX = 64 * MIB,
    /* An open table takes up to 32 KiB, so all of them at most twice the budget. */
    TABLES_PER_MIB = 64,
    HTTP_DESCRIPTORS = 1024, /* most descriptors that the HTTP and S3 servers use together */
    /* Descriptors for HTTP and S3, 4,096 inbound connections, peers, packs and value files. */
    OTHER_DESCRIPTORS = 8192,
};

static atomic_ullong override_bytes;

/* Returns the share of `descriptors` for RocksDB's tables. Sockets and pack files go first: without
 * a descriptor they fail a request, whereas tables can be closed and opened again. */
static uint64_t descriptors_for_tables(uint64_t descriptors)
{
    if (descriptors >= 2 * (uint64_t)OTHER_DESCRIPTORS)
        return descriptors - OTHER_DESCRIPTORS;
    return max_u64(descriptors / 4, (descriptors - min_u64(descriptors, HTTP_DESCRIPTORS)) / 2);
}

struct cache_budget cache_budget_derive(struct machine_limits limits, uint64_t given_bytes)
{
    uint64_t memory = limits.memory_bytes != 0 ? limits.memory_bytes : MEMORY_ASSUMED;
    uint64_t derived = min_u64(max_u64(memory / MEMORY_SHARE, DERIVED_MIN), DERIVED_MAX);
    uint64_t bytes = given_bytes != 0 ? given_bytes : derived;
    uint64_t tables =
        min_u64(descriptors_for_tables(limits.descriptors), bytes / MIB * TABLES_PER_MIB);
    return (struct cache_budget){limits, bytes, given_bytes != 0, (unsigned)tables};
}

struct cache_sizes cache_budget_split(const struct cache_budget *budget, uint64_t table_bytes)
{
    uint64_t bytes = budget->bytes;
    if (!budget->is_given)
        bytes = min_u64(bytes, max_u64(SMALL_DATABASE_BUDGET, table_bytes / DATABASE_SHARE));
    struct cache_sizes sizes = {.record_bytes = min_u64(bytes / 16 * 5, RECORD_CACHE_MAX),
                                .memtables_bytes = min_u64(bytes / 16 * 6, MEMTABLES_MAX)};
    sizes.block_bytes = bytes - sizes.record_bytes - sizes.memtables_bytes;
    return sizes;
}

void cache_budget_describe(const struct cache_budget *budget, char *text, size_t text_size)
{
    char origin[80] = "--cache-size";
    struct cache_sizes sizes = cache_budget_split(budget, UINT64_MAX);
    if (!budget->is_given && budget->limits.memory_bytes == 0)
        snprintf(origin, sizeof origin, "an unknown amount of memory");
    else if (!budget->is_given)
        snprintf(origin, sizeof origin, "%llu MiB of memory",
                 (unsigned long long)(budget->limits.memory_bytes / MIB));
    snprintf(text, text_size,
             "database caches: up to %llu MiB for blocks, %llu MiB for records, %llu MiB for "
             "memtables, and %u open tables; derived from %s and %llu file descriptors",
             (unsigned long long)(sizes.block_bytes / MIB),
             (unsigned long long)(sizes.record_bytes / MIB),
             (unsigned long long)(sizes.memtables_bytes / MIB), budget->open_tables, origin,
             (unsigned long long)budget->limits.descriptors);
}

void cache_budget_override(uint64_t given_bytes)
{
    atomic_store(&override_bytes, given_bytes);
}

struct cache_budget cache_budget_of_process(void)
{
    return cache_budget_derive(machine_limits_read(""), atomic_load(&override_bytes));
}
