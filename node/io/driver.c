/* driver: one core on one libuv loop: feeds events in, carries actions out, turn by turn.
 *
 * Enters from io/net/tcp.c, io/net/udp.c, io/store/ledger.c, io/loop.c with events; leaves to them with actions.
 *
 * A turn: everything that arrived since the last one has gone through core_step; now the actions
 * are carried out, the commits among them in one store write, whose results are events again,
 * until nothing is left; then each connection's frames leave in one write, and the loop waits. */
#include "base/malloc_cache.h"
#include "base/clock.h"
#include "core/admin_log/admin_log.h"
#include "core/retire/retire.h"
#include "io/driver_priv.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* The core's clock also counts the time that the machine sleeps, because leases expire meanwhile. */
static uint64_t now_us(void)
{
    return clock_ns(CLOCK_BOOTTIME) / 1000;
}

static int64_t wall_us(void)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

void driver_event(struct driver *driver, struct core_event *event)
{
    event->now_us = now_us();
    event->wall_us = wall_us();
    core_step(driver->core, event, &driver->actions);
    embed_report_leases(&driver->embed);
}

void driver_log(struct driver *driver, int level, const char *format, ...)
{
    char line[512];
    if (level > driver->options.core.log_level || driver->options.log == NULL)
        return;
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    driver->options.log(driver->options.arg, level, line);
}

/* ---- actions ---- */

static void stop_by_core(struct driver *driver, const struct action *action)
{
    if (driver->stopping)
        return;
    driver->stopping = true;
    driver->status = action->status;
    if (action->status == 0)
        return;
    snprintf(driver->reason, sizeof driver->reason, "%s", action->text ? action->text : "");
    if (action->status == -ESTALE && driver->options.note_duplicate != NULL)
        driver->options.note_duplicate(driver->ledger.data, driver->reason, sizeof driver->reason);
    atomic_store(&driver->reason_told, true);
}

struct file_request {
    struct driver *driver;
    struct resume resume;
};

static void file_request_on_result(void *arg, const struct toystore_result *result)
{
    struct file_request request = *(struct file_request *)arg;
    free(arg);
    if (!request.driver->closing)
        driver_event(request.driver, &(struct core_event){.type = EVENT_FILE_RESULT,
                                                          .resume = request.resume,
                                                          .result = result});
}

static void file_request_action(struct driver *driver, const struct action *action)
{
    struct file_request *request = base_alloc(sizeof *request);
    *request = (struct file_request){driver, action->resume};
    driver->options.file_request(driver->options.arg, action->request, file_request_on_result,
                                 request);
}

static void publish_on_done(void *arg)
{
    file_request_on_result(arg, NULL);
}

static void publish_action(struct driver *driver, const struct action *action)
{
    struct file_request request = {driver, action->resume};
    const struct driver_options *options = &driver->options;
    (action->type == ACTION_PUBLISH ? options->publish : options->report_usage)(
        options->arg, publish_on_done, base_copy(&request, sizeof request));
}

static void carry_out(struct driver *driver, struct action *action)
{
    const struct driver_options *options = &driver->options;
    switch (action->type) {
    case ACTION_CONNECT:
        tcp_connect(&driver->tcp, action->conn, &action->address);
        break;
    case ACTION_CLOSE:
        tcp_close(&driver->tcp, action->conn);
        break;
    case ACTION_SEND:
        tcp_send(&driver->tcp, action->conn, &action->head, &action->body);
        break;
    case ACTION_DATAGRAM:
        udp_send(&driver->udp, &action->address, blob_slice(action->body));
        break;
    case ACTION_RESOLVE:
        resolve_action(driver, action);
        break;
    case ACTION_LOAD:
        ledger_load_action(&driver->ledger, action);
        break;
    case ACTION_COMMIT:
        ledger_commit_action(&driver->ledger, action);
        break;
    case ACTION_SCAN:
        ledger_scan_action(&driver->ledger, action);
        break;
    case ACTION_ROOM:
        ledger_room_action(&driver->ledger, action);
        break;
    case ACTION_PURGE:
        ledger_purge_action(&driver->ledger, action);
        break;
    case ACTION_BODY:
        ledger_body_action(&driver->ledger, action);
        break;
    case ACTION_WORK:
        offload_work(driver, action->work);
        break;
    case ACTION_SCRATCH:
        scratch_jobs_act(driver, action);
        break;
    case ACTION_REPLY:
        embed_reply(&driver->embed, action);
        break;
    case ACTION_MEMBER:
        if (options->member != NULL)
            options->member(options->arg, action->member_event, &action->member->member);
        break;
    case ACTION_UNNAMED:
        if (options->unnamed != NULL) {
            struct toystore_op file = op_to_public(action->file);
            options->unnamed(options->arg, &file, blob_slice(action->key));
        }
        break;
    case ACTION_PUBLISH:
    case ACTION_REPORT_USAGE:
        publish_action(driver, action);
        break;
    case ACTION_FILE_REQUEST:
        file_request_action(driver, action);
        break;
    case ACTION_CHANGED:
        if (options->changed != NULL)
            options->changed(options->arg, action->changed);
        break;
    case ACTION_READY:
        if (options->ready != NULL)
            options->ready(options->arg);
        break;
    case ACTION_LOG:
        driver_log(driver, action->level, "%s", action->text);
        break;
    case ACTION_STOP:
        stop_by_core(driver, action);
        break;
    }
}

/* ---- turns ---- */

static bool tick(struct driver *driver)
{
    if (core_deadline(driver->core) > now_us())
        return false;
    driver_event(driver, &(struct core_event){.type = EVENT_TICK});
    return true;
}

/* Carries out what is queued, for a while. False: time is up and something is left. */
static bool run_actions(struct driver *driver, uint64_t until)
{
    struct action action;
    for (unsigned i = 1; actions_take(&driver->actions, &action); i++) {
        carry_out(driver, &action);
        action_free(&action);
        driver->actions_done++;
        if (i % 32 == 0 && now_us() > until)
            return false;
    }
    return true;
}

static void on_deadline(uv_timer_t *timer)
{
    (void)timer; /* the turn that follows ticks */
}

static void set_deadline(struct driver *driver)
{
    uint64_t at = core_deadline(driver->core), now = now_us();
    if (at == UINT64_MAX) {
        uv_timer_stop(&driver->deadline);
        return;
    }
    uv_update_time(&driver->loop);
    uint64_t ms = at > now ? (at - now + 999) / 1000 : 0;
    uv_timer_start(&driver->deadline, on_deadline, ms, 0);
}

static void on_more(uv_idle_t *idle)
{
    (void)idle; /* its being there keeps the loop from waiting */
}

static void close_down(struct driver *driver);

static void leave(struct driver *driver)
{
    driver->leaving = true;
    uv_timer_start(&driver->stop_timer, on_deadline, STOP_TIMEOUT_MS, 0);
    driver_event(driver, &(struct core_event){.type = EVENT_LEAVE});
}

/* The steps of stopping: goodbye, then the last frames, then everything closes. */
static void stop_in_steps(struct driver *driver)
{
    if (atomic_load(&driver->stop_asked) && !driver->leaving && !driver->stopping)
        leave(driver);
    if (driver->leaving && !driver->stopping && !uv_is_active((uv_handle_t *)&driver->stop_timer))
        driver->stopping = true; /* the core did not come to an end in time */
    if (!driver->stopping || driver->closing)
        return;
    if (!driver->lingering) {
        driver->lingering = true;
        uv_timer_start(&driver->stop_timer, on_deadline, LINGER_MS, 0);
    }
    bool time_left = uv_is_active((uv_handle_t *)&driver->stop_timer) != 0;
    if (!time_left || (!tcp_unsent(&driver->tcp) && !ledger_busy(&driver->ledger)))
        close_down(driver);
}

static void on_turn(uv_prepare_t *prepare)
{
    struct driver *driver = prepare->data;
    uint64_t until = now_us() + TURN_BUDGET_US;
    bool empty = false, again = true;
    if (driver->closing)
        return;
    stop_in_steps(driver);
    while (again && now_us() <= until) {
        empty = run_actions(driver, until);
        ledger_flush(&driver->ledger);
        again = ledger_deliver(&driver->ledger);
        again = tick(driver) || again || driver->actions.queue.count > 0;
    }
    tcp_flush(&driver->tcp);
    again = tcp_go_on(&driver->tcp) || again;
    if (!empty || again || embed_looks_out(&driver->embed))
        uv_idle_start(&driver->more, on_more);
    else
        uv_idle_stop(&driver->more);
    set_deadline(driver);
    offload_trim(&driver->offload, uv_now(&driver->loop));
    block_cache_trim(uv_now(&driver->loop));
    stop_in_steps(driver);
}

/* ---- starting ---- */

/* Tells what could not be bound by the option that names it. */
static int bind_failed(char *error, size_t error_size, const char *option, unsigned port,
                       const char *host, int status)
{
    if (status == UV_EADDRNOTAVAIL)
        snprintf(error, error_size, "--host %s: this machine has no such address", host);
    else
        snprintf(error, error_size, "--%s %u: %s (on %s)", option, port, uv_strerror(status), host);
    return status;
}

static int listen_rpc(struct driver *driver, char *error, size_t error_size)
{
    const struct driver_options *options = &driver->options;
    driver->rpc_port = options->rpc_port;
    int status = tcp_listen(&driver->tcp, 0, options->host, &driver->rpc_port);
    if (status == UV_EADDRINUSE && options->pick_rpc_port) {
        driver->rpc_port = 0;
        status = tcp_listen(&driver->tcp, 0, options->host, &driver->rpc_port);
    }
    if (status == 0)
        return 0;
    return bind_failed(error, error_size, "rpc-port", options->rpc_port, options->host, status);
}

/* One number for datagrams and for exchanges over TCP. */
static int bind_gossip(struct driver *driver, uint16_t port)
{
    const char *host = driver->options.host;
    driver->gossip_port = port;
    int status = tcp_listen(&driver->tcp, 1, host, &driver->gossip_port);
    if (status < 0)
        return status;
    status = udp_bind(&driver->udp, host, &driver->gossip_port);
    if (status < 0)
        tcp_unlisten(&driver->tcp, 1);
    return status;
}

static int listen_gossip(struct driver *driver, char *error, size_t error_size)
{
    const struct driver_options *options = &driver->options;
    int status = bind_gossip(driver, options->gossip_port);
    /* A port that is free for TCP may be taken for UDP: then another one. */
    for (int i = 0; status == UV_EADDRINUSE && options->pick_gossip_port && i < 32; i++)
        status = bind_gossip(driver, 0);
    if (status == 0)
        return 0;
    return bind_failed(error, error_size, "gossip-port", options->gossip_port, options->host,
                       status);
}

static void init_handles(struct driver *driver)
{
    uv_prepare_init(&driver->loop, &driver->turn);
    uv_idle_init(&driver->loop, &driver->more);
    uv_timer_init(&driver->loop, &driver->deadline);
    uv_timer_init(&driver->loop, &driver->stop_timer);
    driver->turn.data = driver;
}

static void on_walk_close(uv_handle_t *handle, void *arg)
{
    (void)arg;
    if (!uv_is_closing(handle))
        uv_close(handle, NULL);
}

/* Closes what is still open, and runs the loop until every close has been seen. */
static void end_loop(struct driver *driver)
{
    ledger_stop_workers(&driver->ledger);
    scratch_jobs_cancel(&driver->scratch);
    workers_stop(driver->offload.workers);
    tcp_close_all(&driver->tcp);
    embed_close(&driver->embed);
    uv_walk(&driver->loop, on_walk_close, NULL);
    uv_run(&driver->loop, UV_RUN_DEFAULT);
    int status = uv_loop_close(&driver->loop);
    assert(status == 0);
    tcp_free(&driver->tcp);
    workers_free(driver->offload.workers);
}

static bool names_host(const char *host, const char *numeric, const char *given)
{
    return strcmp(host, numeric) == 0 || (given != NULL && strcmp(host, given) == 0);
}

/* Compared as text: a name that leads home is merely asked once. */
static bool seed_is_self(const struct driver *driver, const char *seed)
{
    const struct driver_options *options = &driver->options;
    const struct address *advertised = &options->core.gossip;
    char host[300];
    uint16_t port;
    if (address_split(seed, DEFAULT_GOSSIP_PORT, host, sizeof host, &port) != 0)
        return false;
    return (port == driver->gossip_port && names_host(host, options->host, options->host_given)) ||
           (port == advertised->port &&
            names_host(host, advertised->host, options->advertise_given));
}

/* All machines may have the same list of seeds: the node itself is none of its own. */
static void drop_own_seeds(struct driver *driver)
{
    struct core_config *core = &driver->options.core;
    unsigned kept = 0;
    for (unsigned i = 0; i < core->seed_count; i++)
        if (!seed_is_self(driver, core->seeds[i]))
            memmove(core->seeds[kept++], core->seeds[i], sizeof core->seeds[0]);
    core->seed_count = kept;
}

static void set_addresses(struct driver *driver)
{
    const struct driver_options *options = &driver->options;
    struct core_config *core = &driver->options.core;
    memcpy(core->rpc.host, options->advertised[0] ? options->advertised : options->host,
           sizeof core->rpc.host);
    core->gossip = core->rpc;
    core->rpc.port = options->advertised_rpc_port ? options->advertised_rpc_port : driver->rpc_port;
    core->gossip.port =
        options->advertised_gossip_port ? options->advertised_gossip_port : driver->gossip_port;
    drop_own_seeds(driver);
    if (core->name[0] == '\0')
        snprintf(core->name, sizeof core->name, "%.50s:%u", core->rpc.host,
                 (unsigned)core->rpc.port);
}

int driver_new(const struct driver_options *options, struct driver **ret_driver, char *error,
               size_t error_size)
{
    struct driver *driver = base_alloc(sizeof *driver);
    driver->options = *options;
    int status = uv_loop_init(&driver->loop);
    if (status < 0) {
        snprintf(error, error_size, "the event loop could not be created: %s", uv_strerror(status));
        goto close_store;
    }
    init_handles(driver);
    offload_init(&driver->offload, &driver->loop);
    ledger_init(&driver->ledger, driver, options->store, options->data);
    tcp_init(&driver->tcp, driver);
    udp_init(&driver->udp, driver);
    embed_init(&driver->embed, driver);
    status = stop_init(driver);
    if (status < 0)
        snprintf(error, error_size, "the event loop could not be set up: %s", uv_strerror(status));
    else
        status = listen_rpc(driver, error, error_size);
    if (status == 0)
        status = listen_gossip(driver, error, error_size);
    if (status < 0)
        goto end_loop;
    set_addresses(driver);
    status = ledger_bodies_open(&driver->ledger, error, error_size);
    if (status < 0)
        goto end_loop;
    driver->options.core.takes_parts = true;
    driver->options.core.start = driver->ledger.start.pairs;
    driver->options.core.start_count = driver->ledger.start.pair_count;
    driver->core = core_new(&driver->options.core);
    session_date(driver->core, wall_us());
    admin_log_record_own_changes(driver->core);
    *ret_driver = driver;
    return 0;

end_loop:
    end_loop(driver);
    ledger_free(&driver->ledger);
    embed_free(&driver->embed);
    stop_close(driver);
    free(driver);
    return status;
close_store:
    if (options->store != NULL)
        options->store->ops->close(options->store);
    free(driver);
    return status;
}

/* ---- running and stopping ---- */

static void close_down(struct driver *driver)
{
    driver->closing = true;
    ledger_close(&driver->ledger);
    uv_stop(&driver->loop);
}

void driver_guard(struct driver *driver, struct guard *guard)
{
    guard_free(driver->guard);
    driver->guard = guard;
    core_set_secrets(driver->core, guard ? guard_secret_ids(guard) : &(struct secret_ids){0});
    if (driver->running)
        tcp_guard_changed(&driver->tcp);
}

const char *driver_host(const struct driver *driver)
{
    return driver->options.core.rpc.host;
}

/* Who can do what, in plain words, once. */
static void tell_who_gets_in(struct driver *driver)
{
    const char *host = driver->options.host;
    bool alone = strncmp(host, "127.", 4) == 0 || strcmp(host, "::1") == 0;
    if (driver->guard == NULL && access(SECRET_FILE, F_OK) == 0 && access(SECRET_FILE, R_OK) != 0)
        driver_log(driver, 1,
                   SECRET_FILE " is not used, since this user may not read it: anyone who can "
                               "reach %s:%u can read and change all data",
                   host, driver->rpc_port);
    else if (driver->guard == NULL)
        driver_log(driver, alone ? 2 : 1,
                   "authentication is off: anyone who can reach %s:%u can read and change all "
                   "data. Create a secret with `toystore secret`, and pass it with "
                   "--secret-file",
                   host, driver->rpc_port);
    else if (guard_is_open(driver->guard))
        driver_log(driver, 1,
                   "the secret file says `open`: connections without the secret are accepted "
                   "until you remove that line");
}

int driver_run(struct driver *driver)
{
    tell_who_gets_in(driver);
    driver->running = true;
    uv_prepare_start(&driver->turn, on_turn);
    core_start(driver->core, now_us(), wall_us(), &driver->actions);
    uv_run(&driver->loop, UV_RUN_DEFAULT);
    driver->running = false;
    end_loop(driver);
    return driver->status;
}

const char *driver_stop_reason(const struct driver *driver)
{
    return atomic_load(&driver->reason_told) ? driver->reason : "";
}

void driver_free(struct driver *driver)
{
    if (driver == NULL)
        return;
    if (!driver->closing) { /* never run */
        driver->closing = true;
        end_loop(driver);
    }
    if (scratch_jobs_free(&driver->scratch))
        core_free(driver->core);
    guard_free(driver->guard);
    actions_free(&driver->actions);
    ledger_free(&driver->ledger);
    embed_free(&driver->embed); /* until now others may post, in vain */
    stop_close(driver);
    free(driver);
}

void driver_measure(struct driver *driver)
{
    if (driver->running && driver->options.core.on_disk)
        ledger_room_action(&driver->ledger, &(struct action){.type = ACTION_ROOM});
}

struct core *driver_core(struct driver *driver)
{
    return driver->core;
}

uint16_t driver_rpc_port(const struct driver *driver)
{
    return driver->rpc_port;
}

uint16_t driver_gossip_port(const struct driver *driver)
{
    return driver->gossip_port;
}
