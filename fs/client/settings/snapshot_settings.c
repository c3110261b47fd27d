/* snapshot_settings: see snapshot_settings.h. The record is changed by a conditional put from here,
 * so that this also works through a node of protocol version 4. */
#include "client/settings/snapshot_settings.h"
#include "client/settings/setting_update.h"

#include "client/settings/snapshots.h"
#include "rules/key.h"
#include "fs/core/store/json_report_decode.h"
#include "fs/core/store/snapshot_requests.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- reading ---- */

struct fetch {
    struct stored_settings *stored;
    enum toystore_status status;
    bool malformed;
};

static void fetch_on_result(void *arg, const struct toystore_result *result)
{
    struct fetch *fetch = arg;
    fetch->status = result->status;
    if (result->status != TOYSTORE_OK || result->version_count == 0)
        return;
    fetch->stored->version = result->versions[0].op;
    fetch->malformed =
        !history_settings_decode(slice_public(result->versions[0].value), &fetch->stored->settings);
}

/* Reads the cluster's wall clock and logical clock from the node into `stored`. The request also
 * makes the first node of a new cluster write its first settings. Returns false after printing the
 * cause. */
static bool fetch_clocks(struct store_client *client, struct stored_settings *stored)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *text = NULL;
    bool alive = remote_report(client->remote, "moments", slice_str(""), &status, &text);
    struct snapshots_report *report =
        alive && status == TOYSTORE_OK ? REPORT_DECODE(snapshots_report, slice_str(text)) : NULL;
    if (report != NULL) {
        stored->wall_us = report->now_us;
        stored->clock_us = field_or(report->clock_us, report->now_us);
        if (report->delay.is_known && report->delay_remedy.is_known)
            snprintf(stored->delay, sizeof stored->delay, "%s; %s", report->delay.value,
                     report->delay_remedy.value);
    }
    bool too_old = alive && status == TOYSTORE_INVALID; /* such a node keeps no history */
    if (!alive)
        client->exit_status = client_finish(client, false);
    else if (report == NULL && !too_old)
        client->exit_status = snapshots_print_failure(status, text);
    free(text);
    report_free(report);
    return report != NULL || too_old;
}

struct stored_settings *settings_fetch(struct store_client *client)
{
    struct fetch fetch = {.stored = base_alloc(sizeof *fetch.stored)};
    struct toystore_request get = {
        .type = TOYSTORE_GET, .key = client_key(KEY_HISTORY), .strict = 1};
    struct history_settings *settings = &fetch.stored->settings;
    history_settings_init(settings);
    bool known = fetch_clocks(client, fetch.stored);
    if (known && !remote_call(client->remote, &get, fetch_on_result, &fetch)) {
        client->exit_status = client_finish(client, false);
        known = false;
    } else if (known && (fetch.malformed ||
                         (fetch.status != TOYSTORE_OK && fetch.status != TOYSTORE_NOT_FOUND))) {
        client->exit_status = client_complain(
            "the history settings", fetch.malformed ? "this version of toystore cannot read them"
                                                    : toystore_status_meaning(fetch.status));
        known = false;
    }
    if (!known) {
        free(fetch.stored);
        return NULL;
    }
    if (settings->generation == 0)
        history_derive_listed(settings, fetch.stored->wall_us);
    return fetch.stored;
}

/* ---- changing ---- */

static void announce_on_result(void *arg, const struct toystore_result *result)
{
    if (result->status == TOYSTORE_OK && result->version_count > 0)
        *(struct purge_info_list **)arg =
            REPORT_DECODE(purge_info_list, slice_public(result->versions[0].value));
}

struct purge_info_list *settings_announce(struct store_client *client)
{
    struct buf value = {0};
    struct purge_info_list *nodes = NULL;
    struct toystore_request request =
        snapshot_request_of(&(struct snapshot_request){.action = SNAPSHOT_ANNOUNCE}, &value);
    remote_call(client->remote, &request, announce_on_result, &nodes);
    buf_free(&value);
    return nodes;
}

struct settings_edit {
    settings_change_fn *change;
    void *arg;
    bool sealed;
};

static bool edit_settings(struct store_client *client, void *arg, struct toystore_op *ret_version,
                          struct buf *ret_value)
{
    struct settings_edit *edit = arg;
    struct stored_settings *stored = settings_fetch(client);
    if (stored == NULL)
        return false;
    /* The cluster may have reached protocol version 5 since this command has connected. */
    edit->sealed = edit->sealed || stored->settings.generation != 0;
    history_begin_edit(&stored->settings, edit->sealed, stored->wall_us, 0);
    bool changed = edit->change(client, stored, edit->arg);
    if (changed)
        history_settings_encode(&stored->settings, ret_value);
    *ret_version = stored->version;
    free(stored);
    return changed;
}

int settings_change(struct store_client *client, settings_change_fn *change, void *arg)
{
    return settings_change_logged(client, NULL, change, arg);
}

int settings_change_logged(struct store_client *client, struct logged_change *logged,
                           settings_change_fn *change, void *arg)
{
    if (!cluster_version_is_known(client))
        return client->exit_status;
    struct settings_edit edit = {change, arg, cluster_allows(client, PROTOCOL_SEALS)};
    if (setting_update_logged(client, logged, KEY_HISTORY, edit_settings, &edit) && edit.sealed)
        report_free(settings_announce(client)); /* a node that misses this reads them within 10 s */
    return client->exit_status;
}
