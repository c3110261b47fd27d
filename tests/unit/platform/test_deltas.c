/* Records that are written as deltas: they take little space, and read like any other. */
#include <glob.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/prng.h"
#include "io/recovery/database_files.h"
#include "io/store/store_rocksdb.h"

enum { KEYS = 20, PAYLOAD = 20000, HEAD_MAX = 300, STEPS = 600, BATCH_MAX = 4 };

static char directory[64], error[300];
static struct toystore_store *store;
static struct prng prng;
static struct buf model[KEYS];
static uint8_t names[KEYS];

static void open_store(void)
{
    assert_int_equal(store_rocksdb.open(directory, error, sizeof error, &store), 0);
    rocksdb_use_deltas(store, DELTAS_ALWAYS);
}

static void append_random(struct buf *out, size_t size)
{
    static uint8_t bytes[PAYLOAD];
    prng_bytes(&prng, bytes, size);
    buf_append(out, bytes, size);
}

/* Puts new bytes around the middle of the old value, as a deletion does that keeps the content. */
static struct toystore_write change(size_t key)
{
    struct slice old = buf_slice(&model[key]);
    struct buf next = {0};
    append_random(&next, 1 + prng_below(&prng, HEAD_MAX));
    if (old.size >= PAYLOAD)
        buf_append(&next, old.data + (old.size - PAYLOAD) / 2, PAYLOAD);
    else
        append_random(&next, PAYLOAD);
    append_random(&next, 1 + prng_below(&prng, HEAD_MAX));
    buf_free(&model[key]);
    model[key] = next;
    names[key] = (uint8_t)key;
    return (struct toystore_write){.key = {&names[key], 1}, .value = bytes_of(buf_slice(&next))};
}

static void change_all(void)
{
    for (size_t key = 0; key < KEYS; key++) {
        struct toystore_write write = change(key);
        assert_int_equal(store_rocksdb.write(store, &write, 1), 0);
    }
}

static void compare_value(void *arg, struct toystore_bytes value)
{
    assert_true(slice_equal(slice_from(value), buf_slice(arg)));
}

static int check_key(size_t key)
{
    record_cache_clear(&rocksdb_of(store)->cache);
    return store_rocksdb.get(store, TOYSTORE_RECORDS, (struct toystore_bytes){&names[key], 1},
                             compare_value, &model[key]);
}

static void check_all(void)
{
    for (size_t key = 0; key < KEYS; key++)
        assert_int_equal(check_key(key), model[key].size > 0 ? 0 : -ENOENT);
}

static glob_t files_named(const char *pattern)
{
    char path[128];
    glob_t found;
    snprintf(path, sizeof path, "%s/%s", directory, pattern);
    assert_int_equal(glob(path, 0, NULL, &found), 0);
    return found;
}

static off_t log_size(void)
{
    struct stat st;
    glob_t logs = files_named("db/*.log");
    assert_int_equal(logs.gl_pathc, 1);
    assert_int_equal(stat(logs.gl_pathv[0], &st), 0);
    globfree(&logs);
    return st.st_size;
}

static void a_delta_takes_little_space(void **state)
{
    (void)state;
    change_all();
    assert_in_range(log_size(), KEYS, KEYS * 3 * HEAD_MAX);
    check_all();
}

/* Changes the first key, and returns true if that was written as a delta. */
static bool change_is_delta(void)
{
    off_t before = log_size();
    struct toystore_write write = change(0);
    assert_int_equal(store_rocksdb.write(store, &write, 1), 0);
    return log_size() - before < PAYLOAD;
}

/* A power cut could otherwise keep the delta and lose its base. */
static void a_base_must_be_durable(void **state)
{
    (void)state;
    rocksdb_use_deltas(store, DELTAS_ON_DURABLE);
    assert_true(change_is_delta());
    assert_false(change_is_delta());
    assert_false(change_is_delta());
    assert_int_equal(store_rocksdb.sync_log(store), 0);
    assert_true(change_is_delta());
    check_all();
}

static void a_chain_of_deltas_is_bounded(void **state)
{
    (void)state;
    rocksdb_use_deltas(store, DELTAS_ON_DURABLE);
    for (int i = 1; i <= DELTA_CHAIN_MAX + 2; i++) {
        assert_int_equal(change_is_delta(), i != DELTA_CHAIN_MAX + 1);
        assert_int_equal(store_rocksdb.sync(store), 0);
    }
    check_all();
}

/* Several writes of one key share a batch; the database fails, is opened again, and is purged. */
static void deltas_agree_with_a_model(void **state)
{
    (void)state;
    for (int step = 0; step < STEPS; step++) {
        if (step % 20 == 0)
            assert_int_equal(store_rocksdb.sync_log(store), 0);
        if (step % 60 == 0)
            rocksdb_use_deltas(store, step % 120 ? DELTAS_ON_DURABLE : DELTAS_ALWAYS);
        struct toystore_write writes[BATCH_MAX];
        struct blob *values[BATCH_MAX];
        size_t count = 1 + prng_below(&prng, BATCH_MAX);
        for (size_t i = 0; i < count; i++) {
            size_t key = prng_below(&prng, step % 2 ? KEYS : 2);
            writes[i] = change(key);
            values[i] = blob_copy(slice_from(writes[i].value));
            writes[i].value = bytes_of(blob_slice(values[i]));
            if ((writes[i].remove = prng_chance(&prng, 1, 20)))
                model[key].size = 0;
        }
        if (step % 100 == 33)
            atomic_store(&rocksdb_of(store)->rocks.failed, true);
        assert_int_equal(store_rocksdb.write(store, writes, count), 0);
        for (size_t i = 0; i < count; i++)
            blob_unref(&values[i]);
        if (prng_chance(&prng, 1, 25))
            assert_int_equal(rocksdb_records_purge(store, NULL, 0), 0);
        if (step % 10 == 0)
            check_all();
    }
}

static void a_repair_applies_deltas(void **state)
{
    (void)state;
    change_all();
    store_rocksdb.close(store);
    glob_t manifests = files_named("db/MANIFEST-*");
    assert_int_equal(unlink(manifests.gl_pathv[0]), 0);
    globfree(&manifests);
    assert_int_equal(store_rocksdb.open(directory, error, sizeof error, &store), -EUCLEAN);
    assert_int_equal(store_rocksdb.repair(directory, error, sizeof error), 0);
    open_store();
    check_all();
}

static void a_delta_without_its_base_is_damaged(void **state)
{
    (void)state;
    static const char copy_one_byte[8] = {3};
    struct rocks *rocks = &rocksdb_of(store)->rocks;
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
    rocksdb_writebatch_delete_cf(batch, rocks->families[TOYSTORE_RECORDS], "\0", 1);
    rocksdb_writebatch_merge_cf(batch, rocks->families[TOYSTORE_RECORDS], "\0", 1, copy_one_byte,
                                sizeof copy_one_byte);
    assert_int_equal(rocks_commit(rocks, batch), 0);
    rocksdb_writebatch_destroy(batch);
    assert_int_equal(check_key(0), -EUCLEAN);
    assert_int_equal(rocksdb_records_purge(store, NULL, 0), 0); /* a compaction gets past it */
    change_all();
    check_all();
}

/* An open store with a whole value for each key in one table, and an empty log. */
static int setup(void **state)
{
    (void)state;
    prng_seed(&prng, 7);
    snprintf(directory, sizeof directory, "/tmp/toystore-deltas-XXXXXX");
    assert_non_null(mkdtemp(directory));
    open_store();
    change_all();
    store_rocksdb.close(store);
    open_store();
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    store_rocksdb.close(store);
    for (size_t key = 0; key < KEYS; key++)
        buf_free(&model[key]);
    return database_remove(directory);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_delta_takes_little_space),   TEST(a_base_must_be_durable),
        TEST(a_chain_of_deltas_is_bounded), TEST(deltas_agree_with_a_model),
        TEST(a_repair_applies_deltas),      TEST(a_delta_without_its_base_is_damaged),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
