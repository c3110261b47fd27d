/* salvage_priv: the state that the steps of a salvage share. */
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
    struct bound first, last; /* both included; an empty `last` is the end of the family */
};

/* What a salvage has found and done. It is saved as a checkpoint.
 *
 * | Stage        | Works on                    | `made` after a restart |
 * | STAGE_CHECK  | the family `at`             | is made again          |
 * | STAGE_COPY   | `ranges[at]`                | is kept                |
 * | STAGE_RESCUE | the tokens, for the `holes` | is kept                |
 */
struct salvage_plan {
    uint64_t fingerprint; /* of the damaged database */
    enum { STAGE_CHECK, STAGE_COPY, STAGE_RESCUE } stage;
    enum {
        SCOPE_RANGES, /* `made` has the intact tables, and no key in `ranges` at first */
        SCOPE_ALL,    /* `made` is empty at first, and `ranges` are the families */
        SCOPE_REBUILT /* the same, from a database with a rebuilt MANIFEST */
    } scope;
    uint32_t at;
    struct bound cursor; /* all keys below it are done */
    uint64_t done_bytes; /* of keys and values, in this stage */
    uint32_t range_count, hole_count;
    struct key_range ranges[RANGES_MAX];
    struct key_range holes[RANGES_MAX]; /* cover all records that a walk has missed */
};

struct salvage {
    const struct salvage_request *request;
    char work[PATH_MAX]; /* a copy of the damaged database, with its log repaired */
    char made[PATH_MAX]; /* the result */
    char checkpoint[PATH_MAX];
    char planned[PATH_MAX]; /* a file in `made`, if that is the database that the plan fills */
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
/* Returns the number of the table that a message of RocksDB names, or 0. */
uint64_t salvage_table_named(const char *text);
/* An iterator that stays within a range, and leaves the block cache alone. */
struct range_walk {
    rocksdb_readoptions_t *read;
    rocksdb_iterator_t *at;
    uint8_t first[BOUND_SIZE_MAX], end[BOUND_SIZE_MAX + 1];
};
/* Seeks to `from`, or to the start of the range if that is higher. */
void range_walk_begin(struct range_walk *walk, struct rocks *rocks, const struct key_range *range,
                      struct slice from);
struct slice range_walk_key(const struct range_walk *walk);
struct slice range_walk_value(const struct range_walk *walk);
/* Returns true if the walk has stopped at something unreadable. Unless `ret_table` is NULL, it gets
 * the number of the table that RocksDB blames, or 0. */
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
