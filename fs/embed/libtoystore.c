/* libtoystore: the embedding API (toystore/toystore.h) over one driver: a thread of its own or the
 * caller's, and what makes the calls safe from any thread.
 *
 * Enters from any program; leaves to the node's thread by driver_post. */
#include "base/name_quoting.h"
#include "base/clock.h"
#include "embed/reduced_redundancy_notice.h"
#include "startup/upgrade_hold_file.h"
#include "embed/node_state_accessors.h"
#include "embed/node_unresponsive_peers.h"
#include "embed/node_pending_cleanups.h"
#include "embed/shared_chunk_transfer_queues.h"
#include "embed/node_thread.h"
#include "options/options.h"

#include "fs/core/open/open_file_announcer.h"
#include "fs/core/open/cluster_open_files.h"
#include "fs/core/requests/flush_deferred_changes.h"
#include "fs/core/requests/fs.h"
#include "fs/core/requests/garbage_collector.h"
#include "fs/core/requests/file_cleanup_retry.h"
#include "secret/secrets.h"
#include "embed/embedded_store_backend.h"
#include "vfs/rpc_put_delete.h"

#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { FINISH_MS = 10000 }; /* for the background work of simple calls, in toystore_free() */

/* ---- what the driver tells, on the node's thread ---- */

static void log_line(const struct toystore_config *config, int level, const char *line)
{
    static const char *const words[] = {"error", "warning", "info", "debug"};
    line = quote_text(line); /* a name in it must not begin another line */
    if (config->log != NULL) {
        config->log(config->log_arg, level, line);
        return;
    }
    struct timespec t;
    struct tm parts;
    char stamp[32];
    clock_gettime(CLOCK_REALTIME, &t);
    gmtime_r(&t.tv_sec, &parts);
    strftime(stamp, sizeof stamp, "%Y-%m-%dT%H:%M:%S", &parts);
    fprintf(stderr, "%s.%03ldZ %s: %s\n", stamp, t.tv_nsec / 1000000,
            words[level < 0 || level > 3 ? 3 : level], line);
}

static void on_log(void *arg, int level, const char *line)
{
    const struct toystore *node = arg;
    log_line(&node->log_config, level, line);
}

static void on_option_warning(void *config, const char *line)
{
    log_line(config, 1, line);
}

void node_log(struct toystore *node, int level, const char *line)
{
    on_log(node, level, line);
}

static void on_member(void *arg, enum toystore_event_type type,
                      const struct toystore_member *member)
{
    struct toystore *node = arg;
    pthread_mutex_lock(&node->mutex);
    toystore_event_fn *event = node->event;
    void *event_arg = node->event_arg;
    pthread_mutex_unlock(&node->mutex);
    if (event != NULL)
        event(event_arg, type, member);
}

static void on_changed(void *arg, const struct toystore_changed *changed)
{
    struct toystore *node = arg;
    pthread_mutex_lock(&node->mutex);
    toystore_change_fn *change = node->change;
    void *change_arg = node->change_arg;
    pthread_mutex_unlock(&node->mutex);
    if (change != NULL)
        change(change_arg, changed);
}

static void on_ready(void *arg)
{
    struct toystore *node = arg;
    pthread_mutex_lock(&node->mutex);
    node->ready = true;
    pthread_cond_broadcast(&node->changed);
    pthread_mutex_unlock(&node->mutex);
}

static void on_unnamed(void *arg, const struct toystore_op *file, struct slice name)
{
    struct toystore *node = arg;
    fs_unnamed(node->sweep->fs, file, name);
}

static void on_file_request(void *arg, const struct toystore_request *request,
                            toystore_done_fn *done, void *done_arg)
{
    struct toystore *node = arg;
    struct store_face face = backend_node(&node->self);
    simple_change(&face, request, done, done_arg);
}

static void on_publish(void *arg, void (*done)(void *done_arg), void *done_arg)
{
    struct toystore *node = arg;
    deferred_publish(node->sweep->fs, done, done_arg);
}

static void on_report_usage(void *arg, void (*done)(void *done_arg), void *done_arg)
{
    struct toystore *node = arg;
    deferred_report_usage(node->sweep->fs, done, done_arg);
}

static bool has_cleanups(void *sweep)
{
    return leftover_sweep_has_cleanups(sweep);
}

static bool is_first(void *node)
{
    return node_is_first(node);
}

static bool is_alive(void *node, const struct session *session)
{
    return node_knows_session(node, session);
}

static bool read_kept_bytes(void *collector, uint64_t *ret)
{
    return garbage_collector_kept_bytes(collector, ret);
}

/* Creates what the file systems of the process share. */
static void start_file_layer(struct toystore *node)
{
    node->sweep = base_alloc(sizeof *node->sweep);
    struct store_face face = backend_node(&node->self);
    face.announcer = node->announcer = announcer_new(&face);
    face.census = node->census = open_census_new(&face);
    leftover_sweep_init(node->sweep, face);
    node_set_cleanups(node, has_cleanups, node->sweep);
    if (node_facts(node).is_storing)
        node->collector = 
            garbage_collector_new(&face, (struct collector_node){is_first, is_alive, node});
    node_set_kept_bytes(node, read_kept_bytes, node->collector);
}

/* ---- beginning and end ---- */

int toystore_new(const struct toystore_config *config, struct toystore **ret_node, char *error,
                 size_t error_size)
{
    const struct options_more none = {0};
    struct toystore_config logger = {.log = config->log, .log_arg = config->log_arg};
    options_warn(config, &none, on_option_warning, &logger);
    return node_new(config, &none, ret_node, error, error_size);
}

int node_new(const struct toystore_config *config, const struct options_more *more,
             struct toystore **ret_node, char *error, size_t error_size)
{
    struct toystore *node = base_alloc(sizeof *node);
    node->self = node;
    transfer_queues_init(&node->transfers);
    node->log_config.log = config->log;
    node->log_config.log_arg = config->log_arg;
    node->join_timeout_ms = config->join_timeout_ms;
    pthread_mutex_init(&node->mutex, NULL);
    pthread_condattr_t monotonic;
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&node->changed, &monotonic);
    pthread_condattr_destroy(&monotonic);
    struct driver_options callbacks = {.log = on_log,
                                       .member = on_member,
                                       .ready = on_ready,
                                       .unnamed = on_unnamed,
                                       .file_request = on_file_request,
                                       .publish = on_publish,
                                       .report_usage = on_report_usage,
                                       .changed = on_changed,
                                       .arg = node};
    int status = node_open(config, more, &callbacks, &node->driver, error, error_size);
    if (status != 0) {
        pthread_cond_destroy(&node->changed);
        pthread_mutex_destroy(&node->mutex);
        free(node);
        return status;
    }
    node->data = config->data ? text_path(config->data) : NULL;
    if (node_facts(node).is_storing)
        node->hold_watch = hold_watch_start(node->driver, more->file, node->data);
    start_file_layer(node);
    if (access(SECRET_FILE, R_OK) == 0)
        status = toystore_secret_file(node, SECRET_FILE, error, error_size);
    if (status != 0) {
        toystore_free(node);
        return status;
    }
    *ret_node = node;
    return 0;
}

static void out_of_time(void *arg)
{
    struct toystore *node = arg;
    pthread_mutex_lock(&node->mutex);
    bool late = !node->ready;
    if (late)
        node->stop_status = -ETIMEDOUT;
    pthread_mutex_unlock(&node->mutex);
    if (late)
        driver_stop(node->driver);
}

int toystore_run(struct toystore *node)
{
    pthread_mutex_lock(&node->mutex);
    node->running = true;
    node->runner = pthread_self();
    pthread_mutex_unlock(&node->mutex);
    if (node->join_timeout_ms != 0)
        driver_after(node->driver, node->join_timeout_ms, out_of_time, node);
    int status = driver_run(node->driver);
    pthread_mutex_lock(&node->mutex);
    node->running = false;
    node->stopped = true;
    if (status != 0 || node->stop_status == 0)
        node->stop_status = status;
    status = node->stop_status;
    pthread_cond_broadcast(&node->changed);
    pthread_mutex_unlock(&node->mutex);
    return status;
}

static void *run_thread(void *arg)
{
    toystore_run(arg);
    return NULL;
}

int toystore_start(struct toystore *node)
{
    pthread_mutex_lock(&node->mutex);
    int status = pthread_create(&node->thread, NULL, run_thread, node);
    node->threaded = node->running = status == 0; /* from here on only its thread touches it */
    pthread_mutex_unlock(&node->mutex);
    return -status;
}

static struct timespec in_ms(unsigned ms)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    t.tv_sec += ms / 1000;
    t.tv_nsec += (long)(ms % 1000) * 1000000;
    if (t.tv_nsec >= 1000000000) {
        t.tv_nsec -= 1000000000;
        t.tv_sec++;
    }
    return t;
}

int toystore_wait_ready(struct toystore *node, unsigned timeout_ms)
{
    struct timespec until = in_ms(timeout_ms);
    int late = 0;
    pthread_mutex_lock(&node->mutex);
    while (!node->ready && !node->stopped && late == 0)
        late = timeout_ms ? pthread_cond_timedwait(&node->changed, &node->mutex, &until)
                          : pthread_cond_wait(&node->changed, &node->mutex);
    int status = node->ready && !node->stopped ? 0 : -ETIMEDOUT;
    if (node->stopped)
        status = node->stop_status != 0 ? node->stop_status : -ESHUTDOWN;
    pthread_mutex_unlock(&node->mutex);
    return status;
}

void toystore_stop(struct toystore *node)
{
    driver_stop(node->driver);
}

const char *toystore_stop_reason(struct toystore *node)
{
    return driver_stop_reason(node->driver);
}

static void stop_here(void *arg)
{
    struct toystore *node = arg;
    driver_stop(node->driver);
}

void toystore_free(struct toystore *node)
{
    if (node == NULL)
        return;
    if (node->threaded) {
        if (!node_leftovers(node)->is_hurried)
            node_leftovers_finish(node, NODE_STOPS, FINISH_MS);
        /* Not from here: it may have ended by itself, and its descriptors with it. */
        driver_post(node->driver, stop_here, node);
        pthread_join(node->thread, NULL);
    }
    node_leftovers_save(node);
    leftover_sweep_destroy(node->sweep);
    garbage_collector_free(node->collector);
    open_census_free(node->census);
    announcer_free(node->announcer);
    free(node->sweep);
    free(node->data);
    driver_free(node->driver);
    hold_watch_free(node->hold_watch);
    pthread_cond_destroy(&node->changed);
    pthread_mutex_destroy(&node->mutex);
    free(node->secret_file);
    free(node);
}

struct transfer_queues *node_transfers(struct toystore *node)
{
    return &node->transfers;
}

unsigned toystore_rpc_port(const struct toystore *node)
{
    return driver_rpc_port(node->driver);
}

unsigned toystore_gossip_port(const struct toystore *node)
{
    return driver_gossip_port(node->driver);
}

/* ---- the node's thread ---- */

bool node_on_own_thread(struct toystore *node)
{
    pthread_mutex_lock(&node->mutex);
    bool here = node->running && pthread_equal(node->runner, pthread_self()) != 0;
    pthread_mutex_unlock(&node->mutex);
    return here;
}

int toystore_post(struct toystore *node, void (*call)(void *arg), void *arg)
{
    return driver_post(node->driver, call, arg);
}

struct visit {
    struct toystore *node;
    void (*call)(void *arg);
    void *arg;
    bool done;
};

static void visit_run(void *arg)
{
    struct visit *visit = arg;
    visit->call(visit->arg);
    pthread_mutex_lock(&visit->node->mutex);
    visit->done = true;
    pthread_cond_broadcast(&visit->node->changed);
    pthread_mutex_unlock(&visit->node->mutex);
}

/* False: the node's thread takes no calls any more. */
static bool visit_posted(struct visit *visit)
{
    int error;
    while ((error = driver_post(visit->node->driver, visit_run, visit)) == -EBUSY)
        sched_yield();
    return error == 0;
}

void node_call_on_thread(struct toystore *node, void (*call)(void *arg), void *arg)
{
    struct visit visit = {.node = node, .call = call, .arg = arg};
    if (node_on_own_thread(node)) {
        call(arg);
        return;
    }
    pthread_mutex_lock(&node->mutex);
    if (node->running) {
        pthread_mutex_unlock(&node->mutex);
        bool posted = visit_posted(&visit);
        pthread_mutex_lock(&node->mutex);
        while (posted ? !visit.done : node->running)
            pthread_cond_wait(&node->changed, &node->mutex);
    }
    if (!visit.done) /* with the mutex held: it does not begin to run meanwhile */
        call(arg);
    pthread_mutex_unlock(&node->mutex);
}

struct protocol_asked {
    const struct core *core;
    unsigned version;
};

static void read_protocol(void *arg)
{
    struct protocol_asked *asked = arg;
    asked->version = core_protocol(asked->core);
}

unsigned toystore_protocol(struct toystore *node)
{
    struct protocol_asked asked = {.core = driver_core(node->driver)};
    node_call_on_thread(node, read_protocol, &asked);
    return asked.version;
}

struct ask_always {
    struct core *core;
    bool always;
};

struct majority_asked {
    struct core *core;
    bool alive;
};

static void read_majority(void *arg)
{
    struct majority_asked *asked = arg;
    asked->alive = core_majority(asked->core);
}

bool toystore_majority(struct toystore *node)
{
    struct majority_asked asked = {.core = driver_core(node->driver)};
    node_call_on_thread(node, read_majority, &asked);
    return asked.alive;
}

struct degraded_asked {
    struct core *core;
    bool is_degraded;
};

static void read_degraded(void *arg)
{
    struct degraded_asked *asked = arg;
    asked->is_degraded = core_is_degraded(asked->core);
}

bool node_is_degraded(struct toystore *node)
{
    struct degraded_asked asked = {.core = driver_core(node->driver)};
    node_call_on_thread(node, read_degraded, &asked);
    return asked.is_degraded;
}

struct waits_asked {
    const struct core *core;
    uint64_t waited_ms;
    char *text;
    size_t size;
};

static void read_waits(void *arg)
{
    const struct waits_asked *asked = arg;
    core_describe_waits(asked->core, asked->waited_ms, asked->text, asked->size);
}

void node_describe_waits(struct toystore *node, uint64_t waited_ms, char *ret, size_t size)
{
    struct waits_asked asked = {driver_core(node->driver), waited_ms, ret, size};
    *ret = '\0';
    node_call_on_thread(node, read_waits, &asked);
}

static void set_ask_always(void *arg)
{
    const struct ask_always *set = arg;
    core_ask_always(set->core, set->always);
}

void toystore_ask_always(struct toystore *node, bool always)
{
    struct ask_always set = {driver_core(node->driver), always};
    node_call_on_thread(node, set_ask_always, &set);
}

/* Members once agreed on version 3 only when somebody asked for it here. */
void toystore_want_moves(struct toystore *node)
{
    (void)node;
}

int toystore_watch(struct toystore *node, int fd, void (*ready)(void *arg, int fd), void *arg)
{
    return driver_watch(node->driver, fd, ready, arg);
}

uint64_t toystore_after(struct toystore *node, unsigned ms, void (*fire)(void *arg), void *arg)
{
    return driver_after(node->driver, ms, fire, arg);
}

void toystore_cancel(struct toystore *node, uint64_t timer)
{
    driver_cancel(node->driver, timer);
}

uint64_t toystore_now_ns(void)
{
    return clock_ns(CLOCK_MONOTONIC);
}

int64_t toystore_wall_ns(void)
{
    return (int64_t)clock_ns(CLOCK_REALTIME);
}

/* ---- members and reports ---- */

void toystore_on_event(struct toystore *node, toystore_event_fn *event, void *arg)
{
    pthread_mutex_lock(&node->mutex);
    node->event = event;
    node->event_arg = arg;
    pthread_mutex_unlock(&node->mutex);
}

void toystore_on_change(struct toystore *node, toystore_change_fn *change, void *arg)
{
    pthread_mutex_lock(&node->mutex);
    node->change = change;
    node->change_arg = arg;
    pthread_mutex_unlock(&node->mutex);
}

struct member_list {
    struct driver *driver;
    struct member_copy *copies;
    size_t count, capacity;
};

static void copy_member(void *arg, const struct toystore_member *member)
{
    struct member_list *list = arg;
    ARRAY_RESERVE(list->copies, list->count, list->capacity, 16);
    struct member_copy *copy = &list->copies[list->count++];
    copy->member = *member;
    snprintf(copy->name, sizeof copy->name, "%s", member->name);
    snprintf(copy->host, sizeof copy->host, "%s", member->host);
    snprintf(copy->zone, sizeof copy->zone, "%s", member->zone);
}

static void list_members(void *arg)
{
    struct member_list *list = arg;
    core_members(driver_core(list->driver), copy_member, list);
}

void toystore_members(struct toystore *node,
                      void (*each)(void *arg, const struct toystore_member *member), void *arg)
{
    struct member_list list = {.driver = node->driver};
    node_call_on_thread(node, list_members, &list);
    for (size_t i = 0; i < list.count; i++) {
        struct member_copy *copy = &list.copies[i];
        copy->member.name = copy->name;
        copy->member.host = copy->host;
        copy->member.zone = copy->zone;
        each(arg, &copy->member);
    }
    free(list.copies);
}

struct report {
    struct driver *driver;
    struct slice what, argument;
    struct buf out;
    bool found;
};

static void make_report(void *arg)
{
    struct report *report = arg;
    if (slice_equal(report->what, slice_str("status")))
        driver_measure(report->driver);
    report->found =
        core_report(driver_core(report->driver), report->what, report->argument, &report->out);
}

char *toystore_report(struct toystore *node, const char *what)
{
    const char *space = strchr(what, ' ');
    struct report report = {
        .driver = node->driver,
        .what = slice_of(what, space ? (size_t)(space - what) : strlen(what)),
        .argument = slice_str(space ? space + 1 : ""),
    };
    node_call_on_thread(node, make_report, &report);
    char *text = report.found ? base_string(buf_slice(&report.out)) : NULL;
    buf_free(&report.out);
    return text;
}
