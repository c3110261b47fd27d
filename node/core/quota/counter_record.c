/* counter_record: reads and stores a quota's usage, in KEY_QUOTA_USE followed by the FILEID.
 *
 * Members may disagree on which nodes are reachable, so two nodes can be the counter in turn or at
 * once. Each put is therefore conditional, and a counter reads the record again once it is a few
 * seconds old. While puts fail, as on a full disk, the counter goes on in memory. */
#include "core/members/protocol_version.h"
#include "core/quota/counter_priv.h"

enum {
    TRUSTED_MS = 4000,
    READ_DEADLINE_MS = 1500, /* less than the requests wait */
    STORE_GAP_MS = 250,      /* between puts, on average */
    STORE_BURST = 8,         /* puts that need no gap */
    STORE_RETRY_MS = 5000
};

/* Returns the quota's usage in its stored form. Older releases do not update that record, so while
 * one may be running, it is marked as outdated, and the next node that loads it counts again. */
static struct quota_record record_of(const struct core *core, const struct counter *counter)
{
    const struct quota_bounds *bytes = &counter->use.bounds[QUOTA_BYTES];
    const struct quota_bounds *files = &counter->use.bounds[QUOTA_FILES];
    const struct count_history *history = &counter->history;
    return (struct quota_record){.counted_us = history->counted_us,
                                 .cost_us = history->cost_us,
                                 .used_us = history->used_us,
                                 .is_outdated = history->is_outdated ||
                                                !protocol_allows(core, PROTOCOL_STORED_USAGE),
                                 .low_bytes = (uint64_t)bytes->low,
                                 .estimate_bytes = (uint64_t)bytes->estimate,
                                 .high_bytes = (uint64_t)bytes->high,
                                 .low_files = (uint64_t)files->low,
                                 .estimate_files = (uint64_t)files->estimate,
                                 .high_files = (uint64_t)files->high};
}

/* ---- reading ---- */

/* Takes over the quota usage that another node has stored, unless this node has a later count. */
static void adopt(struct core *core, struct counter *counter, const struct quota_record *found)
{
    const struct quota_record *stored = &counter->record.value;
    struct count_history *history = &counter->history;
    struct quota_bounds from[QUOTA_KINDS], to[QUOTA_KINDS];
    if (counter->use.known && history->counted_us != stored->counted_us &&
        history->counted_us > found->counted_us)
        return;
    uint64_t ended_us =
        core->now_us - min_u64(core->now_us, counter_age_us(core, found->counted_us));
    quota_record_bounds(stored, from);
    quota_record_bounds(found, to);
    if (history->counted_us != stored->counted_us) /* the difference is not that of reports */
        memcpy(from, counter->use.bounds, sizeof from);
    quota_adopt(&counter->use, from, to, ended_us);
    *history = (struct count_history){found->counted_us, found->cost_us, found->used_us,
                                      found->is_outdated ||
                                          (history->is_outdated && !stored->is_outdated)};
    if (counter->use.count == QUOTA_IDLE)
        counter->count.began_us = ended_us - min_u64(ended_us, found->cost_us);
}

/* Loads the quota's usage from a get. A corrupt record counts as none, so a count replaces it. */
static void take_record(struct core *core, struct counter *counter,
                        const struct toystore_result *result)
{
    const struct toystore_version *version =
        result->status == TOYSTORE_OK ? result->versions : NULL;
    struct op_id op = version ? op_from_public(version->op) : (struct op_id){0};
    struct op_id before = op_from_public(counter->record.version);
    struct quota_record found;
    if (version == NULL || !quota_record_decode(slice_public(version->value), &found)) {
        found = (struct quota_record){0};
        if (result->status == TOYSTORE_NOT_FOUND && before.sequence != 0) { /* after USE_FORGET */
            counter_cancel_count(core, counter);
            counter->use = (struct quota_use){0};
            counter->record.has_new_count = false;
        }
    } else if (!op_id_equal(&op, &before)) {
        /* A put of this counter may have taken effect, although it was reported as failed. */
        if (!counter->use.known || session_compare(&op.session, &core->session) != 0)
            adopt(core, counter, &found);
    }
    counter->record.is_loaded = true;
    counter->record.is_corrupt = result->status == TOYSTORE_IO || result->version_count > 1;
    counter->record.version = op_to_public(op);
    counter->record.value = found;
}

static void record_on_get(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct counter *counter = pool_get(&core->counters->all, handle);
    if (counter == NULL)
        return;
    bool is_answer = result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND ||
                     result->status == TOYSTORE_IO;
    if (is_answer && !(result->sloppy && counter->record.is_loaded))
        take_record(core, counter, result);
    counter->record.state = RECORD_IDLE;
    if (counter->record.is_loaded)
        counter->record.trusted_until_us = core->now_us + TRUSTED_MS * UINT64_C(1000);
    counter_on_read(core, counter);
}

void counter_read(struct core *core, struct counter *counter)
{
    struct toystore_request get = {.type = TOYSTORE_GET,
                                   .key = slice_to_public(blob_slice(counter->key)),
                                   .deadline_ms = READ_DEADLINE_MS};
    counter->record.state = RECORD_READING;
    ask(core, &get, NULL, record_on_get, counter->handle);
}

/* ---- storing ---- */

static void record_on_put(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct counter *counter = pool_get(&core->counters->all, handle);
    if (counter == NULL)
        return;
    bool is_stored = result->status == TOYSTORE_OK;
    counter->record.state = RECORD_IDLE;
    if (counter->record.storing.counted_us == counter->history.counted_us)
        counter->record.has_new_count = false;
    if (is_stored) {
        counter->record.is_corrupt = false;
        counter->record.version = result->op;
        counter->record.value = counter->record.storing;
        counter->record.trusted_until_us = core->now_us + TRUSTED_MS * UINT64_C(1000);
    } else if (result->status == TOYSTORE_CONFLICT) {
        counter_read(core, counter);
    } else {
        counter->record.store_us = core->now_us + STORE_RETRY_MS * UINT64_C(1000);
    }
}

static bool records_equal(const struct quota_record *a, const struct quota_record *b)
{
    struct quota_bounds of_a[QUOTA_KINDS], of_b[QUOTA_KINDS];
    quota_record_bounds(a, of_a);
    quota_record_bounds(b, of_b);
    return a->counted_us == b->counted_us && a->used_us == b->used_us &&
           a->is_outdated == b->is_outdated && memcmp(of_a, of_b, sizeof of_a) == 0;
}

/* Fsyncs the usage only after a new count, because most reported changes are not fsynced either. */
void counter_store(struct core *core, struct counter *counter)
{
    struct quota_record record = record_of(core, counter);
    if (!counter->use.known || counter->record.state != RECORD_IDLE)
        return;
    if (records_equal(&record, &counter->record.value)) {
        counter->record.has_new_count = false;
        return;
    }
    if (core->now_us < counter->record.store_us && !counter->record.has_new_count)
        return;
    struct buf value = {0};
    quota_record_encode(&value, &record);
    bool matches = counter->record.version.sequence != 0 && !counter->record.is_corrupt;
    struct toystore_request put = {.type = TOYSTORE_PUT,
                                   .key = slice_to_public(blob_slice(counter->key)),
                                   .condition = matches                      ? TOYSTORE_IF_MATCH
                                                : counter->record.is_corrupt ? TOYSTORE_ALWAYS
                                                                             : TOYSTORE_IF_ABSENT,
                                   .match = &counter->record.version,
                                   .match_count = matches,
                                   .kind = TOYSTORE_INTERNAL,
                                   .value = slice_to_public(buf_slice(&value)),
                                   .durable = record.counted_us != counter->record.value.counted_us,
                                   .exclusive = true,
                                   .strict = 1};
    counter->record.state = RECORD_STORING;
    counter->record.storing = record;
    uint64_t gap_us = STORE_GAP_MS * UINT64_C(1000);
    uint64_t earliest_us = core->now_us - min_u64(core->now_us, STORE_BURST * gap_us);
    counter->record.store_us = max_u64(counter->record.store_us, earliest_us) + gap_us;
    ask(core, &put, NULL, record_on_put, counter->handle);
    buf_free(&value);
}

/* ---- deleting ---- */

static void record_on_deleted(struct core *core, uint64_t handle,
                              const struct toystore_result *result)
{
    const struct rpc_origin *origin = pool_get(&core->counters->forgets, handle);
    if (result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND)
        RPC_REPLY(core, origin, use_aged_reply, {.status = TOYSTORE_OK});
    else
        rpc_fail(core, origin, result->status, "its stored usage cannot be deleted");
    pool_delete(&core->counters->forgets, handle);
}

void counter_delete_record(struct core *core, struct slice key, const struct rpc_origin *origin)
{
    pool_handle handle;
    struct rpc_origin *kept = pool_new(&core->counters->forgets, &handle);
    if (kept == NULL) {
        rpc_fail(core, origin, TOYSTORE_BUSY, "too many quotas are being removed");
        return;
    }
    *kept = *origin;
    struct toystore_request put = {.type = TOYSTORE_PUT,
                                   .key = slice_to_public(key),
                                   .change = TOYSTORE_DELETE,
                                   .exclusive = true,
                                   .strict = 1};
    ask(core, &put, NULL, record_on_deleted, handle);
}
