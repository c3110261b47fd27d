/* durability_request: serves Durable, which asks for each of many keys whether this node has it as
 * durably as after an fsync (protocol/snapshot-durability.md#the-barrier). The bodies are fsynced
 * one by one, and the records by one commit at the end. A body that is missing is fetched before
 * others. */
#include "core/replica/replica_priv.h"
#include "core/view/view.h"
#include "rules/chunk.h"
#include "rules/key.h"
#include "rules/version.h"

/* Fetched bodies leave a share of the disk free, so a node may refuse them before it is full. */
enum { SHORT_SHARE = 8 };

static bool is_short_of_space(const struct core_event *room)
{
    bool has_disk = room->bodies == NULL || room->bodies->disk_count == 0;
    for (size_t i = 0; !has_disk && i < room->bodies->disk_count; i++)
        has_disk = room->bodies->disks[i].state == DISK_OK;
    return !has_disk || (room->status == 0 && room->room_free < room->room_size / SHORT_SHARE);
}

static void durable_on_room(struct core *core, const struct core_event *event, struct resume resume)
{
    struct replica_request *request = pool_get(&core->replica->requests, resume.handle);
    uint32_t count = (uint32_t)resume.index;
    struct buf results = {0};
    for (uint32_t i = 0; i < count; i++)
        wire_put_U32(&results, request->results[i]);
    RPC_REPLY(core, &request->origin, durable_reply,
              {.status = request->status,
               .short_of_space = is_short_of_space(event),
               .results = {count, buf_slice(&results)}});
    buf_free(&results);
    replica_request_free(core, request);
}

static void durable_on_synced(struct core *core, const struct core_event *event,
                              struct resume resume)
{
    struct replica_request *request = pool_get(&core->replica->requests, resume.handle);
    request->status = replica_status(event->status);
    disk_room(core, resume_to(durable_on_room, resume.handle, resume.index));
}

static enum durable_result chunk_result(struct core *core, struct replica_work *work, bool fetches)
{
    const struct record *chunk = chunk_decode(&work->arena, work->entry.record);
    if (chunk == NULL)
        return DURABLE_LACKS;
    if (chunk->reg.version.kind == TOYSTORE_TOMBSTONE)
        return DURABLE_TOMBSTONE;
    if (chunk_body_size(work->entry.record) == 0 || work->has_body)
        return DURABLE_HAS;
    if (fetches && !replica_discards_body(core, work->key))
        core->hooks->body_wanted(core, work->key);
    return work->body_unreachable && !work->body_is_given_up ? DURABLE_ON_ABSENT_DISK
                                                             : DURABLE_LACKS_BODY;
}

/* A register with a higher ballot descends from every chosen one before it, and has its history. A
 * recovering replica may yet drop its register. */
static enum durable_result register_result(struct core *core, struct replica_work *work,
                                           const struct ballot *wanted)
{
    struct record record;
    bool has = !view_mute(core, view_partition_of(core, work->key)) &&
               record_decode(&work->arena, work->entry.record, &record) == 0 &&
               (ballot_none(wanted) ||
                (record.has_register && ballot_compare(&record.reg.ballot, wanted) >= 0));
    return has ? DURABLE_HAS : DURABLE_LACKS;
}

static void durable_next_key(struct core *core, struct replica_request *request);
static void durable_on_turn(struct core *core, struct pace_step *step);

static void durable_on_key(struct core *core, struct replica_work *work)
{
    struct replica_request *request = pool_get(&core->replica->requests, work->handle);
    struct batch nothing = {0};
    request->results[work->index] =
        work->status != 0 ? DURABLE_UNKNOWN
        : key_is_immutable(work->key)
            ? chunk_result(core, work, request->durable.fetches)
            : register_result(core, work, &request->durable_items[work->index].ballot);
    if (!pace_should_yield(core, &request->step))
        durable_next_key(core, request);
    if (--request->open == 0) {
        pace_end(core, &request->step);
        disk_commit(core, &nothing, true,
                    resume_to(durable_on_synced, request->handle, request->durable.items.count));
    } else if (request->begun + request->open == request->durable.items.count) {
        pace_request(core, &request->step, PACE_LOOP, request->step.priority, durable_on_turn);
    }
}

static void durable_next_key(struct core *core, struct replica_request *request)
{
    static const struct replica_incoming synced = {.durable = true};
    if (request->begun == request->durable.items.count)
        return;
    uint32_t i = request->begun++;
    struct slice key = request->durable_items[i].key;
    if (key_is_immutable(key))
        replica_run_immutable(core, key, &synced, replica_no_change, durable_on_key,
                              request->handle, i);
    else
        replica_read(core, key, replica_no_change, durable_on_key, request->handle, i);
}

static void durable_on_turn(struct core *core, struct pace_step *step)
{
    for (unsigned i = 0; i < DURABLE_LOADS_MAX; i++)
        durable_next_key(core, container_of(step, struct replica_request, step));
}

static bool durable_decode(struct slice params, struct replica_request *own)
{
    if (!durable_request_decode(params, &own->durable) || own->durable.items.count == 0 ||
        own->durable.items.count > DURABLE_KEYS_MAX)
        return false;
    own->open = own->durable.items.count;
    own->durable_items = base_alloc(own->open * sizeof *own->durable_items);
    own->results = base_alloc(own->open * sizeof *own->results);
    struct cursor cursor = cursor_of(own->durable.items.items);
    char error[160];
    for (uint32_t i = 0; i < own->open; i++)
        if (!durable_item_read(&cursor, &own->durable_items[i]) ||
            key_check(own->durable_items[i].key, error, sizeof error) != TOYSTORE_OK)
            return false;
    return true;
}

void replica_serve_durable(struct core *core, const struct rpc_request *request)
{
    struct replica_request *own = replica_request_new(core, request);
    if (own == NULL)
        return;
    if (!durable_decode(request->params, own)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Durable");
        replica_request_free(core, own);
        return;
    }
    struct paced_durable_request paced;
    bool is_paced = paced_durable_request_decode(request->params, &paced);
    pace_request(core, &own->step, PACE_LOOP,
                 is_paced ? pace_priority_decode(paced.priority) : PACE_FOREGROUND,
                 durable_on_turn);
}
