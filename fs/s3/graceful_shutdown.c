/* Drains HTTP and S3 requests before a stop or a handover; see graceful_shutdown.h. */
#include "s3/graceful_shutdown.h"

#include "startup/directory.h"
#include "http/http.h"
#include "embed/node_thread.h"
#include "s3/server.h"

#include <stdio.h>
#include <time.h>

enum { TRANSFERS_MS = 30000, BREAKING_MS = 3000, CLEANUP_MS = 12000, POLL_MS = 5, LOG_INFO = 2 };

struct step {
    const struct orderly_stop *stop;
    enum listener_step step;
    bool is_over;
};

static void take_step(void *arg)
{
    struct step *step = arg;
    const struct orderly_stop *stop = step->stop;
    step->is_over = true;
    if (!stop->node->running)
        return;
    bool is_http_over = http_drain(stop->http, step->step);
    step->is_over = s3_server_drain(stop->s3, step->step) && is_http_over;
}

/* Puts the listeners into `wanted`, and waits. Returns true if all requests end by `until_ns`. */
static bool wait_for_requests(const struct orderly_stop *stop, enum listener_step wanted,
                              uint64_t until_ns)
{
    struct step step = {.stop = stop, .step = wanted};
    for (;;) {
        node_call_on_thread(stop->node, take_step, &step);
        if (step.is_over || toystore_now_ns() >= until_ns)
            return step.is_over;
        nanosleep(&(struct timespec){.tv_nsec = POLL_MS * 1000000L}, NULL);
    }
}

/* Returns how to stop new clients. A handover may fail, so it keeps the listening socket open. */
static enum listener_step first_step(const struct orderly_stop *stop)
{
    return stop->ending == NODE_HANDS_OVER ? LISTENER_PAUSES : LISTENER_CLOSES;
}

void orderly_stop_begin(struct orderly_stop *stop)
{
    if (stop->began_ns != 0)
        return;
    stop->began_ns = toystore_now_ns();
    if (stop->ending == NODE_STOPS)
        directory_note_stopping(stop->node->data);
    if (!wait_for_requests(stop, first_step(stop), 0))
        node_log(stop->node, LOG_INFO, "waiting up to 30 s for HTTP and S3 requests to end");
}

void orderly_stop_run(struct orderly_stop *stop)
{
    const uint64_t ms = 1000000;
    orderly_stop_begin(stop);
    if (!wait_for_requests(stop, first_step(stop), stop->began_ns + TRANSFERS_MS * ms)) {
        node_log(stop->node, LOG_INFO, "breaking off the HTTP and S3 requests that remain");
        wait_for_requests(stop, LISTENER_BREAKS, toystore_now_ns() + BREAKING_MS * ms);
    }
    node_leftovers_finish(stop->node, stop->ending, CLEANUP_MS);
}

void orderly_stop_undo(struct orderly_stop *stop)
{
    if (stop->began_ns == 0)
        return;
    stop->began_ns = 0;
    node_leftovers_resume(stop->node);
    wait_for_requests(stop, LISTENER_SERVES, 0);
}
