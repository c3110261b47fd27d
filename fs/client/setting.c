/* The read-modify-write of a record of the cluster's settings (see client/setting.h). */
#include "client/setting.h"

#include "wire/types.h"

enum { SETTING_TRIES_MAX = 50 };

static void setting_on_written(void *arg, const struct toystore_result *result)
{
    *(enum toystore_status *)arg = result->status;
}

bool setting_update(struct store_client *client, const char *key, setting_edit_fn *edit, void *arg)
{
    return setting_update_logged(client, NULL, key, edit, arg);
}

bool setting_update_logged(struct store_client *client, struct logged_change *logged,
                           const char *key, setting_edit_fn *edit, void *arg)
{
    enum toystore_status status = TOYSTORE_CONFLICT;
    for (unsigned tries = 0; status == TOYSTORE_CONFLICT && tries < SETTING_TRIES_MAX; tries++) {
        struct toystore_op version;
        struct buf value = {0};
        if (!edit(client, arg, &version, &value)) {
            change_log_end(client->remote, logged, EXIT_NO);
            return false;
        }
        change_log_begin(client->remote, logged);
        struct toystore_request put = {.type = TOYSTORE_PUT,
                                       .key = client_key(key),
                                       .condition = TOYSTORE_IF_MATCH,
                                       .match = &version,
                                       .match_count = version.sequence != 0,
                                       .exclusive = true,
                                       .durable = true,
                                       .kind = TOYSTORE_INTERNAL,
                                       .value = slice_to_public(buf_slice(&value))};
        bool alive = remote_call(client->remote, &put, setting_on_written, &status);
        buf_free(&value);
        if (!alive) {
            client->exit_status =
                change_log_end(client->remote, logged, client_finish_put(client, false));
            return false;
        }
    }
    client_explain(client, status, NULL);
    client->exit_status = change_log_end(client->remote, logged, client_exit_of(status));
    return status == TOYSTORE_OK;
}
