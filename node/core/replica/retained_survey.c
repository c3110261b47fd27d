/* retained_survey: measures the space that freeing the retained items would give back.
 *
 * The counters of retained.c are only an upper bound: a note does not know on which disk its body
 * lies, whether the body is there at all, or whether other chunks share it. The survey reads all
 * notes, a page at a time, and asks the body store about each chunk. A shared body counts once, and
 * only if every key that has it is retained. No sweep runs meanwhile, so no note is seen twice. */
#include "core/replica/retained_priv.h"
#include "core/state/body_store.h"
#include "rules/key.h"

#include <stdlib.h>

/* All measured items with the same span and pin. */
struct survey_bucket {
    struct retained_bucket_key key;
    uint64_t bytes[SPACE_POOLS], all_bytes;
};

struct shared_body {
    struct body_usage usage;
    uint32_t keys_seen;
    struct retained_bucket_key key; /* covers the spans of all keys that were seen */
};

static void scan(struct core *core);

static void free_values(struct map *map)
{
    MAP_EACH(entry, map)
    {
        free(entry->value);
    }
    map_free(map);
    *map = (struct map){0};
}

static void forget_page(struct retained_survey *survey)
{
    for (size_t i = 0; i < RETAINED_PAGE_NOTES; i++) {
        blob_unref(&survey->page[i].key);
        survey->page[i].shared = NULL;
    }
}

void retained_survey_free(struct retained_survey *survey)
{
    free_values(&survey->buckets);
    free_values(&survey->shared);
    forget_page(survey);
    blob_unref(&survey->after);
}

/* ---- counting ---- */

static void add(struct retained_survey *survey, struct retained_bucket_key key,
                struct body_usage usage)
{
    struct survey_bucket *bucket = map_get(&survey->buckets, slice_of(&key, sizeof key));
    if (bucket == NULL) {
        bucket = base_alloc(sizeof *bucket);
        bucket->key = key;
        map_put(&survey->buckets, slice_of(&key, sizeof key), bucket);
    }
    bucket->all_bytes += usage.bytes;
    for (unsigned pool = 0; pool < SPACE_POOLS; pool++)
        bucket->bytes[pool] += (usage.pools >> pool & 1) != 0 ? usage.bytes : 0;
}

static void add_metadata(struct retained_survey *survey, struct retained_bucket_key key,
                         uint64_t bytes)
{
    add(survey, key, (struct body_usage){.bytes = bytes, .pools = survey->metadata_pools});
}

/* Returns a key that every plan needs which needs `a` or `b`. A pin of 0 is needed by none. */
static struct retained_bucket_key covering(struct retained_bucket_key a,
                                           struct retained_bucket_key b)
{
    if ((a.pin & ~PIN_TRANSIENT) == 0 || (b.pin & ~PIN_TRANSIENT) == 0)
        return (a.pin & ~PIN_TRANSIENT) == 0 ? b : a;
    return (struct retained_bucket_key){min_u64(a.first_us, b.first_us),
                                        max_u64(a.pin & ~PIN_TRANSIENT, b.pin & ~PIN_TRANSIENT) |
                                            (a.pin & b.pin & PIN_TRANSIENT)};
}

uint64_t retained_surveyed_bytes(const struct core *core, const struct retention *plan,
                                 enum space_pool pool)
{
    uint64_t bytes = 0;
    MAP_EACH(entry, &core->retained->survey.buckets)
    {
        const struct survey_bucket *bucket = entry->value;
        if (retained_pin_is_needed(plan, bucket->key.first_us, bucket->key.pin, NULL))
            bytes += pool == SPACE_POOLS ? bucket->all_bytes : bucket->bytes[pool];
    }
    return bytes;
}

/* ---- pages ---- */

static void finish(struct core *core)
{
    struct retained_survey *survey = &core->retained->survey;
    MAP_EACH(entry, &survey->shared)
    {
        const struct shared_body *body = entry->value;
        if (body->keys_seen == body->usage.keys)
            add(survey, body->key, body->usage);
    }
    free_values(&survey->shared);
    survey->state = SURVEY_IDLE;
    /* The notes of a partition that has moved away meanwhile stand for nothing. */
    survey->done(core, !survey->has_failed && !core->stopping && !core->retained->visit_all);
}

static void page_continue(struct core *core)
{
    struct retained_survey *survey = &core->retained->survey;
    if (--survey->open > 0)
        return;
    forget_page(survey);
    if (survey->after != NULL && !survey->has_failed && !core->stopping)
        scan(core);
    else
        finish(core);
}

static void survey_on_counted(struct core *core, const struct core_event *event,
                              struct resume resume)
{
    struct retained_survey *survey = &core->retained->survey;
    if (event->status == 0)
        survey->page[resume.index].shared->usage = event->usage;
    page_continue(core);
}

/* The keys are counted once for each body, because counting takes a step for each of them. */
static void add_shared(struct core *core, size_t index, struct slice origin)
{
    struct retained_survey *survey = &core->retained->survey;
    struct shared_body *body = map_get(&survey->shared, origin);
    if (body == NULL) {
        body = survey->page[index].shared = base_alloc(sizeof *body);
        map_put(&survey->shared, origin, body);
        survey->open++;
        body_measure(core, blob_slice(survey->page[index].key), BODY_COUNTS_KEYS,
                     resume_to(survey_on_counted, 0, index));
    }
    body->keys_seen++;
    body->key = covering(body->key, survey->page[index].bucket);
}

static void survey_on_measured(struct core *core, const struct core_event *event,
                               struct resume resume)
{
    struct retained_survey *survey = &core->retained->survey;
    struct retained_bucket_key bucket = survey->page[resume.index].bucket;
    bool is_in_record = event->status == -ENOENT;
    add_metadata(survey, bucket,
                 is_in_record ? survey->page[resume.index].bytes : VERSION_OVERHEAD_BYTES);
    if (event->status == 0 && event->bytes != NULL)
        add_shared(core, resume.index, blob_slice(event->bytes));
    else if (event->status == 0)
        add(survey, bucket, event->usage);
    page_continue(core);
}

static void survey_on_page(struct core *core, const struct core_event *event, struct resume resume)
{
    struct retained_survey *survey = &core->retained->survey;
    size_t count = event->status == 0 ? min_size(event->pair_count, RETAINED_PAGE_NOTES) : 0;
    (void)resume;
    survey->has_failed = event->status != 0;
    blob_unref(&survey->after);
    if (count > 0 && event->more)
        survey->after = blob_copy(event->pairs[count - 1].key);
    survey->open = 1;
    for (size_t i = 0; i < count; i++) {
        struct retained_note note;
        struct slice key;
        if (!retained_note_decode(event->pairs[i].key, event->pairs[i].value, &note, &key))
            continue;
        struct retained_bucket_key bucket = {note.span.first_us, retained_pin(&note)};
        if (!key_is_immutable(key)) {
            add_metadata(survey, bucket, note.bytes);
            continue;
        }
        survey->page[i].key = blob_copy(key);
        survey->page[i].bucket = bucket;
        survey->page[i].bytes = note.bytes;
        survey->open++;
        body_measure(core, key, 0, resume_to(survey_on_measured, 0, i));
    }
    page_continue(core);
}

static void scan(struct core *core)
{
    const struct blob *after = core->retained->survey.after;
    struct buf from = {0}, to = {0};
    if (after == NULL) {
        retained_pin_key(&from, 0);
    } else {
        buf_append(&from, after->data, after->size);
        buf_append(&from, "", 1);
    }
    retained_pin_key(&to, UINT64_MAX);
    disk_scan(core, TOYSTORE_META, buf_slice(&from), buf_slice(&to), RETAINED_PAGE_NOTES,
              resume_to(survey_on_page, 0, 0));
    buf_free(&from);
    buf_free(&to);
}

bool retained_survey_runs(struct core *core)
{
    struct retained *retained = core->retained;
    if (retained->survey.state == SURVEY_WAITING && retained->sweep.state == SWEEP_IDLE &&
        !retained->visit_all) {
        retained->survey.state = SURVEY_RUNNING;
        scan(core);
    }
    return retained->survey.state == SURVEY_RUNNING;
}

void retained_survey(struct core *core, unsigned metadata_pools, retained_surveyed_fn *done)
{
    struct retained_survey *survey = &core->retained->survey;
    assert(survey->state == SURVEY_IDLE);
    retained_survey_free(survey);
    survey->state = SURVEY_WAITING;
    survey->metadata_pools = metadata_pools;
    survey->done = done;
    retained_survey_runs(core);
}
