/* Lists, takes and holds snapshots; see snapshots.h.
 *
 * The node takes an instant snapshot, or records one a few seconds ahead if a storage node is
 * absent. The command waits until it is listed. If the node falls back to the next full minute, or
 * the cluster still has protocol version 4, the command says so first. */
#include "client/settings/snapshots.h"

#include "client/settings/snapshot_settings.h"
#include "client/wait_messages.h"
#include "fs/core/store/json_report_decode.h"
#include "fs/core/store/snapshot_requests.h"
#include "rules/directory_delegation.h"
#include "tree/trash_snapshot.h"

#include <stdio.h>
#include <stdlib.h>

int snapshots_print_failure(enum toystore_status status, const char *text)
{
    client_say("cannot list the snapshots: %s; see toystore status",
               status == TOYSTORE_OK ? "the node's reply is malformed"
               : text && text[0]     ? text
                                     : toystore_status_meaning(status));
    return EXIT_NO_QUORUM;
}

struct snapshots_report *snapshots_fetch(struct store_client *client)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *text = NULL;
    bool alive = remote_report(client->remote, "moments", slice_str(""), &status, &text);
    struct snapshots_report *report =
        alive && status == TOYSTORE_OK ? REPORT_DECODE(snapshots_report, slice_str(text)) : NULL;
    if (!alive) {
        client->exit_status = client_finish(client, false);
    } else if (status == TOYSTORE_INVALID || status == TOYSTORE_NOT_FOUND ||
               status == TOYSTORE_NO_METHOD) {
        client->exit_status = client_complain(
            client->node, "this node does not support snapshots; it may need an upgrade");
    } else if (report == NULL) {
        client->exit_status = snapshots_print_failure(status, text);
    } else if (!report->history) {
        fputs("toystore: snapshots are off; turn them on with toystore config history on\n",
              stderr);
        client->exit_status = EXIT_NO;
        report_free(report);
        report = NULL;
    }
    free(text);
    return report;
}

/* ---- taking ---- */

enum {
    POLL_MS = 250,
    LATE_US = 10000000,     /* a snapshot this old is late; one is normally sealed after 5 s */
    OVERDUE_US = 120000000, /* a snapshot that is not sealed this long after its time is overdue */
    POLLS_MAX = 4 * 600     /* bounds the wait if the cluster's clock stands still */
};

struct taken {
    const char *name; /* the snapshot's name, if it has one */
    enum toystore_status status;
    uint64_t at_us;
    /* True if the caller frees space, and so does not wait for a snapshot that a full disk
     * delays. */
    bool yields_to_full_disk;
    char why[600]; /* why the snapshot failed or is delayed */
};

static void take_on_result(void *arg, const struct toystore_result *result)
{
    struct taken *taken = arg;
    struct snapshot_reply reply;
    taken->status = result->status;
    if (result->status == TOYSTORE_OK && result->version_count > 0 &&
        snapshot_reply_decode(slice_public(result->versions[0].value), &reply)) {
        taken->at_us = reply.at_us;
        snprintf(taken->why, sizeof taken->why, "%.*s", (int)min_size(reply.delayed.size, 256),
                 (const char *)reply.delayed.data);
        return;
    }
    if (result->status == TOYSTORE_OK)
        taken->status = TOYSTORE_INVALID;
    snprintf(taken->why, sizeof taken->why, "%s",
             result->message[0] ? result->message : toystore_status_meaning(taken->status));
}

/* Asks the node to take a snapshot with this name, and stores the outcome in *ret. An empty name
 * takes an unnamed snapshot that is held while the command runs. Returns false if the connection is
 * lost. */
static bool take_at_node(struct store_client *client, const char *name, struct taken *ret)
{
    struct buf value = {0};
    struct toystore_request request = snapshot_request_of(
        &(struct snapshot_request){.action = SNAPSHOT_TAKE, .name = slice_str(name)}, &value);
    remote_be_patient(client->remote, SNAPSHOT_TAKE_TIMEOUT_MS);
    waiting_for("the storage nodes to take the snapshot, and to make recent writes durable");
    bool alive = remote_call(client->remote, &request, take_on_result, ret);
    waiting_end();
    remote_be_patient(client->remote, 0);
    buf_free(&value);
    return alive;
}

/* Polls the history settings until the snapshot is listed as sealed, and then returns true with its
 * time. Returns false, with the reason in taken->why, if it is released or overdue or the settings
 * cannot be read. Only the last case has been printed. */
static bool wait_until_listed(struct store_client *client, struct taken *taken,
                              uint64_t *ret_time_us, char ret_text[SNAPSHOT_TEXT_SIZE])
{
    for (unsigned polls = 0;; polls++) {
        struct stored_settings *stored = settings_fetch(client);
        const struct snapshot *found =
            stored != NULL ? history_find_at(&stored->settings, taken->at_us) : NULL;
        bool listed = found != NULL && found->state == SNAPSHOT_SEALED;
        bool overdue =
            found != NULL && (stored->clock_us > taken->at_us + OVERDUE_US || polls == POLLS_MAX);
        if (found != NULL) {
            *ret_time_us = found->time_us;
            history_time_text(stored->settings.minute_us, found->time_us, ret_text);
        }
        if (found != NULL && polls == 0 && taken->why[0] != '\0')
            client_say("%s, so the snapshot is taken at the next full minute; waiting for "
                       "%s UTC%s",
                       taken->why, ret_text,
                       history_is_named(&stored->settings, taken->at_us)
                           ? " (an interrupt does not cancel it; --release does)"
                           : "");
        snprintf(
            taken->why, sizeof taken->why, "%s",
            stored == NULL  ? "the history settings cannot be read"
            : found == NULL ? "the snapshot was released before it was complete"
            : stored->delay[0] != '\0'
                ? stored->delay
                : "the snapshot was not listed in time, and this node does not know the cause; "
                  "see toystore status");
        bool is_late = found != NULL && stored->clock_us > taken->at_us + LATE_US;
        free(stored);
        overdue = overdue || (is_late && taken->yields_to_full_disk &&
                              snapshot_lacks_space(TOYSTORE_OK, taken->why));
        if (listed || found == NULL || overdue) {
            waiting_end();
            return listed;
        }
        if (is_late) /* until then, the wait is short or the line above has explained it */
            waiting_for("enough storage nodes to seal the snapshot of %s UTC, and to make it "
                        "durable; see toystore status",
                        ret_text);
        waiting_sleep(POLL_MS);
    }
}

/* ---- snapshots that are held while a command runs ---- */

static enum toystore_status try_and_switch(struct store_client *client, bool yields_to_full_disk,
                                           char *why, size_t why_size)
{
    struct taken taken = {.status = TOYSTORE_UNAVAILABLE,
                          .yields_to_full_disk = yields_to_full_disk};
    struct stored_settings *stored = settings_fetch(client);
    bool on = stored != NULL && stored->settings.minute_us != 0 &&
              cluster_allows(client, PROTOCOL_SNAPSHOTS);
    char text[SNAPSHOT_TEXT_SIZE];
    uint64_t time_us = 0;
    snprintf(why, why_size, "%s", stored == NULL ? "the history settings cannot be read" : "");
    free(stored);
    if (on && !cluster_allows(client, PROTOCOL_SEALS))
        snprintf(why, why_size, "a member runs an older version of toystore");
    else if (on && !take_at_node(client, "", &taken))
        snprintf(why, why_size, "%s", remote_error(client->remote));
    else if (on &&
             (taken.status != TOYSTORE_OK || !wait_until_listed(client, &taken, &time_us, text)))
        snprintf(why, why_size, "%s", taken.why);
    else if (on)
        remote_be_at(client->remote, time_us);
    return taken.status;
}

enum toystore_status snapshot_try_and_switch(struct store_client *client, char *why,
                                             size_t why_size)
{
    return try_and_switch(client, true, why, why_size);
}

bool snapshot_take_and_switch(struct store_client *client, char *why, size_t why_size)
{
    enum toystore_status status = try_and_switch(client, false, why, why_size);
    /* The caller decides whether it can do without a snapshot, but not without a mount's files. */
    client->exit_status = status == STATUS_UNPUBLISHED ? EXIT_NO : EXIT_DONE;
    if (client->exit_status != EXIT_DONE)
        client_say("cannot take a snapshot: %s", why);
    return remote_is_past(client->remote);
}

static void hold_on_result(void *arg, const struct toystore_result *result)
{
    struct taken *held = arg;
    held->status = result->status;
    snprintf(held->why, sizeof held->why, "%s",
             result->message[0] ? result->message : toystore_status_meaning(result->status));
}

bool snapshot_hold_and_switch(struct store_client *client, uint64_t time_us)
{
    struct taken held = {.status = TOYSTORE_OK};
    struct buf value = {0};
    struct toystore_request request = snapshot_request_of(
        &(struct snapshot_request){.action = SNAPSHOT_HOLD, .time_us = time_us}, &value);
    bool alive = !cluster_allows(client, PROTOCOL_SEALS) ||
                 remote_call(client->remote, &request, hold_on_result, &held);
    buf_free(&value);
    if (!alive) {
        client->exit_status = client_finish(client, false);
        return false;
    }
    if (held.status == TOYSTORE_EXPIRED) {
        fputs("toystore: the snapshot has just expired; toystore history lists the others\n",
              stderr);
        client->exit_status = EXIT_NO;
        return false;
    }
    if (held.status != TOYSTORE_OK) /* reads are checked in any case */
        client_say("cannot hold the snapshot, so it may expire while it is read: %s", held.why);
    remote_be_at(client->remote, time_us);
    return true;
}

/* ---- named snapshots ---- */

static bool refuse(struct store_client *client, const char *name, enum history_refusal refusal)
{
    client_complain(name, history_refusal_text(refusal));
    client->exit_status = EXIT_NO;
    return false;
}

/* Edits the settings to add a named snapshot at the next full minute. This is the method of
 * protocol version 4, where no node takes part: all of them keep every full minute for a while. */
static bool name_next_minute(struct store_client *client, struct stored_settings *stored, void *arg)
{
    struct taken *taken = arg;
    struct snapshot_owner owner = {.name = taken->name};
    enum history_refusal refusal = history_check_add(&stored->settings, &owner);
    if (refusal != HISTORY_DONE)
        return refuse(client, taken->name, refusal);
    struct snapshot minute = history_next_minute(&stored->settings, stored->clock_us);
    taken->at_us = minute.at_us;
    snprintf(taken->why, sizeof taken->why, "a member runs an older version of toystore");
    refusal = history_add(&stored->settings, &owner, minute);
    return refusal == HISTORY_DONE || refuse(client, taken->name, refusal);
}

/* Edits the settings to remove the name of the requested snapshot, which did not complete in time.
 * A snapshot that came about later would not be the one that the user asked for. */
static bool withdraw_name(struct store_client *client, struct stored_settings *stored, void *arg)
{
    const struct taken *taken = arg;
    const struct snapshot_name *name = history_find_name(&stored->settings, taken->name);
    (void)client;
    return name != NULL && name->at_us == taken->at_us &&
           history_release(&stored->settings, taken->name) == HISTORY_DONE;
}

static int request_snapshot(struct store_client *client, struct taken *taken)
{
    if (!cluster_must_allow(client, PROTOCOL_SNAPSHOTS, "cannot take a snapshot"))
        return client->exit_status;
    if (!cluster_allows(client, PROTOCOL_SEALS))
        return settings_change(client, name_next_minute, taken);
    if (!take_at_node(client, taken->name, taken))
        return client_finish_put(client, false);
    if (taken->status != TOYSTORE_OK)
        client_complain(taken->name, taken->why);
    return taken->status == STATUS_UNPUBLISHED ? EXIT_NO : client_exit_of(taken->status);
}

int snapshot_take_named(struct store_client *client, const char *name, uint64_t *ret_time_us,
                        char ret_text[SNAPSHOT_TEXT_SIZE])
{
    struct taken taken = {.name = name, .status = TOYSTORE_UNAVAILABLE};
    int status = request_snapshot(client, &taken);
    if (status != EXIT_DONE || wait_until_listed(client, &taken, ret_time_us, ret_text))
        return status;
    client_complain(name, taken.why);
    settings_change(client, withdraw_name, &taken);
    return EXIT_NO_QUORUM;
}
