/* The source of an initial copy: answers Copy with the next page of records.
 *
 * Records are stored in the order of their keys, and a partition is a range of their hashes. For a
 * large share of the database, one sequential pass over all records is therefore much cheaper than
 * a lookup for each, and the receiver writes them in order too. For a small share, the records are
 * looked up by their tokens. A position is a byte for that order, and the next key or token. */
#include "core/move/initial_copy.h"
#include "core/move/move_priv.h"
#include "core/replica/tree.h"
#include "rules/key.h"

#include <stdlib.h>

enum {
    SERVES_MAX = 256,
    PAGE_BYTES = 512 << 10,
    PAGE_US = 1000000,          /* then the page is sent, however little it has */
    COPIED_SIZE_MAX = 64 << 10, /* a larger one is left to the catch-up */
    SEQUENTIAL_SHARE = 16,      /* a lookup costs as much as scanning so many records */
    SCAN_BYTES = 128 << 10,     /* of records in one scan, if they are like the previous ones */
    SCAN_ROWS_MIN = 32,
    SCAN_ROWS_MAX = 1024
};

enum order { BY_KEY = 'k', BY_TOKEN = 't' };

struct copy_serve {
    pool_handle handle;
    struct rpc_origin origin;
    struct pace_step step;
    enum pace_priority priority;
    uint64_t began_us;
    struct partition_set partitions;
    struct buf position; /* scan position for the next page; empty: everything has been read */
    size_t scan_rows;
    struct blob *keys[SCAN_ROWS_MIN]; /* keys whose records are being looked up */
    unsigned open;
    struct buf records;
    uint32_t record_count;
};

void copy_serves_init(struct pool *serves)
{
    pool_init(serves, sizeof(struct copy_serve), SERVES_MAX);
}

static void serve_clear(struct copy_serve *serve)
{
    for (size_t i = 0; i < ARRAY_COUNT(serve->keys); i++)
        blob_unref(&serve->keys[i]);
    buf_free(&serve->position);
    buf_free(&serve->records);
}

void copy_serves_free(struct pool *serves)
{
    struct copy_serve *serve;
    POOL_EACH(serve, serves)
    {
        serve_clear(serve);
    }
    pool_free(serves);
}

static void serve_reply(struct core *core, struct copy_serve *serve, enum toystore_status status)
{
    RPC_REPLY(core, &serve->origin, copy_reply,
              {.status = status,
               .partitions = partition_set_bytes(&serve->partitions, view_partition_count(core)),
               .position = buf_slice(&serve->position),
               .records = {serve->record_count, buf_slice(&serve->records)}});
    pace_end(core, &serve->step);
    serve_clear(serve);
    pool_delete(&core->move->copy_serves, serve->handle);
}

/* ---- reading ---- */

static void set_position(struct copy_serve *serve, enum order order, struct slice next)
{
    serve->position.size = 0;
    buf_append(&serve->position, &(uint8_t){(uint8_t)order}, 1);
    buf_append(&serve->position, next.data, next.size);
}

static void set_position_after(struct copy_serve *serve, enum order order, struct slice last)
{
    set_position(serve, order, last);
    buf_append(&serve->position, "", 1);
}

static struct slice next_row(const struct copy_serve *serve)
{
    return slice_of(serve->position.blob->data + 1, serve->position.size - 1);
}

/* Adds a record of a requested partition to the reply. Skips keys that must not be revealed before
 * their fsync, and recovering partitions, whose records may be outdated. */
static void add_record(struct core *core, struct copy_serve *serve, struct slice key,
                       struct slice stored)
{
    uint32_t partition = view_partition_of(core, key);
    struct entry entry;
    if (!partition_set_has(&serve->partitions, partition) || key_is_durable(key) ||
        view_partition(core, partition)->mute || stored.size > COPIED_SIZE_MAX ||
        entry_decode(stored, &entry) != 0 || entry.record.size == 0)
        return;
    transfer_item_encode(&serve->records,
                         &(struct transfer_item){key, entry.record, entry.settled});
    serve->record_count++;
}

static void read_on_turn(struct core *core, struct pace_step *step);

static void read_continue(struct core *core, struct copy_serve *serve)
{
    if (serve->position.size == 0 || serve->records.size >= PAGE_BYTES ||
        core->now_us - serve->began_us >= PAGE_US)
        serve_reply(core, serve, TOYSTORE_OK);
    else
        pace_request(core, &serve->step, PACE_LOOP, serve->priority, read_on_turn);
}

static void records_on_scanned(struct core *core, const struct core_event *event,
                               struct resume resume)
{
    struct copy_serve *serve = pool_get(&core->move->copy_serves, resume.handle);
    size_t count = 0, bytes = 1;
    if (event->status != 0) {
        serve_reply(core, serve, TOYSTORE_IO);
        return;
    }
    for (; count < event->pair_count && serve->records.size < 2 * (size_t)PAGE_BYTES; count++) {
        add_record(core, serve, event->pairs[count].key, event->pairs[count].value);
        bytes += event->pairs[count].value.size;
    }
    if (count > 0 && (event->more || count < event->pair_count))
        set_position_after(serve, BY_KEY, event->pairs[count - 1].key);
    else
        serve->position.size = 0;
    serve->scan_rows = min_size(max_size(SCAN_BYTES * count / bytes, SCAN_ROWS_MIN), SCAN_ROWS_MAX);
    read_continue(core, serve);
}

static void lookup_on_loaded(struct core *core, const struct core_event *event,
                             struct resume resume)
{
    struct copy_serve *serve = pool_get(&core->move->copy_serves, resume.handle);
    if (event->status == 0)
        add_record(core, serve, blob_slice(serve->keys[resume.index]), blob_slice(event->bytes));
    blob_unref(&serve->keys[resume.index]);
    if (--serve->open == 0)
        read_continue(core, serve);
}

/* Sets the position to the first of the requested partitions from `partition` on. */
static void seek_partition(const struct core *core, struct copy_serve *serve, uint32_t partition)
{
    struct hash128 first;
    while (partition < view_partition_count(core) &&
           !partition_set_has(&serve->partitions, partition))
        partition++;
    serve->position.size = 0;
    if (partition < view_partition_count(core) &&
        partition_first_token(partition, view_ring_size(core), &first))
        set_position(serve, BY_TOKEN, slice_of(first.bytes, sizeof first.bytes));
}

static void tokens_on_scanned(struct core *core, const struct core_event *event,
                              struct resume resume)
{
    struct copy_serve *serve = pool_get(&core->move->copy_serves, resume.handle);
    if (event->status != 0) {
        serve_reply(core, serve, TOYSTORE_IO);
        return;
    }
    if (event->more && event->pair_count > 0)
        set_position_after(serve, BY_TOKEN, event->pairs[event->pair_count - 1].key);
    else
        seek_partition(core, serve, (uint32_t)resume.index + 1);
    for (size_t i = 0; i < event->pair_count; i++) {
        struct hash128 digest;
        struct slice key;
        if (!token_decode(event->pairs[i].value, &digest, &key))
            continue;
        serve->keys[i] = blob_copy(key);
        serve->open++;
        disk_load(core, TOYSTORE_RECORDS, key, resume_to(lookup_on_loaded, serve->handle, i));
    }
    if (serve->open == 0)
        read_continue(core, serve);
}

static void scan_tokens(struct core *core, struct copy_serve *serve)
{
    struct hash128 token, end;
    memcpy(token.bytes, next_row(serve).data, sizeof token.bytes);
    uint32_t partition = partition_of(&token, view_ring_size(core));
    bool is_last = !partition_first_token(partition + 1, view_ring_size(core), &end);
    disk_scan(core, TOYSTORE_TOKENS, next_row(serve),
              slice_of(end.bytes, is_last ? 0 : sizeof end.bytes), SCAN_ROWS_MIN,
              resume_to(tokens_on_scanned, serve->handle, partition));
}

static void read_on_turn(struct core *core, struct pace_step *step)
{
    struct copy_serve *serve = container_of(step, struct copy_serve, step);
    if (serve->position.blob->data[0] == BY_TOKEN)
        scan_tokens(core, serve);
    else
        disk_scan(core, TOYSTORE_RECORDS, next_row(serve), slice_of(NULL, 0), serve->scan_rows,
                  resume_to(records_on_scanned, serve->handle, 0));
}

/* ---- the request ---- */

/* Chooses whether to read by key or by hash. Drops the partitions of which the receiver has half as
 * many keys already, because a Merkle tree comparison is cheaper for those. */
static void plan(struct core *core, struct copy_serve *serve, const struct wire_list *key_counts)
{
    struct cursor counts = cursor_of(key_counts->items);
    uint64_t all_keys = 0, wanted_keys = 0;
    for (uint32_t i = 0; i < view_partition_count(core); i++) {
        uint64_t own = tree_key_count(core, i), theirs;
        bool is_wanted = partition_set_has(&serve->partitions, i) &&
                         wire_get_U64(&counts, &theirs) && theirs < (own + 1) / 2;
        partition_set_put(&serve->partitions, i, is_wanted);
        all_keys += own;
        wanted_keys += is_wanted ? own : 0;
    }
    if (wanted_keys > all_keys / SEQUENTIAL_SHARE)
        set_position(serve, BY_KEY, slice_of(NULL, 0));
    else
        seek_partition(core, serve, 0);
}

static bool is_position(struct slice position)
{
    return position.size == 0 || position.data[0] == BY_KEY ||
           (position.data[0] == BY_TOKEN && position.size > sizeof(struct hash128));
}

void initial_copy_handle(struct core *core, const struct rpc_request *request)
{
    struct copy_request copy;
    struct partition_set partitions;
    pool_handle handle;
    if (!copy_request_decode(request->params, &copy) || !is_position(copy.position) ||
        !partition_set_decode(copy.partitions, &partitions)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Copy request");
        return;
    }
    enum admit admit = view_admit_layouts(core, copy.layout_oldest, copy.layout_newest, request);
    if (admit == ADMIT_STALE)
        RPC_REPLY(core, &request->origin, copy_reply, {.status = TOYSTORE_STALE});
    if (admit != ADMIT_OK)
        return;
    struct copy_serve *serve = pool_new(&core->move->copy_serves, &handle);
    if (serve == NULL) {
        rpc_fail(core, &request->origin, TOYSTORE_BUSY, "too many requests are being served");
        return;
    }
    serve->handle = handle;
    serve->origin = request->origin;
    serve->priority = pace_priority_decode(copy.priority);
    serve->began_us = core->now_us;
    serve->partitions = partitions;
    serve->scan_rows = SCAN_ROWS_MIN;
    if (copy.position.size > 0)
        buf_append(&serve->position, copy.position.data, copy.position.size);
    else
        plan(core, serve, &copy.key_counts);
    read_continue(core, serve);
}
