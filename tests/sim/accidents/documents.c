/* documents: the workload and oracle of the accidents; see accidents.h. */
#include "sim/accidents/accidents.h"

#include "rules/key.h"

#include <stdio.h>

enum { CHUNK_SIZE = 300, NAME_SIZE = 16, TRIES = 60, DISTURBING_PUTS = 8 };

void documents_on_reply(struct sim *sim, uint64_t call, const struct toystore_result *result)
{
    struct accidents *accidents = sim->accidents;
    if (call != (CALL_OF_ACCIDENTS | accidents->call.number))
        return;
    accidents->call.is_answered = true;
    accidents->call.status = result->status;
    accidents->call.value = 0;
    if (result->version_count > 0 && result->versions[0].value.size >= sizeof(uint64_t))
        memcpy(&accidents->call.value, result->versions[0].value.data, sizeof(uint64_t));
}

static struct sim_node *pick_node(struct sim *sim)
{
    uint64_t first = accidents_between(sim, 0, sim->node_count - 1);
    for (unsigned i = 0; i < sim->node_count; i++)
        if (node_answers(&sim->nodes[(first + i) % sim->node_count]))
            return &sim->nodes[(first + i) % sim->node_count];
    return NULL;
}

static void begin(struct sim *sim, struct sim_node *node, struct toystore_request request)
{
    request.strict = 1;
    sim->accidents->call.is_answered = false;
    node_call(sim, node, CALL_OF_ACCIDENTS | ++sim->accidents->call.number, &request);
}

static enum toystore_status call(struct sim *sim, struct sim_node *node,
                                 struct toystore_request request)
{
    if (node == NULL)
        return TOYSTORE_UNAVAILABLE;
    begin(sim, node, request);
    while (!sim->accidents->call.is_answered && node->state == NODE_UP)
        sim_loop_until(sim, sim->now_us + MS);
    return sim->accidents->call.is_answered ? sim->accidents->call.status : TOYSTORE_STOPPING;
}

static void must_call(struct sim *sim, struct toystore_request request)
{
    for (unsigned i = 0; call(sim, pick_node(sim), request) != TOYSTORE_OK; i++) {
        if (i == TRIES)
            sim_fail(sim, "%.*s cannot be written", (int)request.key.size,
                     (const char *)request.key.data);
        sim_loop_until(sim, sim->now_us + SECOND);
    }
}

static struct toystore_bytes record_key(char name[NAME_SIZE], unsigned document)
{
    return (struct toystore_bytes){name, (size_t)snprintf(name, NAME_SIZE, "doc%u", document)};
}

/* The simulated nodes count a file whose session has one byte as open, and keep its chunks. */
static struct toystore_bytes chunk_key(char text[PART_KEY_SIZE_MAX], uint64_t version)
{
    struct op_id file = {.session.bytes = {9}, .sequence = 1};
    struct op_id name = {.session.bytes = {9}, .sequence = version + 1};
    return key_part(text, KEY_CHUNKS, &file, &name);
}

static struct toystore_request put_record(struct toystore_bytes key, const uint64_t *version,
                                          bool durable)
{
    return (struct toystore_request){.type = TOYSTORE_PUT,
                                     .key = key,
                                     .kind = TOYSTORE_FILE,
                                     .value = {version, sizeof *version},
                                     .durable = durable};
}

void documents_rewrite(struct sim *sim, bool durable)
{
    struct accidents *accidents = sim->accidents;
    char name[NAME_SIZE], text[PART_KEY_SIZE_MAX];
    trace_say(sim, NULL, "accidents: the documents are rewritten");
    for (unsigned i = 0; i < DOCUMENTS; i++) {
        uint64_t old = accidents->acknowledged[i], version = ++accidents->versions;
        uint8_t bytes[CHUNK_SIZE] = {0};
        memcpy(bytes, &version, sizeof version);
        must_call(sim, (struct toystore_request){.type = TOYSTORE_STORE,
                                                 .key = chunk_key(text, version),
                                                 .value = {bytes, sizeof bytes},
                                                 .durable = durable});
        must_call(sim, put_record(record_key(name, i), &version, durable));
        accidents->acknowledged[i] = version;
        if (old != 0)
            must_call(sim, (struct toystore_request){.type = TOYSTORE_STORE,
                                                     .change = TOYSTORE_DELETE,
                                                     .key = chunk_key(text, old)});
    }
}

/* Returns the version that the record names; 0 if it is absent, and UINT64_MAX after an error. */
static uint64_t read_record(struct sim *sim, struct sim_node *node, unsigned document)
{
    char name[NAME_SIZE];
    enum toystore_status status =
        call(sim, node,
             (struct toystore_request){
                 .type = TOYSTORE_GET, .key = record_key(name, document), .deadline_ms = 1000});
    if (status == TOYSTORE_NOT_FOUND)
        return 0;
    return status == TOYSTORE_OK ? sim->accidents->call.value : UINT64_MAX;
}

void documents_touch(struct sim *sim)
{
    char name[NAME_SIZE];
    trace_say(sim, NULL, "accidents: the documents are touched");
    for (unsigned i = 0; i < DOCUMENTS; i++) {
        uint64_t version = read_record(sim, pick_node(sim), i);
        if (version != UINT64_MAX && version != 0)
            call(sim, pick_node(sim), put_record(record_key(name, i), &version, true));
    }
}

void documents_disturb(struct sim *sim)
{
    char name[NAME_SIZE];
    for (uint64_t i = 0; i < DISTURBING_PUTS; i++) {
        struct sim_node *node = pick_node(sim);
        uint64_t value = ++sim->accidents->versions;
        if (node != NULL)
            begin(sim, node, put_record(record_key(name, DOCUMENTS + (i & 3)), &value, false));
        accidents_wait(sim, 0, 5 * MS);
    }
}

void documents_check_not_outdated(struct sim *sim)
{
    for (unsigned n = 0; n < sim->node_count; n++)
        for (unsigned i = 0; i < DOCUMENTS && node_answers(&sim->nodes[n]); i++) {
            uint64_t version = read_record(sim, &sim->nodes[n], i);
            if (version < sim->accidents->acknowledged[i])
                sim_fail(sim, "node %u reads version %llu of doc%u, and %llu was acknowledged", n,
                         (unsigned long long)version, i,
                         (unsigned long long)sim->accidents->acknowledged[i]);
        }
}

const char *documents_unreadable(struct sim *sim, bool whole)
{
    char text[PART_KEY_SIZE_MAX];
    for (unsigned i = 0; i < DOCUMENTS; i++) {
        uint64_t version = read_record(sim, pick_node(sim), i);
        if (version == UINT64_MAX || version == 0)
            return "the record of a document cannot be read";
        struct toystore_request fetch = {.type = TOYSTORE_FETCH, .key = chunk_key(text, version)};
        if (whole && (call(sim, pick_node(sim), fetch) != TOYSTORE_OK ||
                      sim->accidents->call.value != version))
            return "the chunk of a document cannot be read";
    }
    return NULL;
}

static const char *any_unreadable(struct sim *sim)
{
    return documents_unreadable(sim, true);
}

void documents_check(struct sim *sim, const char *when)
{
    sim_wait_for(sim, any_unreadable, 60 * SECOND, when);
    documents_check_not_outdated(sim);
}
