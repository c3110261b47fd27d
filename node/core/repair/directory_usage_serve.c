/* directory_usage_serve: serves METHOD_SUM, a part of a directory usage count, from the listing
 * index. It scans 1,000 entries at a time, so that other work can run in between, paced as the
 * request says. The reply has the totals of inline files, and lists the directories and the files
 * with a file record. */
#include "core/repair/directory_usage_serve.h"
#include "core/coord/coord_priv.h"
#include "core/repair/entropy.h"
#include "core/view/view.h"
#include "rules/hidden_bucket_dirs.h"
#include "rules/listing_index_rows.h"

#include <stdlib.h>

enum {
    SERVES_MAX = 1024,
    SCAN_MAX = 1000,
    REPLY_AFTER_MS = 1000,
    ENTRIES_MAX = 1 << 17, /* per reply */
    BYTES_MAX = 1 << 20    /* per reply */
};

struct sum_serve {
    struct rpc_origin origin;
    pool_handle handle;
    struct sum_pacing pacing;
    struct buf from;    /* the index key at which the next scan begins */
    struct blob *frame; /* received message that holds the request */
    struct sum_request ask;
    bool all_partitions; /* true if the request covers every partition */
    struct cursor cursor;
    uint32_t at;
    struct slice prefix; /* key prefix of the directory that is being read */
    size_t entries;
    struct sum_item item;
    struct buf directories, records, items;
    uint32_t item_count;
};

bool sum_can_count(struct core *core, uint32_t partition)
{
    const struct partition *state = view_partition(core, partition);
    return view_owner(core, partition, core->id) && !state->mute &&
           state->held.layout >= view_oldest(core)->number && !entropy_behind(core, partition);
}

void sum_pacing_init(const struct core *core, struct sum_pacing *pacing, uint32_t priority)
{
    *pacing = (struct sum_pacing){.priority = pace_priority_decode(priority),
                                  .reply_us = core->now_us + REPLY_AFTER_MS * UINT64_C(1000)};
}

void sum_pacing_next(struct core *core, struct sum_pacing *pacing, pace_run_fn *scan)
{
    if (pacing->step.state == STEP_RUNNING && !pace_should_yield(core, &pacing->step))
        scan(core, &pacing->step);
    else
        pace_request(core, &pacing->step, PACE_LOOP, pacing->priority, scan);
}

static bool is_requested(const struct sum_request *ask, uint32_t partition)
{
    size_t byte = partition / 8;
    return byte < ask->partitions.size && (ask->partitions.data[byte] >> (partition % 8) & 1);
}

static void serve_free(struct sum_serve *serve)
{
    buf_free(&serve->from);
    buf_free(&serve->directories);
    buf_free(&serve->records);
    buf_free(&serve->items);
    blob_unref(&serve->frame);
}

struct sum_serves *sum_serves_new(void)
{
    struct sum_serves *serves = base_alloc(sizeof *serves);
    pool_init(&serves->sums, sizeof(struct sum_serve), SERVES_MAX);
    stored_serves_init(&serves->stored);
    return serves;
}

void sum_serves_free(struct sum_serves *serves)
{
    struct sum_serve *serve;
    POOL_EACH(serve, &serves->sums)
    serve_free(serve);
    pool_free(&serves->sums);
    stored_serves_free(&serves->stored);
    free(serves);
}

static void serve_end(struct core *core, pool_handle handle, struct sum_reply *reply)
{
    struct sum_serve *serve = pool_get(&core->sum_serves->sums, handle);
    const struct view view = view_of(core, 0);
    struct buf out = {0};
    reply->layout_oldest = view.oldest;
    reply->layout_newest = view.newest;
    reply->items = (struct wire_list){serve->item_count, buf_slice(&serve->items)};
    sum_reply_encode(&out, reply);
    rpc_reply(core, &serve->origin, &out);
    pace_end(core, &serve->pacing.step);
    serve_free(serve);
    pool_delete(&core->sum_serves->sums, handle);
}

/* ---- entries ---- */

static void add_entry(struct core *core, struct sum_serve *serve, const struct listing *listing)
{
    struct op_id file = op_from_public(listing->attributes.file);
    if (listing->kind == TOYSTORE_TOMBSTONE)
        return;
    if (!serve->all_partitions) {
        struct buf key = {0};
        key_join(&key, serve->prefix, listing->name);
        bool counts = is_requested(&serve->ask, view_partition_of(core, buf_slice(&key)));
        buf_free(&key);
        if (!counts)
            return;
    }
    if (file.sequence == 0)
        file = listing->op;
    if (listing->kind == TOYSTORE_DIRECTORY) {
        sum_directory_encode(&serve->directories,
                             &(struct sum_directory){.name = listing->name,
                                                     .flags = listing->attributes.flags,
                                                     .file = file});
        serve->item.directories.count++;
    } else if (listing->kind == TOYSTORE_REFERENCE) {
        if ((listing->attributes.flags & FLAG_VERSIONED) && listing->attributes.rdev != 0) {
            wire_put_OPID(&serve->records, (struct op_id){.sequence = listing->attributes.rdev});
            serve->item.records.count++;
        }
        wire_put_OPID(&serve->records, file);
        serve->item.records.count++;
    } else {
        serve->item.files++;
        serve->item.bytes += stored_blocks(listing->attributes.size);
    }
}

static void finish_item(struct sum_serve *serve)
{
    serve->item.at = serve->at;
    serve->item.directories.items = buf_slice(&serve->directories);
    serve->item.records.items = buf_slice(&serve->records);
    if (serve->item.files + serve->item.directories.count + serve->item.records.count > 0) {
        sum_item_encode(&serve->items, &serve->item);
        serve->item_count++;
    }
    serve->item = (struct sum_item){0};
    serve->directories.size = serve->records.size = 0;
}

static bool is_full(const struct core *core, const struct sum_serve *serve)
{
    return serve->entries >= ENTRIES_MAX || core->now_us >= serve->pacing.reply_us ||
           serve->items.size + serve->directories.size + serve->records.size >= BYTES_MAX;
}

/* ---- scanning the directories in turn ---- */

static void serve_scan(struct core *core, struct sum_serve *serve, uint64_t after,
                       struct slice after_name);

static void serve_next(struct core *core, struct sum_serve *serve, pool_handle handle)
{
    bool more = serve->at < serve->ask.prefixes.count;
    if (!more || is_full(core, serve))
        serve_end(core, handle, &(struct sum_reply){.status = TOYSTORE_OK, .done = serve->at});
    else if (!wire_get_BYTES(&serve->cursor, &serve->prefix))
        serve_end(core, handle, &(struct sum_reply){.status = TOYSTORE_INVALID});
    else
        serve_scan(core, serve, serve->at == 0 ? serve->ask.after : 0,
                   serve->at == 0 ? serve->ask.after_name : slice_of(NULL, 0));
}

static void scan_on_result(struct core *core, const struct core_event *event, struct resume resume)
{
    struct sum_serve *serve = pool_get(&core->sum_serves->sums, resume.handle);
    struct listing listing = {0}, last = {0};
    for (size_t i = 0; event->status == 0 && i < event->pair_count; i++) {
        if (!listing_decode(event->pairs[i].key, event->pairs[i].value, &listing))
            continue;
        add_entry(core, serve, &listing);
        last = listing;
    }
    if (event->bytes != NULL && !listing_row_decode_name(blob_slice(event->bytes), &last))
        last = (struct listing){0};
    serve->entries += event->pair_count + 1;
    if (event->status != 0 || (event->more && last.name.size == 0)) {
        serve_end(core, resume.handle, &(struct sum_reply){.status = TOYSTORE_IO});
    } else if (event->more && !is_full(core, serve)) {
        serve_scan(core, serve, last.cookie, last.name);
    } else if (event->more) {
        finish_item(serve);
        serve_end(core, resume.handle,
                  &(struct sum_reply){.status = TOYSTORE_OK,
                                      .done = serve->at,
                                      .after = last.cookie,
                                      .after_name = last.name});
    } else {
        finish_item(serve);
        serve->at++;
        serve_next(core, serve, resume.handle);
    }
}

static void scan_on_turn(struct core *core, struct pace_step *step)
{
    const struct sum_serve *serve = container_of(step, struct sum_serve, pacing.step);
    struct buf to = {0};
    key_listing(&to, serve->prefix, UINT64_MAX, slice_of(NULL, 0));
    disk_scan_bounded(core, buf_slice(&serve->from), buf_slice(&to), SCAN_MAX,
                      resume_to(scan_on_result, serve->handle, 0));
    buf_free(&to);
}

static void serve_scan(struct core *core, struct sum_serve *serve, uint64_t after,
                       struct slice after_name)
{
    serve->from.size = 0;
    key_listing(&serve->from, serve->prefix, after, after_name);
    if (after_name.size > 0)
        buf_append(&serve->from, "", 1); /* after that name */
    sum_pacing_next(core, &serve->pacing, scan_on_turn);
}

/* ---- entry point ---- */

static void reply_plain(struct core *core, const struct rpc_request *request,
                        enum toystore_status status, struct slice partitions)
{
    const struct view view = view_of(core, 0);
    RPC_REPLY(core, &request->origin, sum_reply,
              {.status = status,
               .layout_oldest = view.oldest,
               .layout_newest = view.newest,
               .partitions = partitions});
}

/* Replies with the bitmap of the partitions that this node can count. The coordinator assigns the
 * partitions by these bitmaps. */
static void reply_partitions(struct core *core, const struct rpc_request *request)
{
    uint32_t count = view_ring_size(core);
    struct blob *bitmap = blob_new((count + 7) / 8);
    memset(bitmap->data, 0, bitmap->size);
    for (uint32_t p = 0; p < count; p++)
        if (sum_can_count(core, p))
            bitmap->data[p / 8] |= (uint8_t)(1u << (p % 8));
    reply_plain(core, request, TOYSTORE_OK, blob_slice(bitmap));
    blob_unref(&bitmap);
}

void sum_handle(struct core *core, const struct rpc_request *request)
{
    struct sum_request ask;
    struct paced_sum_request paced;
    pool_handle handle;
    if (!sum_request_decode(request->params, &ask)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "Sum");
        return;
    }
    enum admit admit = view_admit_layouts(core, ask.layout_oldest, ask.layout_newest, request);
    if (admit == ADMIT_PARKED)
        return;
    if (admit == ADMIT_STALE) {
        reply_plain(core, request, TOYSTORE_STALE, slice_of(NULL, 0));
        return;
    }
    if (ask.prefixes.count == 0) {
        reply_partitions(core, request);
        return;
    }
    bool all_partitions = true;
    for (uint32_t p = 0; p < view_ring_size(core); p++) {
        if (is_requested(&ask, p) && !sum_can_count(core, p)) {
            reply_plain(core, request, TOYSTORE_MUTE, slice_of(NULL, 0));
            return;
        }
        all_partitions = all_partitions && is_requested(&ask, p);
    }
    struct sum_serve *serve = pool_new(&core->sum_serves->sums, &handle);
    if (serve == NULL) {
        rpc_fail(core, &request->origin, TOYSTORE_BUSY,
                 "too many usage counts are in progress; try again");
        return;
    }
    *serve = (struct sum_serve){.origin = request->origin,
                                .handle = handle,
                                .frame = blob_ref(request->frame),
                                .ask = ask,
                                .all_partitions = all_partitions,
                                .cursor = cursor_of(ask.prefixes.items)};
    bool is_paced = paced_sum_request_decode(request->params, &paced);
    sum_pacing_init(core, &serve->pacing, is_paced ? paced.priority : PACE_FOREGROUND);
    serve_next(core, serve, handle);
}
