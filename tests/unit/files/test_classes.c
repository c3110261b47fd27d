/* Chunk sizes, the fallback from shards to copies, and shared chunks when requests fail. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "fs/core/classes/storage_class_list.h"
#include "fs_calls.h"
#include "rules/key.h"

enum { MIB = 1 << 20, CHUNKS = 4, SIZE = CHUNKS * MIB, LONG_MS = 30 * 60 * 1000 };

static struct fs *fs;
static uint8_t *bytes;
static size_t coded_stores;
static bool shards_fail;

/* A failed store of shards leaves its key behind, as some replicas may. */
static int submit_counting(void *arg, const struct toystore_request *request,
                           toystore_done_fn *done, void *done_arg)
{
    bool coded = request->type == TOYSTORE_STORE && request->change != TOYSTORE_DELETE &&
                 key_is_coded(slice_from(request->key));
    coded_stores += coded;
    if (coded && shards_fail) {
        store.fail_at = store.requests + 1;
        store.fail_done = true;
    }
    return double_submit(arg, request, done, done_arg);
}

static void code_the_root(void)
{
    struct class_item root = {.settings[CLASS_LAYOUT] = CLASS_CODED};
    struct buf value = {0};
    struct toystore_op op;
    class_list_encode(&value, &(struct class_list){&root, 1});
    double_put(&(struct toystore_request){.key = bytes_of(slice_str(CLASS_LIST_KEY)),
                                          .kind = TOYSTORE_INTERNAL,
                                          .value = bytes_of(buf_slice(&value))},
               &op);
    buf_free(&value);
}

static void sequential_chunks_grow_with_protocol_5(void **state)
{
    (void)state;
    write_large(fs, "new", bytes, SIZE);
    assert_int_equal(count_of(KEY_CHUNKS), CHUNKS);
    store.protocol = PROTOCOL_FRAMES - 1;
    write_large(fs, "old", bytes, SIZE);
    assert_int_equal(count_of(KEY_CHUNKS), CHUNKS + 4 * CHUNKS);
}

static void scattered_writes_make_small_chunks(void **state)
{
    enum { PIECE = 64 * 1024, PIECES = SIZE / PIECE };
    (void)state;
    write_large(fs, "f", bytes, 1);
    uint64_t handle = open_file(fs, "f", O_WRONLY);
    for (size_t i = 1; i <= PIECES; i++) {
        size_t at = i * 7 % PIECES * PIECE;
        fs_write(fs, handle, at, slice_of(bytes + at, PIECE), 0, user, keep, NULL);
        assert_int_equal(ended(), 0);
    }
    assert_int_equal(flush(fs, handle), 0);
    release(fs, handle);
    assert_int_equal(count_of(KEY_CHUNKS), 4 * CHUNKS);
    check_large(fs, "f", bytes, SIZE);
}

static void failed_shards_become_copies(void **state)
{
    (void)state;
    code_the_root();
    shards_fail = true;
    write_large(fs, "f", bytes, SIZE);
    pass_ms(LONG_MS);
    assert_int_equal(coded_stores, CHUNKS);
    assert_int_equal(count_of(KEY_CHUNKS), CHUNKS);
    struct fs *other = mount_new();
    check_large(other, "f", bytes, SIZE);
    drain(other);
    fs_free(other);
}

static void keep_copied(void *arg, const struct fs_answer *answer)
{
    *(size_t *)arg = answer->size;
    keep(NULL, answer);
}

/* Returns the number of chunks that were uploaded. */
static size_t copy_file(size_t failing_request)
{
    write_large(fs, "from", bytes, SIZE);
    write_large(fs, "to", bytes, 1);
    struct fs_position from = {fs, open_file(fs, "from", O_RDONLY), 0};
    struct fs_position to = {fs, open_file(fs, "to", O_WRONLY), 0};
    size_t stores = store.stores;
    size_t copied = 0;
    store.fail_at = failing_request ? store.requests + failing_request : 0;
    store.fail_done = true;
    fs_copy_range(from, to, UINT32_MAX, user, keep_copied, &copied);
    assert_int_equal(ended(), 0);
    assert_int_equal(copied, SIZE);
    fs_fsync(fs, to.handle, keep, NULL);
    assert_int_equal(ended(), 0);
    release(fs, from.handle);
    release(fs, to.handle);
    return store.stores - stores;
}

static void a_synced_clone_survives_a_power_cut(void **state)
{
    (void)state;
    assert_int_equal(copy_file(0), 0);
    drain(fs);
    fs_free(fs);
    prng_seed(&store.prng, 1);
    for (unsigned i = 0; i < 20; i++) /* each loses half of what is not durable */
        double_power_loss(&store.prng);
    fs = mount_new();
    check_large(fs, "to", bytes, SIZE);
}

static void a_failed_link_is_copied_and_deleted(void **state)
{
    (void)state;
    assert_int_not_equal(copy_file(3), 0); /* the classes, then the second link */
    pass_ms(LONG_MS);
    assert_int_equal(count_of(KEY_CHUNKS), 2 * CHUNKS);
    fs_unlink(fs, FS_ROOT, "from", keep, NULL);
    assert_int_equal(ended(), 0);
    pass_ms(LONG_MS);
    assert_int_equal(count_of(KEY_CHUNKS), CHUNKS);
    check_large(fs, "to", bytes, SIZE);
}

static int begin(void **state)
{
    struct store_face face = double_face;
    (void)state;
    store_open();
    store.protocol = PROTOCOL_FRAMES;
    coded_stores = 0;
    shards_fail = false;
    bytes = base_alloc(SIZE);
    fill(bytes, SIZE, 1);
    face.submit = submit_counting;
    fs = fs_new(&(struct fs_config){.face = face});
    return 0;
}

static int finish(void **state)
{
    (void)state;
    drain(fs);
    fs_free(fs);
    store_close();
    free(bytes);
    return 0;
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, finish)
    const struct CMUnitTest tests[] = {
        TEST(sequential_chunks_grow_with_protocol_5),
        TEST(scattered_writes_make_small_chunks),
        TEST(failed_shards_become_copies),
        TEST(a_synced_clone_survives_a_power_cut),
        TEST(a_failed_link_is_copied_and_deleted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
