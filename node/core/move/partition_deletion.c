/* partition_deletion: deletes a partition that has been compared with all its replicas, page by
 * page (protocol/rebalancing.md#finishing-and-cleaning-up, protocol/chunks.md#heads-and-bodies).
 * The comparison covered only heads. A body is therefore dropped only after every replica has
 * confirmed, in the current view, that it has fsynced its own or a tombstone. If a key has changed
 * or is not confirmed, the attempt ends and a later one starts again. A corrupt copy cannot be
 * handed over. It is dropped with a warning, and is a loss if no replica has the key.
 *
 * While dead replicas are waited for, the same walk only checks that the others have the bodies. */
#include "base/name_quoting.h"
#include "core/members/protocol_version.h"
#include "core/move/move_give.h"
#include "core/replica/replica.h"
#include "core/replica/tree.h"
#include "rules/key.h"

#include <stdlib.h>

/* Pages start small, so that an attempt is cheap while the replicas are still fetching bodies. */
enum { FIRST_PAGE = 8, PAGE_GROWTH = 4 };

static void page_scan(struct core *core, struct give *give);

static void page_clear(struct give *give)
{
    while (give->page_count > 0)
        blob_unref(&give->page[--give->page_count].key);
}

void give_clear(struct give *give)
{
    page_clear(give);
    blob_unref(&give->after);
    map_free_with_values(&give->corrupt);
}

static struct give *give_of(struct core *core, uint64_t handle)
{
    return pool_get(&core->move->gives->attempts, handle);
}

/* Members may have left at the same time. A body stays until a data node has it, because a witness
 * confirms with the head. Shards stay until a whole stripe exists elsewhere. */
static bool has_enough_replicas(const struct core *core, const struct give *give)
{
    const struct layout *newest = view_newest(core);
    size_t data_nodes = 0;
    for (size_t i = 0; i < give->owner_count; i++)
        data_nodes += !view_is_witness(core, give->owners[i]);
    if (!layout_is_coded(newest, give->partition))
        return data_nodes > 0;
    return data_nodes >=
           (give->keeps ? layout_shard_quorum(newest) : newest->stripe + newest->n - 1);
}

static bool is_confirmed(struct core *core, const struct give *give, const struct give_item *item)
{
    return item->confirmations == give->owner_count && has_enough_replicas(core, give) &&
           era_compare(give->era, view_era(view_of(core, give->partition))) == 0;
}

static void report_corrupt(struct core *core, const struct give *give, struct slice key)
{
    const size_t *lacking = map_get(&give->corrupt, key);
    bool is_lost = lacking != NULL && *lacking >= give->owner_count;
    char *name = base_string(key);
    core_log(core, is_lost ? LOG_ERROR : LOG_WARNING,
             "the corrupt copy of %s is dropped with partition %u; %s", quote_name(name),
             give->partition,
             is_lost ? "no replica has the key, so see toystore losses" : "a replica has the key");
    free(name);
    if (is_lost)
        core->hooks->lost(core, key);
}

static void key_work(struct core *core, struct replica_work *work)
{
    struct give *give = give_of(core, work->handle);
    struct give_item *item = &give->page[work->index];
    struct hash128 digest = tree_digest(work->key, work->entry.record);
    bool as_compared = memcmp(&digest, &item->digest, sizeof digest) == 0 || work->damaged;
    bool may_have_body = work->has_body || work->body_unreachable;
    item->is_safe = as_compared && (!may_have_body || is_confirmed(core, give, item)) &&
                    (give->keeps || give_is_allowed(core, give->partition));
    work->drop = item->is_safe && !give->keeps;
    if (work->drop && work->damaged)
        report_corrupt(core, give, work->key);
}

static void page_continue(struct core *core, struct give *give)
{
    if (--give->open > 0)
        return;
    pace_end(core, &give->step);
    page_scan(core, give);
}

static void key_on_done(struct core *core, struct replica_work *work)
{
    struct give *give = give_of(core, work->handle);
    const struct give_item *item = &give->page[work->index];
    if (!item->is_safe || work->status != 0)
        give_fail_at(core, give, item->key, item->lacking);
    else if (!give->keeps)
        hash128_xor(&give->root, &item->digest);
    page_continue(core, give);
}

static void page_on_turn(struct core *core, struct pace_step *step)
{
    struct give *give = container_of(step, struct give, step);
    give->open = 1;
    for (size_t i = 0; i < give->page_count; i++) {
        struct slice key = blob_slice(give->page[i].key);
        if (give->keeps && !key_is_immutable(key))
            continue;
        give->open++;
        replica_run(core, key, key_work, key_on_done, give->self, i);
    }
    page_continue(core, give);
}

static void page_drop(struct core *core, struct give *give)
{
    pace_request(core, &give->step, PACE_LOOP, PACE_NORMAL, page_on_turn);
}

static void count_confirmations(struct give *give, const struct rpc_answer *answer)
{
    struct keeps_reply reply;
    if (answer->status != TOYSTORE_OK || !keeps_reply_decode(answer->result, &reply) ||
        reply.status != TOYSTORE_OK)
        reply = (struct keeps_reply){0};
    struct cursor results = cursor_of(reply.results.items);
    for (size_t i = 0; i < give->page_count; i++) {
        uint32_t result;
        if (!key_is_immutable(blob_slice(give->page[i].key)))
            continue;
        if (wire_get_U32(&results, &result) && result == TOYSTORE_OK)
            give->page[i].confirmations++;
        else
            give->page[i].lacking = answer->from;
    }
}

static void page_on_answers(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                            size_t count)
{
    struct give *give = give_of(core, handle);
    for (size_t i = 0; i < count; i++)
        count_confirmations(give, &answers[i]);
    page_drop(core, give);
}

static void page_ask(struct core *core, struct give *give)
{
    struct view view = view_of(core, give->partition);
    struct buf keys = {0};
    uint32_t count = 0;
    give->era = view_era(view);
    for (size_t i = 0; i < give->page_count; i++) {
        struct slice key = blob_slice(give->page[i].key);
        if (key_is_immutable(key)) {
            wire_put_BYTES(&keys, key);
            count++;
        }
    }
    if (count == 0 || give->owner_count == 0 || !protocol_allows(core, PROTOCOL_BODIES))
        page_drop(core, give);
    else
        members_call(core, give->owners, give->owner_count, METHOD_KEEPS,
                     RPC_PARAMS(keeps_request, {.view = view,
                                                .partition = give->partition,
                                                .keys = {count, buf_slice(&keys)}}),
                     SYNC_TIMEOUT_MS, page_on_answers, give->self);
    buf_free(&keys);
}

static bool is_as_compared(struct core *core, const struct give *give)
{
    struct hash128 root = tree_root(core, give->partition);
    return memcmp(&root, &give->root, sizeof root) == 0;
}

static void page_on_scanned(struct core *core, const struct core_event *event, struct resume resume)
{
    struct give *give = give_of(core, resume.handle);
    /* The page may show a write that came after the scan was called, and was never compared. */
    if (!is_as_compared(core, give)) {
        give_end(core, give, false);
        return;
    }
    if (event->status != 0 || event->pair_count == 0) {
        bool done =
            event->status == 0 && (give->keeps || tree_key_count(core, give->partition) == 0);
        if (done && give->keeps)
            core->move->kept[give->partition] = give->root;
        give_end(core, give, done);
        return;
    }
    for (size_t i = 0; i < event->pair_count; i++) {
        struct hash128 digest;
        struct slice key;
        if (token_decode(event->pairs[i].value, &digest, &key))
            give->page[give->page_count++] =
                (struct give_item){.key = blob_copy(key), .digest = digest};
        else
            give->changed = true;
    }
    blob_unref(&give->after);
    give->after = blob_copy(event->pairs[event->pair_count - 1].key);
    page_ask(core, give);
}

static void page_scan(struct core *core, struct give *give)
{
    struct hash128 first, to;
    struct buf from = {0};
    page_clear(give);
    if (give->changed || !is_as_compared(core, give) ||
        (!give->keeps && !give_is_allowed(core, give->partition))) {
        give_end(core, give, false);
        return;
    }
    uint32_t count = view_ring_size(core);
    bool last = !partition_first_token(give->partition + 1, count, &to);
    partition_first_token(give->partition, count, &first);
    if (give->after == NULL) {
        buf_append(&from, first.bytes, sizeof first.bytes);
    } else {
        buf_append(&from, give->after->data, give->after->size);
        buf_append(&from, "", 1);
    }
    give->page_limit =
        give->after == NULL ? FIRST_PAGE : min_size(PAGE_GROWTH * give->page_limit, GIVE_PAGE_MAX);
    disk_scan(core, TOYSTORE_TOKENS, buf_slice(&from),
              slice_of(to.bytes, last ? 0 : sizeof to.bytes), give->page_limit,
              resume_to(page_on_scanned, give->self, 0));
    buf_free(&from);
}

void give_drop(struct core *core, struct give *give)
{
    if (!give->keeps)
        core_log(core, LOG_DEBUG, "handing over partition %u", give->partition);
    page_scan(core, give);
}
