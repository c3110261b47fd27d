/* toystored: a storing node as a process: options in, log lines out, a clean stop on SIGTERM. As a
 * service it also tells systemd when the node serves, and what the node waits for. */
#include "startup/host.h"
#include "startup/address_watch.h"
#include "system/sd_notify.h"
#include "options/options.h"
#include "system/memory_trim.h"
#include "options/mistyped_values.h"
#include "embed/node_pending_cleanups.h"
#include "embed/server_request_counters.h"
#include "embed/node_thread.h"
#include "system/oom_score.h"
#include "system/process.h"
#include "system/release.h"

#include "base/stdout_errors.h"
#include "base/name_quoting.h"
#include "embed/embedded_store_backend.h"
#include "http/http.h"
#include "s3/graceful_shutdown.h"
#include "s3/server.h"
#include "tree/trash_background_purge.h"
#include "embed/trusted_expiry_clock_timer.h"
#include "io/recovery/repair_progress.h"
#include "secret/secrets.h"

#include <limits.h>
#include <openssl/crypto.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>

static struct toystore *running;
static bool service; /* systemd has started this process, and is told how it is */

static atomic_bool is_told_to_stop;
static int stop_wanted; /* an eventfd, which wakes attend_node() */

static void on_signal_without_node(int signal)
{
    (void)signal;
    is_told_to_stop = true;
}

static void on_signal(int signal)
{
    on_signal_without_node(signal);
    eventfd_write(stop_wanted, 1);
    notify_send("STOPPING=1\nSTATUS=Answering the requests under way, then leaving");
}

static void print_line(const char *text)
{
    puts(text);
}

static void usage(void)
{
    puts("usage: toystored --data DIR [--seed HOST[:PORT]]... [options]\n");
    options_help(print_line);
    puts("  --help, --version\n\nSee toystored(8).");
}

static void explain_unknown_word(const char *previous, const char *word, char *error,
                                 size_t error_size)
{
    if (word[0] == '-')
        snprintf(error, error_size, "%.60s: no such option; see toystored --help", word);
    else if (is_switch_word(word) && starts_with(previous, "--") && strchr(previous, '=') == NULL)
        snprintf(error, error_size, "%.60s %s: write %.60s=%s", previous, word, previous, word);
    else if (word[0] == '#')
        snprintf(error, error_size, "%.60s: a comment is not possible here; remove it", word);
    else if (snprintf(error, error_size,
                      "%s: to use this as the data directory, run toystored --data %s",
                      quote_name(word), quote_shell(word)) >= (int)error_size)
        snprintf(error, error_size, "%.100s...: give the data directory with --data", word);
}

/* -1: go on. */
static int parse(struct toystore_config *config, struct options_more *more, int argc, char **argv,
                 char *error, size_t error_size)
{
    for (int at = 1; at < argc; at++) {
        if (strcmp(argv[at], "--help") == 0 || strcmp(argv[at], "-h") == 0) {
            usage();
            return output_end("toystored", 0);
        }
        if (strcmp(argv[at], "--version") == 0) {
            printf("toystored %s\n", release_version);
            return output_end("toystored", 0);
        }
        int taken = options_take(config, more, argc, argv, &at, error, error_size);
        if (taken < 0)
            return 2;
        if (taken == 0)
            explain_unknown_word(argv[at - 1], argv[at], error, error_size);
        if (taken == 0)
            return 2;
    }
    return -1;
}

/* "<3>": an error, to the journal. */
static int fail(const char *error, int status)
{
    fprintf(stderr, "%stoystored: %s\n", service ? "<3>" : "", quote_text(error));
    notify_status(error);
    return status;
}

/* ---- as a service ---- */

static atomic_bool serving;

/* The journal has times of its own, and reads the priority from the beginning of a line. What the
 * node warns of before it serves is what it waits for. */
static void log_to_journal(void *arg, int level, const char *line)
{
    static const int priorities[] = {LOG_ERR, LOG_WARNING, LOG_INFO, LOG_DEBUG};
    (void)arg;
    fprintf(stderr, "<%d>%s\n", priorities[level < 0 || level > 3 ? 3 : level], quote_text(line));
    if (level <= 1 && !atomic_load(&serving))
        notify_status(line);
    /* For a unit with a start timeout: five minutes from the last progress. */
    if (strncmp(line, REPAIR_PROGRESS_PREFIX, strlen(REPAIR_PROGRESS_PREFIX)) == 0)
        notify_send("EXTEND_TIMEOUT_USEC=300000000");
}

/* Options that nobody gave. The data goes below the directory that systemd made for the service. A
 * secret that the service's user cannot read is an error: the node would let everybody in. */
static int service_defaults(struct toystore_config *config, struct options_more *more, char *error,
                            size_t error_size)
{
    const char *state = getenv("STATE_DIRECTORY");
    char data[PATH_MAX];
    config->log = log_to_journal;
    if (more->secret_file == NULL && access(SECRET_FILE, F_OK) == 0)
        more->secret_file = base_string(slice_str(SECRET_FILE));
    if (state == NULL || config->data != NULL || strcmp(config->store, "memory") == 0)
        return 0;
    snprintf(data, sizeof data, "%.*s/node", (int)strcspn(state, ":"), state);
    return toystore_config_set(config, "data", data, error, error_size);
}

/* In a thread of its own, since the main one runs the node. */
static void *tell_ready(void *node)
{
    char lines[100];
    if (toystore_wait_ready(node, 0) != 0)
        return NULL;
    atomic_store(&serving, true);
    snprintf(lines, sizeof lines, "READY=1\nSTATUS=Serving requests on port %u",
             toystore_rpc_port(node));
    notify_send(lines);
    return NULL;
}

static int run_service(struct toystore *node)
{
    pthread_t teller;
    int status = -pthread_create(&teller, NULL, tell_ready, node);
    if (status != 0)
        return status;
    status = toystore_run(node);
    pthread_join(teller, NULL);
    return status;
}

/* ---- the node ---- */

enum { DAMAGED = -1, READDRESSED = -2, SOON_S = 60 };

static void print_warning(void *arg, const char *line)
{
    if (service)
        log_to_journal(arg, 1, line);
    else
        fprintf(stderr, "toystored: warning: %s\n", quote_text(line));
}

static void warn(const char *what, const char *detail)
{
    char line[1100];
    snprintf(line, sizeof line, "%s: %s", what, detail);
    print_warning(NULL, line);
}

static void handle_stop_signals(void (*handler)(int))
{
    struct sigaction action = {.sa_handler = handler};
    sigaction(SIGTERM, &action, NULL);
    sigaction(SIGINT, &action, NULL);
}

/* Creates the node in `running` as soon as its address is known. Returns HOST_NOT_YET only after a
 * signal to stop. */
static int create_node(const struct toystore_config *config, const struct options_more *more,
                       char *error, size_t error_size)
{
    char logged[1000] = "";
    atomic_store(&serving, false);
    for (;;) {
        int status = node_new(config, more, &running, error, error_size);
        if (status != HOST_NOT_YET)
            return status;
        handle_stop_signals(on_signal_without_node);
        if (strcmp(error, logged) != 0)
            warn("waiting for the network", error);
        snprintf(logged, sizeof logged, "%s", error);
        if (!is_told_to_stop)
            sleep(1);
        if (is_told_to_stop)
            return HOST_NOT_YET;
    }
}

static void on_better_address(void *arg, const char *address)
{
    (void)arg;
    warn("restarting on this machine's new address", address);
    eventfd_write(stop_wanted, 1);
}

/* Runs beside the node, which has the main thread, and does what would block that. */
static void *attend_node(void *arg)
{
    struct orderly_stop *stop = arg;
    struct pollfd wanted = {.fd = stop_wanted, .events = POLLIN};
    while (!is_told_to_stop && poll(&wanted, 1, 1000) <= 0) {
        node_leftovers_update(stop->node);
        memory_trim_if_due();
    }
    orderly_stop_run(stop);
    toystore_stop(stop->node);
    return NULL;
}

static int run_attended(struct orderly_stop *stop)
{
    pthread_t attendant;
    int status = -pthread_create(&attendant, NULL, attend_node, stop);
    if (status != 0)
        return status;
    status = service ? run_service(stop->node) : toystore_run(stop->node);
    eventfd_write(stop_wanted, 1); /* the node may have stopped by itself */
    pthread_join(attendant, NULL);
    return status;
}

/* DAMAGED: what was read or written of the store turned out to be so, and opening it again saves
 * what can be saved. READDRESSED: the node must start again on another address. */
static int run(const struct toystore_config *config, const struct options_more *more)
{
    struct http *http = NULL;
    struct s3_server *s3 = NULL;
    char error[1000] = "";
    int created = create_node(config, more, error, sizeof error);
    if (created != 0)
        return created == HOST_NOT_YET ? 0 : fail(error, 1);
    node_load_set_server(running, NULL);
    int status = more->secret_file
                     ? toystore_secret_file(running, more->secret_file, error, sizeof error)
                     : 0;
    if (status == 0 && more->http)
        status = http_start_from_options(running, more, &http, error, sizeof error);
    if (status == 0)
        status = s3_server_start(running, more, &s3, error, sizeof error);
    if (status != 0) {
        toystore_free(running);
        http_free(http);
        /* An address may be free, or there, at the next start. */
        return fail(error, status == -EADDRINUSE || status == -EADDRNOTAVAIL ? 1 : 2);
    }
    node_report_open_files(running);
    struct clock_keeper *clock_keeper = clock_keeper_start(running);
    struct store_face face = backend_node(&running);
    struct trash_keeper *trash_keeper = more->witness != FLAG_YES ? trash_keeper_start(&face) : NULL;
    handle_stop_signals(on_signal);
    signal(SIGPIPE, SIG_IGN);
    struct host_watch watch = {.config = config,
                               .more = more,
                               .address = driver_host(running->driver),
                               .on_found = on_better_address};
    status = host_watch_start(&watch);
    if (status == 0)
        status = run_attended(&(struct orderly_stop){.node = running, .http = http, .s3 = s3});
    bool is_readdressed = host_watch_stop(&watch);
    if (status != 0) {
        const char *reason = toystore_stop_reason(running);
        fail(reason[0] ? reason : strerror(-status), 1);
    }
    struct toystore *node = running;
    handle_stop_signals(on_signal_without_node);
    eventfd_read(stop_wanted, &(eventfd_t){0}); /* another node may follow */
    toystore_free(node);
    clock_keeper_free(clock_keeper);
    trash_keeper_free(trash_keeper);
    s3_server_free(s3);
    http_free(http);
    if (status == 0 && is_readdressed && !is_told_to_stop)
        return READDRESSED;
    return status == -EUCLEAN ? DAMAGED : status != 0;
}

/* toystore_new reads the usual secret file, too, but its caller cannot tell a wrong one from an
 * address that is taken. */
static int check_usual_secret(char *error, size_t error_size)
{
    struct secrets secrets;
    int status =
        access(SECRET_FILE, R_OK) == 0 ? secrets_read(SECRET_FILE, &secrets, error, error_size) : 0;
    OPENSSL_cleanse(&secrets, sizeof secrets);
    return status;
}

/* A node that finds its store damaged begins again at once, unless that was in vain just now. */
static int run_on(const struct toystore_config *config, const struct options_more *more)
{
    stop_wanted = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (stop_wanted < 0)
        return fail(strerror(errno), 1);
    for (bool in_vain = false;;) {
        time_t began = time(NULL);
        int status = run(config, more);
        if (status == READDRESSED)
            continue;
        bool soon = time(NULL) - began < SOON_S;
        if (status != DAMAGED || (soon && in_vain))
            return status == DAMAGED ? 1 : status;
        in_vain = soon;
    }
}

int main(int argc, char **argv)
{
    struct toystore_config config;
    struct options_more more = {0};
    char error[1000] = "";
    output_begin();
    process_prepare();
    oom_score_protect("self");
    service = notify_open();
    toystore_config_init(&config);
    int status = parse(&config, &more, argc, argv, error, sizeof error);
    if (status == 2)
        status = fail(error, 2);
    if (status < 0 && options_finish(&config, &more, error, sizeof error) != 0)
        status = fail(error, 2);
    if (status < 0)
        options_warn(&config, &more, print_warning, NULL);
    if (status < 0 && service && service_defaults(&config, &more, error, sizeof error) != 0)
        status = fail(error, 2);
    if (status < 0 && config.data == NULL && strcmp(config.store, "memory") != 0)
        status =
            fail("--data DIR is needed: give the directory for this node's data, or --store "
                 "memory", 2);
    if (status < 0 && check_usual_secret(error, sizeof error) != 0)
        status = fail(error, 2);
    if (status < 0)
        status = run_on(&config, &more);
    toystore_config_free(&config);
    options_more_free(&more);
    return status;
}
