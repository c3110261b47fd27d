/* fileid_merge_join: looks up many FILEIDs at once with a sort-merge join, instead of probing a
 * table. Pure. */
#ifndef TOYSTORE_FS_TREE_FILEID_MERGE_JOIN_H
#define TOYSTORE_FS_TREE_FILEID_MERGE_JOIN_H

#include "base/external_sorter.h"

#include <toystore/toystore.h>

/* An op id as the key of a map or a sorter. */
struct op_key {
    uint8_t bytes[sizeof((struct toystore_op){0}).session + sizeof(uint64_t)];
};
struct slice op_key_of(struct op_key *room, const struct toystore_op *op);

struct file_join {
    struct sorter offered, wanted, matches;
};

struct file_match {
    uint32_t entry, value;
};

void file_join_init(struct file_join *join, struct scratch *scratch);
/* Adds a FILEID and its value to the lookup table. If a FILEID is added twice, the first value
 * wins. */
void file_join_offer(struct file_join *join, const struct toystore_op *file, uint32_t value);
/* Queues a lookup of `file`, whose value file_join_next() returns together with `entry`. */
void file_join_want(struct file_join *join, const struct toystore_op *file, uint32_t entry);
/* Performs the queued lookups. Call it after the last file_join_offer() and file_join_want(). */
void file_join_seal(struct file_join *join);
/* Gets the next file_join_want() entry whose FILEID matches a file_join_offer(), with its value, in
 * ascending entry order. After the last one, frees the join and returns false. */
bool file_join_next(struct file_join *join, struct file_match *ret);

#endif
