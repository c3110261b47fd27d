/* Has the node add a command's change to the log of administrative changes
 * (protocol/admin-log.md#adding-an-entry). A failure to log neither stops the change nor alters its
 * exit status. */
#ifndef TOYSTORE_FS_CLIENT_SETTINGS_ADMIN_CHANGE_LOG_H
#define TOYSTORE_FS_CLIENT_SETTINGS_ADMIN_CHANGE_LOG_H

#include "client/connection/remote.h"
#include "rules/admin_change_log.h"

struct logged_change {
    const char *topic;
    char text[ADMIN_TEXT_MAX + 1];
    enum { LOGGED_NOT_BEGUN, LOGGED_ANNOUNCED, LOGGED_REFUSED } state;
    enum toystore_status refusal;
};

/* Formats the log entry for a change; write it in the past tense. Every user of the commands can
 * read the text, so it must not contain a secret. `topic` is one of those in toystore(1), and is
 * borrowed. */
__attribute__((format(printf, 2, 3))) struct logged_change change_describe(const char *topic,
                                                                           const char *format, ...);

/* Announces to the node, for the log of administrative changes, that `change` is about to be made,
 * unless that has been done. Call it just before the request that makes the change. If the command
 * is killed from now on, the log lists the change with an unknown outcome. `change` may be NULL,
 * here and below. */
void change_log_begin(struct remote *remote, struct logged_change *change);
/* Logs the outcome, given as an exit status, of a change that change_log_begin() has announced.
 * Waits at most two seconds for the log entry to be stored. Prints a warning if a change that was
 * or may have been made is not in the log. Returns `exit_status`. */
int change_log_end(struct remote *remote, struct logged_change *change, int exit_status);

#endif
