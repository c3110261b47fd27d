/* A sort-merge join on FILEIDs; see fileid_merge_join.h. */
#include "tree/fileid_merge_join.h"

struct slice op_key_of(struct op_key *room, const struct toystore_op *op)
{
    memcpy(room->bytes, op->session, sizeof op->session);
    memcpy(room->bytes + sizeof op->session, &op->sequence, sizeof op->sequence);
    return slice_of(room->bytes, sizeof room->bytes);
}

/* Adds `number` under the key `file`, encoded so that a session's files sort in creation order. */
static void add(struct sorter *sorter, const struct toystore_op *file, uint32_t number)
{
    struct op_key key;
    memcpy(key.bytes, file->session, sizeof file->session);
    sorter_key_of_u64(key.bytes + sizeof file->session, file->sequence);
    SORTER_ADD(sorter, BYTES_OF(key), BYTES_OF(number));
}

void file_join_init(struct file_join *join, struct scratch *scratch)
{
    sorter_init(&join->offered, scratch);
    sorter_init(&join->wanted, scratch);
    sorter_init(&join->matches, scratch);
}

void file_join_offer(struct file_join *join, const struct toystore_op *file, uint32_t value)
{
    add(&join->offered, file, value);
}

void file_join_want(struct file_join *join, const struct toystore_op *file, uint32_t entry)
{
    add(&join->wanted, file, entry);
}

void file_join_seal(struct file_join *join)
{
    struct sorter_record wanted, offered;
    sorter_seal(&join->offered);
    sorter_seal(&join->wanted);
    while (sorter_peek(&join->wanted, &wanted) && sorter_peek(&join->offered, &offered)) {
        int order = slice_compare(offered.key, wanted.key);
        if (order == 0) {
            struct file_match match;
            uint8_t key[sizeof(uint64_t)];
            sorter_value_take(wanted.value, &match.entry, sizeof match.entry);
            sorter_value_take(offered.value, &match.value, sizeof match.value);
            SORTER_ADD(&join->matches, sorter_key_of_u64(key, match.entry), BYTES_OF(match));
        }
        sorter_pop(order < 0 ? &join->offered : &join->wanted);
    }
    sorter_clear(&join->offered);
    sorter_clear(&join->wanted);
    sorter_seal(&join->matches);
}

bool file_join_next(struct file_join *join, struct file_match *ret)
{
    struct sorter_record record;
    if (!sorter_next(&join->matches, &record)) {
        sorter_clear(&join->matches);
        return false;
    }
    sorter_value_take(record.value, ret, sizeof *ret);
    return true;
}
