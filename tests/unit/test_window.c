/* The window of a stream of chunks, on a link with a given rate and latency. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "fs/core/chunks/transfer_window.h"

enum { MIB = 1 << 20, LEAST = 2 * MIB, CHUNKS = 1000, US = 1000, MS = 1000000 };

struct outcome {
    uint64_t took_ms;
    size_t largest_window;
};

/* Moves chunks of 1 MiB. The link takes `each_ns` for one, and its reply `delay_ns` more. */
static struct outcome transfer(uint64_t each_ns, uint64_t delay_ns)
{
    struct chunk_latency latency = {0};
    struct window window = {0};
    uint64_t began_ns[CHUNKS];
    uint64_t ends_ns[CHUNKS] = {0};
    uint64_t now_ns = MS;
    uint64_t link_free_ns = 0;
    struct outcome outcome = {0};
    for (size_t sent = 0, done = 0; done < CHUNKS; done++) {
        size_t size = window_size(&window, LEAST);
        outcome.largest_window = max_size(outcome.largest_window, size);
        for (; sent < CHUNKS && (sent == done || (sent - done) * MIB < size); sent++) {
            link_free_ns = max_u64(link_free_ns, now_ns) + each_ns;
            began_ns[sent] = now_ns;
            ends_ns[sent] = link_free_ns + delay_ns;
        }
        now_ns = ends_ns[done];
        chunk_latency_note(&latency, began_ns[done], done == 0, now_ns);
        window_note(&window, &latency, MIB, now_ns);
    }
    outcome.took_ms = now_ns / MS;
    return outcome;
}

static void a_distant_link_stays_busy(void **state)
{
    (void)state;
    assert_in_range(transfer(MS, 10 * MS).took_ms, 1000, 1060);
}

static void a_near_or_slow_link_gets_no_queue(void **state)
{
    (void)state;
    assert_in_range(transfer(MS, 100 * US).largest_window, LEAST, 4 * MIB);
    assert_in_range(transfer(80 * MS, 10 * MS).largest_window, LEAST, 4 * MIB);
}

static void memory_is_bounded(void **state)
{
    (void)state;
    assert_int_equal(transfer(100 * US, 200 * MS).largest_window, WINDOW_BYTES_MAX);
}

static void a_pause_closes_the_window(void **state)
{
    (void)state;
    struct chunk_latency latency = {0};
    struct window window = {0};
    chunk_latency_note(&latency, 0, true, 10 * MS);
    window_note(&window, &latency, 8 * MIB, 20 * MS);
    assert_int_equal(window_size(&window, LEAST), 16 * MIB);
    window_note(&window, &latency, 4096, 1000 * MS);
    assert_int_equal(window_size(&window, LEAST), LEAST);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_distant_link_stays_busy),
        cmocka_unit_test(a_near_or_slow_link_gets_no_queue),
        cmocka_unit_test(memory_is_bounded),
        cmocka_unit_test(a_pause_closes_the_window),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
