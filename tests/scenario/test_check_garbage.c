/* A check calls no chunk leaked that is still on its way to deletion
 * (protocol/checks.md#suspects-and-findings, protocol/open-files.md#garbage). The nodes of these
 * stories have no garbage collector, so a garbage list stays until a story ends it. */
#include "cluster.h"

#include "core/check/check.h"
#include "rules/open_files.h"

enum { NODES = 3, CHECK_MS = 60000, LISTED_AFTER_MS = 8000 };

/* Ops of a session that no member knows, like that of a command which has ended. */
static const struct op_id file = {{{7}}, 1}, chunk = {{{7}}, 2}, page = {{{7}}, 3};
static const struct op_id unlisted_chunk = {{{7}}, 4};
static const char list_key[] = KEY_GARBAGE_LISTS "0700000000000000000000000000000000000005";

static void call(struct toystore_request request)
{
    request.kind = TOYSTORE_INTERNAL;
    assert_int_equal(cluster_call(0, &request)->status, TOYSTORE_OK);
}

static void change_part(const char *prefix, const struct op_id *name, enum toystore_change change)
{
    char key[PART_KEY_SIZE_MAX];
    call((struct toystore_request){.type = TOYSTORE_STORE,
                                   .key = key_part(key, prefix, &file, name),
                                   .change = change,
                                   .value = bytes_text(change == TOYSTORE_SET ? "bytes" : "")});
}

static void put_list(struct slice value, enum toystore_change change)
{
    call((struct toystore_request){.type = TOYSTORE_PUT,
                                   .key = bytes_text(list_key),
                                   .change = change,
                                   .value = slice_to_public(value)});
}

static void list_garbage(void)
{
    struct buf chunks = {0};
    struct buf pages = {0};
    struct buf items = {0};
    struct buf value = {0};
    wire_put_OPID(&chunks, chunk);
    wire_put_OPID(&pages, page);
    garbage_item_encode(&items, &(struct garbage_item){.file = file,
                                                       .chunks = {1, buf_slice(&chunks)},
                                                       .pages = {1, buf_slice(&pages)}});
    garbage_list_encode(&value, &(struct garbage_list){.files = {1, buf_slice(&items)}});
    put_list(buf_slice(&value), TOYSTORE_SET);
    buf_free(&chunks);
    buf_free(&pages);
    buf_free(&items);
    buf_free(&value);
}

static void start_with_garbage(void)
{
    cluster_start(NODES);
    change_part(KEY_CHUNKS, &chunk, TOYSTORE_SET);
    change_part(KEY_PAGES, &page, TOYSTORE_SET);
}

static uint64_t begin_check(void)
{
    return check_begin(cluster_core(0), slice_of(NULL, 0), slice_of(NULL, 0));
}

static uint64_t leaks_of(uint64_t check)
{
    const struct check_result *result;
    for (unsigned ms = 0; (result = check_result(cluster_core(0), check)) == NULL; ms += 10) {
        assert_in_range(ms, 0, CHECK_MS);
        cluster_run_ms(10);
    }
    assert_int_equal(result->summary.problem.size, 0);
    assert_int_equal(result->finding_count, 0);
    uint64_t leaks = result->summary.unreferenced_chunks;
    check_end(cluster_core(0), check);
    return leaks;
}

static void listed_garbage_is_not_leaked_and_costs_no_pass(void **state)
{
    (void)state;
    start_with_garbage();
    list_garbage();
    cluster_logged(0, "NAMES -> RESOLVE");
    assert_int_equal(leaks_of(begin_check()), 0);
    assert_int_equal(cluster_logged(0, "NAMES -> RESOLVE"), 1);
    cluster_stop();
}

static void a_list_excuses_only_what_it_names_now(void **state)
{
    (void)state;
    start_with_garbage();
    list_garbage();
    change_part(KEY_CHUNKS, &unlisted_chunk, TOYSTORE_SET);
    assert_int_equal(leaks_of(begin_check()), 1);
    put_list(slice_of(NULL, 0), TOYSTORE_DELETE);
    assert_int_equal(leaks_of(begin_check()), 3);
    put_list(slice_str("malformed"), TOYSTORE_SET);
    assert_int_equal(leaks_of(begin_check()), 3);
    cluster_stop();
}

/* The check begins at each moment of the time that a process may need for its garbage. */
static void garbage_that_its_process_still_holds_is_not_leaked(void **state)
{
    (void)state;
    for (unsigned age_ms = 0; age_ms < LISTED_AFTER_MS; age_ms += 1600) {
        char key[PART_KEY_SIZE_MAX];
        struct toystore_request record = {.type = TOYSTORE_PUT,
                                          .key = key_part(key, KEY_FILES, &file, NULL)};
        start_with_garbage();
        call(record);
        record.change = TOYSTORE_DELETE;
        call(record);
        cluster_run_ms(age_ms);
        uint64_t check = begin_check();
        cluster_run_ms(LISTED_AFTER_MS - age_ms);
        list_garbage();
        assert_int_equal(leaks_of(check), 0);
        cluster_stop();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(listed_garbage_is_not_leaked_and_costs_no_pass),
        cmocka_unit_test(a_list_excuses_only_what_it_names_now),
        cmocka_unit_test(garbage_that_its_process_still_holds_is_not_leaked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
