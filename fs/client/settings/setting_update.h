/* Changes a record of the cluster's settings, without losing a concurrent change. */
#ifndef TOYSTORE_FS_CLIENT_SETTINGS_SETTING_UPDATE_H
#define TOYSTORE_FS_CLIENT_SETTINGS_SETTING_UPDATE_H

#include "base/buf.h"
#include "client/client.h"
#include "client/settings/admin_change_log.h"

/* Reads the record, and returns its version (zero: no record) and its encoded new value. Returns
 * false, after setting client->exit_status, if nothing is to be written. */
typedef bool setting_edit_fn(struct store_client *client, void *arg,
                             struct toystore_op *ret_version, struct buf *ret_value);

/* Calls `edit` and puts its value at `key`, durably and conditional on its version; repeats both
 * after a conflict. Returns true if the value was written. Prints the cause of a failure, and
 * always sets client->exit_status. */
bool setting_update(struct store_client *client, const char *key, setting_edit_fn *edit, void *arg);
/* Like setting_update(), and adds `logged` to the log of administrative changes if there is a put.
 */
bool setting_update_logged(struct store_client *client, struct logged_change *logged,
                           const char *key, setting_edit_fn *edit, void *arg);

struct setting_change {
    const char *key;
    /* Most puts to try, and the deadline of each (0: the default). */
    unsigned tries_max, deadline_ms;
    /* Entry for the administrative log, begun before the first put; may be NULL. */
    struct logged_change *logged;
    setting_edit_fn *edit;
    void *arg;
};

enum setting_end {
    SETTING_DECLINED,    /* the `edit` callback returned false, so no further put was sent */
    SETTING_ANSWERED,    /* *ret_status has the node's answer to the last put */
    SETTING_DISCONNECTED /* the connection was lost, so a put's outcome is unknown */
};

/* Like setting_update(), but leaves messages, the exit status and change_log_end() to the caller.
 * Of `client`, it needs only the connection. */
enum setting_end setting_apply(struct store_client *client, struct setting_change change,
                               enum toystore_status *ret_status);

#endif
