/* Ends a command's process; see fatal_exit.h. */
#include "client/fatal_exit.h"

#include "base/stdout_errors.h"
#include "client/spill_file.h"

#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { MISSES_PER_POLL = 64 };

struct progress run_progress;
static void (*exit_hook)(int status);
static const struct store_client *watched_client;

void run_at_exit(void (*before_exit)(int status))
{
    exit_hook = before_exit;
}

void run_exit(int status)
{
    if (exit_hook != NULL)
        exit_hook(status);
    _exit(output_end("toystore", status)); /* requests in progress still own memory */
}

void run_stop(int status, const char *object, const char *format, ...)
{
    char *message;
    va_list args;
    va_start(args, format);
    if (vasprintf(&message, format, args) < 0)
        abort();
    va_end(args);
    progress_end(&run_progress);
    client_complain(*object ? object : "/", message);
    free(message);
    run_exit(status);
}

void run_stop_disconnected(const struct store_client *client)
{
    run_stop(EXIT_NO_QUORUM, client->node, "%s", remote_error(client->remote));
}

/* Runs after a cache miss of the scratch space. Exits on an error, and regularly polls the
 * connection, or a mirror would lose its lock during minutes of work on large tables. No callback
 * of the connection uses the scratch space. */
static void spill_after_miss(void)
{
    static unsigned misses;
    struct pollfd none[] = {{.fd = -1}, {.fd = -1}};
    if (spill_space()->error < 0) {
        progress_end(&run_progress);
        spill_has_failed();
        run_exit(EXIT_NO);
    }
    if (++misses % MISSES_PER_POLL == 0 && !remote_poll(watched_client->remote, none, 0))
        run_stop_disconnected(watched_client);
}

void run_watch_spill(const struct store_client *client)
{
    watched_client = client;
    spill_space()->after_miss = spill_after_miss;
}
