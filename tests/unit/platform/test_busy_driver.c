/* The real driver under a load that never lets its action queue empty. Its queues need no more
 * space after a long time than after a short one, and give up the space of a burst. Clients are
 * served meanwhile, and their replies do not pile up. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/container_shrinking.h"
#include "core/state/state.h"
#include "io/net/tcp.h"
#include "io/store/stores.h"
#include "wire/pack.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>

enum {
    CHAINS = 50, /* of each kind; in a chain, the result of one request starts the next */
    BURST = 20000,
    SHORT_RESULTS = 5000,
    LONG_RESULTS = 100000
};

typedef void resume_fn(struct core *core, const struct core_event *event, struct resume resume);

static struct {
    struct driver *driver;
    resume_fn *begin;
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
    struct action action = {.resume = resume_to(run.begin, 0, 0)};
    ledger_room_action(&run.driver->ledger, &action); /* a way into the core */
}

static void run_driver(resume_fn *begin)
{
    run.begin = begin;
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
}

static void queues_follow_the_pending_work(void **state)
{
    (void)state;
    run_driver(begin_chains);
    assert_int_equal(run.phase, ENDED);
    assert_int_equal(run.times_empty, 0);
    assert_in_range(run.short_slots, CHAINS, CAPACITY_KEPT);
    assert_in_range(run.long_slots, CHAINS, CAPACITY_KEPT);
    assert_true(run.burst_slots > 2 * (size_t)CAPACITY_KEPT);
    assert_in_range(run.last_slots, CHAINS, 2 * CAPACITY_KEPT);
}

/* ---- clients of a node whose queue is long and slow ---- */

enum {
    BACKLOG_LOADS = 5000,
    LOADS_PER_TURN = 256,
    FLOOD_PER_TURN = 100, /* fewer than FRAMES_PER_TURN, so that limit does not hold them back */
    FLOOD_REQUESTS = 3000,
    PASSES_MAX = 200 /* through the whole queue; then the test gives up */
};

struct client {
    struct stream stream;
    size_t requests, replies;
};

static struct {
    struct client flooding, quiet;
    size_t loads;
    size_t replies_max;        /* in the action queue */
    size_t flood_before_quiet; /* replies that the flooding client had before the quiet one's */
    bool has_ended;
} flood;

static void client_connect(struct client *client)
{
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_port = htons(driver_rpc_port(run.driver)),
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&address, sizeof address), 0);
    assert_int_equal(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)), 0);
    assert_int_equal(fcntl(fd, F_SETFL, O_NONBLOCK), 0);
    client->stream.fd = fd;
}

/* The node refuses these requests at once, so no limit on open requests applies to them. */
static void client_send(struct client *client, size_t count)
{
    struct buf out = {0};
    for (size_t i = 0; i < count; i++) {
        frame_request_head(&out, (uint32_t)++client->requests, METHOD_HELLO);
        pack_array(&out, 0);
    }
    assert_int_equal(write(client->stream.fd, buf_slice(&out).data, out.size), out.size);
    buf_free(&out);
}

static void client_receive(struct client *client)
{
    static uint8_t scratch[64 << 10];
    while (stream_receive(&client->stream, scratch, sizeof scratch))
        continue;
    assert_int_equal(client->stream.failure, STREAM_WORKS);
    for (struct blob *frame; (frame = stream_take_frame(&client->stream)) != NULL;) {
        blob_unref(&frame);
        client->replies++;
    }
}

static void flood_end_turn(void)
{
    client_receive(&flood.flooding);
    client_receive(&flood.quiet);
    if (flood.quiet.replies == 0)
        flood.flood_before_quiet = flood.flooding.replies;
    if (flood.flooding.requests < FLOOD_REQUESTS)
        client_send(&flood.flooding, FLOOD_PER_TURN);
    else if (flood.quiet.requests == 0)
        client_send(&flood.quiet, 1);
    flood.has_ended = (flood.flooding.replies == FLOOD_REQUESTS && flood.quiet.replies == 1) ||
                      flood.loads > (size_t)PASSES_MAX * BACKLOG_LOADS;
    if (flood.has_ended)
        driver_stop(run.driver);
    usleep(TURN_BUDGET_US); /* a slow disk */
}

static void flood_on_loaded(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)event;
    if (flood.has_ended)
        return;
    disk_load(core, TOYSTORE_META, slice_str("busy"), resume);
    flood.replies_max =
        max_size(flood.replies_max, run.driver->actions.queue.count - BACKLOG_LOADS);
    if (++flood.loads % LOADS_PER_TURN == 0)
        flood_end_turn();
}

static void begin_flood(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)event;
    (void)resume;
    client_connect(&flood.flooding);
    client_connect(&flood.quiet);
    for (size_t i = 0; i < BACKLOG_LOADS; i++)
        disk_load(core, TOYSTORE_META, slice_str("busy"), resume_to(flood_on_loaded, 0, 0));
}

static void replies_do_not_pile_up_behind_a_backlog(void **state)
{
    (void)state;
    run_driver(begin_flood);
    stream_close(&flood.flooding.stream);
    stream_close(&flood.quiet.stream);
    assert_in_range(flood.replies_max, FLOOD_PER_TURN, 3 * FRAMES_PER_TURN);
    assert_int_equal(flood.flooding.replies, FLOOD_REQUESTS);
    assert_int_equal(flood.quiet.replies, 1);
    assert_true(flood.flood_before_quiet < FLOOD_REQUESTS / 2);
}

/* Sends more in one piece than a turn takes. The rest must not wait for an empty queue. */
static void begin_batch(struct core *core, const struct core_event *event, struct resume resume)
{
    begin_flood(core, event, resume);
    client_send(&flood.flooding, FLOOD_REQUESTS);
}

static void a_large_batch_is_served_during_a_backlog(void **state)
{
    (void)state;
    memset(&flood, 0, sizeof flood);
    run_driver(begin_batch);
    stream_close(&flood.flooding.stream);
    stream_close(&flood.quiet.stream);
    assert_int_equal(flood.flooding.replies, FLOOD_REQUESTS);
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
        cmocka_unit_test(replies_do_not_pile_up_behind_a_backlog),
        cmocka_unit_test(a_large_batch_is_served_during_a_backlog),
        cmocka_unit_test(unsent_frames_take_the_memory_of_their_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
