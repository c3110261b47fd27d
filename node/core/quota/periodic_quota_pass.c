/* periodic_quota_pass: once a minute, the first reachable replica of the list of quotas sends a
 * request to the counter of each. That resumes a first count after a restart, and lets recounts
 * start without a writer. The round also has the stored usage of removed quotas deleted, which an
 * older or interrupted command leaves behind.
 *
 * Every replica of the list makes one round after its start. A cluster that has never had a quota
 * sends nothing. */
#include "core/members/protocol_version.h"
#include "core/quota/counter_priv.h"

enum { ROUND_PAUSE_MS = 60000, RETRY_MS = 2000 };

static void round_on_timer(struct core *core, struct timer *timer);

void quota_round_free(struct quota_round *round)
{
    map_free(&round->records);
    blob_unref(&round->list);
}

static void round_end(struct core *core, bool has_succeeded)
{
    struct quota_round *round = &core->counters->round;
    quota_round_free(round);
    round->has_succeeded = round->has_succeeded || has_succeeded;
    if (!core->stopping)
        timer_set_after_ms(core, &round->timer, round->has_succeeded ? ROUND_PAUSE_MS : RETRY_MS,
                           round_on_timer);
}

/* ---- one request at a time ---- */

static void forget(struct core *core, struct slice key, ask_done_fn *done)
{
    struct buf value = {0};
    use_aged_request_encode(&value, &(struct use_aged_request){.quota = key, .action = USE_FORGET});
    coord_use(core,
              &(struct toystore_request){.key = slice_to_public(key),
                                         .value = slice_to_public(buf_slice(&value))},
              done, 0);
    buf_free(&value);
}

static void send_next(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct quota_round *round = &core->counters->round;
    struct quota_item item;
    size_t position = 0;
    (void)handle;
    round->has_failures = round->has_failures || result->status != TOYSTORE_OK;
    const struct map_entry *orphan = map_next(&round->records, NULL, &position);
    if (orphan != NULL && !core->stopping) {
        struct blob *key = blob_copy(map_key(orphan));
        map_remove(&round->records, blob_slice(key));
        forget(core, blob_slice(key), send_next);
        blob_unref(&key);
    } else if (!core->stopping && quota_item_read(&round->cursor, &item)) {
        coord_use_of(core, &item, (struct use_aged_request){.action = USE_SHOW}, send_next, 0);
    } else {
        round_end(core, !round->has_failures);
    }
}

/* ---- the records, and then the list: a quota that is set meanwhile is no orphan ---- */

static void list_on_get(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct quota_round *round = &core->counters->round;
    struct quota_list list;
    struct quota_item item;
    char key[PART_KEY_SIZE_MAX];
    if (result->status != TOYSTORE_OK ||
        !quota_list_decode(slice_public(result->versions[0].value), &list)) {
        round_end(core, result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND ||
                            result->status == TOYSTORE_IO);
        return;
    }
    round->list = blob_copy(list.quotas.items);
    round->cursor = cursor_of(blob_slice(round->list));
    uint32_t count = 0;
    for (struct cursor cursor = round->cursor; quota_item_read(&cursor, &item); count++)
        map_remove(&round->records, slice_public(key_part(key, KEY_QUOTA_USE, &item.file, NULL)));
    /* An older counter would take USE_FORGET for a report, and count the root directory. */
    if (count != list.quotas.count || !protocol_allows(core, PROTOCOL_STORED_USAGE))
        map_free(&round->records);
    round->has_failures = false;
    send_next(core, handle, result);
}

static void list_records(struct core *core, uint64_t after);

static void records_on_listed(struct core *core, uint64_t handle,
                              const struct toystore_result *result)
{
    struct quota_round *round = &core->counters->round;
    struct toystore_request get = {
        .type = TOYSTORE_GET, .key = slice_to_public(slice_str(KEY_QUOTAS)), .strict = 1};
    for (size_t i = 0; result->status == TOYSTORE_OK && i < result->entry_count; i++) {
        struct buf key = {0};
        key_join(&key, key_parent(slice_str(KEY_QUOTA_USE)), slice_public(result->entries[i].name));
        map_put(&round->records, buf_slice(&key), round);
        buf_free(&key);
    }
    if (result->status == TOYSTORE_OK && result->more && result->entry_count > 0)
        list_records(core, result->entries[result->entry_count - 1].cookie);
    else
        ask(core, &get, NULL, list_on_get, handle);
}

static void list_records(struct core *core, uint64_t after)
{
    struct toystore_request list = {.type = TOYSTORE_LIST,
                                    .key = slice_to_public(key_parent(slice_str(KEY_QUOTA_USE))),
                                    .after = after,
                                    .strict = 1};
    coord_list(core, &list, records_on_listed, 0);
}

static void list_on_loaded(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)resume;
    if (event->status == -ENOENT || core->stopping) {
        round_end(core, true);
        return;
    }
    quota_relay_refresh(core);
    if (core->counters->round.has_succeeded &&
        coord_first_replica(core, slice_str(KEY_QUOTAS)) != core->id)
        round_end(core, true);
    else
        list_records(core, 0);
}

static void round_on_timer(struct core *core, struct timer *timer)
{
    (void)timer;
    if (core->ready && !core->stopping)
        disk_load(core, TOYSTORE_RECORDS, slice_str(KEY_QUOTAS), resume_to(list_on_loaded, 0, 0));
    else
        round_end(core, false);
}

void counters_start(struct core *core)
{
    if (core->config.storing)
        round_end(core, false);
}
