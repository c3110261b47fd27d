/* replica_read_load: see replica_read_load.h. The latency estimate rises at once and falls slowly.
 * While a burst of reads drains from a disk's queue, it therefore keeps up with the age of the
 * queued reads. */
#include "core/coord/get/replica_read_load.h"

#include "core/coord/coord_priv.h"
#include "core/members/members.h"

enum { LATENCY_DECAY = 8, LATENCY_EXPIRY_US = 10000000 };

struct read_load {
    unsigned pending;
    uint64_t latency_us;
    /* Time of the node's last reply with data, or when it last ceased to be idle. */
    uint64_t progress_us;
};

static struct read_load *load_of(const struct core *core, node_id id)
{
    return map_get(&core->coord->read_loads, slice_of(&id, sizeof id));
}

static bool has_expired(const struct core *core, const struct read_load *load)
{
    return load->pending == 0 && core->now_us - load->progress_us > LATENCY_EXPIRY_US;
}

void read_load_begin(struct core *core, node_id id)
{
    struct read_load *load = load_of(core, id);
    if (load == NULL) {
        load = base_alloc(sizeof *load);
        map_put(&core->coord->read_loads, slice_of(&id, sizeof id), load);
    }
    if (has_expired(core, load))
        load->latency_us = 0;
    if (load->pending++ == 0)
        load->progress_us = core->now_us;
}

void read_load_end(struct core *core, node_id id, uint64_t latency_us)
{
    struct read_load *load = load_of(core, id);
    assert(load != NULL && load->pending > 0);
    load->pending--;
    if (latency_us == 0)
        return;
    load->progress_us = core->now_us;
    load->latency_us = max_u64(latency_us, load->latency_us - load->latency_us / LATENCY_DECAY);
}

unsigned read_load_pending(const struct core *core, node_id id)
{
    const struct read_load *load = load_of(core, id);
    return load != NULL ? load->pending : 0;
}

uint64_t read_load_latency_us(const struct core *core, node_id id)
{
    const struct read_load *load = load_of(core, id);
    uint64_t network_us = max_u64(members_distance_us(core, id), 1000ULL * rpc_p95_ms(core, id));
    if (load == NULL || has_expired(core, load))
        return network_us;
    uint64_t stalled_us = load->pending > 0 ? core->now_us - load->progress_us : 0;
    return max_u64(network_us, max_u64(load->latency_us, stalled_us));
}

void read_load_free(struct map *loads)
{
    map_free_with_values(loads);
}
