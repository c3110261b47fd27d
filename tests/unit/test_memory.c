/* memory: file systems that share it, as the transfers of a server do, together stay within the
 * limits of one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "fs_calls.h"

#include "fs/core/store/memory_budget.h"

enum { PIECE = 500000 };

static struct fs_memory memory;
static struct fs *a, *b;
static uint8_t piece[PIECE];

static bool stores(const struct toystore_request *request)
{
    return request->type == TOYSTORE_STORE;
}

/* Writes on until a write waits for room; how much was written, that one included. */
static size_t write_until_full(struct fs *fs, uint64_t handle)
{
    size_t size = 0;
    do {
        last.given = false;
        fs_write(fs, handle, size, slice_of(piece, sizeof piece), 0, user, keep, NULL);
        pump();
        size += sizeof piece;
    } while (last.given);
    return size;
}

static void one_limit_holds_for_all(void **state)
{
    (void)state;
    uint64_t of_a = open_file(a, "a", O_WRONLY | O_CREAT);
    uint64_t of_b = open_file(b, "b", O_WRONLY | O_CREAT);
    store.holds = stores;
    assert_in_range(write_until_full(a, of_a), 2 * SEND_WINDOW_MIN,
                    2 * SEND_WINDOW_MIN + 2 * PIECE);
    memory.unsent += DIRTY_MAX;                                   /* as for many such transfers */
    assert_in_range(write_until_full(b, of_b), PIECE, 3 * PIECE); /* it may begin */
    memory.unsent -= DIRTY_MAX;
    let_all_go();
    assert_int_equal(ended(), 0);
    assert_int_equal(flush(a, of_a), 0);
    assert_int_equal(flush(b, of_b), 0);
    assert_int_equal(memory.unsent, 0);
    assert_in_range(memory.passing.bytes, 1, CACHED_MAX);
    release(a, of_a);
    release(b, of_b);
}

static int begin(void **state)
{
    (void)state;
    store_open();
    fs_memory_init(&memory);
    struct fs_config config = {.face = double_face};
    config.face.memory = &memory;
    a = fs_new(&config);
    b = fs_new(&config);
    return 0;
}

static int finish(void **state)
{
    (void)state;
    end_both(a, b);
    assert_true(list_empty(&memory.passing.segments));
    assert_int_equal(memory.passing.bytes, 0);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(one_limit_holds_for_all, begin, finish),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
