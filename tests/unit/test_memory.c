/* memory: file systems that share it, as the transfers of a server do, together stay within the
 * limits of one; and what the kernel has forgotten is given back. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "fs_calls.h"

#include "fs/core/store/budget.h"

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

/* ---- what is free ---- */

static unsigned trims;

/* In place of libc's. */
int malloc_trim(size_t pad);
int malloc_trim(size_t pad)
{
    (void)pad;
    return (int)++trims;
}

static void the_kernel_forgets(unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        fs_forget(a, lookup(a, "f"), 1);
    pass_ms(60000);
}

static void memory_of_what_was_forgotten_is_given_back(void **state)
{
    (void)state;
    trims = 0;
    release(a, open_file(a, "f", O_WRONLY | O_CREAT));
    fs_forget(a, lookup(a, "f"), 2);
    the_kernel_forgets(9000);
    assert_int_equal(trims, 0);
    the_kernel_forgets(9000);
    assert_int_equal(trims, 1);
    the_kernel_forgets(9000);
    assert_int_equal(trims, 1);
    the_kernel_forgets(20000); /* all at once */
    assert_int_equal(trims, 2);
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
        cmocka_unit_test_setup_teardown(memory_of_what_was_forgotten_is_given_back, begin, finish),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
