/* lost_data_id_list: the cluster's list of the chunks, pages and records whose loss an
 * administrator has acknowledged (protocol/losses.md#acknowledged-losses). Pure.
 *
 * The list is a sorted sequence of 8-byte ids, big-endian. A part that it lacks, because it is full
 * or malformed, counts as a loss that is not acknowledged. */
#ifndef TOYSTORE_RULES_LOST_DATA_ID_LIST_H
#define TOYSTORE_RULES_LOST_DATA_ID_LIST_H

#include "base/buf.h"
#include "base/hash.h"
#include "toystore/toystore.h"

#define KEY_LOST_PARTS ".toystore/config/lost-parts"

enum { LOST_PART_SIZE = 8, LOST_PARTS_MAX = TOYSTORE_VALUE_SIZE_MAX / LOST_PART_SIZE };

/* Returns the id of a lost chunk, page or record. For a cloned chunk, pass the original's key. */
uint64_t lost_part_id(struct slice key);
uint64_t lost_part_of_token(const struct hash128 *token);
uint32_t lost_part_partition(uint64_t id, uint32_t ring_size);

static inline size_t lost_parts_count(struct slice list)
{
    return list.size / LOST_PART_SIZE;
}
uint64_t lost_parts_at(struct slice list, size_t index);
/* Appends the id of a lost chunk, page or record. Call lost_parts_sort() after the last one. */
void lost_parts_append(struct buf *list, uint64_t id);
/* Sorts the list, and removes duplicates. */
void lost_parts_sort(struct buf *list);
bool lost_parts_have(struct slice list, uint64_t id);

#endif
