/* The real driver under a load that never lets its action queue empty. Its queues need no more
 * space after a long time than after a short one, and give up the space of a burst. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/capacity.h"
#include "core/state/state.h"
#include "io/net/tcp.h"
#include "io/store/stores.h"

enum {
    CHAINS = 50, /* of each kind; in a chain, the result of one request starts the next */
    BURST = 20000,
    SHORT_RESULTS = 5000,
    LONG_RESULTS = 100000
};

static struct {
    struct driver *driver;
    enum { STEADY, IN_BURST, AFTER_BURST, ENDED } phase;
    size_t results;    /* of the chains, in this phase */
    size_t burst_left; /* commits */
    size_t commits;    /* of the chains, in all phases */
    size_t times_empty;
    size_t short_slots, long_slots, burst_slots, last_slots;
} run;

/* Returns the capacity of the driver's largest queue. */
static size_t largest_capacity(void)
{
    const struct ledger *ledger = &run.driver->ledger;
    const struct fifo *queues[] = {&run.driver->actions.queue, &ledger->done, &ledger->unsynced,
                                   &ledger->syncing, &ledger->held};
    size_t slots = ledger->spare != NULL ? ledger->spare->write_capacity : 0;
    for (size_t i = 0; i < ARRAY_COUNT(queues); i++)
        slots = max_size(slots, queues[i]->capacity);
    return slots;
}

static void commit(struct core *core, bool durable, struct resume resume)
{
    struct batch batch = {0};
    batch_put(&batch, TOYSTORE_META, slice_str("busy"), slice_str("1"));
    disk_commit(core, &batch, durable, resume);
}

static void burst_on_committed(struct core *core, const struct core_event *event,
                               struct resume resume)
{
    (void)core;
    (void)resume;
    assert_int_equal(event->status, 0);
    run.burst_slots = max_size(run.burst_slots, largest_capacity());
    if (--run.burst_left == 0) {
        run.phase = AFTER_BURST;
        run.results = 0;
    }
}

static void count_result(struct core *core)
{
    run.results++;
    run.times_empty += run.driver->actions.queue.count == 0;
    if (run.phase == STEADY && run.results == SHORT_RESULTS) {
        run.short_slots = largest_capacity();
    } else if (run.phase == STEADY && run.results >= LONG_RESULTS && run.commits >= CHAINS) {
        run.long_slots = largest_capacity();
        run.phase = IN_BURST;
        for (run.burst_left = 0; run.burst_left < BURST; run.burst_left++)
            commit(core, run.burst_left % 2 == 0, resume_to(burst_on_committed, 0, 0));
    } else if (run.phase == AFTER_BURST && run.results >= LONG_RESULTS) {
        run.last_slots = largest_capacity();
        run.phase = ENDED;
        driver_stop(run.driver);
    }
}

static void chain_on_loaded(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)event;
    if (run.phase == ENDED)
        return;
    count_result(core);
    disk_load(core, TOYSTORE_META, slice_str("busy"), resume);
}

static void chain_on_committed(struct core *core, const struct core_event *event,
                               struct resume resume)
{
    assert_int_equal(event->status, 0);
    run.commits++;
    if (run.phase != ENDED)
        commit(core, resume.index % 2 == 0, resume);
}

static void begin_chains(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)event;
    (void)resume;
    for (size_t i = 0; i < CHAINS; i++) {
        disk_load(core, TOYSTORE_META, slice_str("busy"), resume_to(chain_on_loaded, 0, 0));
        commit(core, false, resume_to(chain_on_committed, 0, i));
    }
}

static void on_ready(void *arg)
{
    (void)arg;
    struct action action = {.resume = resume_to(begin_chains, 0, 0)};
    ledger_room_action(&run.driver->ledger, &action); /* a way into the core */
}

static void queues_follow_the_pending_work(void **state)
{
    (void)state;
    char error[200] = "";
    struct driver_options options = {.core = {.storing = true,
                                              .cluster_name = "test",
                                              .weight = 100,
                                              .replicas = 1,
                                              .write_quorum = 1,
                                              .read_quorum = 1,
                                              .partitions = 8,
                                              .handoff_interval_ms = 1000,
                                              .probe_interval_ms = 1000},
                                     .host = "127.0.0.1",
                                     .ready = on_ready};
    if (store_memory.open(NULL, error, sizeof error, &options.store) != 0 ||
        driver_new(&options, &run.driver, error, sizeof error) != 0)
        fail_msg("%s", error);
    assert_int_equal(driver_run(run.driver), 0);
    driver_free(run.driver);
    assert_int_equal(run.phase, ENDED);
    assert_int_equal(run.times_empty, 0);
    assert_in_range(run.short_slots, CHAINS, CAPACITY_KEPT);
    assert_in_range(run.long_slots, CHAINS, CAPACITY_KEPT);
    assert_true(run.burst_slots > 2 * (size_t)CAPACITY_KEPT);
    assert_in_range(run.last_slots, CHAINS, 2 * CAPACITY_KEPT);
}

/* The limits on a connection's unsent bytes would mean little otherwise. */
static void unsent_frames_take_the_memory_of_their_bytes(void **state)
{
    (void)state;
    struct tcp tcp = {0};
    struct tcp_conn conn = {.tcp = &tcp};
    size_t allocated = 0;
    list_init(&tcp.dirty);
    for (size_t i = 0; i < 1000; i++) {
        struct blob *head = blob_copy(slice_str("head")), *body = blob_new(5000);
        tcp_conn_add(&conn, &head);
        tcp_conn_add(&conn, &body);
    }
    assert_memory_equal(conn.out.items[conn.out.count - 2].blob->data, "head", 4);
    for (size_t i = 0; i < conn.out.count; i++) {
        allocated += conn.out.items[i].blob->size;
        blob_unref(&conn.out.items[i].blob);
    }
    assert_int_equal(allocated, tcp_conn_unsent(&conn));
    free(conn.out.items);
    tcp_free(&tcp);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(queues_follow_the_pending_work),
        cmocka_unit_test(unsent_frames_take_the_memory_of_their_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
