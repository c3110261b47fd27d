/* Lists, takes and holds snapshots (protocol/snapshots.md#definition). */
#ifndef TOYSTORE_FS_CLIENT_SETTINGS_SNAPSHOTS_H
#define TOYSTORE_FS_CLIENT_SETTINGS_SNAPSHOTS_H

#include "client/client.h"
#include "rules/snapshot_settings_edit.h"

struct snapshots_report;

enum { SNAPSHOT_TAKE_TIMEOUT_MS = 120000 }; /* how long the node may take to create a snapshot */

/* Fetches the list of snapshots from the node; the caller frees it with report_free(). On failure,
 * or if history is off, returns NULL after printing the cause and setting client->exit_status. */
struct snapshots_report *snapshots_fetch(struct store_client *client);
/* Prints why the list of snapshots (the report "moments") could not be fetched, and returns the
 * exit status. */
int snapshots_print_failure(enum toystore_status status, const char *text);

/* Keeps the snapshot at `time_us` from expiring until the command ends, and makes the connection
 * read from it. Returns false after printing the cause and setting client->exit_status. */
bool snapshot_hold_and_switch(struct store_client *client, uint64_t time_us);
/* Takes an unnamed snapshot of now, holds it until the command ends, and makes the connection read
 * from it. If the node can only offer the snapshot of the next full minute, prints the cause and
 * waits for that. On failure, returns false with the reason in `why`, which is empty if history is
 * off. */
bool snapshot_take_and_switch(struct store_client *client, char *why, size_t why_size);

/* Like snapshot_take_and_switch(), but leaves it to the caller to explain a failure, and does not
 * wait for a snapshot that a full disk holds up. Returns the node's answer to the request. */
enum toystore_status snapshot_try_and_switch(struct store_client *client, char *why,
                                             size_t why_size);

/* Takes a named snapshot as `toystore snapshot` does, but prints only failures and delays. Returns
 * the exit status. */
int snapshot_take_named(struct store_client *client, const char *name, uint64_t *ret_time_us,
                        char ret_text[SNAPSHOT_TEXT_SIZE]);

#endif
