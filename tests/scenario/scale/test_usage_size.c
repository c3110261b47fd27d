/* A usage count takes the same memory at any size, and outlasts failures and any deadline. A quota
 * is counted as often as its cost and its distance to the limit call for
 * (protocol/directory-usage.md#memory, protocol/quotas.md#recounts). Small buffers and slow scans
 * stand for a large store. */
#include "../../sim/scratch_model.h"
#include "heap.h"
#include "rows.h"

#include "rules/hidden_bucket_dirs.h"
#include "rules/listing.h"
#include "rules/quota.h"

enum { FIRST_FILE = 1000000, FIRST_TWIN = 2000000, FILE_SIZE = 65536 };

static unsigned node_count;

static void configure(unsigned node, struct core_config *config)
{
    (void)node;
    config->check_buffer_size = 16384;
}

static void start(unsigned nodes)
{
    node_count = nodes;
    cluster_configure(configure);
    cluster_start(nodes);
    cluster_run_ms(10000);
}

/* ---- a store ---- */

static struct op_id id_of(unsigned number)
{
    return (struct op_id){{{1}}, (uint32_t)((number + 1) * 2654435761U)};
}

/* A count reads only the listing index, so the row goes straight to the store of each node. */
static void put(const char *key, enum toystore_kind kind, struct toystore_attributes attributes)
{
    struct slice name = key_name(slice_str(key));
    struct buf row = {0}, value = {0};
    key_listing(&row, key_parent(slice_str(key)), key_cookie(name), name);
    listing_encode(&value, &(struct listing){.kind = (uint8_t)kind, .attributes = attributes});
    struct toystore_write write = {.space = TOYSTORE_LISTING,
                                   .key = slice_to_public(buf_slice(&row)),
                                   .value = slice_to_public(buf_slice(&value))};
    for (unsigned node = 0; node < node_count; node++)
        assert_int_equal(cluster_store(node)->ops->write(cluster_store(node), &write, 1), 0);
    buf_free(&row);
    buf_free(&value);
}

/* Puts an entry into directory number `parent`; 0 is the root. */
static void put_entry(unsigned parent, const char *name, enum toystore_kind kind, unsigned number,
                      uint64_t twin)
{
    char key[2 * PART_KEY_SIZE_MAX], prefix[PART_KEY_SIZE_MAX];
    struct op_id parent_id = id_of(parent);
    key_part(prefix, KEY_DIRS, &parent_id, NULL);
    snprintf(key, sizeof key, "%s%s%s", parent ? prefix : "", parent ? "/" : "", name);
    uint32_t flags = kind == TOYSTORE_DIRECTORY ? TOYSTORE_FLAG_APART : twin ? FLAG_VERSIONED : 0;
    put(key, kind,
        (struct toystore_attributes){
            .flags = flags, .rdev = twin, .file = op_to_public(id_of(number))});
}

static void put_file(unsigned parent, const char *name, unsigned number, uint64_t twin)
{
    char key[PART_KEY_SIZE_MAX];
    struct op_id file = id_of(number);
    key_part(key, KEY_FILES, &file, NULL);
    put(key, TOYSTORE_INTERNAL,
        (struct toystore_attributes){.size = FILE_SIZE, .flags = twin ? FLAG_VERSIONED : 0});
    put_entry(parent, name, TOYSTORE_REFERENCE, number, twin);
}

/* Adds directories `first` to `last` to the root. Each has a file and its twin, and the directory
 * before it has a further name of that twin. */
static void add_directories(unsigned first, unsigned last)
{
    for (unsigned number = first; number <= last; number++) {
        put_entry(0, numbered("directory-", number), TOYSTORE_DIRECTORY, number, 0);
        put_file(number, "file", FIRST_FILE + number, number);
        put_file(number, "twin", FIRST_TWIN + number, number);
        put_entry(number - 1, "link", TOYSTORE_REFERENCE, FIRST_TWIN + number, number);
    }
}

/* ---- counts ---- */

static struct count {
    bool is_over;
    enum toystore_status status;
    struct sums sums;
} count;

static void count_on_result(void *arg, const struct toystore_result *result)
{
    (void)arg;
    count = (struct count){.is_over = true, .status = result->status};
    if (result->status == TOYSTORE_OK)
        assert_true(sums_decode(slice_public(result->versions[0].value), &count.sums));
}

static void begin(unsigned node)
{
    struct toystore_request request = {.type = TOYSTORE_SUM, .limit = 10, .deadline_ms = 20000};
    count = (struct count){0};
    cluster_submit(node, &request, count_on_result, NULL);
}

static void finish(unsigned directories)
{
    cluster_run_until(&count.is_over, 3000000);
    assert_int_equal(count.status, TOYSTORE_OK);
    assert_int_equal(count.sums.directories, directories);
    assert_int_equal(count.sums.files, directories);
    assert_int_equal(count.sums.bytes, (uint64_t)directories * FILE_SIZE);
    assert_int_equal(count.sums.more, directories - 10);
}

static size_t memory_of_count(unsigned directories)
{
    size_t before = heap_peak = heap_size();
    samples_heap = true;
    begin(0);
    finish(directories);
    samples_heap = false;
    cluster_run_ms(10);
    assert_int_equal(cluster_scratch(0)->size, 0);
    return heap_peak - before;
}

/* Only the reply that names the directories of the root grows, up to its limit. */
static void memory_does_not_grow_with_the_tree(void **state)
{
    enum { FEW = 8500, MANY = 2 * FEW, REPLY_BYTES_PER_DIRECTORY = 40 };
    (void)state;
    start(1);
    add_directories(1, FEW);
    size_t few = memory_of_count(FEW);
    add_directories(FEW + 1, MANY);
    size_t many = memory_of_count(MANY);
    print_message("heap: %zu bytes for %d directories, %zu for %d\n", few, FEW, many, MANY);
    assert_in_range(many, 0, few + (size_t)(MANY - FEW) * REPLY_BYTES_PER_DIRECTORY);
    cluster_stop();
}

static void a_count_does_without_its_temporary_file(void **state)
{
    (void)state;
    start(1);
    add_directories(1, 1000);
    cluster_scratch(0)->failing_transfer = cluster_scratch(0)->transfers + 20;
    begin(0);
    finish(1000);
    assert_true(cluster_scratch(0)->transfers >= cluster_scratch(0)->failing_transfer);
    cluster_stop();
}

static void a_long_count_continues_after_a_node_has_failed(void **state)
{
    enum { DIRECTORIES = 700, NODES = 4 };
    (void)state;
    start(NODES);
    unsigned client = cluster_join_client();
    add_directories(1, DIRECTORIES);
    for (unsigned node = 0; node < NODES; node++)
        cluster_slow_reads(node, 0, 500);
    uint64_t began_us = cluster_now_us();
    begin(client);
    finish(DIRECTORIES);
    uint64_t usual_ms = (cluster_now_us() - began_us) / 1000;
    assert_true(usual_ms > 600000);
    begin(client);
    for (unsigned node = 0; node < NODES; node++) {
        cluster_run_ms((unsigned)usual_ms / 8);
        cluster_kill(node);
        cluster_run_ms(5000);
        cluster_restart(node);
        cluster_slow_reads(node, 0, 500);
    }
    cluster_run_until(&count.is_over, (unsigned)usual_ms * 3 / 4);
    finish(DIRECTORIES);
    cluster_stop();
}

/* The second name stands for a rename during the count, and the third for a damaged tree. */
static void a_directory_counts_once_on_any_level(void **state)
{
    (void)state;
    start(1);
    add_directories(1, 20);
    put_entry(2, "again", TOYSTORE_DIRECTORY, 1, 0);
    put_entry(1, "cycle", TOYSTORE_DIRECTORY, 2, 0);
    begin(0);
    finish(20);
    cluster_stop();
}

/* ---- a quota of the root ---- */

static struct use_aged_reply use(uint64_t limit, struct use_aged_request request)
{
    char key[PART_KEY_SIZE_MAX];
    struct buf value = {0};
    struct use_aged_reply reply;
    struct toystore_request call =
        quota_request(&(struct quota_item){.bytes = limit}, request, key, &value);
    const struct toystore_result *result = cluster_call(0, &call);
    assert_int_equal(result->status, TOYSTORE_OK);
    assert_true(use_aged_reply_decode(slice_public(result->versions[0].value), &reply));
    buf_free(&value);
    return reply;
}

static void await_count(uint64_t limit)
{
    for (unsigned i = 0; use(limit, (struct use_aged_request){.action = USE_SHOW}).counting; i++) {
        assert_in_range(i, 0, 10000);
        cluster_run_ms(100);
    }
}

/* Returns the number of counts that end while a writer reports for ten minutes. */
static unsigned recounts(uint64_t limit)
{
    unsigned ended = 0;
    uint64_t age_ms = 0;
    for (unsigned i = 0; i < 600; i++) {
        struct use_aged_reply reply = use(limit, (struct use_aged_request){0});
        assert_true(reply.known);
        ended += reply.age_ms < age_ms;
        age_ms = reply.age_ms;
        cluster_run_ms(1000);
    }
    return ended;
}

static void recounts_follow_their_cost_and_the_distance_to_the_limit(void **state)
{
    enum { FEW = 100, MANY = 4 * FEW };
    (void)state;
    start(1);
    cluster_slow_reads(0, 0, 1);
    add_directories(1, FEW);
    await_count(FILE_SIZE);
    unsigned of_few = recounts(FILE_SIZE);
    add_directories(FEW + 1, MANY);
    unsigned of_many = recounts(FILE_SIZE), far = recounts(UINT64_MAX);
    print_message("recounts: %u, %u, %u\n", of_few, of_many, far);
    assert_in_range(of_many, 4 * far, of_few / 2);
    assert_in_range(far, 1, 10);
    cluster_stop();
}

static void a_count_with_concurrent_changes_is_repeated_once_they_end(void **state)
{
    const struct use_aged_request show = {.action = USE_SHOW};
    (void)state;
    start(1);
    add_directories(1, 100);
    await_count(UINT64_MAX);
    /* The count has already seen this removal. */
    use(UINT64_MAX, (struct use_aged_request){.removed_bytes = FILE_SIZE, .age_ms = 2000});
    for (unsigned i = 0; i < 10; i++) {
        cluster_run_ms(2000);
        use(UINT64_MAX, (struct use_aged_request){.added_files = 1});
    }
    assert_in_range(use(UINT64_MAX, show).age_ms, 20000, 30000);
    cluster_run_ms(5000);
    assert_int_equal(use(UINT64_MAX, show).bytes, 100 * FILE_SIZE);
    cluster_run_ms(50000);
    assert_in_range(use(UINT64_MAX, show).age_ms, 50000, 55000);
    cluster_stop();
}

static void a_write_after_a_restart_starts_no_count(void **state)
{
    (void)state;
    start(1);
    add_directories(1, 100);
    await_count(UINT64_MAX);
    cluster_run_ms(300000);
    cluster_kill(0);
    cluster_restart(0);
    cluster_run_ms(10000);
    cluster_sent(METHOD_SUM);
    struct use_aged_reply reply = use(UINT64_MAX, (struct use_aged_request){.added_bytes = 512});
    assert_true(reply.known && !reply.counting);
    assert_int_equal(reply.bytes, 100 * FILE_SIZE + 512);
    assert_in_range(reply.age_ms, 300000, 400000);
    cluster_run_ms(30000);
    assert_false(use(UINT64_MAX, (struct use_aged_request){0}).age_ms < reply.age_ms);
    cluster_stop();
}

static void a_count_that_seems_to_lie_ahead_is_repeated(void **state)
{
    (void)state;
    start(1);
    cluster_clock(0, INT64_C(400) * 86400 * 1000000);
    cluster_run_ms(10000);
    await_count(FILE_SIZE);
    cluster_kill(0);
    cluster_clock(0, 0);
    cluster_restart(0);
    cluster_run_ms(10000);
    await_count(FILE_SIZE);
    assert_in_range(use(FILE_SIZE, (struct use_aged_request){0}).age_ms, 0, 10000);
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(memory_does_not_grow_with_the_tree),
        cmocka_unit_test(a_count_does_without_its_temporary_file),
        cmocka_unit_test(a_long_count_continues_after_a_node_has_failed),
        cmocka_unit_test(a_directory_counts_once_on_any_level),
        cmocka_unit_test(recounts_follow_their_cost_and_the_distance_to_the_limit),
        cmocka_unit_test(a_count_with_concurrent_changes_is_repeated_once_they_end),
        cmocka_unit_test(a_write_after_a_restart_starts_no_count),
        cmocka_unit_test(a_count_that_seems_to_lie_ahead_is_repeated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
