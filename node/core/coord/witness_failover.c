/* witness_failover: see witness_failover.h. */
#include "core/coord/witness_failover.h"

#include "core/coord/quorum_call.h"
#include "core/members/members_priv.h"
#include "core/replica/full_disk_deletes.h"

/* From these sizes on, a full disk may refuse an inline file, and a file record that grows. */
enum { REFUSED_FILE_SIZE = 512, REFUSED_RECORD_SIZE = 2048 };
/* For so long, a NO-SPACE reply overrides the free space in gossip, which is older. */
enum { REFUSAL_VALID_MS = 3000 };

uint32_t stand_in_witnesses(const struct electorate *electorate, struct slice key)
{
    return electorate->witnesses != 0 && key_is_file_chunk(key) ? electorate->witnesses : 0;
}

uint64_t stand_in_due_us(uint64_t begun_us, uint64_t deadline_us)
{
    return begun_us + min_u64(STAND_IN_PATIENCE_MS * 1000ULL, (deadline_us - begun_us) / 2);
}

uint32_t stand_in_down(const struct core *core, uint32_t partition,
                       const struct electorate *electorate)
{
    uint32_t down = 0;
    for (unsigned i = 0; i < electorate->member_count; i++) {
        node_id id = electorate->members[i];
        const struct member_entry *entry = members_get(core, id);
        bool is_recovering = rpc_reachable(core, id) && !view_reachable(core, partition, id);
        bool is_stalled = entry != NULL && core->now_us < entry->stalled_until_us;
        if (!members_alive(core, id) || gone_is(core, id) || is_recovering || is_stalled)
            down |= 1U << i;
    }
    return down & ~electorate->witnesses;
}

bool stand_in_means_down(enum toystore_status status)
{
    return status == TOYSTORE_UNAVAILABLE || status == TOYSTORE_MUTE || status == TOYSTORE_IO;
}

static void set_stalled_until(struct core *core, node_id id, uint64_t until_us)
{
    struct member_entry *entry = members_get(core, id);
    if (entry != NULL)
        entry->stalled_until_us = until_us;
}

void stand_in_on_stall(struct core *core, node_id id)
{
    set_stalled_until(core, id, core->now_us + STAND_IN_PATIENCE_MS * 1000ULL);
}

void stand_in_on_answer(struct core *core, node_id id)
{
    set_stalled_until(core, id, 0);
}

void stand_in_on_no_space(struct core *core, node_id id)
{
    struct member_entry *entry = members_get(core, id);
    if (entry != NULL)
        entry->refuses_until_us = core->now_us + REFUSAL_VALID_MS * 1000ULL;
}

static bool adds_data(struct slice key, enum toystore_kind kind, size_t value_size)
{
    if (key_has_prefix(key, KEY_FILES))
        return value_size >= REFUSED_RECORD_SIZE;
    return kind == TOYSTORE_FILE && value_size >= REFUSED_FILE_SIZE;
}

static uint32_t full_witnesses(const struct core *core, const struct electorate *electorate)
{
    return electorate->witnesses != 0 ? electorate->witnesses & full_replicas(core, electorate) : 0;
}

bool stand_in_must_coordinate(const struct core *core, struct slice key,
                              const struct electorate *electorate)
{
    uint32_t full = full_witnesses(core, electorate);
    if (full == 0 || view_is_witness(core, core->id) || key_is_durable(key))
        return false;
    uint32_t reachable = electorate_reachable(core, view_partition_of(core, key), electorate);
    return electorate_has(electorate, reachable, QUORUM_ACCEPT) &&
           !electorate_has(electorate, reachable & ~full, QUORUM_ACCEPT);
}

enum witness_need stand_in_needs_full_witness(const struct core *core, struct slice key,
                                              enum toystore_kind kind, size_t value_size,
                                              const struct electorate *electorate)
{
    uint32_t full = full_witnesses(core, electorate);
    if (full == 0 || !adds_data(key, kind, value_size))
        return WITNESS_NO_OBSTACLE;
    uint32_t partition = view_partition_of(core, key);
    uint32_t reachable = electorate_reachable(core, partition, electorate);
    if (electorate_has(electorate, reachable & ~full, QUORUM_ACCEPT))
        return WITNESS_NO_OBSTACLE;
    uint32_t up = electorate_all(electorate) & ~stand_in_down(core, partition, electorate);
    return electorate_has(electorate, up & ~full, QUORUM_ACCEPT) ? WITNESS_MAY_BE_NEEDED
                                                                 : WITNESS_NEEDED;
}
