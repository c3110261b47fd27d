/* A survey of many shared bodies follows a sample of them: its memory is bounded, and its result is
 * close to the truth. The notes and the body store are made up. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "core/replica/snapshot_only_data_priv.h"
#include "core/state/chunk_body_store.h"
#include "rules/key.h"
#include "wire/values.h"

enum { BODY_BYTES = 1000, PIN_US = 5, REQUESTS_MAX = 4 * RETAINED_PAGE_NOTES };

/* Note n is a key of the body n % body_count. A body has two keys, but only the first half of the
 * bodies has a second note. */
static unsigned body_count, next_note;
static struct request {
    struct resume resume;
    enum { SCAN, MEASURE } kind;
    unsigned body;
} requests[REQUESTS_MAX];
static size_t request_count;
static bool is_complete;

static void add_request(struct request request)
{
    assert_true(request_count < REQUESTS_MAX);
    requests[request_count++] = request;
}

/* NOLINTBEGIN(*-reserved-identifier): the linker's --wrap defines these names. */
typeof(disk_scan) __wrap_disk_scan;
typeof(body_measure) __wrap_body_measure;

void __wrap_disk_scan(struct core *core, enum toystore_space space, struct slice from,
                      struct slice to, size_t limit, struct resume resume)
{
    (void)core, (void)space, (void)from, (void)to, (void)limit;
    add_request((struct request){.resume = resume, .kind = SCAN});
}

void __wrap_body_measure(struct core *core, struct slice key, unsigned flags, struct resume resume)
{
    unsigned note;
    (void)core, (void)flags;
    memcpy(&note, key.data + strlen(KEY_CHUNKS), sizeof note);
    add_request((struct request){resume, MEASURE, note % body_count});
}
/* NOLINTEND(*-reserved-identifier) */

static void answer_scan(struct core *core, struct resume resume)
{
    struct buf keys[RETAINED_PAGE_NOTES] = {0}, value = {0};
    struct scan_pair pairs[RETAINED_PAGE_NOTES];
    const uint64_t since_us = 0;
    for (int field = 0; field < 3; field++)
        wire_put_U64(&value, PIN_US);
    for (size_t i = 0; i < RETAINED_PAGE_NOTES; i++, next_note++) {
        retained_pin_key(&keys[i], PIN_US);
        buf_append(&keys[i], &since_us, sizeof since_us);
        buf_append(&keys[i], KEY_CHUNKS, strlen(KEY_CHUNKS));
        buf_append(&keys[i], &next_note, sizeof next_note);
        pairs[i] = (struct scan_pair){buf_slice(&keys[i]), buf_slice(&value)};
    }
    struct core_event event = {
        .pairs = pairs, .pair_count = RETAINED_PAGE_NOTES, .more = next_note < body_count * 3 / 2};
    resume.fn(core, &event, resume);
    for (size_t i = 0; i < RETAINED_PAGE_NOTES; i++)
        buf_free(&keys[i]);
    buf_free(&value);
}

static void answer_measure(struct core *core, struct request request)
{
    struct core_event event = {
        .bytes = blob_copy(slice_of(&request.body, sizeof request.body)),
        .usage = {.bytes = BODY_BYTES, .pools = 1U << SPACE_BODIES, .keys = 2}};
    request.resume.fn(core, &event, request.resume);
    blob_unref(&event.bytes);
}

static bool wants_more(struct core *core, enum pace_priority *ret_priority)
{
    (void)core;
    *ret_priority = PACE_FOREGROUND;
    return true;
}

static void survey_on_done(struct core *core, enum retained_survey_end end, uint64_t took_us)
{
    (void)core, (void)took_us;
    is_complete = end == SURVEY_COMPLETE;
}

static void the_sample_is_bounded_and_fair(void **state)
{
    (void)state;
    static const struct retention everything;
    static const struct retained_query query = {
        .kept.known = true, .wants_more = wants_more, .done = survey_on_done};
    for (body_count = 1 << 14; body_count <= 1 << 18; body_count <<= 4) {
        struct core *core = base_alloc(sizeof *core);
        core->retained = retained_new();
        next_note = 0;
        is_complete = false;
        retained_survey(core, &query);
        while (request_count > 0) {
            struct request request = requests[--request_count];
            if (request.kind == SCAN)
                answer_scan(core, request.resume);
            else
                answer_measure(core, request);
            assert_in_range(core->retained->survey.shared.count, 0,
                            (1 << 15) + RETAINED_PAGE_NOTES);
        }
        uint64_t truth = (uint64_t)body_count / 2 * BODY_BYTES;
        uint64_t error = body_count == 1 << 14 ? 0 : truth / 50;
        assert_true(is_complete);
        assert_in_range(retained_surveyed_bytes(core, &everything, SPACE_BODIES), truth - error,
                        truth + error);
        retained_free(core->retained);
        free(core);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_sample_is_bounded_and_fair)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
