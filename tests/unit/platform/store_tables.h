/* For tests that count a store's work: many small tables, and the process's I/O counters. */
#ifndef TOYSTORE_TESTS_STORE_TABLES_H
#define TOYSTORE_TESTS_STORE_TABLES_H

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "io/store/store_rocksdb.h"

/* Returns a counter of /proc/self/io, such as "rchar", for all threads. */
static inline uint64_t io_counter_in(const char *path, const char *name)
{
    char line[100];
    uint64_t value = UINT64_MAX;
    FILE *file = fopen(path, "re");
    if (file == NULL)
        skip(); /* the kernel has no I/O accounting */
    while (fgets(line, sizeof line, file) != NULL)
        if (strncmp(line, name, strlen(name)) == 0)
            value = strtoull(line + strlen(name) + 1, NULL, 10);
    fclose(file);
    assert_int_not_equal(value, UINT64_MAX);
    return value;
}

static inline uint64_t io_counter(const char *name)
{
    return io_counter_in("/proc/self/io", name);
}

/* Moves all of a family below level 0, into tables of about `table_bytes`. */
static inline void cut_into_tables(struct toystore_store *store, size_t family,
                                   const char *table_bytes)
{
    char *text = NULL;
    struct rocks *rocks = &rocksdb_of(store)->rocks;
    rocksdb_set_options_cf(rocks->db, rocks->families[family], 1,
                           (const char *[]){"target_file_size_base"}, &table_bytes, &text);
    assert_null(text);
    rocksdb_compactoptions_t *options = rocksdb_compactoptions_create();
    rocksdb_compactoptions_set_bottommost_level_compaction(options, 2); /* kForce */
    rocksdb_compact_range_cf_opt(rocks->db, rocks->families[family], options, NULL, 0, NULL, 0);
    rocksdb_compactoptions_destroy(options);
}

#endif
