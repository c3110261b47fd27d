/* rows: fills the stores of a scenario, and counts the rows that scans read from them. */
#ifndef TOYSTORE_SCENARIO_ROWS_H
#define TOYSTORE_SCENARIO_ROWS_H

#include "../cluster.h"

#include <stdio.h>

static struct {
    const struct toystore_store_ops *real;
    struct toystore_store_ops counting;
    size_t count;
} rows;

struct counted_scan {
    toystore_entry_fn *entry;
    void *arg;
};

static inline bool rows_on_entry(void *arg, struct toystore_bytes key, struct toystore_bytes value)
{
    const struct counted_scan *scan = arg;
    rows.count++;
    return scan->entry(scan->arg, key, value);
}

static inline int rows_scan(struct toystore_store *store, enum toystore_space space,
                            struct toystore_bytes from, struct toystore_bytes to,
                            toystore_entry_fn *entry, void *arg)
{
    return rows.real->scan(store, space, from, to, rows_on_entry,
                           &(struct counted_scan){entry, arg});
}

/* Adds the node's scans to rows.count from now on, and resets that. */
static inline void rows_watch(unsigned node)
{
    if (rows.real == NULL) {
        rows.real = cluster_store(node)->ops;
        rows.counting = *rows.real;
        rows.counting.scan = rows_scan;
    }
    cluster_store(node)->ops = &rows.counting;
    rows.count = 0;
}

/* The result is valid until the next call. */
static inline const char *numbered(const char *prefix, unsigned number)
{
    static char key[32];
    snprintf(key, sizeof key, "%s%u", prefix, number);
    return key;
}

static inline void put_numbered(unsigned node, const char *prefix, unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        assert_int_equal(cluster_put(node, numbered(prefix, i), "value"), TOYSTORE_OK);
}

#endif
