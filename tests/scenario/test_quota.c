/* A quota that mounts heed: who counts may die, and files come and go. */
#include <stdio.h>
#include <stdlib.h>

#include "mounted.h"
#include "rules/key.h"
#include "rules/quota.h"

enum { KB = 1024, LIMIT = 1000 * KB, PIECE = 100 * KB, HEEDED_MS = 5500, PAUSE_MS = 1000 };
enum { FAR_LIMIT = 1000 * LIMIT, REPORTED_MS = 2100 };

/* The item borrows from `prefix`. */
static struct quota_item item_of(unsigned node, const char *directory, struct buf *prefix)
{
    const struct toystore_result *found = cluster_get(node, directory);
    assert_int_equal(found->status, TOYSTORE_OK);
    const struct toystore_version *version = &found->versions[0];
    struct op_id file = op_from_public(version->attributes.file);
    key_entries(prefix, slice_str(directory), version->attributes.flags, &file,
                slice_public(version->value));
    return (struct quota_item){
        .file = file, .prefix = buf_slice(prefix), .path = slice_str(directory)};
}

static void limit(unsigned node, const char *directory, uint64_t bytes, uint64_t files)
{
    struct buf prefix = {0}, item = {0}, value = {0};
    struct quota_item quota = item_of(node, directory, &prefix);
    quota.bytes = bytes;
    quota.files = files;
    quota_item_encode(&item, &quota);
    quota_list_encode(&value, &(struct quota_list){.quotas = {1, buf_slice(&item)}});
    struct toystore_request put = {.type = TOYSTORE_PUT,
                                   .key = bytes_text(KEY_QUOTAS),
                                   .kind = TOYSTORE_INTERNAL,
                                   .value = slice_to_public(buf_slice(&value))};
    assert_int_equal(cluster_call(node, &put)->status, TOYSTORE_OK);
    buf_free(&prefix);
    buf_free(&item);
    buf_free(&value);
}

/* 0, or why it could not be written whole. */
static int write_file(struct mounted *mounted, const char *path, size_t size)
{
    uint64_t handle;
    int error = mounted_open(mounted, path, O_WRONLY | O_CREAT, &handle);
    if (error < 0)
        return error;
    char *text = base_alloc(size + 1);
    memset(text, 'x', size);
    error = mounted_write(mounted, handle, text);
    int closed = mounted_close(mounted, handle);
    free(text);
    return error < 0 ? error : closed;
}

/* How many files of a piece each could be written, by turns. */
static unsigned fill(struct mounted *const mounted[2], const char *name, unsigned most)
{
    for (unsigned i = 0; i < most; i++) {
        char path[60];
        snprintf(path, sizeof path, "/d/%s%u", name, i);
        int error = write_file(mounted[i % 2], path, PIECE);
        if (error < 0) {
            assert_int_equal(error, -EDQUOT);
            return i;
        }
        cluster_run_ms(PAUSE_MS);
    }
    return most;
}

/* While counts are blocked, every scan of the listing index fails. */
static struct {
    const struct toystore_store_ops *real;
    struct toystore_store_ops failing;
} scans;

static int scan_or_fail(struct toystore_store *store, enum toystore_space space,
                        struct toystore_bytes from, struct toystore_bytes to,
                        toystore_entry_fn *entry, void *arg)
{
    return space == TOYSTORE_LISTING ? -EIO : scans.real->scan(store, space, from, to, entry, arg);
}

static void block_counts(void)
{
    scans.real = cluster_store(0)->ops;
    scans.failing = *scans.real;
    scans.failing.scan = scan_or_fail;
    for (unsigned node = 0; node < 3; node++)
        cluster_store(node)->ops = &scans.failing;
}

static void start(struct mounted *ret_mounted[2])
{
    mounted_heed_quotas(true);
    cluster_start(3);
    for (unsigned i = 0; i < 2; i++)
        ret_mounted[i] = mounted_new(cluster_join_client());
    assert_int_equal(mounted_mkdir(ret_mounted[0], "/d"), 0);
    limit(0, "d", LIMIT, 0);
    cluster_run_ms(HEEDED_MS);
}

static void stop(struct mounted *const mounted[2])
{
    for (unsigned i = 0; i < 2; i++)
        mounted_free(mounted[i]);
    cluster_stop();
    mounted_heed_quotas(false);
}

/* Nobody is refused before, and not much is written behind it. */
static void two_mounts_fill_it_and_no_more(void **state)
{
    struct mounted *mounted[2];
    (void)state;
    start(mounted);
    assert_in_range(fill(mounted, "f", 40), 10, 16);
    cluster_run_ms(REPORTED_MS);
    assert_int_equal(mounted_mkdir(mounted[0], "/d/no"), -EDQUOT);
    assert_int_equal(mounted_rename(mounted[0], "/d/f0", "/d/g0"), 0);
    assert_int_equal(write_file(mounted[0], "/elsewhere", PIECE), 0);
    assert_int_equal(mounted_rename(mounted[0], "/elsewhere", "/d/in"), -EDQUOT);
    stop(mounted);
}

static void who_deletes_may_write_at_once(void **state)
{
    struct mounted *mounted[2];
    (void)state;
    start(mounted);
    unsigned count = fill(mounted, "f", 40);
    for (unsigned i = 0; i < count; i += 2) {
        char path[60];
        snprintf(path, sizeof path, "/d/f%u", i);
        assert_int_equal(mounted_unlink(mounted[0], path), 0);
    }
    assert_int_equal(write_file(mounted[0], "/d/new", PIECE), 0);
    stop(mounted);
}

/* The key of the quota's stored usage. */
static const char *usage_key(void)
{
    static char key[PART_KEY_SIZE_MAX];
    struct op_id file = op_from_public(cluster_get(0, "d")->versions[0].attributes.file);
    key_part(key, KEY_QUOTA_USE, &file, NULL);
    return key;
}

static unsigned who_counts(void)
{
    unsigned owners[CLUSTER_MAX];
    assert_int_equal(cluster_owners(usage_key(), owners), 3);
    return owners[0];
}

static void fill_beyond_limit(struct mounted *const mounted[2])
{
    assert_in_range(fill(mounted, "f", 40), 10, 16);
    cluster_run_ms(20000);
}

static void remove_ten(struct mounted *mounted)
{
    for (unsigned i = 0; i < 10; i++) {
        char path[60];
        snprintf(path, sizeof path, "/d/f%u", i);
        assert_int_equal(mounted_unlink(mounted, path), 0);
    }
}

/* A new mount knows no earlier usage. Returns the error of its first write, which must not wait. */
static int first_write(void)
{
    struct mounted *mounted = mounted_new(3);
    uint64_t began_us = cluster_now_us();
    int error = write_file(mounted, "/d/first", PIECE);
    assert_in_range(cluster_now_us() - began_us, 0, 200000);
    if (error == 0)
        assert_int_equal(mounted_unlink(mounted, "/d/first"), 0);
    mounted_free(mounted);
    return error;
}

/* No count ends in these stories, so only the stored usage and the reports can decide. */
static void the_usage_outlasts_its_counter(void **state)
{
    struct mounted *mounted[2];
    (void)state;
    start(mounted);
    fill_beyond_limit(mounted);
    block_counts();
    unsigned counter = who_counts();
    cluster_kill(counter);
    cluster_run_ms(8000);
    assert_int_equal(first_write(), -EDQUOT);
    cluster_restart(counter);
    for (unsigned node = 0; node < 3; node++)
        cluster_power_cut(node);
    for (unsigned node = 0; node < 3; node++)
        cluster_restart(node);
    cluster_run_ms(200000);
    assert_int_equal(first_write(), -EDQUOT);
    stop(mounted);
}

static void a_counter_that_returns_knows_what_was_freed_meanwhile(void **state)
{
    struct mounted *mounted[2];
    (void)state;
    start(mounted);
    fill_beyond_limit(mounted);
    block_counts();
    unsigned counter = who_counts();
    cluster_pause(counter);
    remove_ten(mounted[0]);
    cluster_run_ms(10000);
    assert_int_equal(first_write(), 0);
    cluster_continue(counter);
    cluster_run_ms(10000);
    assert_int_equal(first_write(), 0);
    stop(mounted);
}

static uint64_t bytes_used(void)
{
    char key[PART_KEY_SIZE_MAX];
    struct buf prefix = {0}, value = {0};
    struct use_aged_reply reply;
    struct quota_item item = item_of(0, "d", &prefix);
    item.bytes = FAR_LIMIT;
    struct toystore_request show =
        quota_request(&item, (struct use_aged_request){.action = USE_SHOW}, key, &value);
    const struct toystore_result *result = cluster_call(0, &show);
    assert_int_equal(result->status, TOYSTORE_OK);
    assert_true(use_aged_reply_decode(slice_public(result->versions[0].value), &reply));
    buf_free(&prefix);
    buf_free(&value);
    return reply.bytes;
}

/* Writes 12 pieces below a limit that is too far for an early recount. */
static void start_far_from_limit(struct mounted *ret_mounted[2])
{
    start(ret_mounted);
    limit(0, "d", FAR_LIMIT, 0);
    cluster_run_ms(HEEDED_MS);
    assert_int_equal(fill(ret_mounted, "f", 12), 12);
    cluster_run_ms(80000);
    assert_int_equal(bytes_used(), 12 * PIECE);
}

static void a_report_that_arrives_late_counts_once(void **state)
{
    struct mounted *mounted[2];
    (void)state;
    start_far_from_limit(mounted);
    block_counts();
    assert_int_equal(write_file(mounted[0], "/d/added", PIECE), 0);
    remove_ten(mounted[0]);
    cluster_slow(METHOD_USE, 3, who_counts(), 2200);
    cluster_run_ms(3000);
    cluster_slow(METHOD_USE, 3, who_counts(), 0);
    assert_int_equal(write_file(mounted[0], "/d/later", PIECE), 0);
    cluster_run_ms(10000);
    assert_int_equal(bytes_used(), 4 * PIECE);
    stop(mounted);
}

static void a_lost_report_starts_a_count(void **state)
{
    struct mounted *mounted[2];
    (void)state;
    start_far_from_limit(mounted);
    assert_int_equal(write_file(mounted[0], "/d/added", PIECE), 0);
    cluster_lose(METHOD_USE, true);
    cluster_run_ms(5000);
    cluster_lose(METHOD_USE, false);
    cluster_run_ms(10000);
    assert_int_equal(bytes_used(), 13 * PIECE);
    stop(mounted);
}

static void call_simply(const char *key, enum toystore_change change, size_t size)
{
    static const char zeros[2 * LIMIT];
    struct toystore_request put = {.type = TOYSTORE_PUT,
                                   .key = bytes_text(key),
                                   .change = change,
                                   .value = {zeros, size},
                                   .simple = true};
    assert_int_equal(cluster_call(1, &put)->status, TOYSTORE_OK);
}

static void a_file_counts_while_it_has_a_name_below_the_quota(void **state)
{
    struct mounted *mounted[2];
    (void)state;
    start_far_from_limit(mounted);
    assert_int_equal(write_file(mounted[0], "/outside", PIECE), 0);
    assert_int_equal(mounted_link(mounted[0], "/d/f0", "/d/twice"), 0);
    assert_int_equal(mounted_link(mounted[0], "/d/f1", "/kept"), 0);
    assert_int_equal(mounted_link(mounted[0], "/d/f2", "/kept too"), 0);
    assert_int_equal(mounted_link(mounted[0], "/d/f3", "/kept as well"), 0);
    cluster_sent(METHOD_SUM);
    assert_int_equal(mounted_link(mounted[0], "/outside", "/d/linked"), 0);
    cluster_run_ms(9000);
    assert_int_equal(bytes_used(), 13 * PIECE);
    assert_int_equal(mounted_unlink(mounted[0], "/d/f1"), 0);
    cluster_run_ms(9000);
    assert_int_equal(bytes_used(), 12 * PIECE);
    assert_int_equal(cluster_sent(METHOD_SUM), 0);

    /* These writers do not know where the other names are. */
    assert_int_equal(mounted_unlink(mounted[1], "/d/twice"), 0);
    assert_int_equal(mounted_unlink(mounted[1], "/d/f2"), 0);
    cluster_run_ms(3000);
    assert_int_equal(bytes_used(), 12 * PIECE);
    cluster_run_ms(5000);
    assert_int_equal(bytes_used(), 11 * PIECE);
    call_simply("d/f3", TOYSTORE_DELETE, 0);
    cluster_run_ms(8000);
    assert_int_equal(bytes_used(), 10 * PIECE);
    stop(mounted);
}

static void the_stored_usage_applies_at_once_when_its_counter_fails(void **state)
{
    struct mounted *mounted[2];
    (void)state;
    start(mounted);
    fill_beyond_limit(mounted);
    struct mounted *fresh = mounted_new(3);
    cluster_lose(METHOD_USE, true);
    assert_int_equal(write_file(fresh, "/d/first", PIECE), -EDQUOT);
    cluster_lose(METHOD_USE, false);
    mounted_free(fresh);
    stop(mounted);
}

/* The mount writes with an outdated list of quotas, and then does nothing more. */
static void a_last_write_just_after_the_first_count_is_found(void **state)
{
    struct mounted *mounted[2];
    (void)state;
    mounted_heed_quotas(true);
    cluster_start(3);
    for (unsigned i = 0; i < 2; i++)
        mounted[i] = mounted_new(cluster_join_client());
    assert_int_equal(mounted_mkdir(mounted[0], "/d"), 0);
    assert_int_equal(write_file(mounted[0], "/d/before", PIECE), 0);
    limit(0, "d", FAR_LIMIT, 0);
    bytes_used();
    cluster_run_ms(1000);
    assert_int_equal(write_file(mounted[0], "/d/after", PIECE), 0);
    assert_int_equal(bytes_used(), PIECE);
    cluster_run_ms(10000);
    assert_int_equal(bytes_used(), 2 * PIECE);
    stop(mounted);
}

static void a_mount_that_only_deletes_reports_before_it_ends(void **state)
{
    struct mounted *mounted[2];
    (void)state;
    start(mounted);
    fill_beyond_limit(mounted);
    block_counts();
    struct mounted *brief = mounted_new(4);
    remove_ten(brief);
    mounted_free(brief);
    assert_int_equal(first_write(), 0);
    stop(mounted);
}

static void path_based_requests_are_reported(void **state)
{
    struct mounted *mounted[2];
    (void)state;
    start(mounted);
    assert_int_equal(first_write(), 0);
    cluster_run_ms(3000);
    block_counts();
    for (unsigned round = 0; round < 2; round++) {
        call_simply("d/new/large", TOYSTORE_SET_VALUE, LIMIT + 20 * KB);
        cluster_run_ms(3000);
        assert_int_equal(first_write(), -EDQUOT);
        call_simply("d/new/large", round == 0 ? TOYSTORE_SET_VALUE : TOYSTORE_DELETE, 0);
        cluster_run_ms(3000);
        assert_int_equal(first_write(), 0);
    }
    assert_int_equal(write_file(mounted[0], "/d/chunked", LIMIT + PIECE), 0);
    cluster_run_ms(3000);
    assert_int_equal(first_write(), -EDQUOT);
    call_simply("d/chunked", TOYSTORE_DELETE, 0);
    cluster_run_ms(3000);
    assert_int_equal(first_write(), 0);
    stop(mounted);
}

static void a_recount_finds_deletions_that_nobody_has_reported(void **state)
{
    struct mounted *mounted[2];
    (void)state;
    start(mounted);
    fill_beyond_limit(mounted);
    mounted_heed_quotas(false);
    struct mounted *silent = mounted_new(4);
    mounted_heed_quotas(true);
    remove_ten(silent);
    mounted_free(silent);
    assert_int_equal(first_write(), -EDQUOT);
    cluster_run_ms(3000);
    assert_int_equal(first_write(), 0);
    stop(mounted);
}

static void a_full_disk_keeps_no_space_from_being_freed(void **state)
{
    struct mounted *mounted[2];
    (void)state;
    start(mounted);
    fill_beyond_limit(mounted);
    block_counts();
    for (unsigned node = 0; node < 3; node++)
        cluster_fill_disk(node, true);
    remove_ten(mounted[0]);
    cluster_run_ms(20000);
    for (unsigned node = 0; node < 3; node++)
        cluster_fill_disk(node, false);
    assert_int_equal(first_write(), 0);
    cluster_run_ms(8000);
    cluster_kill(who_counts());
    cluster_run_ms(8000);
    assert_int_equal(first_write(), 0);
    stop(mounted);
}

static void a_corrupt_usage_is_counted_again(void **state)
{
    struct mounted *mounted[2];
    (void)state;
    start(mounted);
    fill_beyond_limit(mounted);
    const char *key = usage_key();
    for (unsigned node = 0; node < 3; node++) {
        cluster_corrupt(node, key);
        cluster_kill(node);
    }
    for (unsigned node = 0; node < 3; node++)
        cluster_restart(node);
    cluster_run_ms(100000);
    assert_int_equal(first_write(), -EDQUOT);
    assert_int_equal(cluster_get(0, key)->status, TOYSTORE_OK);
    stop(mounted);
}

/* The list is changed directly, as by an older command. */
static void the_nodes_create_and_delete_the_stored_usage(void **state)
{
    struct mounted *mounted[2];
    (void)state;
    start(mounted);
    cluster_run_ms(65000);
    assert_int_equal(cluster_get(0, usage_key())->status, TOYSTORE_OK);
    assert_int_equal(mounted_mkdir(mounted[0], "/other"), 0);
    limit(0, "other", LIMIT, 0);
    cluster_run_ms(65000);
    assert_int_equal(cluster_get(0, usage_key())->status, TOYSTORE_NOT_FOUND);
    stop(mounted);
}

static void writes_before_a_mount_knows_the_quota_count(void **state)
{
    struct mounted *mounted[2];
    (void)state;
    start(mounted);
    assert_int_equal(mounted_mkdir(mounted[0], "/new"), 0);
    limit(0, "new", LIMIT, 0);
    assert_int_equal(write_file(mounted[1], "/new/counted", 1), 0);
    cluster_run_ms(2500);
    assert_int_equal(write_file(mounted[0], "/new/unreported", LIMIT + PIECE), 0);
    cluster_run_ms(HEEDED_MS);
    write_file(mounted[0], "/new/learns", 1);
    cluster_run_ms(HEEDED_MS);
    assert_int_equal(write_file(mounted[0], "/new/refused", PIECE), -EDQUOT);
    stop(mounted);
}

static void no_write_waits_for_a_moved_tree(void **state)
{
    struct mounted *mounted[2];
    (void)state;
    start(mounted);
    assert_int_equal(mounted_mkdir(mounted[0], "/d/tree"), 0);
    fill_beyond_limit(mounted);
    block_counts();
    uint64_t began_us = cluster_now_us();
    assert_int_equal(mounted_rename(mounted[0], "/d/tree", "/tree"), 0);
    assert_int_equal(write_file(mounted[0], "/d/early", PIECE), -EDQUOT);
    assert_in_range(cluster_now_us() - began_us, 0, 1500000);
    cluster_run_ms(8000);
    assert_in_range(fill(mounted, "g", 40), 10, 16); /* the tree may have had everything */
    stop(mounted);
}

static void writes_take_no_questions(void **state)
{
    struct mounted *mounted[2];
    uint64_t handle;
    (void)state;
    start(mounted);
    assert_int_equal(mounted_open(mounted[0], "/d/f", O_WRONLY | O_CREAT, &handle), 0);
    assert_int_equal(mounted_write(mounted[0], handle, "first"), 0);
    cluster_sent(METHOD_USE);
    uint64_t began_us = cluster_now_us();
    for (unsigned i = 0; i < 1000; i++)
        assert_int_equal(mounted_write(mounted[0], handle, "again and again"), 0);
    assert_in_range(cluster_now_us() - began_us, 0, 1000);
    assert_int_equal(cluster_sent(METHOD_USE), 0);
    assert_int_equal(mounted_close(mounted[0], handle), 0);
    stop(mounted);
}

static void files_count_too(void **state)
{
    struct mounted *mounted[2];
    (void)state;
    start(mounted);
    limit(0, "d", LIMIT, 5);
    cluster_run_ms(HEEDED_MS);
    assert_int_equal(write_file(mounted[0], "/d/first", 1), 0);
    cluster_run_ms(HEEDED_MS);
    unsigned made = 1;
    for (int error = 0; error == 0 && made < 20; made += error == 0) {
        char path[60];
        snprintf(path, sizeof path, "/d/%u", made);
        error = write_file(mounted[0], path, 0);
        assert_true(error == 0 || error == -EDQUOT);
    }
    assert_int_equal(made, 5);
    stop(mounted);
}

/* Long after it was refused, a mount still has the number of then. */
static void room_that_another_mount_has_made_is_there_for_the_first_name(void **state)
{
    struct mounted *mounted[2];
    (void)state;
    start(mounted);
    unsigned count = fill(mounted, "f", 40);
    cluster_run_ms(REPORTED_MS);
    assert_int_equal(mounted_mkdir(mounted[0], "/d/no"), -EDQUOT);
    cluster_run_ms(20000);
    for (unsigned i = 0; i < count; i += 2) {
        char path[60];
        snprintf(path, sizeof path, "/d/f%u", i);
        assert_int_equal(mounted_unlink(mounted[1], path), 0);
    }
    cluster_run_ms(20000);
    assert_int_equal(mounted_mkdir(mounted[0], "/d/yes"), 0);
    stop(mounted);
}

static void empty_directories_meet_the_limit_at_once(void **state)
{
    struct mounted *mounted[2];
    char path[60];
    unsigned made = 0;
    (void)state;
    start(mounted);
    assert_int_equal(first_write(), 0); /* starts the first count, as `toystore quota` does */
    limit(0, "d", LIMIT, 5);
    cluster_run_ms(HEEDED_MS);
    do
        snprintf(path, sizeof path, "/d/%u", made);
    while (mounted_mkdir(mounted[0], path) == 0 && ++made < 100);
    assert_in_range(made, 5, 15);
    stop(mounted);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(two_mounts_fill_it_and_no_more),
        cmocka_unit_test(who_deletes_may_write_at_once),
        cmocka_unit_test(the_usage_outlasts_its_counter),
        cmocka_unit_test(a_counter_that_returns_knows_what_was_freed_meanwhile),
        cmocka_unit_test(a_report_that_arrives_late_counts_once),
        cmocka_unit_test(a_lost_report_starts_a_count),
        cmocka_unit_test(a_file_counts_while_it_has_a_name_below_the_quota),
        cmocka_unit_test(the_stored_usage_applies_at_once_when_its_counter_fails),
        cmocka_unit_test(a_last_write_just_after_the_first_count_is_found),
        cmocka_unit_test(a_mount_that_only_deletes_reports_before_it_ends),
        cmocka_unit_test(path_based_requests_are_reported),
        cmocka_unit_test(a_recount_finds_deletions_that_nobody_has_reported),
        cmocka_unit_test(a_full_disk_keeps_no_space_from_being_freed),
        cmocka_unit_test(a_corrupt_usage_is_counted_again),
        cmocka_unit_test(the_nodes_create_and_delete_the_stored_usage),
        cmocka_unit_test(writes_before_a_mount_knows_the_quota_count),
        cmocka_unit_test(no_write_waits_for_a_moved_tree),
        cmocka_unit_test(writes_take_no_questions),
        cmocka_unit_test(files_count_too),
        cmocka_unit_test(room_that_another_mount_has_made_is_there_for_the_first_name),
        cmocka_unit_test(empty_directories_meet_the_limit_at_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
