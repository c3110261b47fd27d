/* write: the writers of the snapshot workload. They put and delete keys unconditionally. Some
 * values refer to a chunk, which is handled as a mount does it: the chunk is stored before the put,
 * and deleted by the writer that replaces the value. Some values are of transient files, and share
 * their keys with ordinary ones. In a cluster with a stripe, most chunks are erasure coded, and
 * every other one is a clone of a chunk that is deleted at once. */
#include "sim/snapshots/snapshots.h"

#include <stdio.h>

#include "rules/key.h"
#include "rules/snapshot_retention.h"
#include "wire/messages.h"

enum { TRANSIENT_SHARE = 4, UNCODED_SHARE = 3, CLONE_SHARE = 2 }; /* of the writes */
enum { CLONE_COUNTER = 1 << 30 };

struct toystore_bytes snapshots_key(unsigned key)
{
    static char text[16];
    int size = snprintf(text, sizeof text, SNAPSHOT_DIRECTORY "/%u", key);
    return (struct toystore_bytes){text, (size_t)size};
}

static struct op_id transient_file(uint64_t write)
{
    return (struct op_id){.session.bytes = {2}, .sequence = FILE_TRANSIENT | write};
}

struct toystore_bytes snapshots_chunk_key(const struct sim *sim, uint64_t write)
{
    static char text[PART_KEY_SIZE_MAX];
    struct op_id file = {.session.bytes = {2}, .sequence = 1};
    struct op_id chunk = {.session.bytes = {3},
                          .sequence = sim->snapshots->writes[write - 1].chunk_sequence};
    if (sim->snapshots->writes[write - 1].transient)
        file = transient_file(write);
    return key_part(text, KEY_CHUNKS, &file, &chunk);
}

struct toystore_bytes snapshots_value(const struct sim *sim, uint64_t write)
{
    static uint8_t bytes[SNAPSHOT_VALUE_MAX];
    size_t size = sim->snapshots->writes[write - 1].size;
    memset(bytes, (int)(write & 255), size);
    memcpy(bytes, &write, sizeof write);
    return (struct toystore_bytes){bytes, size};
}

static struct snapshot_write *write_of(struct sim *sim, const struct actor *actor)
{
    return &sim->snapshots->writes[actor->write - 1];
}

static void delete_replaced_chunk(struct sim *sim, struct actor *actor);

static void on_chunk_deleted(struct sim *sim, struct actor *actor,
                             const struct toystore_result *result)
{
    (void)result;
    actor_continue(sim, actor, 1, delete_replaced_chunk);
}

static void delete_replaced_chunk(struct sim *sim, struct actor *actor)
{
    const struct snapshot_write *later = write_of(sim, actor);
    for (uint64_t number = 1; number < actor->write; number++) {
        struct snapshot_write *write = &sim->snapshots->writes[number - 1];
        if (write->key != later->key || !write->has_chunk || write->chunk_deleted ||
            write->acked_tick > later->began_tick)
            continue;
        write->chunk_deleted = true;
        trace_say(sim, actor->node, "snapshots: deletes the chunk of write %llu",
                  (unsigned long long)number);
        struct toystore_request request = {.type = TOYSTORE_STORE,
                                           .change = TOYSTORE_DELETE,
                                           .key = snapshots_chunk_key(sim, number)};
        actor_call(sim, actor, &request, on_chunk_deleted);
        return;
    }
}

static void on_put(struct sim *sim, struct actor *actor, const struct toystore_result *result)
{
    struct snapshot_write *write = write_of(sim, actor);
    trace_say(sim, actor->node, "snapshots: write %llu: %s%s", (unsigned long long)actor->write,
              toystore_status_word(result->status), result->sloppy ? " sloppy" : "");
    write->refused = result->status == TOYSTORE_NOT_APPLIED || result->status == TOYSTORE_NO_SPACE;
    if (result->status != TOYSTORE_OK || result->sloppy ||
        check_was_sibling(sim, &result->op)) /* a sibling outlives later unconditional puts */
        return;
    write->acked_tick = ++sim->snapshots->tick;
    write->acked_clock_us = oracle_latest_clock_us(sim);
    actor_continue(sim, actor, snapshots_between(sim, 1, sim->plan.snapshot_think_us),
                   delete_replaced_chunk);
}

static void put(struct sim *sim, struct actor *actor)
{
    struct snapshot_write *write = write_of(sim, actor);
    write->refused = false;
    write->began_tick = ++sim->snapshots->tick;
    write->began_us = sim->now_us;
    write->before_audits =
        sim->versions != NULL && core_protocol(actor->node->core) < PROTOCOL_AUDITS;
    trace_say(sim, actor->node, "snapshots: write %llu %s key %u, %zu bytes%s",
              (unsigned long long)actor->write, write->deletes ? "deletes" : "puts", write->key,
              write->size, write->has_chunk ? " and a chunk" : "");
    struct toystore_request request = {.type = TOYSTORE_PUT,
                                       .key = snapshots_key(write->key),
                                       .change = TOYSTORE_DELETE,
                                       .durable = sim->plan.total_loss};
    if (!write->deletes) {
        request.change = TOYSTORE_SET;
        request.kind = TOYSTORE_FILE;
        request.value = snapshots_value(sim, actor->write);
        request.attributes.size = write->size;
        request.attributes.mtime_ns = (int64_t)actor->write; /* identifies it in a listing */
        if (write->transient)
            request.attributes.file = op_to_public(transient_file(actor->write));
    }
    actor_call(sim, actor, &request, on_put);
}

static void on_original_deleted(struct sim *sim, struct actor *actor,
                                const struct toystore_result *result)
{
    (void)result;
    actor_continue(sim, actor, 1, put);
}

/* Deletes the write's chunk, and makes the clone its chunk instead. */
static void delete_original(struct sim *sim, struct actor *actor)
{
    struct snapshot_write *write = write_of(sim, actor);
    struct toystore_request request = {.type = TOYSTORE_STORE,
                                       .change = TOYSTORE_DELETE,
                                       .key = snapshots_chunk_key(sim, actor->write)};
    write->chunk_sequence = write->clone_sequence;
    actor_call(sim, actor, &request, on_original_deleted);
}

static void on_cloned(struct sim *sim, struct actor *actor, const struct toystore_result *result)
{
    write_of(sim, actor)->clone_sequence = result->op.sequence;
    actor_continue(sim, actor, 1, result->status == TOYSTORE_OK ? delete_original : put);
}

static void clone_chunk(struct sim *sim, struct actor *actor)
{
    struct op_id name = {.session.bytes = {3}, .sequence = CLONE_COUNTER | actor->write};
    struct toystore_bytes key = snapshots_chunk_key(sim, actor->write);
    struct toystore_request link = {
        .type = TOYSTORE_LINK, .key = key, .op = op_to_public(name), .value = key};
    actor_call(sim, actor, &link, on_cloned); /* the node puts the new name into the key */
}

static void on_chunk_stored(struct sim *sim, struct actor *actor,
                            const struct toystore_result *result)
{
    bool clones = sim->plan.stripe != 0 && actor->write % CLONE_SHARE == 0;
    if (result->status == TOYSTORE_OK && !result->sloppy)
        actor_continue(sim, actor, 1, clones ? clone_chunk : put);
}

/* Old values of over 256 bytes move to copies, from protocol 9 on once their register is full. */
static size_t draw_size(struct sim *sim)
{
    if (snapshots_chance(sim, 3))
        return SNAPSHOT_VALUE_MAX;
    return snapshots_chance(sim, 60) ? snapshots_between(sim, 8, 256)
                                     : snapshots_between(sim, 257, 16000);
}

void snapshots_write(struct sim *sim)
{
    struct snapshots *snapshots = sim->snapshots;
    struct actor *actor =
        snapshots->write_count < SNAPSHOT_WRITES_MAX ? actor_begin(sim, 0, SNAPSHOT_WRITERS) : NULL;
    if (actor == NULL)
        return;
    actor->write = ++snapshots->write_count;
    struct snapshot_write *write = write_of(sim, actor);
    *write = (struct snapshot_write){.refused = true, .acked_tick = NEVER};
    /* The last keys change seldom, so that their versions outlive many snapshots. */
    write->key = (unsigned)snapshots_between(sim, 0, snapshots_between(sim, 0, SNAPSHOT_KEYS - 1));
    write->deletes = snapshots_chance(sim, 20);
    write->has_chunk = !write->deletes && snapshots_chance(sim, 30);
    write->size = write->deletes ? 0 : draw_size(sim);
    write->transient = !write->deletes && actor->write % TRANSIENT_SHARE == 0 &&
                       sim->plan.flavour == FLAVOUR_SNAPSHOTS &&
                       core_protocol(actor->node->core) >= PROTOCOL_SEALS;
    bool coded = sim->plan.stripe != 0 && actor->write % UNCODED_SHARE != 0;
    write->chunk_sequence = actor->write | (coded ? CHUNK_CODED : 0);
    if (!write->has_chunk) {
        put(sim, actor);
        return;
    }
    struct toystore_request store = {.type = TOYSTORE_STORE,
                                     .key = snapshots_chunk_key(sim, actor->write),
                                     .value = snapshots_value(sim, actor->write),
                                     .durable = sim->plan.total_loss};
    actor_call(sim, actor, &store, on_chunk_stored);
}
