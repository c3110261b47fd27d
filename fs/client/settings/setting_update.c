/* The read-modify-write of a record of the cluster's settings (see
 * client/settings/setting_update.h). */
#include "client/settings/setting_update.h"

#include "client/connection/remote_priv.h"
#include "fs/core/store/record_compare_and_swap.h"

enum { SETTING_TRIES_MAX = 50 };

struct setting_call {
    struct store_client *client;
    struct setting_change change;
    struct record_update update;
    enum setting_end end;
    enum toystore_status *status;
    bool is_finished;
};

/* Calls the edit function, and submits the put. Never runs inside the callback of a reply, so the
 * edit may wait for requests of its own. */
static void setting_attempt(void *arg)
{
    struct setting_call *call = arg;
    struct toystore_op version;
    struct buf encoded = {0};
    if (!call->change.edit(call->client, call->change.arg, &version, &encoded)) {
        call->end = SETTING_DECLINED;
        call->is_finished = true;
        return;
    }
    change_log_begin(call->client->remote, call->change.logged);
    struct slice value = buf_slice(&encoded);
    int error = record_update_put(&call->update, version.sequence != 0 ? &version : NULL, &value);
    buf_free(&encoded);
    if (error < 0) {
        remote_submit_failed(call->client->remote, error);
        call->is_finished = true;
    }
}

static void setting_on_written(void *arg, const struct toystore_result *result)
{
    struct setting_call *call = arg;
    *call->status = result->status;
    call->end = SETTING_ANSWERED;
    call->is_finished = true;
}

enum setting_end setting_apply(struct store_client *client, struct setting_change change,
                               enum toystore_status *ret_status)
{
    struct setting_call call = {client, change, .end = SETTING_DISCONNECTED, .status = ret_status};
    call.update = (struct record_update){.face = remote_face(client->remote),
                                         .key = change.key,
                                         .is_durable = true,
                                         .deadline_ms = change.deadline_ms,
                                         .tries_max = change.tries_max,
                                         .attempt = setting_attempt,
                                         .done = setting_on_written,
                                         .arg = &call};
    setting_attempt(&call);
    if (!remote_run(client->remote, &call.is_finished)) {
        call.update.face.cancel(client->remote, call.update.timer);
        remote_forget(client->remote, &call.update);
    }
    return call.end;
}

bool setting_update(struct store_client *client, const char *key, setting_edit_fn *edit, void *arg)
{
    return setting_update_logged(client, NULL, key, edit, arg);
}

bool setting_update_logged(struct store_client *client, struct logged_change *logged,
                           const char *key, setting_edit_fn *edit, void *arg)
{
    struct setting_change change = {key, SETTING_TRIES_MAX, .logged = logged, .edit = edit,
                                    .arg = arg};
    enum toystore_status status;
    enum setting_end end = setting_apply(client, change, &status);
    if (end == SETTING_DECLINED)
        change_log_end(client->remote, logged, EXIT_NO);
    if (end == SETTING_DISCONNECTED)
        client->exit_status =
            change_log_end(client->remote, logged, client_finish_put(client, false));
    if (end != SETTING_ANSWERED)
        return false;
    client_explain(client, status, NULL);
    client->exit_status = change_log_end(client->remote, logged, client_exit_of(status));
    return status == TOYSTORE_OK;
}
