/* The number of calls that a reaper keeps in flight (tree/tree_delete_parallel_calls.c). */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "fs/core/store/fs_priv.h"
#include "tree/tree_delete_priv.h"

enum { ITEMS = 20000 };

static uint64_t now_ns;
static bool has_ended;

bool reap_goes_on(struct reap *reap)
{
    (void)reap;
    return true;
}

void reap_move_on(struct reap *reap, unsigned state)
{
    (void)reap, (void)state;
    has_ended = true;
}

static uint64_t read_clock(void *arg)
{
    (void)arg;
    return now_ns;
}

static bool start_call(struct item *item)
{
    (void)item;
    return true;
}

/* The nodes answer in order, and take `call_us` for each call. Returns the calls in flight halfway.
 */
static unsigned calls_in_flight(struct reap *reap, uint64_t call_us)
{
    struct item parent = {.state = ITEM_READY};
    struct items items = {0};
    unsigned calls = 0;
    reap->face = &(const struct store_face){.now_ns = read_clock};
    for (unsigned i = 0; i < ITEMS; i++)
        reap_items_add(&items, reap_item_new(reap, &parent, "name"));
    has_ended = false;
    reap_call_for_each(reap, &items, start_call, REAP_SETTLE);
    for (unsigned i = 0; i < ITEMS; i++) {
        assert_false(has_ended);
        calls = i == ITEMS / 2 ? reap->calls : calls;
        now_ns += 1000 * call_us;
        reap_call_end(items.at[i]);
    }
    assert_true(has_ended);
    reap->face = NULL;
    reap->items = NULL;
    reap_items_clear(&items);
    free(items.at);
    return calls;
}

static void the_window_follows_the_speed_of_the_nodes(void **state)
{
    struct reap reap = {.window = REAP_CALLS_MIN};
    (void)state;
    assert_int_equal(calls_in_flight(&reap, 100), REAP_CALLS_MAX);
    assert_int_equal(calls_in_flight(&reap, 10000), REAP_CALLS_MIN);
    assert_int_equal(calls_in_flight(&reap, 100), REAP_CALLS_MAX);
}

static void a_paced_reaper_keeps_its_window(void **state)
{
    struct reap reap = {.options.is_paced = true, .window = REAP_PACED_CALLS};
    (void)state;
    assert_int_equal(calls_in_flight(&reap, 100), REAP_PACED_CALLS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_window_follows_the_speed_of_the_nodes),
        cmocka_unit_test(a_paced_reaper_keeps_its_window),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
