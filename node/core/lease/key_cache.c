/* key_cache: the cache of records that this node has read under leases
 * (protocol/leases.md#key-leases).
 *
 * Every event that may end a lease increments a counter in the key's hash slot. A get whose slot
 * has changed since it was sent caches nothing. A recall that overtakes the reply is therefore not
 * lost, and pending gets need no per-key state. */
#include "core/lease/key_cache.h"
#include "core/lease/key_lease_grant.h"
#include "core/lease/dir_cache.h"
#include "core/lease/external_cache_leases.h"

#include "base/hash.h"
#include "base/map.h"
#include "core/members/members.h"
#include "core/members/protocol_version.h"
#include "core/state/state.h"
#include "core/view/view.h"
#include "rules/key.h"
#include "rules/listing.h"
#include "wire/record.h"
#include "wire/reports.h"

#include <limits.h>
#include <stdlib.h>

enum {
    SLOTS = 4096,
    BYTES_MAX = 32 << 20,
    /* How long a cached record is valid, counted from the request by this node's clock. That clock
     * may be 5% slow, and the replica's 5% fast. */
    CACHE_TERM_MS = LEASE_TERM_MS * 9 / 10,
    RENEW_AFTER_MS = CACHE_TERM_MS * 2 / 3, /* age at which the lease of a busy key is renewed */
    RENEW_HITS_MIN = 4,                     /* cache hits that a lease needs to be renewed */
    EXPIRE_INTERVAL_MS = 1000,
    RETURN_MS = 100 /* timeout of ReturnLeases; a replica that misses it waits for the expiry */
};

struct cached {
    struct list link; /* in memory->by_age */
    struct key_cache_request ask;
    struct slice key; /* the record's key; owned by this struct */
    struct slice record;
    struct blob *frame;
    unsigned hits;
};

struct slot {
    uint32_t changes;
    uint32_t puts; /* pending puts from this node */
};

struct key_cache {
    struct map cached; /* key -> struct cached */
    struct list by_age;
    size_t bytes;
    struct list puts;    /* pending puts, as struct key_cache_put */
    uint64_t unsure;     /* no op after this sequence has an unknown outcome */
    struct list watches; /* waiters for changes, as struct key_cache_watch */
    uint64_t hits, recalls;
    bool reports;      /* true if ended leases are queued; see lease_report_enable() */
    struct fifo ended; /* hashes of keys whose lease has ended, for lease_report_take() */
    struct slot slots[SLOTS];
    struct timer expire;
    struct timer returning; /* sends the ReturnLeases requests of key_cache_return_leases() */
    size_t returns_pending; /* unanswered ReturnLeases requests, plus 1 while `returning` is set */
};

struct key_cache *key_cache_new(void)
{
    struct key_cache *memory = base_alloc(sizeof *memory);
    list_init(&memory->by_age);
    list_init(&memory->puts);
    list_init(&memory->watches);
    return memory;
}

static size_t size_of(const struct cached *cached)
{
    return sizeof *cached + cached->key.size + cached->frame->size;
}

static void evict(struct key_cache *memory, struct cached *cached)
{
    if (cached == NULL)
        return;
    memory->bytes -= size_of(cached);
    list_remove(&cached->link);
    map_remove(&memory->cached, cached->key);
    blob_unref(&cached->frame);
    free(cached);
}

void key_cache_free(struct key_cache *memory)
{
    LIST_EACH(link, &memory->by_age)
    evict(memory, container_of(link, struct cached, link));
    map_free(&memory->cached);
    fifo_free(&memory->ended);
    free(memory);
}

/* Evicts expired records, and the oldest ones while the cache exceeds BYTES_MAX. */
static void evict_old(const struct core *core, struct key_cache *memory)
{
    LIST_ITEMS (struct cached, cached, &memory->by_age, link) {
        if (key_cache_lease_valid(core, &cached->ask) && memory->bytes <= BYTES_MAX)
            return;
        evict(memory, cached);
    }
}

static void expire(struct core *core, struct timer *timer)
{
    evict_old(core, core->memory);
    if (core->memory->bytes > 0)
        timer_set_after_ms(core, timer, EXPIRE_INTERVAL_MS, expire);
}

static struct slot *slot_of(const struct core *core, struct slice key)
{
    return &core->memory->slots[hash64(key) % SLOTS];
}

/* ---- gets ---- */

/* Whether any two read quorums overlap. Otherwise the replicas of a later layout might know none of
 * the lease holders. */
static bool read_quorums_overlap(const struct core *core)
{
    struct electorate electorate; /* the same for all partitions */
    electorate_init(&electorate, view_oldest(core), view_newest(core), 0, 0, 0);
    return electorate_reads_meet(&electorate);
}

bool key_cache_may_watch(const struct core *core)
{
    return protocol_allows(core, PROTOCOL_WATCHES) && !core->config.asks_always &&
           read_quorums_overlap(core);
}

/* Whether a get of the key may request leases now. All members must support leases. Immutable keys
 * need none, and a silent holder must not delay the announcement of open files. */
bool key_cache_may_lease(const struct core *core, struct slice key)
{
    return protocol_allows(core, PROTOCOL_LEASES) && !core->config.asks_always &&
           !key_is_immutable(key) && !key_is_durable(key) && read_quorums_overlap(core) &&
           !key_has_prefix(key, KEY_RECLAIM) &&
           !(key_has_prefix(key, KEY_LOCKS) && protocol_allows(core, PROTOCOL_WATCHES));
}

void key_cache_request(struct core *core, struct slice key, struct key_cache_request *ret_ask)
{
    *ret_ask = (struct key_cache_request){core->now_us, slot_of(core, key)->changes, false};
}

bool key_cache_unchanged(const struct core *core, struct slice key,
                         const struct key_cache_request *ask)
{
    return slot_of(core, key)->changes == ask->changes;
}

/* Whether the lease requested by `ask` is within its term and this node may use its cache. It may
 * not once it has announced that it leaves, because it gets no more recalls (key_lease_grant.c). */
bool key_cache_lease_valid(const struct core *core, const struct key_cache_request *ask)
{
    return ask->asked_us + CACHE_TERM_MS * 1000 > core->now_us && !core->config.asks_always &&
           !core->clean_marked;
}

void key_cache_insert(struct core *core, struct slice key, const struct key_cache_request *ask,
                      struct slice record, struct blob *frame)
{
    struct key_cache *memory = core->memory;
    struct key_cache_request from = *ask;
    if (!key_cache_unchanged(core, key, ask) || slot_of(core, key)->puts > 0 ||
        !key_cache_lease_valid(core, &from))
        return;
    evict(memory, map_get(&memory->cached, key));
    struct cached *cached = base_alloc(sizeof *cached + key.size);
    uint8_t *bytes = (uint8_t *)(cached + 1);
    if (key.size > 0)
        memcpy(bytes, key.data, key.size);
    *cached = (struct cached){.key = slice_of(bytes, key.size), .record = record};
    cached->ask = from;
    cached->frame = blob_ref(frame);
    map_put(&memory->cached, key, cached);
    list_push_back(&memory->by_age, &cached->link);
    if (memory->bytes == 0)
        timer_set_after_ms(core, &memory->expire, EXPIRE_INTERVAL_MS, expire);
    memory->bytes += size_of(cached);
    evict_old(core, memory);
}

static const struct cached *find_valid(const struct core *core, struct slice key)
{
    const struct cached *cached = map_get(&core->memory->cached, key);
    return cached != NULL && !cached->ask.watches && key_cache_lease_valid(core, &cached->ask)
               ? cached
               : NULL;
}

bool key_cache_contains(const struct core *core, struct slice key)
{
    struct slice record;
    return key_cache_get(core, key, &record);
}

bool key_cache_get(const struct core *core, struct slice key, struct slice *ret_record)
{
    const struct cached *cached = find_valid(core, key);
    const struct blob *own = cached == NULL ? dir_cache_record(core, key) : NULL;
    if (cached == NULL && own == NULL)
        return false;
    *ret_record = cached != NULL ? cached->record : blob_slice(own);
    return true;
}

bool key_cache_renewal_due(const struct core *core, const struct key_cache_request *ask)
{
    return core->now_us - ask->asked_us >= RENEW_AFTER_MS * 1000;
}

bool key_cache_count_hit(struct core *core, struct slice key)
{
    struct cached *cached = map_get(&core->memory->cached, key);
    core->memory->hits++;
    if (cached == NULL || cached->hits == UINT_MAX)
        return false;
    bool renews = ++cached->hits >= RENEW_HITS_MIN && key_cache_renewal_due(core, &cached->ask);
    if (renews)
        cached->hits = UINT_MAX;
    return renews;
}

/* ---- external_cache_leases.h ---- */

bool lease_report_find(const struct core *core, struct slice key, struct entry_lease *ret)
{
    const struct cached *cached = find_valid(core, key);
    const struct key_cache_request *ask = cached ? &cached->ask : dir_cache_lease(core, key);
    struct dir_lease_key listed;
    struct listing entry = {.kind = TOYSTORE_TOMBSTONE};
    struct arena arena = {0};
    struct record record;
    if (ask == NULL)
        return false;
    if (cached == NULL)
        dir_cache_get(core, key, &entry);
    else if (cached->record.size > 0 && record_decode(&arena, cached->record, &record) == 0 &&
             record.has_register)
        entry = (struct listing){.kind = record.reg.version.kind,
                                 .op = record.reg.version.op,
                                 .attributes = record.reg.version.attributes};
    arena_free(&arena);
    *ret = (struct entry_lease){.version = op_to_public(entry.op),
                                .until_us = ask->asked_us + CACHE_TERM_MS * 1000,
                                .key_hash = hash64(key),
                                .leased_hash =
                                    hash64(cached ? key : dir_lease_key(&listed, key_parent(key)))};
    return entry.kind != TOYSTORE_TOMBSTONE && !(entry.attributes.flags & TOYSTORE_FLAG_MOVING);
}

void lease_report_enable(struct core *core)
{
    core->memory->reports = true;
}

static void lease_report_add(struct core *core, struct slice key)
{
    if (core->memory->reports)
        *(uint64_t *)fifo_push(&core->memory->ended, sizeof(uint64_t)) = hash64(key);
}

bool lease_report_take(struct core *core, uint64_t *ret)
{
    return fifo_pop(&core->memory->ended, ret, sizeof *ret);
}

/* ---- invalidation ---- */

static void invalidate(struct core *core, struct slice key)
{
    struct slot *slot = slot_of(core, key);
    slot->changes++;
    evict(core->memory, map_get(&core->memory->cached, key));
    LIST_ITEMS (struct key_cache_watch, watch, &core->memory->watches, link)
        if (watch->slot == slot)
            timer_set(core, watch->timer, core->now_us, watch->fire);
}

uint64_t key_cache_valid_until(const struct core *core, struct slice key)
{
    const struct cached *cached = map_get(&core->memory->cached, key);
    return cached && key_cache_lease_valid(core, &cached->ask)
               ? cached->ask.asked_us + CACHE_TERM_MS * 1000
               : 0;
}

void key_cache_watch(struct core *core, struct slice key, struct key_cache_watch *watch)
{
    watch->slot = slot_of(core, key);
    list_push_back(&core->memory->watches, &watch->link);
}

void key_cache_unwatch(struct key_cache_watch *watch)
{
    if (list_linked(&watch->link))
        list_remove(&watch->link);
}

void key_cache_put_begin(struct core *core, struct key_cache_put *put, struct slice key,
                         uint64_t after)
{
    put->key = key;
    put->after = after;
    list_push_back(&core->memory->puts, &put->link);
    const struct cached *cached = find_valid(core, key);
    struct blob *own = dir_cache_record(core, key);
    put->held = cached != NULL && slot_of(core, key)->puts == 0;
    if (put->held) {
        put->ask = cached->ask;
        put->stood = cached->record;
        put->frame = blob_ref(cached->frame);
    } else if (own != NULL) {
        put->stood = blob_slice(own);
        put->frame = blob_ref(own);
    }
    invalidate(core, key);
    if (!put->touches)
        lease_report_add(core, key);
    slot_of(core, key)->puts++;
    put->ask.changes = slot_of(core, key)->changes;
    put->listing = dir_cache_put_begin(core, key);
}

const struct key_cache_put *key_cache_pending_touch(const struct core *core, struct slice key)
{
    const struct key_cache_put *found = NULL;
    if (slot_of(core, key)->puts != 1)
        return NULL;
    LIST_ITEMS (const struct key_cache_put, put, &core->memory->puts, link)
        if (slice_equal(put->key, key))
            found = put;
    if (found == NULL || !found->touches)
        return NULL;
    struct listing listing;
    bool certain = found->held ? key_cache_unchanged(core, key, &found->ask) &&
                                     key_cache_lease_valid(core, &found->ask)
                               : dir_cache_has_lease(core, key) &&
                                     dir_cache_put_previous(core, found->listing, key, &listing);
    return certain ? found : NULL;
}

bool key_cache_put_previous(const struct core *core, const struct key_cache_put *put,
                            struct arena *arena, struct record *ret)
{
    struct listing listing;
    if (put->held)
        return put->stood.size > 0 && record_decode(arena, put->stood, ret) == 0;
    if (!dir_cache_put_previous(core, put->listing, put->key, &listing))
        return false;
    if (put->stood.size > 0)
        return record_decode(arena, put->stood, ret) == 0;
    *ret = (struct record){.has_register = true,
                           .reg.version = {.kind = listing.kind,
                                           .op = listing.op,
                                           .attributes = listing.attributes,
                                           .extra = arena_copy(arena, listing.extra)}};
    return true;
}

/* Ends a pending put and invalidates the key, then caches `record` if the earlier lease is still
 * valid. Another replica may still be applying the put, so gets sent before now must not be
 * cached. */
void key_cache_put_end(struct core *core, struct key_cache_put *put, bool sure, struct blob *record)
{
    list_remove(&put->link);
    if (!sure)
        core->memory->unsure = core->sequence;
    /* The lease stays valid if no other session has changed the key. */
    bool keeps = put->held && record != NULL && key_cache_unchanged(core, put->key, &put->ask);
    invalidate(core, put->key);
    slot_of(core, put->key)->puts--;
    put->ask.changes = slot_of(core, put->key)->changes;
    if (keeps)
        key_cache_insert(core, put->key, &put->ask, blob_slice(record), record);
    blob_unref(&put->frame);
}

struct list *key_cache_puts(const struct core *core)
{
    return &core->memory->puts;
}

uint64_t key_cache_resolved_after(const struct core *core)
{
    uint64_t after = core->sequence;
    LIST_EACH(link, &core->memory->puts)
    after = min_u64(after, container_of(link, struct key_cache_put, link)->after);
    return max_u64(after, core->memory->unsure);
}

bool key_cache_unsure_after(const struct core *core, uint64_t sequence)
{
    return core->memory->unsure > sequence;
}

void key_cache_handle_recall(struct core *core, const struct rpc_request *request)
{
    struct recall_request recall;
    if (!recall_request_decode(request->params, &recall)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed recall");
        return;
    }
    core->memory->recalls++;
    invalidate(core, recall.key);
    lease_report_add(core, recall.key);
    if (recall.key.size > 0 && recall.key.data[recall.key.size - 1] == '/')
        dir_cache_invalidate(core, slice_of(recall.key.data, recall.key.size - 1));
    RPC_REPLY(core, &request->origin, recall_reply, {.status = TOYSTORE_OK});
}

/* ---- returning all leases ---- */

static void return_on_reply(struct core *core, uint64_t handle, uint64_t index,
                            const struct rpc_answer *answer)
{
    (void)handle, (void)index, (void)answer;
    core->memory->returns_pending--;
}

static void return_on_timer(struct core *core, struct timer *timer)
{
    (void)timer;
    for (size_t i = 0; i < members_count(core); i++) {
        const struct member *member = members_at(core, i);
        if (!member->storing || !members_alive(core, member->id))
            continue;
        core->memory->returns_pending++;
        rpc_call(core, member->id, METHOD_RETURN_LEASES,
                 RPC_PARAMS(return_leases_request, {.holder = {.session = core->session}}),
                 RETURN_MS, return_on_reply, 0, 0);
    }
    core->memory->returns_pending--;
}

void key_cache_return_leases(struct core *core)
{
    assert(core->config.asks_always && core->memory->returns_pending == 0);
    core->memory->returns_pending = 1;
    timer_set(core, &core->memory->returning, core->now_us, return_on_timer);
}

bool key_cache_is_returning(const struct core *core)
{
    return core->memory->returns_pending > 0;
}

/* ---- metrics ---- */

void key_cache_report(const struct core *core, struct metrics_report *metrics)
{
    const struct key_cache *memory = core->memory;
    metrics->leases_held = known_u64(memory->cached.count);
    metrics->lease_answers = known_u64(memory->hits);
    metrics->lease_recalls = known_u64(memory->recalls);
}
