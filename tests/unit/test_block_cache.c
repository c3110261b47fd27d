/* The cache of freed blocks reuses them, never returns one that is too small, and is bounded. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <malloc.h>
#include <pthread.h>
#include <stdlib.h>

#include "base/malloc_cache.h"
#include "base/pool.h"

enum { BURST = 20000, KEPT_MAX = 1100 << 10, SLACK = 200 << 10 };

static size_t heap_size(void)
{
    return mallinfo2().uordblks;
}

static void *burst(void *unused)
{
    static void *blocks[BURST];
    for (size_t i = 0; i < BURST; i++)
        blocks[i] = block_cache_alloc(i % BLOCK_CACHE_SIZE_MAX);
    for (size_t i = 0; i < BURST; i++)
        block_cache_free(blocks[i]);
    return unused;
}

static void a_block_is_never_too_small(void **state)
{
    (void)state;
    for (size_t freed = 0; freed < BLOCK_CACHE_SIZE_MAX + 100; freed++) {
        block_cache_free(base_realloc(NULL, freed));
        for (size_t size = freed; size < freed + 64; size++) {
            void *block = block_cache_alloc(size);
            assert_in_range(size, 0, malloc_usable_size(block));
            block_cache_free(block);
        }
    }
    block_cache_free(NULL);
}

static void a_burst_leaves_a_bounded_cache(void **state)
{
    (void)state;
    block_cache_trim(0);
    size_t before = heap_size();
    burst(NULL);
    block_cache_trim(999);
    assert_in_range(heap_size(), POOL_SPARES_MAX > 0 && before > 0 ? before + SLACK : 0,
                    before + KEPT_MAX + SLACK);
    block_cache_trim(1000);
    assert_in_range(heap_size(), 0, before + SLACK);
}

static void a_thread_frees_its_cache_when_it_ends(void **state)
{
    pthread_t thread;
    (void)state;
    size_t before = heap_size();
    assert_int_equal(pthread_create(&thread, NULL, burst, NULL), 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_in_range(heap_size(), 0, before + SLACK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_block_is_never_too_small),
        cmocka_unit_test(a_burst_leaves_a_bounded_cache),
        cmocka_unit_test(a_thread_frees_its_cache_when_it_ends),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
