/* witnessed: a cluster of the data nodes A and B, and the witness W. Nodes that join are data
 * nodes, unless their bit is in `witnesses`. */
#ifndef TOYSTORE_TEST_WITNESSED_H
#define TOYSTORE_TEST_WITNESSED_H

#include "../cluster.h"

#include "../../sim/body_model.h"
#include "rules/key.h"

enum { A, B, W, DETECTED_MS = 12000, CHUNK_BYTES = 64 << 10 };

static uint32_t witnesses;
static node_id ids[CLUSTER_MAX];

static inline void give_role(unsigned node, struct core_config *config)
{
    config->witness = (witnesses >> node & 1) != 0;
}

static inline void start_witnessed(void)
{
    witnesses = 1U << W;
    cluster_configure(give_role);
    cluster_start(3);
    for (unsigned node = 0; node < 3; node++) {
        ids[node] = cluster_id(node);
        cluster_report_bodies(node);
    }
}

static inline void kill_and_wait(unsigned node)
{
    cluster_kill(node);
    cluster_run_ms(DETECTED_MS);
}

/* Returns `size` bytes that do not compress, up to 1 MiB. */
static inline struct toystore_bytes noise(size_t size)
{
    static uint8_t bytes[1 << 20];
    struct prng prng;
    prng_seed(&prng, size);
    prng_bytes(&prng, bytes, size);
    return (struct toystore_bytes){bytes, size};
}

/* The key is valid until the next call. */
static inline const char *part_key(const char *prefix, unsigned number)
{
    static char key[PART_KEY_SIZE_MAX];
    key_part(key, prefix, &(struct op_id){.sequence = 1}, &(struct op_id){.sequence = number});
    return key;
}

static inline const char *chunk_key(unsigned number)
{
    return part_key(KEY_CHUNKS, number);
}

static inline struct toystore_request store_of(const char *key)
{
    return (struct toystore_request){.type = TOYSTORE_STORE,
                                     .key = bytes_text(key),
                                     .value = noise(CHUNK_BYTES),
                                     .deadline_ms = 25000};
}

static inline enum toystore_status store(unsigned node, const char *key)
{
    struct toystore_request request = store_of(key);
    return cluster_call(node, &request)->status;
}

static inline enum toystore_status fetch(unsigned node, const char *key)
{
    struct toystore_request request = {
        .type = TOYSTORE_FETCH, .key = bytes_text(key), .deadline_ms = 25000};
    return cluster_call(node, &request)->status;
}

static inline unsigned ms_since(uint64_t begun_us)
{
    return (unsigned)((cluster_now_us() - begun_us) / 1000);
}

#endif
