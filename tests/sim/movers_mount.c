/* movers_mount: the file layer on a node of the simulated cluster: requests become calls of the
 * node, timers become events, both of the node's process. After that has died all requests fail, so
 * that the file layer comes to its end and gives its memory back. */
#include "sim/movers.h"
#include "core/coord/coord_priv.h"
#include "vfs/rpc_put_delete.h"

#include <stdlib.h>

enum { END_POLL_MS = 50, TIMEOUT_MS = 5000, DELAYED_MS = 500 };
#define CALL_OF_MOVERS (1ull << 59)

struct mover_call {
    struct mover_mount *mount;
    struct list link;
    uint64_t id, asked_us;
    struct toystore_request request; /* only if the workload observes calls */
    struct arena arena;
    toystore_done_fn *done;
    void *arg;
};

struct mover_timer {
    struct list link;
    uint64_t id;
    void (*fire)(void *arg);
    void *arg;
};

static struct mover_mount *mount_find(const struct sim *sim, uint64_t id)
{
    LIST_EACH(link, &sim->movers->mounts)
    {
        struct mover_mount *mount = container_of(link, struct mover_mount, link);
        if (mount->id == id)
            return mount;
    }
    return NULL;
}

static struct sim_node *node_of(const struct mover_mount *mount)
{
    return &mount->sim->nodes[mount->node];
}

/* ---- requests ---- */

/* A word about what a mount asks, or is told, of a name. */
static void say_name(const struct mover_mount *mount, uint64_t id, const char *what,
                     struct toystore_bytes key, unsigned kind, uint32_t flags,
                     const struct toystore_op *file, struct toystore_bytes value)
{
    char text[200];
    size_t size = 0; /* what fills lines up is left out */
    for (size_t i = 0; i < value.size && size < sizeof text - 1; i++) {
        char c = ((const char *)value.data)[i];
        if (c <= 31 || c == 127)
            c = '.';
        if (c != '.' || size == 0 || text[size - 1] != '.')
            text[size++] = c;
    }
    text[size] = '\0';
    trace_say(mount->sim, node_of(mount), "  %llu %s %.*s kind %u flags %x file %02x/%llu: %s",
              (unsigned long long)(id & 0xffffffff), what, (int)key.size, (const char *)key.data,
              kind, flags, file->session[0], (unsigned long long)file->sequence, text);
}

static bool is_observed(const struct mover_mount *mount)
{
    const struct mover_workload *workload = mount->sim->movers->workload;
    return workload != NULL && workload->on_call != NULL;
}

static void observe(const struct mover_call *call, const struct toystore_result *result)
{
    if (is_observed(call->mount))
        call->mount->sim->movers->workload->on_call(
            call->mount, &(struct mover_outcome){&call->request, result, call->asked_us});
}

/* The question whether a session has ended has no answer that tells of a fault. */
static bool is_failure(const struct mover_call *call, enum toystore_status status)
{
    return status != TOYSTORE_OK && status != TOYSTORE_NOT_FOUND && status != TOYSTORE_CONFLICT &&
           call->request.type != TOYSTORE_ENDED;
}

bool mover_mount_is_delayed(const struct mover_mount *mount)
{
    return node_of(mount)->paused ||
           (!list_empty(&mount->calls) &&
            container_of(mount->calls.next, struct mover_call, link)->asked_us + DELAYED_MS * MS <
                mount->sim->now_us);
}

static void finish(struct mover_call *call, const struct toystore_result *result)
{
    struct mover_call ended = *call;
    const struct toystore_version *version = result->version_count ? result->versions : NULL;
    static const struct toystore_op none;
    say_name(call->mount, call->id, toystore_status_word(result->status),
             (struct toystore_bytes){"", 0}, version ? version->kind : 0,
             version ? version->attributes.flags : 0, version ? &version->attributes.file : &none,
             version ? version->value : (struct toystore_bytes){"", 0});
    if (is_failure(call, result->status))
        call->mount->failed_us = call->mount->sim->now_us;
    observe(call, result);
    list_remove(&call->link);
    arena_free(&call->arena);
    free(call);
    ended.done(ended.arg, result);
}

static struct mover_call *call_find(struct sim *sim, uint64_t id)
{
    LIST_EACH(at, &sim->movers->mounts)
    {
        struct mover_mount *mount = container_of(at, struct mover_mount, link);
        LIST_EACH(link, &mount->calls)
        {
            struct mover_call *call = container_of(link, struct mover_call, link);
            if (call->id == id)
                return call;
        }
    }
    return NULL;
}

static void fail_call(struct sim *sim, struct sim_event *event)
{
    struct mover_call *call = call_find(sim, event->a);
    const struct toystore_result result = {.status = TOYSTORE_STOPPING, .message = "it has died"};
    if (call)
        finish(call, &result);
}

bool movers_is_call(uint64_t call)
{
    return (call & CALL_OF_MOVERS) != 0 && call >> 60 == 0;
}

/* Behind the step that it was given in: the node may be asked again from inside. */
static void answer_call(struct sim *sim, struct sim_event *event)
{
    struct mover_call *call = call_find(sim, event->a);
    if (call)
        finish(call, &event->action.result->result);
}

void movers_on_reply(struct sim *sim, struct sim_node *node, struct action *action)
{
    struct sim_event *event = sim_at_node(sim, sim->now_us + 1, answer_call, node);
    event->a = action->call;
    event->action = *action;
    *action = (struct action){.type = ACTION_REPLY};
}

static int submit(void *arg, const struct toystore_request *request, toystore_done_fn *done,
                  void *done_arg)
{
    struct mover_mount *mount = arg;
    struct sim *sim = mount->sim;
    struct mover_call *call = base_alloc(sizeof *call);
    uint64_t id = CALL_OF_MOVERS | ++sim->movers->ids;
    *call = (struct mover_call){.id = id, .done = done, .arg = done_arg};
    list_push_back(&mount->calls, &call->link);
    call->mount = mount;
    call->asked_us = sim->now_us;
    if (is_observed(mount))
        request_copy(&call->arena, request, &call->request);
    observe(call, NULL);
    static const char *const words[] = {"GET", "PUT", "LIST"};
    say_name(mount, id,
             request->type > TOYSTORE_LIST        ? "other"
             : request->change == TOYSTORE_DELETE ? "DELETE"
                                                  : words[request->type],
             request->key, request->kind, request->attributes.flags, &request->attributes.file,
             request->value);
    struct toystore_request configured = *request;
    if (request->strict == 0 && sim->movers->is_strict)
        configured.strict = 1;
    if (mount->dead)
        sim_at(sim, sim->now_us + 1, fail_call)->a = id;
    else
        node_call(sim, node_of(mount), id, &configured);
    return 0;
}

/* ---- raw puts that the node hands to the file layer ---- */

struct file_request {
    struct mover_mount *mount;
    struct resume resume;
    struct toystore_request request;
    struct arena arena; /* the core's own copy ends with its process */
};

static void file_request_on_result(void *arg, const struct toystore_result *result)
{
    static struct toystore_result results[UINT8_MAX]; /* an event only borrows its result */
    struct file_request *handed = arg;
    struct mover_mount *mount = handed->mount;
    assert(result->status < ARRAY_COUNT(results));
    results[result->status] = (struct toystore_result){.status = result->status, .message = ""};
    if (!mount->dead)
        sim_at_node(mount->sim, mount->sim->now_us + 1, node_fire, node_of(mount))->event =
            (struct core_event){.type = EVENT_FILE_RESULT,
                                .resume = handed->resume,
                                .result = &results[result->status]};
    mount->users--;
    arena_free(&handed->arena);
    free(handed);
}

static void file_request_begin(struct sim *sim, struct sim_event *event)
{
    struct file_request *handed = (void *)(uintptr_t)event->a; /* NOLINT(*-no-int-to-ptr) */
    (void)sim;
    simple_change(&handed->mount->face, &handed->request, file_request_on_result, handed);
}

void movers_on_file_request(struct sim *sim, struct sim_node *node, const struct action *action)
{
    struct mover_mount *mount = sim->movers != NULL ? sim->movers->of_node[node->index] : NULL;
    if (mount == NULL)
        sim_fail(sim, "node %u needs a file layer, though no request is simple", node->index);
    struct file_request *handed = base_alloc(sizeof *handed);
    *handed = (struct file_request){.mount = mount, .resume = action->resume};
    request_copy(&handed->arena, action->request, &handed->request);
    mount->users++;
    sim_at(sim, sim->now_us + 1, file_request_begin)->a = (uintptr_t)handed;
}

/* ---- time ---- */

static void fire_timer(struct sim *sim, struct sim_event *event)
{
    struct mover_mount *mount = mount_find(sim, event->b);
    if (mount == NULL)
        return;
    if (!mount->dead && node_of(mount)->paused) { /* the process sleeps with all that is in it */
        struct sim_event *later = sim_at(sim, sim->now_us + 10 * MS, fire_timer);
        later->a = event->a;
        later->b = event->b;
        return;
    }
    LIST_EACH(link, &mount->timers)
    {
        struct mover_timer *timer = container_of(link, struct mover_timer, link);
        if (timer->id != event->a)
            continue;
        struct mover_timer fired = *timer;
        list_remove(&timer->link);
        free(timer);
        fired.fire(fired.arg);
        return;
    }
}

static uint64_t after(void *arg, unsigned ms, void (*fire)(void *fire_arg), void *fire_arg)
{
    struct mover_mount *mount = arg;
    struct sim *sim = mount->sim;
    struct mover_timer *timer = base_alloc(sizeof *timer);
    *timer = (struct mover_timer){.id = ++mount->sim->movers->ids, .fire = fire, .arg = fire_arg};
    list_push_back(&mount->timers, &timer->link);
    struct sim_event *event = sim_at(sim, sim->now_us + ms * MS + 1, fire_timer);
    event->a = timer->id;
    event->b = mount->id;
    return timer->id;
}

static void cancel(void *arg, uint64_t id)
{
    struct mover_mount *mount = arg;
    LIST_EACH(link, &mount->timers)
    {
        struct mover_timer *timer = container_of(link, struct mover_timer, link);
        if (timer->id != id)
            continue;
        list_remove(&timer->link);
        free(timer);
        return;
    }
}

static uint64_t now_ns(void *arg)
{
    return ((const struct mover_mount *)arg)->sim->now_us * 1000;
}

static int64_t wall_ns(void *arg)
{
    return 1700000000000000000 + (int64_t)now_ns(arg);
}

/* ---- the node ---- */

static struct toystore_op op_new(void *arg)
{
    struct mover_mount *mount = arg;
    if (!mount->dead)
        return op_to_public(core_op_new(node_of(mount)->core));
    return (struct toystore_op){.session = {255}, .sequence = ++mount->sim->movers->ids};
}

static unsigned protocol(void *arg)
{
    const struct mover_mount *mount = arg;
    return mount->dead ? 3 : core_protocol(node_of(mount)->core);
}

static void log_line(void *arg, int level, const char *line)
{
    struct mover_mount *mount = arg;
    if (level <= 1)
        mount->warned_us = mount->sim->now_us;
    trace_say(mount->sim, node_of(mount), "mount, %d: %s", level, line);
}

/* ---- life and death ---- */

static struct mover_mount *process_new(struct sim *sim, unsigned node, bool is_command)
{
    static const struct store_face face = {.submit = submit,
                                           .op_new = op_new,
                                           .after = after,
                                           .cancel = cancel,
                                           .now_ns = now_ns,
                                           .wall_ns = wall_ns,
                                           .protocol = protocol,
                                           .checks_invariants = true};
    struct mover_mount *mount = base_alloc(sizeof *mount);
    *mount = (struct mover_mount){.sim = sim, .node = node, .id = ++sim->movers->ids};
    mount->is_command = is_command;
    list_init(&mount->calls);
    list_init(&mount->timers);
    list_push_back(&sim->movers->mounts, &mount->link);
    struct fs_config config = {.face = face, .locks = true, .timeout_ms = TIMEOUT_MS};
    config.show_conflicts = sim->movers->writers != NULL;
    config.delegates = sim->movers->delegates;
    config.thresholds = sim->movers->thresholds;
    config.log = log_line;
    config.trace = sim->print;
    config.face.arg = config.arg = mount;
    mount->face = config.face;
    if (sim->movers->has_services)
        mover_services_start(mount);
    config.face = mount->face;
    mount->fs = fs_new(&config);
    return mount;
}

struct mover_mount *mover_mount_new(struct sim *sim, unsigned node)
{
    return process_new(sim, node, false);
}

struct mover_mount *mover_command_new(struct sim *sim, unsigned node)
{
    return process_new(sim, node, true);
}

void mover_mount_die(struct mover_mount *mount)
{
    mount->dead = true;
    LIST_EACH(link, &mount->calls)
    {
        const struct mover_call *call = container_of(link, struct mover_call, link);
        sim_at(mount->sim, mount->sim->now_us + 1, fail_call)->a = call->id;
    }
}

static void drained(void *arg)
{
    ((struct mover_mount *)arg)->drained = true;
}

static void poll_end(struct sim *sim, struct sim_event *event)
{
    struct mover_mount *mount = mount_find(sim, event->b);
    assert(mount != NULL);
    if (mount->users == 0 && !mount->draining) {
        mount->draining = true;
        fs_drain(mount->fs, drained, mount);
    }
    if (!mount->drained || !list_empty(&mount->calls) ||
        !(mount->services != NULL ? mover_services_stop(mount) : list_empty(&mount->timers))) {
        sim_at(sim, sim->now_us + END_POLL_MS * MS, poll_end)->b = mount->id;
        return;
    }
    if (sim->movers->workload != NULL && sim->movers->workload->on_end != NULL)
        sim->movers->workload->on_end(mount);
    fs_free(mount->fs);
    mover_services_free(mount);
    LIST_ITEMS (struct mover_timer, timer, &mount->timers, link)
        free(timer);
    list_remove(&mount->link);
    free(mount);
}

void mover_mount_end(struct mover_mount *mount)
{
    sim_at(mount->sim, mount->sim->now_us + 1, poll_end)->b = mount->id;
}
