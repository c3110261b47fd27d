/* The memory of each container follows its content: under lasting load, and after a burst. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/blob.h"
#include "base/container_shrinking.h"
#include "base/fifo.h"
#include "base/heap.h"
#include "base/map.h"
#include "base/pool.h"
#include "base/prng.h"
#include "base/slab.h"

enum { BURST = 100000, FEW = 100 };

/* A queue of consecutive numbers. */
struct numbers {
    struct fifo fifo;
    uint64_t pushed, popped;
};

static void push(struct numbers *numbers, size_t count)
{
    while (count-- > 0)
        *(uint64_t *)fifo_push(&numbers->fifo, sizeof(uint64_t)) = numbers->pushed++;
}

static void pop(struct numbers *numbers, size_t count)
{
    for (uint64_t number; count > 0; count--) {
        assert_true(fifo_pop(&numbers->fifo, &number, sizeof number));
        assert_int_equal(number, numbers->popped++);
    }
}

static void fifo_that_never_empties_reuses_its_space(void **state)
{
    (void)state;
    struct numbers numbers = {0};
    push(&numbers, FEW);
    size_t capacity = numbers.fifo.capacity;
    for (size_t i = 0; i < BURST; i++) {
        push(&numbers, 1);
        pop(&numbers, 1);
    }
    assert_int_equal(numbers.fifo.capacity, capacity);
    push(&numbers, BURST);
    pop(&numbers, BURST);
    assert_int_equal(numbers.fifo.capacity, CAPACITY_KEPT);
    fifo_free(&numbers.fifo);
}

static void fifo_keeps_order_through_resizes(void **state)
{
    (void)state;
    struct numbers numbers = {0};
    struct prng prng;
    prng_seed(&prng, 1);
    for (size_t round = 0; round < 500; round++) {
        push(&numbers, 1 + prng_below(&prng, 3000));
        size_t count = numbers.fifo.count;
        assert_int_equal(*(uint64_t *)fifo_at(&numbers.fifo, count - 1), numbers.pushed - 1);
        assert_null(fifo_at(&numbers.fifo, count));
        pop(&numbers, prng_below(&prng, count + 1));
        assert_true(numbers.fifo.capacity <= max_size(CAPACITY_KEPT, 4 * numbers.fifo.count));
    }
    pop(&numbers, numbers.fifo.count);
    assert_false(fifo_pop(&numbers.fifo, &(uint64_t){0}, sizeof(uint64_t)));
    fifo_free(&numbers.fifo);
}

static void fifo_does_not_resize_back_and_forth(void **state)
{
    (void)state;
    struct numbers numbers = {0};
    push(&numbers, 4097);
    pop(&numbers, 2);
    assert_int_equal(numbers.fifo.capacity, 8192);
    pop(&numbers, 2047);
    assert_int_equal(numbers.fifo.capacity, 4096);
    push(&numbers, 2);
    assert_int_equal(numbers.fifo.capacity, 4096);
    fifo_free(&numbers.fifo);
}

static struct slice key_of(const size_t *number)
{
    return slice_of(number, sizeof *number);
}

static void map_shrinks_but_not_under_a_walk(void **state)
{
    (void)state;
    struct map map = {0};
    size_t seen = 0;
    for (size_t i = 0; i < BURST; i++)
        map_put(&map, key_of(&i), &map);
    MAP_EACH(entry, &map)
    {
        size_t number;
        memcpy(&number, entry->key, sizeof number);
        if (number >= FEW || seen++ != FEW / 2)
            continue;
        for (size_t i = FEW; i < BURST; i++)
            map_remove(&map, key_of(&i));
        map_put(&map, key_of(&number), &seen);
    }
    assert_int_equal(seen, FEW);
    map_put(&map, key_of(&seen), &map);
    assert_int_equal(map.bucket_count, CAPACITY_KEPT);
    for (size_t i = 0; i <= FEW; i++)
        assert_non_null(map_get(&map, key_of(&i)));

    for (size_t i = 0; i < BURST; i++)
        map_put(&map, key_of(&i), &map);
    for (size_t i = 0; i < BURST; i++)
        assert_non_null(map_remove(&map, key_of(&i)));
    assert_int_equal(map.bucket_count, CAPACITY_KEPT);
    map_free(&map);
}

static void heap_shrinks_and_keeps_its_order(void **state)
{
    (void)state;
    struct heap heap = {0};
    struct heap_node *nodes = base_alloc(BURST * sizeof *nodes);
    for (size_t i = 0; i < BURST; i++)
        heap_set(&heap, &nodes[i], BURST - i);
    for (size_t i = BURST; i-- > FEW;) {
        assert_ptr_equal(heap_first(&heap), &nodes[i]);
        heap_remove(&heap, &nodes[i]);
    }
    assert_int_equal(heap.capacity, CAPACITY_KEPT);
    heap_free(&heap);
    free(nodes);
}

/* Fills the pool with objects that contain their handles, and returns a copy of the handles. */
static pool_handle *fill(struct pool *pool)
{
    pool_handle *handles = base_alloc(BURST * sizeof *handles);
    for (size_t i = 0; i < BURST; i++) {
        pool_handle *object = pool_new(pool, &handles[i]);
        assert_non_null(object);
        *object = handles[i];
    }
    assert_null(pool_new(pool, &(pool_handle){0}));
    return handles;
}

static void pool_that_never_empties_shrinks(void **state)
{
    (void)state;
    struct pool pool;
    pool_init(&pool, sizeof(pool_handle), BURST);
    pool_handle *handles = fill(&pool);
    for (size_t i = 0; i < BURST - FEW; i++)
        pool_delete(&pool, handles[i]);
    for (size_t i = 0; i < BURST / 10; i++) { /* the survivors have the highest slots */
        pool_handle *handle = &handles[BURST - FEW + i % FEW];
        pool_delete(&pool, *handle);
        assert_non_null(pool_new(&pool, handle));
    }
    assert_in_range(pool.capacity, FEW, 2 * CAPACITY_KEPT);
    pool_free(&pool);
    free(handles);
}

static void pool_shrinks_under_a_walk_and_handles_stay_stale(void **state)
{
    (void)state;
    struct pool pool;
    const pool_handle *object;
    pool_init(&pool, sizeof(pool_handle), BURST);
    pool_handle *stale = fill(&pool);
    POOL_EACH(object, &pool)
    {
        pool_delete(&pool, *object);
    }
    assert_int_equal(pool.count, 0);
    assert_in_range(pool.capacity, 1, 2 * CAPACITY_KEPT);
    pool_handle *fresh = fill(&pool);
    for (size_t i = 0; i < BURST; i++) {
        assert_null(pool_get(&pool, stale[i]));
        assert_int_equal(*(pool_handle *)pool_get(&pool, fresh[i]), fresh[i]);
    }
    pool_free(&pool);
    free(stale);
    free(fresh);
}

static void pool_can_be_filled_again_before_it_has_shrunk(void **state)
{
    (void)state;
    struct pool pool;
    pool_init(&pool, sizeof(pool_handle), BURST);
    pool_handle *handles = fill(&pool);
    for (size_t i = 0; i < BURST - FEW; i++)
        pool_delete(&pool, handles[i]);
    assert_int_equal(pool.capacity, BURST);
    assert_true(pool.free_count < BURST - FEW);
    for (size_t i = 0; i < BURST - FEW; i++)
        assert_non_null(pool_new(&pool, &handles[i]));
    assert_null(pool_new(&pool, &(pool_handle){0}));
    assert_int_equal(*(pool_handle *)pool_get(&pool, handles[BURST - 1]), handles[BURST - 1]);
    pool_free(&pool);
    free(handles);
}

static void slab_objects_do_not_overlap_and_its_blocks_are_freed(void **state)
{
    (void)state;
    enum { OBJECTS = 30000 };
    static struct blob objects[OBJECTS]; /* only `data` and `size` */
    struct slab slab = {0};
    struct prng prng;
    prng_seed(&prng, 1);
    for (size_t step = 0; step < 10 * (size_t)OBJECTS; step++) {
        bool is_last_round = step >= 9 * (size_t)OBJECTS;
        size_t at = is_last_round ? step % OBJECTS : prng_below(&prng, OBJECTS);
        struct blob *object = &objects[at];
        for (size_t i = 0; i < object->size; i++)
            if (object->data[i] != (uint8_t)at)
                fail_msg("object %zu was overwritten", at);
        slab_release(&slab, object->data, object->size);
        if (is_last_round)
            continue;
        object->size = 1 + prng_below(&prng, 600);
        object->data = slab_alloc(&slab, object->size);
        assert_int_equal(object->data[0] | object->data[object->size - 1], 0);
        memset(object->data, (uint8_t)at, object->size);
    }
    for (size_t i = 0; i < SLAB_SIZES; i++)
        assert_true(!list_linked(&slab.open[i]) || list_empty(&slab.open[i]));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(fifo_that_never_empties_reuses_its_space),
        cmocka_unit_test(fifo_keeps_order_through_resizes),
        cmocka_unit_test(fifo_does_not_resize_back_and_forth),
        cmocka_unit_test(map_shrinks_but_not_under_a_walk),
        cmocka_unit_test(heap_shrinks_and_keeps_its_order),
        cmocka_unit_test(pool_that_never_empties_shrinks),
        cmocka_unit_test(pool_shrinks_under_a_walk_and_handles_stay_stale),
        cmocka_unit_test(pool_can_be_filled_again_before_it_has_shrunk),
        cmocka_unit_test(slab_objects_do_not_overlap_and_its_blocks_are_freed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
