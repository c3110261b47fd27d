/* cluster: nodes, their stores and the network between them. */
#include "cluster.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/state/large_value_computation.h"
#include "io/store/stores.h"
#include "rules/key.h"
#include "sim/body_model.h"
#include "sim/scratch_model.h"
#include "wire/frame.h"

enum { REFUSED_US = 500, LINKS_MAX = 65536, CALL_MS = 30000, PORT = 1000 };

struct flight {
    struct heap_node node;
    unsigned to, life; /* of the process that it is for */
    struct core_event event;
    void (*fire)(void *arg); /* of the test itself, and no event of a node; else NULL */
    void *arg;
    uint64_t timer; /* its name; 0: it is none */
    struct action read; /* a slow one, which fills in the event when it arrives; else no key */
};

/* A request of the test that does not wait for its answer. */
struct asked {
    struct list link; /* in cluster.asked */
    uint64_t call;
    toystore_done_fn *done;
    void *arg;
    struct call_result *result;
};

struct link {
    unsigned node[2];
    uint64_t conn[2]; /* [0] connected */
    bool open;
    uint64_t due_us[2]; /* of the last frame that each side has sent; see cluster_spikes() */
};

struct test_node {
    struct core *core;
    struct toystore_store *store;
    struct body_model bodies;
    struct disk body_index;
    struct scratch_model scratch;
    struct actions actions;
    unsigned life, boots;
    int64_t clock_us; /* its wall clock's, ahead of the others */
    bool up, paused, ready;
    bool client;            /* stores nothing */
    bool may_stop, stopped; /* by itself */
    uint32_t weight;        /* 0: 100 */
    uint64_t sync_us;       /* what a sync of its disk takes; 0: a millisecond */
    unsigned far_us;        /* that its messages take more than others */
    uint64_t synced_at;     /* the end of the last one that was begun or is waited for */
    unsigned seek_us, seeks;
    unsigned publication_us; /* see cluster_slow_publication() */
    unsigned slow_load_us, slow_scan_us; /* see cluster_slow_reads() */
    uint64_t seeks_end_us;
    struct batch undo; /* restores what the commits since the last sync have replaced */
    struct batch image; /* see cluster_take_image() */
    bool syncs_fail, is_full;
    unsigned reserve_commits;
    size_t received; /* see cluster_received_bytes() */
};

static struct cluster {
    struct test_node nodes[CLUSTER_MAX];
    unsigned count;
    struct heap flights;
    struct link links[LINKS_MAX];
    unsigned link_count;
    bool cut[CLUSTER_MAX][CLUSTER_MAX];
    uint64_t now_us, calls;
    unsigned delay_us; /* of a message */
    uint64_t timers;   /* so far */
    struct call_result *answer;
    struct list asked;
    unsigned sent[METHOD_COUNT];
    size_t bytes;
    size_t traffic; /* see cluster_traffic_bytes() */
    bool lost[METHOD_COUNT];
    uint32_t lost_senders[METHOD_COUNT][CLUSTER_MAX]; /* by receiver: a mask of nodes */
    struct {
        enum wire_method method;
        unsigned from, to, ms;
    } slow;
    struct {
        struct prng prng;
        unsigned percent, max_us;
    } spikes;
    struct {
        unsigned node, lines;
        const char *words; /* NULL: nobody counts */
    } logged;
    int turn; /* who has the processor, if it is a busy one; -1: nobody */
    uint64_t turn_us;
    struct arena arena;
    struct blob *stored;
    cluster_unnamed_fn *unnamed;
    cluster_file_request_fn *file_request;
    cluster_changed_fn *changed;
} cluster;

static unsigned speaks;

void cluster_speak(unsigned version)
{
    speaks = version;
}

static unsigned copies, partitions = 16, busy_us;
static bool keeps_past = true;

void cluster_busy(unsigned step_us)
{
    busy_us = step_us;
}

void cluster_partitions(unsigned count)
{
    partitions = count;
}

void cluster_copies(unsigned n)
{
    copies = n;
}

void cluster_keeps_past(bool keeps)
{
    keeps_past = keeps;
}

static int64_t wall_us(unsigned node)
{
    return (int64_t)cluster.now_us + 1000000000000 + cluster.nodes[node].clock_us;
}

void cluster_clock(unsigned node, int64_t ahead_us)
{
    cluster.nodes[node].clock_us = ahead_us;
}

uint64_t cluster_now_us(void)
{
    return cluster.now_us;
}

struct core *cluster_core(unsigned node)
{
    return cluster.nodes[node].core;
}

/* ---- events on their way ---- */

static struct core_event *deliver(unsigned to, enum event_type type, unsigned delay_us)
{
    struct flight *flight = base_alloc(sizeof *flight);
    flight->to = to;
    flight->life = cluster.nodes[to].life;
    flight->event.type = type;
    heap_set(&cluster.flights, &flight->node, cluster.now_us + delay_us);
    return &flight->event;
}

static void flight_free(struct flight *flight)
{
    for (size_t i = 0; i < flight->event.pair_count; i++) {
        free((void *)(uintptr_t)flight->event.pairs[i].key.data);
        free((void *)(uintptr_t)flight->event.pairs[i].value.data);
    }
    free((void *)(uintptr_t)flight->event.pairs);
    blob_unref(&flight->event.bytes);
    action_free(&flight->read);
    free(flight);
}

/* ---- the network ---- */

static struct address address_of(unsigned node)
{
    return (struct address){.host = "127.0.0.1", .port = (uint16_t)(PORT + node)};
}

static int node_at(const struct address *address)
{
    unsigned node = address->port - PORT;
    return node < cluster.count && cluster.nodes[node].up ? (int)node : -1;
}

static struct link *link_of(unsigned node, uint64_t conn, int *ret_side)
{
    for (unsigned i = cluster.link_count; i-- > 0;)
        for (int side = 0; side < 2; side++)
            if (cluster.links[i].open && cluster.links[i].node[side] == node &&
                cluster.links[i].conn[side] == conn) {
                *ret_side = side;
                return &cluster.links[i];
            }
    return NULL;
}

void cluster_spikes(unsigned percent, unsigned max_ms, uint64_t seed)
{
    cluster.spikes.percent = percent;
    cluster.spikes.max_us = 1000 * max_ms;
    prng_seed(&cluster.spikes.prng, seed);
}

static unsigned draw_spike_us(void)
{
    if (cluster.spikes.percent == 0 ||
        !prng_chance(&cluster.spikes.prng, cluster.spikes.percent, 100))
        return 0;
    return (unsigned)prng_below(&cluster.spikes.prng, cluster.spikes.max_us);
}

static void connect_to(unsigned from, const struct action *action)
{
    int to = node_at(&action->address);
    if (to < 0 || cluster.cut[from][to]) {
        deliver(from, EVENT_CLOSED, REFUSED_US)->conn = action->conn;
        return;
    }
    assert_true(cluster.link_count < LINKS_MAX);
    uint64_t inbound = CONN_INBOUND | (cluster.link_count + 1);
    cluster.links[cluster.link_count++] =
        (struct link){.node = {from, (unsigned)to}, .conn = {action->conn, inbound}, .open = true};
    deliver((unsigned)to, EVENT_OPENED, cluster.delay_us)->conn = inbound;
    deliver(from, EVENT_OPENED, cluster.delay_us + draw_spike_us())->conn = action->conn;
}

static void close_link(struct link *link, int told)
{
    link->open = false;
    if (cluster.nodes[link->node[told]].up)
        deliver(link->node[told], EVENT_CLOSED, cluster.delay_us)->conn = link->conn[told];
}

static unsigned way_us(unsigned from, unsigned to)
{
    return cluster.delay_us + cluster.nodes[from].far_us + cluster.nodes[to].far_us;
}

void cluster_far(unsigned node, unsigned us)
{
    cluster.nodes[node].far_us = us;
}

/* How long it is on its way; 0: it is to be lost. */
static unsigned delay_of(struct slice bytes, unsigned from, unsigned to)
{
    struct frame frame;
    struct delta_request delta;
    cluster.traffic += bytes.size;
    cluster.nodes[to].received += bytes.size;
    if (!frame_decode(bytes, &frame) || frame.type == FRAME_ANSWER || frame.method == METHOD_NONE)
        return way_us(from, to);
    if (frame.method == METHOD_DELTA && delta_request_decode(frame.params, &delta)) {
        cluster.sent[METHOD_DELTA]++; /* and it is counted, lost or slowed as what it stands for */
        frame.method = wire_method_find(delta.method);
    }
    if (frame.method == METHOD_PUT_TELL)
        frame.method = METHOD_PUT; /* for stories it is one */
    cluster.sent[frame.method]++;
    cluster.bytes += bytes.size;
    if (cluster.lost[frame.method] || (cluster.lost_senders[frame.method][to] & 1u << from))
        return 0;
    bool slow = frame.method == cluster.slow.method && cluster.slow.ms != 0 &&
                (from == cluster.slow.from || cluster.slow.from == CLUSTER_ANY_NODE) &&
                (to == cluster.slow.to || cluster.slow.to == CLUSTER_ANY_NODE);
    return slow ? 1000 * cluster.slow.ms : way_us(from, to);
}

static void send_frame(unsigned from, const struct action *action)
{
    int side;
    struct link *link = link_of(from, action->conn, &side);
    if (!link)
        return;
    struct buf bytes = {0};
    struct slice head = blob_slice(action->head), body = blob_slice(action->body);
    if (head.size > 0)
        buf_append(&bytes, head.data, head.size);
    if (body.size > 0)
        buf_append(&bytes, body.data, body.size);
    unsigned delay_us = delay_of(buf_slice(&bytes), from, link->node[!side]);
    if (delay_us == 0) {
        buf_free(&bytes);
        return;
    }
    if (cluster.spikes.percent != 0) {
        link->due_us[side] =
            max_u64(link->due_us[side] + 1, cluster.now_us + delay_us + draw_spike_us());
        delay_us = (unsigned)(link->due_us[side] - cluster.now_us);
    }
    struct core_event *event = deliver(link->node[!side], EVENT_FRAME, delay_us);
    event->conn = link->conn[!side];
    event->bytes = buf_take(&bytes);
}

void cluster_delay(unsigned us)
{
    cluster.delay_us = us;
}

void cluster_slow(enum wire_method method, unsigned from, unsigned to, unsigned ms)
{
    cluster.slow.method = method;
    cluster.slow.from = from;
    cluster.slow.to = to;
    cluster.slow.ms = ms;
}

void cluster_lose(enum wire_method method, bool lost)
{
    cluster.lost[method] = lost;
}

void cluster_lose_where(enum wire_method method, unsigned from, unsigned to, bool lost)
{
    uint32_t *senders = &cluster.lost_senders[method][to];
    *senders = lost ? *senders | 1u << from : *senders & ~(1u << from);
}

void cluster_on_unnamed(cluster_unnamed_fn *unnamed)
{
    cluster.unnamed = unnamed;
}

void cluster_on_file_request(cluster_file_request_fn *file_request)
{
    cluster.file_request = file_request;
}

struct file_request {
    unsigned node;
    struct resume resume;
};

static void step(unsigned node, struct core_event *event);

static void file_request_on_result(void *arg, const struct toystore_result *result)
{
    struct file_request request = *(struct file_request *)arg;
    free(arg);
    step(request.node, &(struct core_event){
                           .type = EVENT_FILE_RESULT, .resume = request.resume, .result = result});
}

void cluster_on_changed(cluster_changed_fn *changed)
{
    cluster.changed = changed;
}

size_t cluster_received_bytes(unsigned node)
{
    size_t bytes = cluster.nodes[node].received;
    cluster.nodes[node].received = 0;
    return bytes;
}

size_t cluster_traffic_bytes(void)
{
    size_t bytes = cluster.traffic;
    cluster.traffic = 0;
    return bytes;
}

size_t cluster_sent_bytes(void)
{
    size_t bytes = cluster.bytes;
    cluster.bytes = 0;
    return bytes;
}

unsigned cluster_sent(enum wire_method method)
{
    unsigned sent = cluster.sent[method];
    cluster.sent[method] = 0;
    return sent;
}

unsigned cluster_logged(unsigned node, const char *words)
{
    unsigned lines = cluster.logged.lines;
    cluster_core(node)->config.log_level = LOG_DEBUG;
    cluster.logged.node = node;
    cluster.logged.words = words;
    cluster.logged.lines = 0;
    return lines;
}

void cluster_cut(unsigned a, unsigned b)
{
    cluster.cut[a][b] = cluster.cut[b][a] = true;
    for (unsigned i = 0; i < cluster.link_count; i++) {
        struct link *link = &cluster.links[i];
        if (link->open && cluster.cut[link->node[0]][link->node[1]]) {
            close_link(link, 0);
            link->open = true;
            close_link(link, 1);
        }
    }
}

void cluster_heal(void)
{
    memset(cluster.cut, 0, sizeof cluster.cut);
}

/* ---- the stores ---- */

static void loaded(void *arg, struct toystore_bytes value)
{
    ((struct core_event *)arg)->bytes = blob_copy(slice_of(value.data, value.size));
}

void cluster_seek(unsigned node, unsigned ms)
{
    cluster.nodes[node].seek_us = 1000 * ms;
}

unsigned cluster_seeks(unsigned node)
{
    unsigned seeks = cluster.nodes[node].seeks;
    cluster.nodes[node].seeks = 0;
    return seeks;
}

static unsigned load_delay(struct test_node *node, const struct action *action)
{
    if (node->seek_us == 0 || !key_has_prefix(blob_slice(action->key), KEY_CHUNKS))
        return 1;
    node->seeks++;
    node->seeks_end_us = max_u64(node->seeks_end_us, cluster.now_us) + node->seek_us;
    return (unsigned)(node->seeks_end_us - cluster.now_us);
}

static void load(unsigned node, const struct action *action, struct core_event *event)
{
    struct toystore_store *store = cluster.nodes[node].store;
    event->resume = action->resume;
    event->status = store->ops->get(store, action->space,
                                    (struct toystore_bytes){action->key->data, action->key->size},
                                    loaded, event);
}

void cluster_slow_publication(unsigned node, unsigned ms)
{
    cluster.nodes[node].publication_us = 1000 * ms;
}

void cluster_disk(unsigned node, unsigned ms)
{
    cluster.nodes[node].sync_us = 1000ull * ms;
}

static unsigned sync_delay(struct test_node *node)
{
    if (node->sync_us == 0)
        return 1000;
    if (cluster.now_us >= node->synced_at) /* none runs */
        node->synced_at = cluster.now_us + node->sync_us;
    else if (cluster.now_us > node->synced_at - node->sync_us) /* one runs, and none waits for it */
        node->synced_at += node->sync_us;
    return (unsigned)(node->synced_at - cluster.now_us);
}

void cluster_fail_syncs(unsigned node, bool fail)
{
    cluster.nodes[node].syncs_fail = fail;
}

static void note_undo(struct test_node *node, const struct toystore_write *write)
{
    struct core_event before = {0};
    struct slice key = slice_public(write->key);
    if (node->store->ops->get(node->store, write->space, write->key, loaded, &before) == 0)
        batch_put_blob(&node->undo, write->space, key, before.bytes);
    else
        batch_remove(&node->undo, write->space, key);
}

void cluster_power_cut(unsigned node)
{
    struct test_node *own = &cluster.nodes[node];
    cluster_kill(node);
    own->boots++;
    for (size_t i = own->undo.count; i-- > 0;) {
        const struct batch_write *undo = &own->undo.writes[i];
        struct toystore_write write = {.space = undo->space,
                                       .remove = undo->remove,
                                       .key = slice_to_public(blob_slice(undo->key)),
                                       .value = slice_to_public(blob_slice(undo->value))};
        assert_int_equal(own->store->ops->write(own->store, &write, 1), 0);
    }
    batch_free(&own->undo);
}

void cluster_fill_disk(unsigned node, bool is_full)
{
    cluster.nodes[node].is_full = is_full;
}

unsigned cluster_reserve_commits(unsigned node)
{
    return cluster.nodes[node].reserve_commits;
}

/* A full disk still takes the promise for an absent key. */
static bool is_bare_promise(const struct batch_write *write)
{
    struct entry entry;
    return write->rest.size == 0 && entry_decode(blob_slice(write->value), &entry) == 0 &&
           entry.record.size == 0;
}

static bool adds_records(const struct batch *batch, enum batch_need need)
{
    for (size_t i = 0; i < batch->count && batch->need == need; i++)
        if (batch->writes[i].space == TOYSTORE_RECORDS && !batch->writes[i].remove &&
            !is_bare_promise(&batch->writes[i]))
            return true;
    return false;
}

static void commit(unsigned node, const struct action *action)
{
    if (cluster.nodes[node].is_full && adds_records(&action->batch, BATCH_DECIDES))
        cluster.nodes[node].reserve_commits++;
    if (cluster.nodes[node].is_full && adds_records(&action->batch, BATCH_ADDS)) {
        struct core_event *refusal = deliver(node, EVENT_COMMITTED, 10);
        refusal->resume = action->resume;
        refusal->status = -ENOSPC;
        return;
    }
    struct toystore_store *store = cluster.nodes[node].store;
    size_t count = action->batch.count;
    struct toystore_write *writes = base_alloc(count * sizeof *writes + 1);
    for (size_t i = 0; i < count; i++) {
        struct batch_write *write = &action->batch.writes[i];
        batch_join_parts(write);
        struct slice value = blob_slice(write->value);
        writes[i] = (struct toystore_write){.space = write->space,
                                            .remove = write->remove,
                                            .key = {write->key->data, write->key->size},
                                            .value = {value.data, value.size}};
        note_undo(&cluster.nodes[node], &writes[i]);
    }
    unsigned delay_us = action->durable ? sync_delay(&cluster.nodes[node]) : 10;
    struct core_event *event = deliver(node, EVENT_COMMITTED, delay_us);
    event->resume = action->resume;
    event->status = store->ops->write(store, writes, count);
    free(writes);
    if (action->durable && cluster.nodes[node].syncs_fail) {
        event->written = event->status == 0;
        event->status = -EIO;
    } else if (action->durable) {
        batch_free(&cluster.nodes[node].undo);
    }
    struct disk *index = &cluster.nodes[node].body_index;
    struct batch indexed = {0};
    body_model_commit(index, &action->batch.body, &indexed);
    disk_write(index, &indexed);
    disk_sync(index, index->writes);
    batch_free(&indexed);
}

static void report_room(unsigned node, struct resume resume)
{
    struct test_node *own = &cluster.nodes[node];
    struct core_event *event = deliver(node, EVENT_ROOM, 10);
    event->resume = resume;
    event->room_size = event->room_free = 1 << 30;
    event->bodies = body_model_report(&own->bodies, &own->body_index);
}

void cluster_report_bodies(unsigned node)
{
    report_room(node, (struct resume){0});
}

static void serve_body(unsigned node, const struct action *action)
{
    struct test_node *own = &cluster.nodes[node];
    if (body_model_serve(&own->bodies, &own->body_index, action, deliver(node, EVENT_BODY, 10)))
        cluster_report_bodies(node);
}

struct model_body *cluster_body(unsigned node, const char *key)
{
    struct test_node *own = &cluster.nodes[node];
    return body_model_find(&own->bodies, &own->body_index, slice_str(key));
}

struct scratch_model *cluster_scratch(unsigned node)
{
    return &cluster.nodes[node].scratch;
}

struct body_model *cluster_bodies(unsigned node)
{
    return &cluster.nodes[node].bodies;
}

static void close_store(unsigned node)
{
    cluster.nodes[node].store->ops->close(cluster.nodes[node].store);
    batch_free(&cluster.nodes[node].undo);
    body_model_free(&cluster.nodes[node].bodies);
    disk_wipe(&cluster.nodes[node].body_index);
}

struct scan {
    struct core_event *event;
    struct scan_pair *pairs;
    size_t limit;
};

static struct slice copy_of(struct toystore_bytes bytes)
{
    return slice_of(base_copy(bytes.data, bytes.size), bytes.size);
}

static bool scanned(void *arg, struct toystore_bytes key, struct toystore_bytes value)
{
    struct scan *scan = arg;
    if (scan->event->pair_count == scan->limit) {
        scan->event->more = true;
        return false;
    }
    scan->pairs[scan->event->pair_count++] = (struct scan_pair){copy_of(key), copy_of(value)};
    return true;
}

static void scan(unsigned node, const struct action *action, struct core_event *event)
{
    struct toystore_store *store = cluster.nodes[node].store;
    struct scan scan = {.event = event, .limit = action->limit};
    scan.pairs = base_alloc(action->limit * sizeof *scan.pairs + 1);
    scan.event->pairs = scan.pairs;
    scan.event->resume = action->resume;
    struct slice key = blob_slice(action->key), end = blob_slice(action->end);
    scan.event->status =
        store->ops->scan(store, action->space, (struct toystore_bytes){key.data, key.size},
                         (struct toystore_bytes){end.data, end.size}, scanned, &scan);
}

static void read_store(unsigned node, const struct action *action, struct core_event *event)
{
    if (action->type == ACTION_LOAD)
        load(node, action, event);
    else
        scan(node, action, event);
}

void cluster_slow_reads(unsigned node, unsigned load_ms, unsigned scan_ms)
{
    cluster.nodes[node].slow_load_us = 1000 * load_ms;
    cluster.nodes[node].slow_scan_us = 1000 * scan_ms;
}

static void begin_read(unsigned node, struct action *action)
{
    struct test_node *own = &cluster.nodes[node];
    bool is_load = action->type == ACTION_LOAD;
    enum event_type type = is_load ? EVENT_LOADED : EVENT_SCANNED;
    unsigned slow_us = is_load ? own->slow_load_us : own->slow_scan_us;
    if (slow_us == 0) {
        read_store(node, action, deliver(node, type, is_load ? load_delay(own, action) : 10));
        return;
    }
    container_of(deliver(node, type, slow_us), struct flight, event)->read = *action;
    *action = (struct action){.type = action->type};
}

/* ---- what the test asks without waiting ---- */

uint64_t cluster_after(uint64_t us, void (*fire)(void *arg), void *arg)
{
    struct flight *flight = base_alloc(sizeof *flight);
    flight->fire = fire;
    flight->arg = arg;
    flight->timer = ++cluster.timers;
    heap_set(&cluster.flights, &flight->node, cluster.now_us + us);
    return flight->timer;
}

/* One that has fired is none any more. */
void cluster_cancel(uint64_t timer)
{
    for (size_t i = 0; i < cluster.flights.count; i++) {
        struct flight *flight = container_of(cluster.flights.nodes[i], struct flight, node);
        if (flight->timer != timer)
            continue;
        heap_remove(&cluster.flights, &flight->node);
        free(flight);
        return;
    }
}

static void asked_answered(void *arg)
{
    struct asked *asked = arg;
    asked->done(asked->arg, &asked->result->result);
    arena_free(&asked->result->arena);
    free(asked->result);
    free(asked);
}

/* Behind the step that it was given in: the node may be asked again from inside. */
static bool answer_asked(struct action *action)
{
    LIST_EACH(link, &cluster.asked)
    {
        struct asked *asked = container_of(link, struct asked, link);
        if (asked->call != action->call)
            continue;
        list_remove(link);
        asked->result = action->result;
        action->result = NULL;
        cluster_after(0, asked_answered, asked);
        return true;
    }
    return false;
}

/* ---- a node ---- */

static void act(unsigned node, struct action *action)
{
    int side;
    switch (action->type) {
    case ACTION_CONNECT:
        connect_to(node, action);
        break;
    case ACTION_CLOSE: {
        struct link *link = link_of(node, action->conn, &side);
        if (link)
            close_link(link, !side);
        break;
    }
    case ACTION_SEND:
        send_frame(node, action);
        break;
    case ACTION_DATAGRAM: {
        int to = node_at(&action->address);
        if (to < 0 || cluster.cut[node][to])
            break;
        struct core_event *event =
            deliver((unsigned)to, EVENT_DATAGRAM, way_us(node, (unsigned)to) + draw_spike_us());
        event->from = address_of(node);
        event->bytes = blob_ref(action->body);
        break;
    }
    case ACTION_RESOLVE: {
        struct core_event *event = deliver(node, EVENT_RESOLVED, cluster.delay_us);
        event->resume = action->resume;
        event->from = address_of((unsigned)strtoul(action->text, NULL, 10));
        break;
    }
    case ACTION_LOAD:
    case ACTION_SCAN:
        begin_read(node, action);
        break;
    case ACTION_COMMIT:
        commit(node, action);
        break;
    case ACTION_BODY:
        serve_body(node, action);
        break;
    case ACTION_ROOM:
        report_room(node, action->resume);
        break;
    case ACTION_WORK:
        action->work->run(action->work);
        deliver(node, EVENT_WORKED, 10)->work = action->work;
        break;
    case ACTION_SCRATCH:
        if (scratch_model_act(&cluster.nodes[node].scratch, action))
            deliver(node, EVENT_SCRATCH, 10)->resume = action->resume;
        break;
    case ACTION_PUBLISH:
    case ACTION_REPORT_USAGE:
        deliver(node, EVENT_FILE_RESULT, 10 + cluster.nodes[node].publication_us)->resume =
            action->resume;
        break;
    case ACTION_PURGE:
        deliver(node, EVENT_PURGED, 10)->resume = action->resume;
        break;
    case ACTION_REPLY:
        if (answer_asked(action))
            break;
        assert_null(cluster.answer);
        cluster.answer = action->result;
        action->result = NULL;
        break;
    case ACTION_UNNAMED:
        if (cluster.unnamed) {
            struct toystore_op file = op_to_public(action->file);
            cluster.unnamed(node, &file, blob_slice(action->key));
        }
        break;
    case ACTION_FILE_REQUEST:
        assert_non_null(cluster.file_request);
        cluster.file_request(
            node, action->request, file_request_on_result,
            base_copy(&(struct file_request){node, action->resume}, sizeof(struct file_request)));
        break;
    case ACTION_CHANGED:
        if (cluster.changed)
            cluster.changed(node, action->changed);
        break;
    case ACTION_READY:
        cluster.nodes[node].ready = true;
        break;
    case ACTION_LOG:
        cluster.logged.lines += cluster.logged.words && cluster.logged.node == node &&
                                strstr(action->text, cluster.logged.words);
        if (getenv("CLUSTER_LOG"))
            printf("%10.6f n%u %s\n", (double)cluster.now_us / 1e6, node, action->text);
        break;
    case ACTION_STOP:
        if (!cluster.nodes[node].may_stop)
            fail_msg("node %u stopped: %s", node, action->text);
        cluster.nodes[node].stopped = true;
        break;
    default:
        break;
    }
    action_free(action);
}

static void act_all(unsigned node)
{
    struct action action;
    while (actions_take(&cluster.nodes[node].actions, &action))
        act(node, &action);
}

static void step(unsigned node, struct core_event *event)
{
    event->now_us = cluster.now_us;
    event->wall_us = wall_us(node);
    core_step(cluster.nodes[node].core, event, &cluster.nodes[node].actions);
    cluster.now_us += busy_us;
    act_all(node);
}

void cluster_resume(unsigned node, struct resume resume)
{
    step(node, &(struct core_event){.type = EVENT_LOADED, .resume = resume});
}

static cluster_configure_fn *configure;

void cluster_configure(cluster_configure_fn *change)
{
    configure = change;
}

static void boot(unsigned node)
{
    struct test_node *own = &cluster.nodes[node];
    struct core_config config = {.storing = !own->client,
                                 .weight = own->weight ? own->weight : 100,
                                 .keeps_past = keeps_past,
                                 .takes_parts = true,
                                 .replicas = copies ? copies : 3,
                                 .write_quorum = copies ? copies : 2,
                                 .read_quorum = copies ? copies : 2,
                                 .partitions = partitions,
                                 .handoff_interval_ms = 100,
                                 .probe_interval_ms = 100,
                                 .seed_count = node > 0,
                                 .random_seed = 1000 * (node + 1) + own->life,
                                 .protocol = speaks,
                                 .log_level = getenv("CLUSTER_LOG") ? LOG_DEBUG : LOG_ERROR};
    config.rpc = config.gossip = address_of(node);
    snprintf(config.name, sizeof config.name, "n%u", node);
    snprintf(config.cluster_name, sizeof config.cluster_name, "scenario");
    snprintf(config.boot_id, sizeof config.boot_id, "boot %u", own->boots);
    snprintf(config.seeds[0], sizeof config.seeds[0], "0:%d", PORT);
    if (configure != NULL)
        configure(node, &config);
    own->up = true;
    own->paused = own->ready = false;
    own->core = core_new(&config);
    core_start(own->core, cluster.now_us, wall_us(node), &own->actions);
    act_all(node);
}

void cluster_kill(unsigned node)
{
    struct test_node *own = &cluster.nodes[node];
    own->up = false;
    own->life++;
    for (unsigned i = 0; i < cluster.link_count; i++)
        for (int side = 0; side < 2; side++)
            if (cluster.links[i].open && cluster.links[i].node[side] == node)
                close_link(&cluster.links[i], !side);
    core_free(own->core);
    scratch_model_free(&own->scratch);
    own->core = NULL;
    actions_free(&own->actions);
}

void cluster_restart(unsigned node)
{
    boot(node);
}

void cluster_restart_weight(unsigned node, uint32_t weight)
{
    cluster.nodes[node].weight = weight;
    boot(node);
}

bool cluster_stops_itself(unsigned node)
{
    bool stopped = cluster.nodes[node].stopped;
    cluster.nodes[node].may_stop = true;
    cluster.nodes[node].stopped = false;
    return stopped;
}

void cluster_restart_machine(unsigned node)
{
    cluster.nodes[node].boots++;
    boot(node);
}

void cluster_pause(unsigned node)
{
    cluster.nodes[node].paused = true;
}

void cluster_continue(unsigned node)
{
    cluster.nodes[node].paused = false;
}

/* ---- time ---- */

static bool asleep(unsigned node)
{
    return !cluster.nodes[node].up || cluster.nodes[node].paused;
}

/* The earliest deadline of a node that runs; its number in *ret_node. */
static uint64_t next_deadline(unsigned *ret_node)
{
    uint64_t first = UINT64_MAX;
    for (unsigned i = 0; i < cluster.count; i++) {
        uint64_t at = asleep(i) ? UINT64_MAX : core_deadline(cluster.nodes[i].core);
        if (at < first) {
            first = at;
            *ret_node = i;
        }
    }
    return first;
}

static void land(struct flight *flight)
{
    const struct test_node *to = &cluster.nodes[flight->to];
    heap_remove(&cluster.flights, &flight->node);
    if (flight->fire) {
        flight->fire(flight->arg);
        flight_free(flight);
        return;
    }
    if (to->up && to->paused && to->life == flight->life) {
        heap_set(&cluster.flights, &flight->node, cluster.now_us + 1000);
        return;
    }
    if (to->up && to->life == flight->life) {
        if (flight->read.key != NULL)
            read_store(flight->to, &flight->read, &flight->event);
        step(flight->to, &flight->event);
    }
    flight_free(flight);
}

/* One event or one deadline; false: none before `until_us`. */
/* ---- one processor for all ---- */

/* The first event for the node that had arrived when its turn began. */
static struct flight *arrived(unsigned node)
{
    struct flight *first = NULL;
    for (size_t i = 0; i < cluster.flights.count; i++) {
        struct flight *flight = container_of(cluster.flights.nodes[i], struct flight, node);
        if (!flight->fire && flight->to == node && flight->node.at <= cluster.turn_us &&
            (!first || flight->node.at < first->node.at))
            first = flight;
    }
    return first;
}

/* As a loop does: it hears all that has arrived, then its timers fire. False: nobody has a turn. */
static bool go_on_with_turn(void)
{
    if (cluster.turn < 0)
        return false;
    unsigned node = (unsigned)cluster.turn;
    struct flight *flight = arrived(node);
    if (flight) {
        land(flight);
        return true;
    }
    cluster.turn = -1;
    if (asleep(node) || core_deadline(cluster.nodes[node].core) > cluster.now_us)
        return false;
    step(node, &(struct core_event){.type = EVENT_TICK});
    return true;
}

/* False: what comes next is the test's own. */
static bool begin_turn(struct heap_node *first, unsigned node)
{
    const struct flight *flight = first ? container_of(first, struct flight, node) : NULL;
    if (flight && flight->fire)
        return false;
    cluster.turn = (int)(flight ? flight->to : node);
    cluster.turn_us = cluster.now_us;
    return true;
}

static bool advance(uint64_t until_us)
{
    if (go_on_with_turn())
        return true;
    unsigned node = 0;
    uint64_t deadline = next_deadline(&node);
    if (busy_us == 0)
        deadline = max_u64(deadline, cluster.now_us);
    struct heap_node *first = heap_first(&cluster.flights);
    uint64_t flight_at = first ? first->at : UINT64_MAX;
    if (min_u64(deadline, flight_at) > until_us) {
        cluster.now_us = max_u64(cluster.now_us, until_us);
        return false;
    }
    cluster.now_us = max_u64(cluster.now_us, min_u64(deadline, flight_at));
    if (busy_us != 0 && begin_turn(flight_at <= deadline ? first : NULL, node))
        return true;
    if (flight_at <= deadline)
        land(container_of(first, struct flight, node));
    else
        step(node, &(struct core_event){.type = EVENT_TICK});
    return true;
}

void cluster_run_ms(unsigned ms)
{
    uint64_t until = cluster.now_us + 1000ull * ms;
    while (advance(until))
        ;
}

void cluster_run_until(const bool *done, unsigned limit_ms)
{
    uint64_t until = cluster.now_us + 1000ull * limit_ms;
    while (!*done && advance(until))
        ;
    assert_true(*done);
}

/* ---- requests ---- */

static void answer_free(void)
{
    if (!cluster.answer)
        return;
    arena_free(&cluster.answer->arena);
    free(cluster.answer);
    cluster.answer = NULL;
}

void cluster_ask(unsigned node, const struct toystore_request *request)
{
    answer_free();
    step(node,
         &(struct core_event){.type = EVENT_CALL, .call = ++cluster.calls, .request = request});
}

void cluster_submit(unsigned node, const struct toystore_request *request, toystore_done_fn *done,
                    void *arg)
{
    struct asked *asked = base_alloc(sizeof *asked);
    *asked = (struct asked){.call = ++cluster.calls, .done = done, .arg = arg};
    list_push_back(&cluster.asked, &asked->link);
    step(node, &(struct core_event){.type = EVENT_CALL, .call = asked->call, .request = request});
}

void cluster_answer_drop(void)
{
    answer_free();
}

bool cluster_answered(void)
{
    return cluster.answer != NULL;
}

const struct toystore_result *cluster_answer(void)
{
    uint64_t until = cluster.now_us + 1000ull * CALL_MS;
    while (!cluster.answer && advance(until))
        ;
    assert_non_null(cluster.answer);
    return &cluster.answer->result;
}

const struct toystore_result *cluster_call(unsigned node, const struct toystore_request *request)
{
    cluster_ask(node, request);
    return cluster_answer();
}

static enum toystore_status change(unsigned node, const struct core_change *change)
{
    answer_free();
    step(node,
         &(struct core_event){.type = EVENT_CHANGE, .call = ++cluster.calls, .change = change});
    return cluster_answer()->status;
}

enum toystore_status cluster_change(unsigned node, const char *what, node_id member, bool force,
                                    bool accept_loss)
{
    char word[20];
    snprintf(word, sizeof word, "%016llx", (unsigned long long)member);
    return change(node, &(struct core_change){slice_str(what), slice_str(member ? word : ""), force,
                                              accept_loss});
}

enum toystore_status cluster_want(const char *what, unsigned node, const char *number)
{
    return change(node, &(struct core_change){.what = slice_str(what), .member = slice_str(number)});
}

enum toystore_status cluster_want_copies(unsigned node, const char *number)
{
    return cluster_want("copies", node, number);
}

/* ---- what is there ---- */

node_id cluster_id(unsigned node)
{
    return core_id(cluster.nodes[node].core);
}

unsigned cluster_owners(const char *key, unsigned ret_nodes[CLUSTER_MAX])
{
    struct core *core = NULL;
    for (unsigned i = 0; i < cluster.count && !core; i++)
        core = cluster.nodes[i].up ? cluster.nodes[i].core : NULL;
    struct electorate electorate;
    view_electorate_key(core, slice_str(key), 0, 0, &electorate);
    unsigned count = 0;
    for (unsigned i = 0; i < electorate.member_count; i++)
        for (unsigned node = 0; node < cluster.count; node++)
            if (cluster.nodes[node].up && cluster_id(node) == electorate.members[i])
                ret_nodes[count++] = node;
    return count;
}

static void keep(void *arg, struct toystore_bytes value)
{
    (void)arg;
    cluster.stored = blob_copy(slice_of(value.data, value.size));
}

struct toystore_store *cluster_store(unsigned node)
{
    return cluster.nodes[node].store;
}

void cluster_corrupt(unsigned node, const char *key)
{
    struct toystore_store *store = cluster.nodes[node].store;
    struct toystore_write write = {
        .space = TOYSTORE_RECORDS, .key = bytes_text(key), .value = bytes_text("not a record")};
    assert_int_equal(store->ops->write(store, &write, 1), 0);
}

bool cluster_stored(unsigned node, const char *key, struct entry *ret_entry,
                    struct record *ret_record)
{
    struct toystore_store *store = cluster.nodes[node].store;
    blob_unref(&cluster.stored);
    arena_free(&cluster.arena);
    if (store->ops->get(store, TOYSTORE_RECORDS, bytes_text(key), keep, NULL) != 0)
        return false;
    assert_int_equal(entry_decode(blob_slice(cluster.stored), ret_entry), 0);
    *ret_record = (struct record){0};
    if (ret_entry->record.size > 0)
        assert_int_equal(record_decode(&cluster.arena, ret_entry->record, ret_record), 0);
    return ret_entry->record.size > 0;
}

/* ---- beginning and end ---- */

static bool at_rest(void)
{
    unsigned storing = 0;
    for (unsigned i = 0; i < cluster.count; i++)
        storing += !cluster.nodes[i].client;
    for (unsigned i = 0; i < cluster.count; i++) {
        const struct core *core = cluster.nodes[i].core;
        if (cluster.nodes[i].client && !core)
            continue; /* it has ended */
        const struct layout *newest = view_newest(core);
        if (!cluster.nodes[i].ready || !newest || newest != view_oldest(core) ||
            newest->member_count != storing)
            return false;
    }
    return true;
}

static void run_until_at_rest(void)
{
    for (uint64_t begun_us = cluster.now_us; !at_rest();) {
        assert_true(cluster.now_us - begun_us < 60000000);
        cluster_run_ms(50);
    }
}

static void open_store(unsigned node)
{
    char error[200];
    assert_int_equal(store_memory.open(NULL, error, sizeof error, &cluster.nodes[node].store), 0);
}

void cluster_wipe(unsigned node)
{
    close_store(node);
    open_store(node);
}

struct imaging {
    struct batch *image;
    enum toystore_space space;
};

static bool image_on_entry(void *arg, struct toystore_bytes key, struct toystore_bytes value)
{
    const struct imaging *imaging = arg;
    batch_put(imaging->image, imaging->space, slice_public(key), slice_public(value));
    return true;
}

void cluster_take_image(unsigned node)
{
    struct test_node *own = &cluster.nodes[node];
    const struct toystore_bytes all = {"", 0};
    batch_free(&own->image);
    for (unsigned space = 0; space < TOYSTORE_SPACES; space++) {
        struct imaging imaging = {&own->image, (enum toystore_space)space};
        assert_int_equal(
            own->store->ops->scan(own->store, imaging.space, all, all, image_on_entry, &imaging), 0);
    }
}

void cluster_restore_image(unsigned node)
{
    struct test_node *own = &cluster.nodes[node];
    cluster_wipe(node);
    for (size_t i = 0; i < own->image.count; i++) {
        const struct batch_write *kept = &own->image.writes[i];
        struct toystore_write write = {.space = kept->space,
                                       .key = slice_to_public(blob_slice(kept->key)),
                                       .value = slice_to_public(blob_slice(kept->value))};
        assert_int_equal(own->store->ops->write(own->store, &write, 1), 0);
    }
}

void cluster_start(unsigned count)
{
    cluster =
        (struct cluster){.count = count, .now_us = 1000000, .delay_us = CLUSTER_WAY_US, .turn = -1};
    list_init(&cluster.asked);
    for (unsigned i = 0; i < count; i++)
        open_store(i);
    for (unsigned i = 0; i < count; i++)
        boot(i);
    run_until_at_rest();
    cluster_run_ms(1000); /* leaders */
}

static unsigned begin(bool client)
{
    unsigned node = cluster.count++;
    assert_true(node < CLUSTER_MAX);
    cluster.nodes[node].client = client;
    open_store(node);
    boot(node);
    return node;
}

unsigned cluster_begin(void)
{
    return begin(false);
}

unsigned cluster_begin_client(void)
{
    return begin(true);
}

unsigned cluster_join(void)
{
    unsigned node = begin(false);
    run_until_at_rest();
    return node;
}

unsigned cluster_join_client(void)
{
    unsigned node = begin(true);
    run_until_at_rest();
    return node;
}

void cluster_end(unsigned node)
{
    cluster.nodes[node].may_stop = true;
    cluster.nodes[node].stopped = false;
    step(node, &(struct core_event){.type = EVENT_LEAVE});
    while (!cluster.nodes[node].stopped)
        assert_true(advance(UINT64_MAX));
    cluster_kill(node);
}

void cluster_stop(void)
{
    struct heap_node *first;
    if (cluster.count == 0)
        return;
    for (unsigned i = 0; i < cluster.count; i++)
        if (cluster.nodes[i].up)
            cluster_kill(i);
    while ((first = heap_first(&cluster.flights))) {
        heap_remove(&cluster.flights, first);
        flight_free(container_of(first, struct flight, node));
    }
    heap_free(&cluster.flights);
    for (unsigned i = 0; i < cluster.count; i++) {
        close_store(i);
        batch_free(&cluster.nodes[i].image);
    }
    cluster.count = 0;
    LIST_EACH(link, &cluster.asked)
    free(container_of(link, struct asked, link)); /* who was never answered */
    answer_free();
    blob_unref(&cluster.stored);
    arena_free(&cluster.arena);
}
