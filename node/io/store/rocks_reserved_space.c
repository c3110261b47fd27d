/* rocks_reserved_space: see rocks_reserved_space.h. */
#include "io/store/rocks_reserved_space.h"

bool rocks_space_is_short(const struct rocks *rocks)
{
    return rocks->reserve != NULL && reserve_file_free_beside(rocks->reserve) <
                                         2 * atomic_load(&rocks->reserve->wanted_bytes);
}

static bool is_positive(struct rocks *rocks, size_t family, const char *property)
{
    uint64_t value = 0;
    rocksdb_property_int_cf(rocks->db, rocks->families[family], property, &value);
    return value > 0;
}

static bool is_compacting(struct rocks *rocks)
{
    bool is_busy = is_positive(rocks, 0, "rocksdb.num-running-compactions") ||
                   is_positive(rocks, 0, "rocksdb.num-running-flushes");
    for (size_t family = 0; family < ROCKS_FAMILIES; family++)
        is_busy = is_busy || is_positive(rocks, family, "rocksdb.compaction-pending");
    return is_busy;
}

/* RocksDB allocates the blocks of a new log with its first write, and they last for thousands of
 * deletions. The empty key is never used. */
static void allocate_log(struct rocks *rocks)
{
    char *text = NULL;
    if (!is_positive(rocks, ROCKS_FILES, "rocksdb.num-entries-active-mem-table"))
        rocksdb_delete_cf(rocks->db, rocks->write, rocks->families[ROCKS_FILES], "", 0, &text);
    rocksdb_free(text); /* the next commit fails too, and opens the database again */
}

static void fill(struct rocks *rocks)
{
    if (pthread_rwlock_tryrdlock(&rocks->lock) != 0)
        return; /* the thread that opens the database again has a loan to return */
    bool is_writable = rocks->db != NULL && !atomic_load(&rocks->failed);
    if (is_writable && rocks_space_is_short(rocks))
        allocate_log(rocks);
    bool is_busy = is_writable && is_compacting(rocks);
    rocks_read_end(rocks);
    reserve_file_fill(rocks->reserve, is_busy);
}

void rocks_space_fit(struct rocks *rocks, uint64_t table_bytes)
{
    if (rocks->reserve != NULL &&
        reserve_file_plan(rocks->reserve, table_bytes, rocks->sizes.workspace))
        fill(rocks);
}

void rocks_space_borrow(struct rocks *rocks, enum reserve_loan loan)
{
    if (rocks->reserve != NULL)
        reserve_file_borrow(rocks->reserve, loan);
}

void rocks_space_return(struct rocks *rocks)
{
    if (rocks->reserve == NULL)
        return;
    reserve_file_end_loan(rocks->reserve);
    fill(rocks);
}
