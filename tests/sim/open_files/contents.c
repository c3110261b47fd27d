/* contents: the bytes of the files, and their oracle. Each write has a number, its *stamp*, from
 * which and from its position each block follows. A stamp belongs to the file that first shows it.
 */
#include "sim/open_files/open_files.h"

#include "base/byte_order.h"

uint32_t contents_new_stamp(struct sim *sim)
{
    uint32_t stamp = ++open_files_of(sim)->stamp_count;
    assert(stamp < OPEN_STAMPS_MAX);
    return stamp;
}

/* The stamp 0 stands for a hole. */
static void block_fill(uint8_t block[OPEN_BLOCK_SIZE], uint32_t stamp, unsigned index)
{
    const uint8_t word[] = {(uint8_t)stamp, (uint8_t)(stamp >> 8), stamp ? (uint8_t)index : 0, 0};
    for (size_t at = 0; at < OPEN_BLOCK_SIZE; at += sizeof word)
        memcpy(block + at, word, sizeof word);
}

struct slice contents_of(uint32_t stamp, struct open_range range)
{
    static uint8_t bytes[OPEN_FILE_SIZE];
    for (size_t i = 0; i < range.count; i++)
        block_fill(bytes + i * OPEN_BLOCK_SIZE, stamp, range.first + (unsigned)i);
    return slice_of(bytes, (size_t)range.count * OPEN_BLOCK_SIZE);
}

/* Only the file of the first name is ever truncated or overwritten as a whole. */
static bool may_be_truncated(const struct holder *holder)
{
    return holder->name == 0 && open_files_of(holder->sim)->in_place_names > 0;
}

static void block_check(struct holder *holder, unsigned index, const uint8_t *block)
{
    struct sim *sim = holder->sim;
    struct open_files *state = open_files_of(sim);
    const char *name = open_files_name(holder->name);
    uint8_t wanted[OPEN_BLOCK_SIZE];
    uint32_t stamp = (uint32_t)load_le(block, 2);
    block_fill(wanted, stamp, index);
    if (stamp > state->stamp_count || memcmp(block, wanted, sizeof wanted) != 0 ||
        (stamp == 0 && !may_be_truncated(holder)))
        sim_fail(sim, "block %u of %s has bytes that nobody has written there", index, name);
    if (state->stamp_files[stamp].sequence == 0)
        state->stamp_files[stamp] = holder->file;
    if (stamp != 0 && !op_id_equal(&state->stamp_files[stamp], &holder->file))
        sim_fail(sim, "block %u of %s has the bytes of another file", index, name);
    if (holder->stamps[index] != 0 && holder->stamps[index] != stamp &&
        (holder->kind == HOLDER_DOWNLOADS || !may_be_truncated(holder)))
        sim_fail(sim, "block %u of %s has the write %u instead of %u", index, name, stamp,
                 holder->stamps[index]);
    if (holder->kind == HOLDER_DOWNLOADS)
        holder->stamps[index] = stamp;
}

void contents_check(struct holder *holder, struct slice bytes)
{
    size_t count = bytes.size / OPEN_BLOCK_SIZE;
    if (bytes.size % OPEN_BLOCK_SIZE != 0 ||
        (count != holder->range.count && !may_be_truncated(holder)))
        sim_fail(holder->sim, "a read of %u blocks of %s returns %zu bytes", holder->range.count,
                 open_files_name(holder->name), bytes.size);
    for (size_t i = 0; i < count; i++)
        block_check(holder, holder->range.first + (unsigned)i, bytes.data + i * OPEN_BLOCK_SIZE);
}
