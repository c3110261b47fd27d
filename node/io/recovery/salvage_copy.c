/* salvage_copy: copies what is readable of some ranges of keys to another database.
 *
 * A walk ends at a damaged block. The next readable key is found by seeking to ever higher keys,
 * and walking back from there to the block's other side. The keys between are a *hole*. A walk
 * merges all levels, so it also misses the hole's keys in intact tables. The tokens name those of
 * the records, and a get finds each unless its newest version may be in the damaged block. */
#include "base/buf.h"
#include "io/recovery/salvage_priv.h"

enum {
    BATCH_SIZE = 1 << 20,
    /* Offset of the key in a token's value: after the store's tag and the digest. */
    TOKEN_KEY_AT = 1 + 16,
};

struct copy {
    struct salvage *salvage;
    struct rocks *from, *to;
    size_t family;
    struct range_walk walk;
    rocksdb_writebatch_t *batch;
    size_t batched;
    struct buf last; /* the highest key before an unreadable range */
    int status;
};

/* ---- writing ---- */

/* Commits the batch. Never reopens the database on an error: that would free an open iterator. */
static void flush(struct copy *copy)
{
    if (copy->status == 0)
        copy->status = rocks_commit_once(copy->to, copy->batch, 0);
    rocksdb_writebatch_clear(copy->batch);
    copy->batched = 0;
}

static void put(struct copy *copy, struct slice key, struct slice value)
{
    rocksdb_writebatch_put_cf(copy->batch, copy->to->families[copy->family], (const char *)key.data,
                              key.size, (const char *)value.data, value.size);
    copy->batched += key.size + value.size;
    copy->salvage->plan.done_bytes += key.size + value.size;
    if (copy->batched >= BATCH_SIZE)
        flush(copy);
}

/* Syncs the copy and saves a checkpoint, if due. All keys before the iterator must be done. */
static void checkpoint_if_due(struct copy *copy, const char *activity)
{
    struct salvage *salvage = copy->salvage;
    if (!progress_is_due(salvage->request->progress, 1))
        return;
    flush(copy);
    if (copy->status == 0)
        copy->status = rocks_sync(copy->to);
    if (copy->status < 0)
        return;
    salvage->plan.cursor = bound_at_or_below(range_walk_key(&copy->walk));
    checkpoint_save(salvage->checkpoint, &salvage->plan, sizeof salvage->plan);
    progress_report(salvage->request->progress, "%s; %llu MiB of data are copied", activity,
                    (unsigned long long)(salvage->plan.done_bytes >> 20));
}

/* ---- holes ---- */

static void remember_last(struct copy *copy, struct slice key)
{
    copy->last.size = 0;
    buf_append(&copy->last, key.data, key.size);
}

/* Records the unreadable key range from copy->last to `behind`, or to the end if that is empty. */
static void note_hole(struct copy *copy, struct slice behind)
{
    struct salvage_plan *plan = &copy->salvage->plan;
    if (copy->family != TOYSTORE_RECORDS)
        return;
    if (plan->hole_count < RANGES_MAX)
        plan->holes[plan->hole_count++] =
            range_around(copy->family, buf_slice(&copy->last), behind);
    else
        plan->holes[0] = (struct key_range){.family = TOYSTORE_RECORDS};
}

/* Seeks past a corrupt block, by trying ever higher keys. Returns true if a key is readable. */
static bool seek_beyond(struct copy *copy)
{
    struct slice last = buf_slice(&copy->last);
    struct buf probe = {0};
    bool found = false;
    for (size_t size = max_size(last.size, 1); size > 0 && !found; size--) {
        unsigned from = last.size > 0 ? last.data[size - 1] + 1u : 0;
        for (unsigned byte = from; byte < 256 && !found; byte++) {
            uint8_t end = (uint8_t)byte;
            probe.size = 0;
            buf_append(&probe, last.data, size - 1);
            buf_append(&probe, &end, 1);
            rocksdb_iter_seek(copy->walk.at, (const char *)probe.blob->data, probe.size);
            found = rocksdb_iter_valid(copy->walk.at);
        }
    }
    buf_free(&probe);
    return found;
}

/* Copies keys backwards from the iterator until the corrupt block or copy->last, and records the
 * unreadable range. `behind` is a key above that range, or empty. */
static void copy_back(struct copy *copy, struct slice behind)
{
    struct buf lowest = {0};
    buf_append(&lowest, behind.data, behind.size);
    for (; rocksdb_iter_valid(copy->walk.at) && copy->status == 0;
         rocksdb_iter_prev(copy->walk.at)) {
        struct slice key = range_walk_key(&copy->walk);
        if (slice_compare(key, buf_slice(&copy->last)) <= 0)
            break;
        put(copy, key, range_walk_value(&copy->walk));
        if (progress_is_due(copy->salvage->request->progress, 1))
            progress_report(copy->salvage->request->progress, "copying behind a corrupt block");
        lowest.size = 0;
        buf_append(&lowest, key.data, key.size);
    }
    note_hole(copy, buf_slice(&lowest));
    buf_free(&lowest);
}

/* Moves the copy past a corrupt block. Returns true if readable keys follow in `range`. */
static bool cross_hole(struct copy *copy, const struct key_range *range)
{
    if (!seek_beyond(copy)) {
        rocksdb_iter_seek_to_last(copy->walk.at);
        copy_back(copy, bound_slice(&range->last));
        return false;
    }
    struct blob *behind = blob_copy(range_walk_key(&copy->walk));
    copy_back(copy, blob_slice(behind));
    remember_last(copy, blob_slice(behind));
    rocksdb_iter_seek(copy->walk.at, (const char *)behind->data, behind->size);
    blob_unref(&behind);
    return true;
}

static void copy_range(struct copy *copy, const struct key_range *range)
{
    struct bound cursor = copy->salvage->plan.cursor;
    copy->family = range->family;
    remember_last(copy, bound_slice(cursor.size > 0 ? &cursor : &range->first));
    range_walk_begin(&copy->walk, copy->from, range, bound_slice(&cursor));
    do {
        for (; rocksdb_iter_valid(copy->walk.at) && copy->status == 0;
             rocksdb_iter_next(copy->walk.at)) {
            checkpoint_if_due(copy, "copying the readable data");
            remember_last(copy, range_walk_key(&copy->walk));
            put(copy, buf_slice(&copy->last), range_walk_value(&copy->walk));
        }
    } while (copy->status == 0 && range_walk_failed(&copy->walk, NULL) && cross_hole(copy, range));
    flush(copy);
    range_walk_end(&copy->walk);
}

/* ---- the records in holes ---- */

static bool is_in_hole(const struct salvage_plan *plan, struct slice key)
{
    for (size_t i = 0; i < plan->hole_count; i++)
        if (range_has(&plan->holes[i], key))
            return true;
    return false;
}

static void rescue_record(struct copy *copy, struct slice key)
{
    size_t size;
    char *text = NULL;
    char *value =
        rocksdb_get_cf(copy->from->db, copy->from->read, copy->from->families[copy->family],
                       (const char *)key.data, key.size, &size, &text);
    if (value != NULL)
        put(copy, key, slice_of(value, size));
    rocksdb_free(value);
    rocksdb_free(text);
}

/* Copies by point lookups the records in the ranges that scans could not read. Their keys come from
 * the token index of the new database, which has no corrupt blocks. */
static void rescue_records(struct copy *copy)
{
    const struct salvage_plan *plan = &copy->salvage->plan;
    copy->family = TOYSTORE_RECORDS;
    range_walk_begin(&copy->walk, copy->to, &(struct key_range){.family = TOYSTORE_TOKENS},
                     bound_slice(&plan->cursor));
    for (; rocksdb_iter_valid(copy->walk.at) && copy->status == 0;
         rocksdb_iter_next(copy->walk.at)) {
        struct slice token = range_walk_value(&copy->walk);
        checkpoint_if_due(copy, "looking up the records beside corrupt blocks");
        if (token.size <= TOKEN_KEY_AT)
            continue;
        struct slice key = slice_of(token.data + TOKEN_KEY_AT, token.size - TOKEN_KEY_AT);
        if (is_in_hole(plan, key))
            rescue_record(copy, key);
    }
    if (copy->status == 0 && range_walk_failed(&copy->walk, NULL))
        copy->status = -EIO;
    flush(copy);
    range_walk_end(&copy->walk);
}

int salvage_copy(struct salvage *salvage, struct rocks *from, struct rocks *to)
{
    struct salvage_plan *plan = &salvage->plan;
    struct copy copy = {salvage, from, to, .batch = rocksdb_writebatch_create()};
    while (plan->stage == STAGE_COPY && copy.status == 0) {
        if (plan->at < plan->range_count)
            copy_range(&copy, &plan->ranges[plan->at]);
        plan->cursor.size = 0;
        if (++plan->at >= plan->range_count)
            plan->stage = STAGE_RESCUE;
    }
    if (copy.status == 0 && plan->hole_count > 0)
        rescue_records(&copy);
    rocksdb_writebatch_destroy(copy.batch);
    buf_free(&copy.last);
    return copy.status == 0 ? rocks_sync(to) : copy.status;
}
