/* Sends the request that begins or closes a repair round; see repair_round_rpc.h. */
#include "client/health/repair_round_rpc.h"

#include "client/connection/remote_priv.h"

struct round_reply {
    enum toystore_status status;
    char *text;
    bool has_arrived;
};

static void round_on_reply(struct pending *pending, const struct frame *frame)
{
    struct round_reply *ret = pending->done_arg;
    struct report_reply reply = {.status = frame->error_status, .json = frame->error_message};
    if (!frame->failed && !report_reply_decode(frame->result, &reply))
        reply = (struct report_reply){.status = TOYSTORE_INVALID,
                                      .json = slice_str("the node's report is malformed")};
    *ret = (struct round_reply){(enum toystore_status)reply.status, base_string(reply.json), true};
}

bool round_call(struct remote *remote, enum round_action action, enum toystore_status *ret_status,
                char **ret_text)
{
    struct round_reply reply = {.status = TOYSTORE_UNAVAILABLE};
    struct buf params = {0};
    lasting_round_request_encode(
        &params, &(struct lasting_round_request){.begin = action != ROUND_CLOSE, .action = action});
    struct pending *pending = remote_send(remote, METHOD_ROUND, buf_slice(&params));
    buf_free(&params);
    pending->answered = round_on_reply;
    pending->done_arg = &reply;
    bool alive = remote_await_reply(remote, &reply.has_arrived, &reply);
    *ret_status = reply.status;
    *ret_text = reply.text;
    return alive;
}
