/* record_scan_serve: a storage node's part of a check. Scan returns one page of its records, and
 * reports for each chunk head whether the body store has the body. A record that cannot be read is
 * reported as corrupt; if not even its key can be read, the request fails. */
#include "core/check/check_priv.h"

#include "core/repair/chunk_damage_status.h"
#include "core/replica/tree.h"
#include "core/rpc/rpc_priv.h"
#include "core/state/chunk_body_store.h"
#include "core/view/view.h"
#include "rules/chunk.h"

enum { SCANS_MAX = 256, PAGE_KEYS_MAX = 1000, PAGE_BYTES_MAX = 512 << 10 };

struct scan_serve {
    pool_handle handle;
    struct rpc_origin origin;
    struct pace_step step;
    struct arena arena;
    struct slice from, to;
    struct scan_item *items;
    size_t count, bytes;
    size_t pending; /* queries of the body store that are still unanswered */
    bool more;
    enum toystore_status status;
};

void scans_init(struct pool *scans)
{
    pool_init(scans, sizeof(struct scan_serve), SCANS_MAX);
}

void scans_free(struct pool *scans)
{
    struct scan_serve *serve;
    POOL_EACH(serve, scans)
    arena_free(&serve->arena);
    pool_free(scans);
}

static void serve_reply(struct core *core, pool_handle handle)
{
    struct scan_serve *serve = pool_get(&core->checker->scans, handle);
    struct buf items = {0}, next = {0};
    for (size_t i = 0; i < serve->count; i++)
        scan_item_encode(&items, &serve->items[i]);
    if (serve->more && serve->count > 0) {
        struct slice last = serve->items[serve->count - 1].key;
        buf_append(&next, last.data, last.size);
        buf_append(&next, "", 1);
    }
    RPC_REPLY(core, &serve->origin, scan_reply,
              {.status = serve->status,
               .next = buf_slice(&next),
               .items = {(uint32_t)serve->count, buf_slice(&items)}});
    buf_free(&items);
    buf_free(&next);
    pace_end(core, &serve->step);
    arena_free(&serve->arena);
    pool_delete(&core->checker->scans, handle);
}

static void serve_on_body(struct core *core, const struct core_event *event, struct resume resume)
{
    struct scan_serve *serve = pool_get(&core->checker->scans, resume.handle);
    if (event->status == -ENXIO)
        serve->items[resume.index].state = SCAN_BODY_ABSENT;
    else if (event->status == -ENOENT || event->status == -ENODATA || event->status == -ENODEV)
        serve->items[resume.index].state = SCAN_BODY_MISSING;
    else if (event->status != 0)
        serve->status = TOYSTORE_BUSY;
    if (--serve->pending == 0)
        serve_reply(core, resume.handle);
}

static void drop_contents(struct version *version)
{
    if (version->kind != TOYSTORE_FILE && version->kind != TOYSTORE_SYMLINK)
        return;
    version->value = version->extra = slice_of(NULL, 0);
    version->checksum = version_checksum(version);
}

static struct slice encode_without_contents(struct arena *arena, struct record *record,
                                            struct buf *scratch)
{
    drop_contents(&record->reg.version);
    for (size_t i = 0; i < record->sloppy_count; i++)
        drop_contents(&record->sloppy[i].version);
    if (record->reg.past_count > 0) {
        struct past *old_versions =
            arena_alloc(arena, record->reg.past_count * sizeof *old_versions);
        for (size_t i = 0; i < record->reg.past_count; i++) {
            old_versions[i] = record->reg.past[i];
            if (old_versions[i].how == PAST_WHOLE)
                drop_contents(&old_versions[i].version);
        }
        record->reg.past = old_versions;
    }
    scratch->size = 0;
    record_encode(scratch, record);
    return arena_copy(arena, buf_slice(scratch));
}

static void add_item(struct core *core, pool_handle handle, const struct scan_pair *pair,
                     struct buf *scratch)
{
    struct scan_serve *serve = pool_get(&core->checker->scans, handle);
    struct scan_item *item = &serve->items[serve->count++];
    struct entry entry;
    struct record record;
    item->key = arena_copy(&serve->arena, pair->key);
    if (entry_decode(pair->value, &entry) != 0 ||
        record_decode(&serve->arena, entry.record, &record) != 0) {
        item->state = SCAN_CORRUPT;
    } else if (!key_is_immutable(pair->key)) {
        if (entry.record.size > 0)
            item->record = encode_without_contents(&serve->arena, &record, scratch);
    } else if (!record.has_register || record.reg.version.kind == TOYSTORE_TOMBSTONE) {
        item->state = record.has_register ? SCAN_TOMBSTONE : SCAN_BODY_MISSING;
    } else {
        item->size = record.chunk.body_size + record.reg.version.value.size;
        item->stripe = record.chunk.stripe;
        item->deleted = record.chunk.deleted_us != 0;
        if (record.chunk.body_size != 0) {
            serve->pending++;
            body_check(core, item->key, 0, resume_to(serve_on_body, handle, serve->count - 1));
        }
    }
    serve->bytes += item->key.size + item->record.size;
}

/* The store has failed at the first value. Its key lets the check go on behind it. */
static void serve_on_key(struct core *core, const struct core_event *event, struct resume resume)
{
    struct scan_serve *serve = pool_get(&core->checker->scans, resume.handle);
    if (event->pair_count == 0) {
        serve->status = TOYSTORE_IO;
    } else {
        serve->items = arena_alloc(&serve->arena, sizeof *serve->items);
        serve->items[serve->count++] = (struct scan_item){
            .key = arena_copy(&serve->arena, event->pairs[0].key), .state = SCAN_CORRUPT};
        serve->more = true;
    }
    serve_reply(core, resume.handle);
}

static void serve_on_scanned(struct core *core, const struct core_event *event,
                             struct resume resume)
{
    struct scan_serve *serve = pool_get(&core->checker->scans, resume.handle);
    if (event->status == -EUCLEAN && event->pair_count == 0) {
        disk_scan_keys(core, TOYSTORE_RECORDS, serve->from, serve->to, 1,
                       resume_to(serve_on_key, resume.handle, 0));
        return;
    }
    struct buf scratch = {0};
    serve->items = arena_alloc(&serve->arena, (event->pair_count + 1) * sizeof *serve->items);
    while (serve->count < event->pair_count && serve->bytes < PAGE_BYTES_MAX)
        add_item(core, resume.handle, &event->pairs[serve->count], &scratch);
    buf_free(&scratch);
    serve->more = event->more || event->status != 0 || serve->count < event->pair_count;
    if (event->status != 0 && event->pair_count == 0)
        serve->status = TOYSTORE_IO;
    if (serve->pending == 0)
        serve_reply(core, resume.handle);
}

static void serve_on_turn(struct core *core, struct pace_step *step)
{
    const struct scan_serve *serve = container_of(step, struct scan_serve, step);
    disk_scan(core, TOYSTORE_RECORDS, serve->from, serve->to, PAGE_KEYS_MAX,
              resume_to(serve_on_scanned, serve->handle, 0));
}

void scan_handle(struct core *core, const struct rpc_request *request)
{
    struct scan_request scan;
    pool_handle handle;
    if (!scan_request_decode(request->params, &scan)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Scan");
        return;
    }
    struct scan_serve *serve = core->started ? pool_new(&core->checker->scans, &handle) : NULL;
    if (serve == NULL) {
        rpc_fail(core, &request->origin, TOYSTORE_BUSY, "the node is busy; try again");
        return;
    }
    serve->origin = request->origin;
    serve->from = arena_copy(&serve->arena, scan.from);
    serve->to = arena_copy(&serve->arena, scan.to);
    serve->handle = handle;
    pace_request(core, &serve->step, PACE_LOOP, PACE_NORMAL, serve_on_turn);
}

void writers_handle(struct core *core, const struct rpc_request *request)
{
    struct writers_damage_reply reply = {.status = TOYSTORE_OK, .sessions.count = 1};
    struct buf sessions = {0}, out = {0};
    session_item_encode(&sessions, &(struct session_item){core->session});
    MAP_VALUES (const struct inbound, inbound, &core->rpc->inbounds) {
        session_item_encode(&sessions, &(struct session_item){inbound->session});
        reply.sessions.count++;
    }
    if (core->config.storing)
        reply.damage = tree_marked_count(core) + body_status_counts(core).missing;
    for (uint32_t p = 0; core->config.storing && p < view_partition_count(core); p++) {
        reply.keys += tree_key_count(core, p);
        reply.damage += view_mute(core, p);
    }
    reply.sessions.items = buf_slice(&sessions);
    writers_damage_reply_encode(&out, &reply);
    rpc_reply(core, &request->origin, &out);
    buf_free(&sessions);
}
