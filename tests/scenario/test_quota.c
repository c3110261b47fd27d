/* A quota that mounts heed: who counts may die, and files come and go. */
#include <stdio.h>
#include <stdlib.h>

#include "mounted.h"
#include "rules/key.h"

enum { KB = 1024, LIMIT = 1000 * KB, PIECE = 100 * KB, HEEDED_MS = 5500, PAUSE_MS = 1000 };

static void limit(unsigned node, const char *directory, uint64_t bytes, uint64_t files)
{
    const struct toystore_result *found = cluster_get(node, directory);
    assert_int_equal(found->status, TOYSTORE_OK);
    const struct toystore_version *version = &found->versions[0];
    struct op_id file = op_from_public(version->attributes.file);
    struct buf prefix = {0}, item = {0}, value = {0};
    key_entries(&prefix, slice_str(directory), version->attributes.flags, &file,
                slice_public(version->value));
    quota_item_encode(&item, &(struct quota_item){.file = file,
                                                  .prefix = buf_slice(&prefix),
                                                  .path = slice_str(directory),
                                                  .bytes = bytes,
                                                  .files = files});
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

/* The first in rank of those that would own the quota's name. */
static unsigned who_counts(void)
{
    char key[sizeof KEY_QUOTA_USE + OP_TEXT_SIZE] = KEY_QUOTA_USE;
    unsigned owners[CLUSTER_MAX];
    struct op_id file = op_from_public(cluster_get(0, "d")->versions[0].attributes.file);
    op_text(key + sizeof KEY_QUOTA_USE - 1, &file);
    assert_int_equal(cluster_owners(key, owners), 3);
    return owners[0];
}

/* The next one counts anew; until then nobody is refused. */
static void who_counts_may_die(void **state)
{
    struct mounted *mounted[2];
    (void)state;
    start(mounted);
    unsigned count = fill(mounted, "f", 40);
    assert_in_range(count, 10, 16);
    unsigned counter = who_counts();
    cluster_kill(counter);
    cluster_run_ms(8000);
    assert_in_range(fill(mounted, "g", 20), 0, 5);
    cluster_restart(counter);
    cluster_run_ms(8000);
    assert_in_range(fill(mounted, "h", 20), 0, 5);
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
        error = write_file(mounted[0], path, 1);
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
        cmocka_unit_test(who_counts_may_die),
        cmocka_unit_test(writes_take_no_questions),
        cmocka_unit_test(files_count_too),
        cmocka_unit_test(room_that_another_mount_has_made_is_there_for_the_first_name),
        cmocka_unit_test(empty_directories_meet_the_limit_at_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
