/* A check takes the same memory at any size, and a long one outlasts a failure
 * (protocol/checks.md#memory, protocol/checks.md#deadlines). Small buffers stand for a large store.
 * The linker wraps base_realloc(), which samples the heap. */
#include "../../sim/scratch_model.h"
#include "../cluster.h"
#include "heap.h"

#include "base/scratch_file.h"
#include "core/check/check.h"
#include "rules/key.h"

#include <stdio.h>

static uint32_t buffer_size;

static void configure(unsigned node, struct core_config *config)
{
    (void)node;
    config->check_buffer_size = buffer_size;
}

static void start(unsigned nodes, uint32_t size)
{
    buffer_size = size;
    cluster_configure(configure);
    cluster_start(nodes);
    cluster_run_ms(10000);
}

/* ---- a store ---- */

/* The order of the ids is unrelated to that of the numbers. */
static struct op_id id_of(unsigned number)
{
    return (struct op_id){{{1}}, (uint32_t)((number + 1) * 2654435761U)};
}

/* Puts the entry `name` into directory number `parent`; 0 is the root. */
static void put_entry(unsigned parent, const char *name, enum toystore_kind kind, unsigned number)
{
    char key[200], text[OP_TEXT_SIZE + 1];
    struct op_id parent_id = id_of(parent);
    op_text(text, &parent_id);
    snprintf(key, sizeof key, "%s%s%s%s", parent ? KEY_DIRS : "", parent ? text : "",
             parent ? "/" : "", name);
    struct toystore_request put = {.type = TOYSTORE_PUT,
                                   .key = bytes_text(key),
                                   .kind = kind,
                                   .attributes.file = op_to_public(id_of(number))};
    put.attributes.flags = kind == TOYSTORE_DIRECTORY ? TOYSTORE_FLAG_APART : 0;
    assert_int_equal(cluster_call(0, &put)->status, TOYSTORE_OK);
}

enum { FIRST_FILE = 1000000 };

/* Adds directories `first` to `last`: half of them to the root, and half to a deep tree. Each has a
 * file without a record. The root also gets a further name of one such file for each. */
static void add_directories(unsigned first, unsigned last)
{
    for (unsigned number = first; number <= last; number++) {
        char name[32];
        snprintf(name, sizeof name, "directory-%u", number);
        put_entry(number % 2 == 0 ? 0 : number / 4 * 2 + (number > 3), name, TOYSTORE_DIRECTORY,
                  number);
        put_entry(number, "file", TOYSTORE_REFERENCE, FIRST_FILE + number);
        snprintf(name, sizeof name, "link-%u", number);
        put_entry(0, name, TOYSTORE_REFERENCE, FIRST_FILE);
    }
    cluster_run_ms(3000);
}

/* ---- checks ---- */

static uint64_t begin(unsigned node)
{
    uint64_t id = check_begin(cluster_core(node), slice_of(NULL, 0), slice_of(NULL, 0));
    assert_int_not_equal(id, 0);
    return id;
}

static const struct check_result *finish(unsigned node, uint64_t id)
{
    for (unsigned ms = 0; check_result(cluster_core(node), id) == NULL; ms += 100) {
        assert_in_range(ms, 0, 1000000);
        cluster_run_ms(100);
    }
    return check_result(cluster_core(node), id);
}

static bool problem_has(const struct check_result *result, const char *words)
{
    struct slice problem = result->summary.problem;
    return problem.size > 0 && memmem(problem.data, problem.size, words, strlen(words)) != NULL;
}

struct cost {
    size_t memory;
    uint64_t transfers;
};

static struct cost cost_of_check(unsigned directories)
{
    cluster_run_ms(120000); /* the node forgets the recent puts */
    size_t before = heap_peak = heap_size();
    cluster_scratch(0)->transfers = 0;
    samples_heap = true;
    uint64_t id = begin(0);
    const struct check_result *result = finish(0, id);
    samples_heap = false;
    assert_int_equal(result->summary.problem.size, 0);
    assert_int_equal(result->summary.directories, directories);
    assert_int_equal(result->summary.lost, 2 * directories);
    assert_true(result->summary.truncated && result->finding_count > 0);
    assert_int_equal(cluster_scratch(0)->size, 0);
    check_end(cluster_core(0), id);
    return (struct cost){heap_peak - before, cluster_scratch(0)->transfers};
}

static void memory_does_not_grow_with_the_store(void **state)
{
    enum { FEW = 2000, MANY = 4 * FEW, BYTES_PER_ENTRY = 32 };
    (void)state;
    start(1, 16384);
    add_directories(1, FEW);
    struct cost few = cost_of_check(FEW);
    add_directories(FEW + 1, MANY);
    struct cost many = cost_of_check(MANY);
    print_message("%zu and %zu bytes, %llu and %llu transfers\n", few.memory, many.memory,
                  (unsigned long long)few.transfers, (unsigned long long)many.transfers);
    assert_in_range(many.memory, 0, few.memory + (size_t)(MANY - FEW) * 3 * BYTES_PER_ENTRY);
    assert_in_range(many.transfers, few.transfers, 8 * few.transfers);
    cluster_stop();
}

/* Besides the lost files: a cycle of three with a directory below it, a directory without a name,
 * and one with two names. */
static void add_mixed_damage(void)
{
    add_directories(1, 20);
    put_entry(101, "a", TOYSTORE_DIRECTORY, 102);
    put_entry(102, "b", TOYSTORE_DIRECTORY, 103);
    put_entry(103, "c", TOYSTORE_DIRECTORY, 101);
    put_entry(103, "below", TOYSTORE_DIRECTORY, 104);
    put_entry(104, "inline", TOYSTORE_FILE, FIRST_FILE + 104);
    put_entry(105, "inline", TOYSTORE_FILE, FIRST_FILE + 105);
    put_entry(2, "second", TOYSTORE_DIRECTORY, 7);
}

static bool has_finding(const struct check_result *result, const char *path)
{
    for (size_t i = 0; i < result->finding_count; i++)
        if (slice_equal(result->findings[i].path, slice_str(path)))
            return true;
    return false;
}

static void describe_mixed_damage(uint32_t size, struct buf *out)
{
    start(1, size);
    add_mixed_damage();
    const struct check_result *result = finish(0, begin(0));
    assert_false(result->summary.truncated);
    assert_int_equal(result->summary.lost, 40);
    assert_int_equal(result->summary.unreachable, 2);
    assert_int_equal(result->summary.wrong_links, 1);
    assert_true(has_finding(result, "directory-3/directory-5/file"));
    for (size_t i = 0; i < result->finding_count; i++)
        check_finding_encode(out, &result->findings[i]);
    assert_int_equal(cluster_scratch(0)->transfers > 0, size != 0);
    cluster_stop();
}

static void a_small_check_needs_no_file_and_finds_the_same(void **state)
{
    struct buf in_memory = {0}, spilled = {0};
    (void)state;
    describe_mixed_damage(0, &in_memory);
    describe_mixed_damage(SCRATCH_BUFFER_SIZE_MIN, &spilled);
    assert_true(slice_equal(buf_slice(&in_memory), buf_slice(&spilled)));
    buf_free(&in_memory);
    buf_free(&spilled);
}

static void a_full_disk_fails_the_check_at_any_step(void **state)
{
    (void)state;
    start(1, 512);
    add_mixed_damage();
    struct scratch_model *scratch = cluster_scratch(0);
    uint64_t id = begin(0);
    finish(0, id);
    check_end(cluster_core(0), id);
    for (uint64_t total = scratch->transfers, at = 1; at < total; at += total / 97) {
        scratch->failing_transfer = scratch->transfers + at;
        const struct check_result *result = finish(0, id = begin(0));
        assert_true(problem_has(result, "/data has too little free space"));
        assert_int_equal(result->finding_count + result->summary.lost + scratch->size, 0);
        check_end(cluster_core(0), id);
    }
    cluster_stop();
}

static void an_ended_check_deletes_its_file(void **state)
{
    (void)state;
    start(1, 512);
    add_mixed_damage();
    for (unsigned ms = 1; ms < 30; ms++) {
        uint64_t id = begin(0);
        cluster_run_ms(ms);
        check_end(cluster_core(0), id);
        cluster_run_ms(1);
        assert_int_equal(cluster_scratch(0)->size, 0);
    }
    assert_true(cluster_scratch(0)->transfers > 0);
    cluster_stop();
}

/* Returns a check at node 0 that has worked for half a minute when node 1 is killed. */
static uint64_t kill_during_long_check(void)
{
    start(3, 0);
    add_directories(1, 20);
    cluster_slow(METHOD_SCAN, 0, CLUSTER_ANY_NODE, 8000);
    uint64_t id = begin(0);
    cluster_run_ms(33000);
    assert_null(check_result(cluster_core(0), id));
    cluster_kill(1);
    cluster_slow(METHOD_SCAN, 0, CLUSTER_ANY_NODE, 0);
    return id;
}

static void a_long_check_outlasts_a_restart(void **state)
{
    (void)state;
    uint64_t id = kill_during_long_check();
    cluster_run_ms(25000);
    cluster_restart(1);
    const struct check_result *result = finish(0, id);
    assert_int_equal(result->summary.problem.size, 0);
    assert_int_equal(result->summary.lost, 40);
    cluster_stop();
}

static void a_long_check_gives_up_on_a_node_that_stays_down(void **state)
{
    (void)state;
    assert_true(problem_has(finish(0, kill_during_long_check()), "does not answer"));
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(memory_does_not_grow_with_the_store),
        cmocka_unit_test(a_small_check_needs_no_file_and_finds_the_same),
        cmocka_unit_test(a_full_disk_fails_the_check_at_any_step),
        cmocka_unit_test(an_ended_check_deletes_its_file),
        cmocka_unit_test(a_long_check_outlasts_a_restart),
        cmocka_unit_test(a_long_check_gives_up_on_a_node_that_stays_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
