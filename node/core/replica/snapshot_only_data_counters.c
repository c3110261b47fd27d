/* snapshot_only_data_counters: the counters of snapshot_only_data.c as a section of the summary
 * (core/shutdown_summary.h): the number of buckets, and the six numbers of each. */
#include "core/replica/snapshot_only_data_priv.h"

enum { BUCKET_FIELDS = 6 };

bool retained_is_counted(const struct core *core)
{
    return !recount_is_running(core, RECOUNT_RETAINED);
}

/* Appends the counts of the items retained for snapshots. Appends nothing while they are unknown,
 * or an upgrade has yet to convert older chunks. */
void retained_save(const struct core *core, struct buf *out)
{
    const struct retained *retained = core->retained;
    if (!retained_is_counted(core) || retained->chunks.count > 0)
        return;
    wire_put_U64(out, retained->buckets.count);
    MAP_VALUES (const struct retained_bucket, bucket, &retained->buckets) {
        const uint64_t fields[BUCKET_FIELDS] = {bucket->key.first_us, bucket->key.pin,
                                                bucket->count,        bucket->bytes,
                                                bucket->marked,       bucket->gaps};
        for (size_t i = 0; i < BUCKET_FIELDS; i++)
            wire_put_U64(out, fields[i]);
    }
}

static bool read_bucket(struct cursor *cursor, struct retained_bucket *ret)
{
    return wire_get_U64(cursor, &ret->key.first_us) && wire_get_U64(cursor, &ret->key.pin) &&
           wire_get_U64(cursor, &ret->count) && wire_get_U64(cursor, &ret->bytes) &&
           wire_get_U64(cursor, &ret->marked) && wire_get_U64(cursor, &ret->gaps);
}

static bool has_buckets(struct cursor cursor, uint64_t count)
{
    for (struct retained_bucket bucket; count > 0 && read_bucket(&cursor, &bucket);)
        count--;
    return count == 0;
}

void retained_load(struct core *core, struct slice section)
{
    struct retained *retained = core->retained;
    struct cursor cursor = cursor_of(section);
    uint64_t count = 0;
    retained->is_loaded = wire_get_U64(&cursor, &count) && has_buckets(cursor, count);
    for (struct retained_bucket bucket; retained->is_loaded && count > 0; count--) {
        read_bucket(&cursor, &bucket);
        struct slice name = slice_of(&bucket.key, sizeof bucket.key);
        if (map_get(&retained->buckets, name) != NULL)
            continue;
        struct retained_bucket *copy = base_alloc(sizeof *copy);
        *copy = bucket;
        map_put(&retained->buckets, name, copy);
        retained->gaps += bucket.gaps;
    }
}

void retained_recount(struct core *core, recount_done_fn *on_first_page)
{
    static const struct recount_index index = {
        .id = RECOUNT_RETAINED, .space = TOYSTORE_META, .count = retained_restore};
    if (core->retained->is_loaded)
        on_first_page(core);
    else
        recount_prefix(core, &index, META_RETAINED, on_first_page);
}
