/* transfer_queue: streams of chunks share a simulated link, which carries them in order. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "fs/core/chunks/transfer_queue.h"
#include "fs/core/store/fs_priv.h"

enum { MIB = 1 << 20, STREAMS = 48, DEADLINE_MS = 30000 };

static const uint64_t MS = 1000000, NEVER = UINT64_MAX;

static struct stream {
    struct chunk_transfer transfer;
    unsigned left; /* chunks to begin after this one */
    bool hangs;
    uint64_t started_ns, arrives_ns, deadline_ns, ended_ns;
} streams[STREAMS + 1];

static struct {
    struct fs fs;
    struct transfer_queues queues;
    uint64_t now_ns, timer_ns, link_free_ns;
    void (*fire)(void *arg);
    void *arg;
    uint64_t mib_ns, delay_ns; /* of the link */
    unsigned remote_one_in;    /* the other chunks are on this node's disk */
    unsigned started, failed;
    uint64_t longest_ns;
} world;

static uint64_t face_now_ns(void *arg)
{
    (void)arg;
    return world.now_ns;
}

static uint64_t face_after(void *arg, unsigned ms, void (*fire)(void *), void *fire_arg)
{
    (void)arg;
    assert_true(world.timer_ns == NEVER);
    world.timer_ns = world.now_ns + ms * MS;
    world.fire = fire;
    world.arg = fire_arg;
    return 1;
}

static void face_cancel(void *arg, uint64_t timer)
{
    (void)arg, (void)timer;
    world.timer_ns = NEVER;
}

static void stream_on_turn(struct chunk_transfer *transfer, unsigned deadline_ms)
{
    struct stream *stream = container_of(transfer, struct stream, transfer);
    stream->started_ns = world.now_ns;
    stream->deadline_ns = world.now_ns + (deadline_ms ? deadline_ms : DEADLINE_MS) * MS;
    if (stream->hangs) {
        stream->arrives_ns = NEVER;
    } else if (world.started++ % world.remote_one_in != 0) {
        stream->arrives_ns = world.now_ns + MS;
    } else {
        world.link_free_ns =
            max_u64(world.link_free_ns, world.now_ns) + transfer->size * world.mib_ns / MIB;
        stream->arrives_ns = world.link_free_ns + world.delay_ns;
    }
}

static void begin(struct stream *stream, size_t size, unsigned count)
{
    stream->transfer =
        (struct chunk_transfer){.fs = &world.fs, .size = size, .start = stream_on_turn};
    stream->left = count - 1;
    chunk_transfer_begin(&world.queues.uploads, &stream->transfer);
}

static void begin_all(unsigned count)
{
    for (size_t i = 0; i < STREAMS; i++)
        begin(&streams[i], MIB, count);
}

static uint64_t due_ns(const struct stream *stream)
{
    return stream->started_ns ? min_u64(stream->arrives_ns, stream->deadline_ns) : NEVER;
}

static void end(struct stream *stream)
{
    bool succeeded = stream->arrives_ns == world.now_ns;
    world.longest_ns = max_u64(world.longest_ns, world.now_ns - stream->started_ns);
    world.failed += !succeeded;
    stream->started_ns = 0;
    stream->ended_ns = world.now_ns;
    chunk_transfer_end(&stream->transfer, succeeded ? TRANSFER_SUCCEEDED : TRANSFER_FAILED);
    if (succeeded && stream->left > 0)
        begin(stream, stream->transfer.size, stream->left);
}

/* Runs until `last` has ended, or with NULL until all have. Returns the milliseconds that took. */
static uint64_t run(const struct stream *last)
{
    uint64_t began_ns = world.now_ns;
    while (last == NULL || last->ended_ns == 0) {
        struct stream *next = streams;
        for (size_t i = 0; i < ARRAY_COUNT(streams); i++)
            next = due_ns(&streams[i]) < due_ns(next) ? &streams[i] : next;
        if (due_ns(next) == NEVER)
            break;
        world.now_ns = min_u64(due_ns(next), world.timer_ns);
        if (world.now_ns == world.timer_ns) {
            world.timer_ns = NEVER;
            world.fire(world.arg);
        } else {
            end(next);
        }
    }
    return (world.now_ns - began_ns) / MS;
}

static void a_slow_link_is_kept_busy_and_meets_deadlines(void **state)
{
    (void)state;
    world.mib_ns = 3400 * MS;
    begin_all(4);
    assert_in_range(run(NULL), STREAMS * 4 * 3400, STREAMS * 4 * 3400 + 100);
    assert_in_range(world.longest_ns / MS, 3400, DEADLINE_MS * 2 / 3);
}

static void a_fast_link_with_a_long_delay_is_kept_busy(void **state)
{
    (void)state;
    world.delay_ns = 20 * MS;
    begin_all(100);
    assert_in_range(run(NULL), STREAMS * 100, STREAMS * 102);
}

static void a_link_that_became_slow_in_a_pause_is_not_flooded(void **state)
{
    (void)state;
    begin_all(4);
    run(NULL);
    assert_int_equal(world.queues.uploads.limit_bytes, TRANSFER_LIMIT_MAX);
    world.now_ns += 1000 * MS;
    world.mib_ns = 3400 * MS;
    begin_all(1);
    run(NULL);
    assert_int_equal(world.failed, 0);
}

static void local_chunks_do_not_hide_a_slow_link(void **state)
{
    (void)state;
    world.mib_ns = 1700 * MS;
    world.remote_one_in = 3;
    begin_all(20);
    run(NULL);
    assert_in_range(world.longest_ns / MS, 1700, DEADLINE_MS / 2);
}

static void short_transfers_pass_the_queue(void **state)
{
    (void)state;
    struct stream *small = &streams[STREAMS];
    world.mib_ns = 840 * MS;
    begin_all(2);
    begin(small, 32 << 10, 1);
    assert_int_equal(small->started_ns, world.now_ns);
    run(small);
    small->ended_ns = 0;
    begin(small, 100000, 1);
    assert_in_range(run(small), 80, 4 * 840);
    run(NULL);
}

static void short_transfers_do_not_starve_long_ones(void **state)
{
    (void)state;
    world.mib_ns = 840 * MS;
    for (size_t i = 0; i < STREAMS; i++)
        begin(&streams[i], 200000, 100);
    begin(&streams[STREAMS], MIB, 1);
    assert_in_range(run(&streams[STREAMS]), 840, 8 * 840);
    run(NULL);
}

static void hanging_transfers_do_not_hold_up_the_others(void **state)
{
    (void)state;
    for (size_t i = 0; i < TRANSFER_LIMIT_FIRST / MIB; i++)
        streams[i].hangs = true;
    begin_all(1);
    assert_in_range(run(&streams[STREAMS - 1]), 4000, 4200);
    run(NULL);
}

static void without_a_store_all_fail_after_about_one_deadline(void **state)
{
    (void)state;
    uint64_t began_ns = world.now_ns;
    for (size_t i = 0; i < STREAMS; i++)
        streams[i].hangs = true;
    begin_all(1);
    run(NULL);
    assert_int_equal(world.failed, STREAMS);
    for (size_t i = 0; i < STREAMS; i++)
        assert_in_range((streams[i].ended_ns - began_ns) / MS, DEADLINE_MS, 2 * DEADLINE_MS);
}

static int setup(void **state)
{
    (void)state;
    memset(&world, 0, sizeof world);
    memset(streams, 0, sizeof streams);
    world.fs.face =
        (struct store_face){.now_ns = face_now_ns, .after = face_after, .cancel = face_cancel};
    transfer_queues_init(&world.queues);
    world.now_ns = world.mib_ns = MS;
    world.timer_ns = NEVER;
    world.remote_one_in = 1;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    assert_int_equal(world.fs.store.pauses, 0);
    assert_int_equal(world.queues.uploads.flying_bytes, 0);
    assert_true(world.timer_ns == NEVER);
    return 0;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_slow_link_is_kept_busy_and_meets_deadlines),
        TEST(a_fast_link_with_a_long_delay_is_kept_busy),
        TEST(a_link_that_became_slow_in_a_pause_is_not_flooded),
        TEST(local_chunks_do_not_hide_a_slow_link),
        TEST(short_transfers_pass_the_queue),
        TEST(short_transfers_do_not_starve_long_ones),
        TEST(hanging_transfers_do_not_hold_up_the_others),
        TEST(without_a_store_all_fail_after_about_one_deadline),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
