/* snapshot_only_data_usage: measures the space that freeing the retained items would give back.
 *
 * The counters of snapshot_only_data.c are only an upper bound: a note does not know on which disk
 * its body lies, whether the body is there at all, or whether other chunks share it. The survey
 * reads the notes, a page at a time, and asks the body store about each chunk. A shared body counts
 * once, and only if every key that has it is retained.
 *
 * No sweep runs during the first round. Later one may, or a long survey would keep space from being
 * freed. It files notes only under older snapshots, so the survey may miss a note, but sees none
 * twice. */
#include "base/hash.h"
#include "core/replica/snapshot_only_data_priv.h"
#include "core/state/chunk_body_store.h"
#include "rules/key.h"

#include <stdlib.h>

/* With more incomplete shared bodies, the survey follows a random sample of at least half as many,
 * and scales their sizes up. */
enum { SHARED_BODIES_MAX = 1 << 15 };
enum { ROUND_PAGES = RETAINED_ROUND_NOTES / RETAINED_PAGE_NOTES };

/* All measured items with the same span and pin. */
struct survey_bucket {
    struct retained_bucket_key key;
    uint64_t bytes[SPACE_POOLS], all_bytes;
};

struct shared_body {
    struct body_usage usage;
    uint32_t keys_seen;
    /* Range of snapshots that covers all sharing keys seen so far. */
    struct retained_bucket_key key;
};

static void scan(struct core *core);

static void forget_page(struct retained_survey *survey)
{
    for (size_t i = 0; i < RETAINED_PAGE_NOTES; i++) {
        blob_unref(&survey->page[i].key);
        blob_unref(&survey->page[i].origin);
        survey->page[i].shared = NULL;
    }
}

void retained_survey_free(struct retained_survey *survey)
{
    map_free_with_values(&survey->buckets);
    map_free_with_values(&survey->shared);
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
    add(survey, key, (struct body_usage){.bytes = bytes, .pools = survey->request.metadata_pools});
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
    MAP_VALUES (const struct survey_bucket, bucket, &core->retained->survey.buckets)
        if (retained_pin_is_needed(plan, bucket->key.first_us, bucket->key.pin, NULL))
            bytes += pool == SPACE_POOLS ? bucket->all_bytes : bucket->bytes[pool];
    return bytes;
}

/* ---- shared bodies ---- */

static bool is_in_sample(const struct retained_survey *survey, struct slice origin)
{
    return (hash64(origin) & ((1ULL << survey->sample_bits) - 1)) == 0;
}

static void count_body(struct retained_survey *survey, struct slice origin,
                       struct shared_body *body)
{
    body->usage.bytes <<= survey->sample_bits;
    add(survey, body->key, body->usage);
    free(map_remove(&survey->shared, origin));
}

/* Counts and forgets the page's bodies of which all keys have been seen. */
static void count_shared(struct retained_survey *survey)
{
    for (size_t i = 0; i < RETAINED_PAGE_NOTES; i++) {
        if (survey->page[i].origin == NULL)
            continue;
        struct slice origin = blob_slice(survey->page[i].origin);
        struct shared_body *body = map_get(&survey->shared, origin);
        if (body == NULL)
            continue;
        if (body->keys_seen == body->usage.keys)
            count_body(survey, origin, body);
    }
}

static void halve_sample(struct retained_survey *survey)
{
    struct map kept = {0};
    survey->sample_bits++;
    MAP_EACH(entry, &survey->shared)
    {
        if (is_in_sample(survey, map_key(entry)))
            map_put(&kept, map_key(entry), entry->value);
        else
            free(entry->value);
    }
    map_free(&survey->shared);
    survey->shared = kept;
}

/* ---- pages ---- */

static void finish(struct core *core, enum retained_survey_end end)
{
    struct retained_survey *survey = &core->retained->survey;
    map_free_with_values(&survey->shared);
    survey->state = SURVEY_IDLE;
    survey->request.done(core, end, core->now_us - survey->began_us);
}

static void page_continue(struct core *core)
{
    struct retained_survey *survey = &core->retained->survey;
    if (--survey->open > 0)
        return;
    pace_end(core, &survey->step);
    count_shared(survey);
    if (survey->shared.count > SHARED_BODIES_MAX)
        halve_sample(survey);
    forget_page(survey);
    bool ends_round = ++survey->pages % ROUND_PAGES == 0;
    /* The notes of a partition that has moved away meanwhile stand for nothing. */
    if (survey->has_failed || core->stopping || core->retained->visit_all)
        finish(core, SURVEY_FAILED);
    else if (survey->after == NULL)
        finish(core, SURVEY_COMPLETE);
    else if (ends_round && !survey->request.wants_more(core, &survey->priority))
        finish(core, SURVEY_STOPPED);
    else
        scan(core);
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
    if (!is_in_sample(survey, origin))
        return;
    survey->page[index].origin = blob_copy(origin);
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

/* Skips the remaining notes of a pin whose snapshot is kept. */
static void skip_pin(struct retained_survey *survey, uint64_t pin)
{
    struct buf key = {0};
    if (survey->after == NULL || !retained_pin_is_needed(&survey->request.kept, pin, pin, NULL))
        return;
    retained_pin_key(&key, pin + 1);
    blob_unref(&survey->after);
    survey->after = buf_take(&key);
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
        if (i == count - 1)
            skip_pin(survey, bucket.pin);
        if (retained_pin_is_needed(&survey->request.kept, bucket.first_us, bucket.pin, NULL))
            continue;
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

static void scan_on_turn(struct core *core, struct pace_step *step)
{
    const struct blob *after = container_of(step, struct retained_survey, step)->after;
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

static void scan(struct core *core)
{
    struct retained_survey *survey = &core->retained->survey;
    pace_request(core, &survey->step, PACE_LOOP, survey->priority, scan_on_turn);
}

bool retained_survey_excludes_sweep(struct core *core)
{
    struct retained *retained = core->retained;
    struct retained_survey *survey = &retained->survey;
    if (survey->state == SURVEY_WAITING && retained->sweep.state == SWEEP_IDLE &&
        !retained->visit_all) {
        survey->state = SURVEY_RUNNING;
        survey->began_us = core->now_us;
        scan(core);
    }
    /* A sweep would clear `visit_all` before the survey has seen it. */
    return survey->state == SURVEY_RUNNING && (survey->pages < ROUND_PAGES || retained->visit_all);
}

void retained_survey(struct core *core, const struct retained_query *request)
{
    struct retained_survey *survey = &core->retained->survey;
    assert(survey->state == SURVEY_IDLE);
    retained_survey_free(survey);
    *survey = (struct retained_survey){
        .state = SURVEY_WAITING, .request = *request, .priority = PACE_FOREGROUND};
    survey->request.kept.forgotten = NULL; /* borrowed, and not used here */
    survey->request.kept.forgotten_count = 0;
    retained_survey_excludes_sweep(core);
}
