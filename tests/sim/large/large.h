/* large: the workload of large files, for extent pages, compaction and copy_file_range.
 *
 * Each editor owns one region of every file, and changes it through a random mount while the others
 * change theirs. It scatters small writes, writes long runs, punches holes, and clones ranges
 * between the files. A cell (cell.h) for each block says what a read of that block may return. */
#ifndef TOYSTORE_SIM_LARGE_H
#define TOYSTORE_SIM_LARGE_H

#include "sim/cell.h"
#include "sim/movers.h"

enum {
    LARGE_FILES = 2,
    LARGE_EDITORS = 2,
    LARGE_BLOCK_SIZE = 128,
    REGION_BLOCKS = 720,
    FILE_BLOCKS = LARGE_EDITORS * REGION_BLOCKS,
    LARGE_FILE_SIZE = FILE_BLOCKS * LARGE_BLOCK_SIZE
};

/* Blocks of one file. */
struct block_range {
    unsigned file, first, count;
};

struct editor {
    struct sim *sim;
    struct mover_mount *mount;     /* NULL: it rests */
    uint64_t handles[LARGE_FILES]; /* 0: not open */
    unsigned opened;
    unsigned file;             /* that it changes */
    uint32_t opened_at;        /* the tick before its opens */
    uint32_t unconfirmed_from; /* the tick after its last successful fsync */
    unsigned rounds_left, writes_left;
    struct block_range range; /* of the running call */
    unsigned source;          /* of a clone: the first block, in the other file */
};

struct large {
    struct editor editors[LARGE_EDITORS];
    struct cell cells[LARGE_FILES][FILE_BLOCKS];
    uint32_t tick, values;
};

static inline struct large *large_of(const struct sim *sim)
{
    return sim->movers->state;
}

/* ---- blocks.c: contents, and the oracle ---- */
/* Begins a write of new values. Returns their bytes, which are valid until the next call. */
struct slice blocks_write(struct sim *sim, struct block_range range);
void blocks_punch(struct sim *sim, struct block_range range);
/* Begins a write of the values that a file which was opened at `opened_at` may have in `from`. */
void blocks_clone(struct sim *sim, struct block_range from, struct block_range to,
                  uint32_t opened_at);
/* The writes to the range since the tick `from` were published in their order, or are lost for
 * good. */
void blocks_settle(struct sim *sim, struct block_range range, uint32_t from, bool are_confirmed);
/* Fails the seed unless a file that was opened at `opened_at` may have these bytes. */
void blocks_check(struct sim *sim, unsigned file, struct slice bytes, uint32_t opened_at);

/* ---- editor.c ---- */
const char *large_file_name(unsigned file);
void editor_rest(struct editor *editor);

#endif
