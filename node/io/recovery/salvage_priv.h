/* salvage_priv: the state that the steps of a database repair (a *salvage*) share. */
#ifndef TOYSTORE_IO_RECOVERY_SALVAGE_PRIV_H
#define TOYSTORE_IO_RECOVERY_SALVAGE_PRIV_H

#include <limits.h>

#include "io/recovery/salvage.h"

enum { BOUND_SIZE_MAX = 255, RANGES_MAX = 256 };

/* One end of a key range. A key that is too long is rounded outwards. */
struct bound {
    uint8_t size, bytes[BOUND_SIZE_MAX];
};

struct key_range {
    uint8_t family;
    /* Inclusive bounds; an empty `last` is the end of the column family. */
    struct bound first, last;
};

/* What a salvage has found and done. It is saved as a checkpoint.
 *
 * | Stage        | Works on                    | `made` after a restart |
 * | STAGE_CHECK  | the family `at`             | is made again          |
 * | STAGE_COPY   | `ranges[at]`                | is kept                |
 * | STAGE_RESCUE | the tokens, for the `holes` | is kept                |
 */
struct salvage_plan {
    uint64_t fingerprint; /* database_fingerprint() of the corrupt database */
    enum { STAGE_CHECK, STAGE_COPY, STAGE_RESCUE } stage;
    enum {
        SCOPE_RANGES, /* the new database starts with the intact tables, and no key in `ranges` */
        SCOPE_ALL,    /* the new database starts empty, and `ranges` are whole column families */
        SCOPE_REBUILT /* like SCOPE_ALL, but copied from a database with a rebuilt MANIFEST */
    } scope;
    uint32_t at;
    struct bound cursor; /* position of the repair's current `stage`: all lower keys are done */
    uint64_t done_bytes; /* bytes of keys and values processed in the repair's current `stage` */
    uint32_t range_count, hole_count;
    struct key_range ranges[RANGES_MAX];
    /* Key ranges that cover all records that the copy has skipped at corrupt blocks. */
    struct key_range holes[RANGES_MAX];
};

struct salvage {
    const struct salvage_request *request;
    char work[PATH_MAX]; /* path of a copy of the corrupt database, with its log repaired */
    char made[PATH_MAX]; /* path of the new, repaired database */
    char checkpoint[PATH_MAX];
    /* Path of a marker file in the new database `made`. It exists if the saved `plan` belongs to
     * that database. */
    char planned[PATH_MAX];
    struct salvage_plan plan;
    char *error;
    size_t error_size;
};

static inline struct slice bound_slice(const struct bound *bound)
{
    return slice_of(bound->bytes, bound->size);
}

/* salvage_range.c */
struct bound bound_at_or_below(struct slice key);
struct key_range range_around(size_t family, struct slice first, struct slice last);
bool range_has(const struct key_range *range, struct slice key);
/* Returns the number of the table file that a RocksDB error message names, or 0. */
uint64_t salvage_table_named(const char *text);
/* An iterator that stays within a range, and leaves the block cache alone. */
struct range_walk {
    rocksdb_readoptions_t *read;
    rocksdb_iterator_t *at;
    uint8_t first[BOUND_SIZE_MAX], end[BOUND_SIZE_MAX + 1];
};
/* Opens an iterator over `range`, at `from` or at the start of the range if that is higher. */
void range_walk_begin(struct range_walk *walk, struct rocks *rocks, const struct key_range *range,
                      struct slice from);
struct slice range_walk_key(const struct range_walk *walk);
struct slice range_walk_value(const struct range_walk *walk);
/* Returns true if the iterator has stopped at unreadable data. Unless `ret_table` is NULL, it gets
 * the number of the table that RocksDB's error names, or 0. */
bool range_walk_failed(const struct range_walk *walk, uint64_t *ret_table);
void range_walk_end(struct range_walk *walk);

/* Builds the database salvage->made from the intact tables of salvage->work. Leaves out the key
 * ranges of corrupt tables, and lists them in the plan. Returns -EUCLEAN if the corruption cannot
 * be confined to ranges. */
int salvage_check(struct salvage *salvage);
/* Copies the readable keys in salvage->plan.ranges out of the corrupt database `from`, and syncs
 * `to`. Returns 0 or a negative errno. */
int salvage_copy(struct salvage *salvage, struct rocks *from, struct rocks *to);

#endif
