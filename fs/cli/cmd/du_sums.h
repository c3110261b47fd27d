/* The sums of `toystore du --physical`, in a fixed amount of memory. A *line* is a subdirectory
 * with all below it. An item that is added several times counts once in each line, and once in the
 * total. Whatever grows with the tree is sorted in a temporary file. */
#ifndef TOYSTORE_CLI_CMD_DU_SUMS_H
#define TOYSTORE_CLI_CMD_DU_SUMS_H

#include "base/hash.h"
#include "base/external_sorter.h"
#include "io/temporary_file.h"

struct du_sizes {
    uint64_t logical, physical;
};

/* The state of the summation. Must not be moved; results are invalid if scratch.error is set. */
struct du_sums {
    struct temporary_file file;
    struct scratch scratch;
    struct sorter items, lines, ranking;
    struct du_sizes total; /* sizes of the whole tree; valid after du_sums_finish() */
};

void du_sums_init(struct du_sums *sums);
void du_sums_free(struct du_sums *sums);
/* Adds an output line for the subdirectory `name`, even if it is empty. */
void du_sums_add_line(struct du_sums *sums, struct slice name);
/* Adds `sizes` to the total and to subdirectory `name`, if any, once per inode or chunk `id`. */
void du_sums_add(struct du_sums *sums, struct slice name, struct slice id, struct du_sizes sizes);
void du_sums_finish(struct du_sums *sums);
/* Gets the next subdirectory and its sizes, by descending physical size; returns false at the end.
 * The name is valid until the next call. */
bool du_sums_next(struct du_sums *sums, struct slice *ret_name, struct du_sizes *ret_sizes);

#endif
