/* remote_methods: synchronous calls of a node's RPC methods other than Call. */
#include "client/connection/remote_priv.h"

#include "client/connection/results.h"
#include "fs/core/store/json_report_decode.h"
#include "wire/session_start_day.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

struct method_call {
    struct remote *remote;
    bool finished;
    enum toystore_status status;
    char *text;
};

static void call_failed(struct method_call *call, const struct frame *frame)
{
    call->status = frame->error_status;
    call->text = base_string(frame->error_message);
}

static void report_on_reply(struct pending *pending, const struct frame *frame)
{
    struct method_call *call = pending->done_arg;
    struct report_reply reply;
    call->finished = true;
    if (frame->failed) {
        call_failed(call, frame);
        return;
    }
    if (!report_reply_decode(frame->result, &reply)) {
        call->status = TOYSTORE_INVALID;
        call->text = base_string(slice_str("the node's report is malformed"));
        return;
    }
    call->status = (enum toystore_status)reply.status;
    call->text = base_string(reply.json);
}

static bool call_and_wait(struct remote *remote, enum wire_method method, struct buf *params,
                          void (*answered)(struct pending *pending, const struct frame *frame),
                          enum toystore_status *ret_status, char **ret_text)
{
    struct method_call call = {.remote = remote};
    struct pending *pending = remote_send(remote, method, buf_slice(params));
    buf_free(params);
    pending->answered = answered;
    pending->done_arg = &call;
    bool alive = remote_await_reply(remote, &call.finished, &call);
    *ret_status = call.status;
    *ret_text = call.text;
    return alive;
}

bool remote_report(struct remote *remote, const char *what, struct slice argument,
                   enum toystore_status *ret_status, char **ret_text)
{
    struct buf params = {0};
    if (*remote_error(remote) != '\0') { /* a late reply would reach a call that has returned */
        *ret_status = TOYSTORE_UNAVAILABLE;
        *ret_text = NULL;
        return false;
    }
    report_request_encode(&params,
                          &(struct report_request){.what = slice_str(what), .argument = argument});
    return call_and_wait(remote, METHOD_REPORT, &params, report_on_reply, ret_status, ret_text);
}

void *remote_fetch(const struct report_type *type, struct remote *remote, const char *what,
                   const char *argument)
{
    enum toystore_status status;
    char *text;
    if (remote_report(remote, what, slice_str(argument), &status, &text) && status == TOYSTORE_OK)
        return report_take(type, text);
    free(text);
    return NULL;
}

bool remote_find_in_ring(struct remote *remote, struct member_info_list *members)
{
    if (members->count == 0 || members->items[0].in_ring.is_known)
        return true;
    struct ring_report *ring = REMOTE_FETCH(ring_report, remote, "ring", "");
    if (ring == NULL)
        return false;
    FOR_ITEMS (member, *members)
        member->in_ring = known_bool(layout_info_has(ring_newest(ring), member->id));
    report_free(ring);
    return true;
}

struct gossip_call {
    bool finished, is_read;
    struct buf *payload;
};

static void gossip_on_reply(struct pending *pending, const struct frame *frame)
{
    struct gossip_call *call = pending->done_arg;
    struct exchange_reply reply;
    call->finished = true;
    call->is_read = !frame->failed && exchange_reply_decode(frame->result, &reply) &&
                    reply.status == TOYSTORE_OK;
    if (call->is_read)
        buf_append(call->payload, reply.payload.data, reply.payload.size);
}

bool remote_gossip(struct remote *remote, const char *cluster_name, struct buf *ret)
{
    struct gossip_call call = {.payload = ret};
    struct buf params = {0};
    exchange_request_encode(&params,
                            &(struct exchange_request){.cluster_name = slice_str(cluster_name)});
    struct pending *pending = remote_send(remote, METHOD_EXCHANGE, buf_slice(&params));
    buf_free(&params);
    pending->answered = gossip_on_reply;
    pending->done_arg = &call;
    return remote_await_reply(remote, &call.finished, &call) && call.is_read;
}

bool remote_round(struct remote *remote, enum round_step step, enum toystore_status *ret_status,
                  char **ret_text)
{
    struct buf params = {0};
    continue_round_request_encode(
        &params, &(struct continue_round_request){.begin = step != ROUND_POLL,
                                                  .continues = step == ROUND_CONTINUE});
    return call_and_wait(remote, METHOD_ROUND, &params, report_on_reply, ret_status, ret_text);
}

bool remote_drain(struct remote *remote, const char *path, enum toystore_status *ret_status,
                  char **ret_text)
{
    struct buf params = {0};
    drain_request_encode(&params, &(struct drain_request){.path = slice_str(path)});
    return call_and_wait(remote, METHOD_DRAIN, &params, report_on_reply, ret_status, ret_text);
}

static void change_on_reply(struct pending *pending, const struct frame *frame)
{
    struct method_call *call = pending->done_arg;
    struct change_reply reply;
    call->finished = true;
    if (frame->failed) {
        call_failed(call, frame);
        return;
    }
    bool good = change_reply_decode(frame->result, &reply);
    call->status = good ? (enum toystore_status)reply.status : TOYSTORE_INVALID;
    call->text = base_string(good ? reply.message : slice_str("the node's answer is malformed"));
}

bool remote_change(struct remote *remote, const char *what, const char *member, bool force,
                   bool accept_loss, enum toystore_status *ret_status, char **ret_message)
{
    struct buf params = {0};
    change_request_encode(&params, &(struct change_request){.what = slice_str(what),
                                                            .member = slice_str(member),
                                                            .force = force,
                                                            .accept_loss = accept_loss});
    return call_and_wait(remote, METHOD_CHANGE, &params, change_on_reply, ret_status, ret_message);
}

static void log_on_reply(struct pending *pending, const struct frame *frame)
{
    struct method_call *call = pending->done_arg;
    struct log_reply reply;
    call->finished = true;
    if (frame->failed)
        call->status = frame->error_status;
    else if (log_reply_decode(frame->result, &reply))
        call->status = (enum toystore_status)reply.status;
    else
        call->status = TOYSTORE_INVALID;
}

enum toystore_status remote_log(struct remote *remote, const struct log_request *request)
{
    struct buf params = {0};
    enum toystore_status status;
    char *text;
    if (*remote_error(remote) != '\0')
        return TOYSTORE_STOPPING;
    log_request_encode(&params, request);
    bool alive = call_and_wait(remote, METHOD_LOG, &params, log_on_reply, &status, &text);
    return alive ? status : TOYSTORE_STOPPING;
}

static void hello_on_reply(struct pending *pending, const struct frame *frame)
{
    struct method_call *call = pending->done_arg;
    struct hello_reply reply;
    call->finished = true;
    remote_clock_on_reply(&call->remote->clock, frame);
    if (frame->failed) {
        call_failed(call, frame);
    } else if (!hello_reply_decode(frame->result, &reply)) {
        call->status = TOYSTORE_INVALID;
    } else {
        call->status = (enum toystore_status)reply.status;
        call->text = base_string(reply.message);
        call->remote->protocol = reply.version;
        if (call->status == TOYSTORE_RETIRED) /* the day of a running node is in no retired range */
            session_set_day(&call->remote->session, session_day(&reply.session));
        for (size_t i = 0; i < min_size(reply.cluster_id.size, CLUSTER_ID_SIZE); i++)
            snprintf(call->remote->cluster + 2 * i, 3, "%02x", reply.cluster_id.data[i]);
    }
}

static struct buf hello_begin(struct remote *remote)
{
    struct buf params = {0};
    hello_request_encode(&params, &(struct hello_request){.version_low = PROTOCOL_VERSION_LOW,
                                                          .version_high = PROTOCOL_VERSION_HIGH,
                                                          .session = remote->session});
    remote_clock_on_request(&remote->clock);
    return params;
}

static void refresh_on_reply(struct pending *pending, const struct frame *frame)
{
    remote_clock_on_reply(pending->done_arg, frame);
}

void remote_refresh_clock(struct remote *remote)
{
    if (!remote_clock_is_stale(&remote->clock))
        return;
    struct buf params = hello_begin(remote);
    struct pending *pending = remote_send(remote, METHOD_HELLO, buf_slice(&params));
    buf_free(&params);
    pending->answered = refresh_on_reply;
    pending->done_arg = &remote->clock;
}

bool remote_say_hello(struct remote *remote)
{
    session_set_day(&remote->session, session_day_at((int64_t)time(NULL) * 1000000));
    struct buf params = hello_begin(remote);
    enum toystore_status status;
    char *text;
    bool alive = call_and_wait(remote, METHOD_HELLO, &params, hello_on_reply, &status, &text);
    if (alive && status == TOYSTORE_RETIRED) {
        free(text);
        params = hello_begin(remote);
        alive = call_and_wait(remote, METHOD_HELLO, &params, hello_on_reply, &status, &text);
    }
    const char *why = text != NULL && text[0] ? text : toystore_status_meaning(status);
    if (alive && (status == TOYSTORE_MISMATCH || status == TOYSTORE_INVALID))
        alive = remote_turned_away(remote, why);
    else if (alive && status != TOYSTORE_OK)
        alive = remote_lost(remote, why);
    free(text);
    return alive;
}
