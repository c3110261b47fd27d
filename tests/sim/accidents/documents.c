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
    memset(accidents->call.values, 0, sizeof accidents->call.values);
    for (size_t i = 0; i < min_size(result->version_count, SIBLINGS_READ); i++)
        if (result->versions[i].value.size >= sizeof(uint64_t))
            memcpy(&accidents->call.values[i], result->versions[i].value.data, sizeof(uint64_t));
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

/* Replaces the version `old`, which may be 0. */
static void rewrite(struct sim *sim, unsigned document, uint64_t old, bool durable)
{
    char name[NAME_SIZE], text[PART_KEY_SIZE_MAX];
    uint64_t version = ++sim->accidents->versions;
    uint8_t bytes[CHUNK_SIZE] = {0};
    memcpy(bytes, &version, sizeof version);
    must_call(sim, (struct toystore_request){.type = TOYSTORE_STORE,
                                             .key = chunk_key(text, version),
                                             .value = {bytes, sizeof bytes},
                                             .durable = durable});
    must_call(sim, put_record(record_key(name, document), &version, durable));
    sim->accidents->acknowledged[document] = version;
    if (old != 0)
        must_call(sim, (struct toystore_request){.type = TOYSTORE_STORE,
                                                 .change = TOYSTORE_DELETE,
                                                 .key = chunk_key(text, old)});
}

void documents_rewrite(struct sim *sim, bool durable)
{
    trace_say(sim, NULL, "accidents: the documents are rewritten");
    for (unsigned i = 0; i < DOCUMENTS; i++) {
        rewrite(sim, i, sim->accidents->acknowledged[i], durable);
        sim->accidents->rival[i] = 0;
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
    return status == TOYSTORE_OK ? sim->accidents->call.values[0] : UINT64_MAX;
}

static bool has_chunk(struct sim *sim, uint64_t version)
{
    char text[PART_KEY_SIZE_MAX];
    struct toystore_request fetch = {.type = TOYSTORE_FETCH, .key = chunk_key(text, version)};
    return call(sim, pick_node(sim), fetch) == TOYSTORE_OK &&
           sim->accidents->call.values[0] == version;
}

void documents_diverge(struct sim *sim)
{
    struct accidents *accidents = sim->accidents;
    char name[NAME_SIZE];
    trace_say(sim, NULL, "accidents: the documents diverge");
    for (unsigned i = 0; i < DOCUMENTS; i++) {
        uint64_t seen = read_record(sim, pick_node(sim), i);
        if (seen == UINT64_MAX || accidents_chance(sim, 200))
            continue;
        accidents->rival[i] = seen != accidents->acknowledged[i] ? accidents->acknowledged[i] : 0;
        if (accidents_chance(sim, 600) || !has_chunk(sim, seen)) {
            rewrite(sim, i, seen, true);
            continue;
        }
        must_call(sim, put_record(record_key(name, i), &seen, true));
        accidents->acknowledged[i] = seen;
    }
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
    for (unsigned i = 0; i < DOCUMENTS; i++) {
        uint64_t version = read_record(sim, pick_node(sim), i);
        if (version == UINT64_MAX || version == 0)
            return "the record of a document cannot be read";
        if (whole && !has_chunk(sim, version))
            return "the chunk of a document cannot be read";
    }
    return NULL;
}

/* Where a witness has stood in, a rollback can take a chunk's only body. A node reports that for a
 * file, which a document is not, and so its head must do. */
static bool has_chunk_or_lost_body(struct sim *sim, uint64_t version)
{
    return has_chunk(sim, version) ||
           (sim->plan.witnesses != 0 && sim->accidents->call.status == TOYSTORE_IO);
}

static bool is_kept(struct sim *sim, unsigned document, uint64_t version)
{
    if (read_record(sim, pick_node(sim), document) == UINT64_MAX)
        return false;
    for (size_t i = 0; i < SIBLINGS_READ; i++)
        if (sim->accidents->call.values[i] == version)
            return has_chunk_or_lost_body(sim, version);
    return false;
}

static const char *any_lost_silently(struct sim *sim)
{
    const struct accidents *accidents = sim->accidents;
    static char text[100];
    for (unsigned i = 0; i < 2 * DOCUMENTS && !machines_report_loss(sim); i++) {
        uint64_t version = (i % 2 == 0 ? accidents->acknowledged : accidents->rival)[i / 2];
        if (version == 0 || is_kept(sim, i / 2, version))
            continue;
        snprintf(text, sizeof text,
                 "the fsynced version %llu of doc%u is lost, and no loss is reported",
                 (unsigned long long)version, i / 2);
        return text;
    }
    return NULL;
}

void documents_check_kept(struct sim *sim, const char *when)
{
    sim_wait_for(sim, any_lost_silently, 60 * SECOND, when);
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
