/* salvage_check: finds the damaged tables by reading all of a hard-linked copy, and drops them
 * from it.
 *
 * Without a dropped table, the older versions in deeper levels would show again. So every key in
 * its range is deleted, and the range is then copied from the damaged database like all of it in a
 * full salvage. Keys outside the ranges were never in a dropped table.
 *
 * RocksDB drops no table of level 0, and does not always say which table is damaged. The result is
 * then -EUCLEAN. */
#include "io/recovery/database_files.h"
#include "io/recovery/salvage_priv.h"

enum { DELETES_PER_BATCH = 4096 };

/* Returns true if the table is a part of the database, and its keys in *ret_range. */
static bool find_table(struct rocks *rocks, uint64_t number, struct key_range *ret_range)
{
    bool is_found = false;
    const rocksdb_livefiles_t *tables = rocksdb_livefiles(rocks->db);
    for (int i = 0; i < rocksdb_livefiles_count(tables) && !is_found; i++) {
        struct slice first, last;
        size_t family = 0;
        is_found = salvage_table_named(rocksdb_livefiles_name(tables, i)) == number;
        if (!is_found)
            continue;
        const char *name = rocksdb_livefiles_column_family_name(tables, i);
        while (strcmp(rocks_family_name(family), name) != 0)
            family++;
        first.data = (const uint8_t *)rocksdb_livefiles_smallestkey(tables, i, &first.size);
        last.data = (const uint8_t *)rocksdb_livefiles_largestkey(tables, i, &last.size);
        *ret_range = range_around(family, first, last);
    }
    rocksdb_livefiles_destroy(tables);
    return is_found;
}

/* Drops the tables below level 0 that lie wholly within the range. */
static int drop_range(struct rocks *rocks, const struct key_range *range)
{
    char *text = NULL;
    rocksdb_delete_file_in_range_cf(rocks->db, rocks->families[range->family],
                                    (const char *)range->first.bytes, range->first.size,
                                    range->last.size > 0 ? (const char *)range->last.bytes : NULL,
                                    range->last.size, &text);
    return text == NULL ? 0 : rocks_error(rocks, range->family, text);
}

static int drop_table(struct salvage_plan *plan, struct rocks *rocks, uint64_t number)
{
    struct key_range range;
    if (plan->range_count == RANGES_MAX || !find_table(rocks, number, &range))
        return -EUCLEAN;
    plan->ranges[plan->range_count++] = range;
    int status = drop_range(rocks, &range);
    return status == 0 && find_table(rocks, number, &range) ? -EUCLEAN : status;
}

/* Reads the current column family from the plan's cursor on. Returns true if it meets corruption;
 * the cursor is then before it, and *ret_table is the corrupt table, or 0. */
static bool find_damage(struct salvage *salvage, struct rocks *rocks, uint64_t *ret_table)
{
    struct salvage_plan *plan = &salvage->plan;
    struct range_walk walk;
    range_walk_begin(&walk, rocks, &(struct key_range){.family = (uint8_t)plan->at},
                     bound_slice(&plan->cursor));
    for (; rocksdb_iter_valid(walk.at); rocksdb_iter_next(walk.at)) {
        struct slice key = range_walk_key(&walk);
        plan->cursor = bound_at_or_below(key);
        plan->done_bytes += key.size + range_walk_value(&walk).size;
        if (!progress_is_due(salvage->request->progress, 1))
            continue;
        checkpoint_save(salvage->checkpoint, plan, sizeof *plan);
        progress_report(salvage->request->progress,
                        "checked %llu MiB of data, and found %u corrupt tables",
                        (unsigned long long)(plan->done_bytes >> 20), plan->range_count);
    }
    bool has_failed = range_walk_failed(&walk, ret_table);
    range_walk_end(&walk);
    return has_failed;
}

/* Drops the tables in which a scan finds corruption, and the one that the original error names,
 * since scans read no filter blocks. Returns -EUCLEAN if no table explains that error. */
static int drop_damaged(struct salvage *salvage, struct rocks *rocks)
{
    struct salvage_plan *plan = &salvage->plan;
    struct key_range range;
    const char *finding = salvage->request->finding;
    uint64_t table = salvage_table_named(finding);
    int status = 0;
    for (size_t i = 0; i < plan->range_count && status == 0; i++) /* found before a restart */
        status = drop_range(rocks, &plan->ranges[i]);
    if (status == 0 && find_table(rocks, table, &range))
        status = drop_table(plan, rocks, table);
    while (status == 0 && plan->at < ROCKS_FAMILIES) {
        if (find_damage(salvage, rocks, &table)) {
            status = drop_table(plan, rocks, table);
        } else {
            plan->at++;
            plan->cursor.size = 0;
        }
    }
    return status == 0 && plan->range_count == 0 && finding[0] != '\0' ? -EUCLEAN : status;
}

static int clear_range(struct salvage *salvage, struct rocks *rocks, const struct key_range *range)
{
    struct range_walk walk;
    int status = 0;
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
    range_walk_begin(&walk, rocks, range, slice_of(NULL, 0));
    while (status == 0 && rocksdb_iter_valid(walk.at)) {
        struct slice key = range_walk_key(&walk);
        rocksdb_writebatch_delete_cf(batch, rocks->families[range->family], (const char *)key.data,
                                     key.size);
        rocksdb_iter_next(walk.at);
        if (rocksdb_writebatch_count(batch) < DELETES_PER_BATCH && rocksdb_iter_valid(walk.at))
            continue;
        status = rocks_commit_once(rocks, batch, 0); /* reopening would free the iterator */
        rocksdb_writebatch_clear(batch);
        if (progress_is_due(salvage->request->progress, DELETES_PER_BATCH))
            progress_report(salvage->request->progress, "clearing the ranges of corrupt tables");
    }
    if (status == 0 && range_walk_failed(&walk, NULL))
        status = -EUCLEAN;
    range_walk_end(&walk);
    rocksdb_writebatch_destroy(batch);
    return status;
}

int salvage_check(struct salvage *salvage)
{
    struct rocks rocks;
    int status = database_remove(salvage->made);
    if (status == 0)
        status = database_copy(salvage->work, salvage->made);
    if (status == 0)
        status =
            rocks_open(&rocks, salvage->made, ROCKS_DAMAGED, salvage->error, salvage->error_size);
    if (status != 0)
        return status;
    status = drop_damaged(salvage, &rocks);
    if (status == 0)
        checkpoint_save(salvage->checkpoint, &salvage->plan, sizeof salvage->plan);
    for (size_t i = 0; i < salvage->plan.range_count && status == 0; i++)
        status = clear_range(salvage, &rocks, &salvage->plan.ranges[i]);
    if (status == 0)
        status = rocks_sync(&rocks);
    rocks_close(&rocks);
    return status;
}
