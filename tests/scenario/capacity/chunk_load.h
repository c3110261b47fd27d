/* Stores or reads many small chunks through one node, a fixed number at a time. */
#ifndef TOYSTORE_TEST_CHUNK_LOAD_H
#define TOYSTORE_TEST_CHUNK_LOAD_H

#include "../cluster.h"

#include "rules/key.h"

enum { CHUNK_DEADLINE_MS = 30000 /* as in a mount */ };

struct chunk_load {
    unsigned node;
    enum toystore_request_type type;
    unsigned next, count, open;
    bool done;
};

/* The chunks belong to one file, and to a session that never ends. */
static inline struct toystore_request chunk_request(enum toystore_request_type type,
                                                    unsigned number, char key[PART_KEY_SIZE_MAX])
{
    struct op_id file = {.sequence = 1}, chunk = {.sequence = number + 1};
    return (struct toystore_request){.type = type,
                                     .key = key_part(key, KEY_CHUNKS, &file, &chunk),
                                     .value = bytes_text(type == TOYSTORE_STORE ? "bytes" : ""),
                                     .deadline_ms = CHUNK_DEADLINE_MS};
}

static inline void chunk_load_send(struct chunk_load *load);

static inline void chunk_load_on_result(void *arg, const struct toystore_result *result)
{
    struct chunk_load *load = arg;
    assert_int_equal(result->status, TOYSTORE_OK);
    assert_false(result->sloppy);
    assert_true(load->type == TOYSTORE_STORE || shows(result, "bytes"));
    load->open--;
    chunk_load_send(load);
    load->done = load->open == 0;
}

static inline void chunk_load_send(struct chunk_load *load)
{
    char key[PART_KEY_SIZE_MAX];
    if (load->next == load->count)
        return;
    struct toystore_request request = chunk_request(load->type, load->next++, key);
    load->open++;
    cluster_submit(load->node, &request, chunk_load_on_result, load);
}

/* Every request must succeed. Returns the milliseconds that all of them took. */
static inline uint64_t chunk_load_run(unsigned node, enum toystore_request_type type,
                                      unsigned count, unsigned at_once)
{
    struct chunk_load load = {.node = node, .type = type, .count = count};
    uint64_t begun_us = cluster_now_us();
    for (unsigned i = 0; i < at_once; i++)
        chunk_load_send(&load);
    cluster_run_until(&load.done, 600000);
    return (cluster_now_us() - begun_us) / 1000;
}

#endif
