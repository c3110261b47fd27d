/* snapshot_settings: see snapshot_settings.h. The record is changed by a conditional put from here,
 * so that this also works through a node of protocol version 4. */
#include "client/snapshot_settings.h"
#include "client/setting.h"

#include "cli/snapshot_time.h"
#include "cli/parse/size.h"
#include "rules/key.h"
#include "fs/core/store/snapshot.h"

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
static bool fetch_clocks(struct cli *cli, struct stored_settings *stored)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *text = NULL;
    bool alive = remote_report(cli->remote, "moments", slice_str(""), &status, &text);
    json_t *report = alive && status == TOYSTORE_OK && text ? json_loads(text, 0, NULL) : NULL;
    const json_t *clock = json_object_get(report, "clock_us");
    stored->wall_us = (uint64_t)json_integer_value(json_object_get(report, "now_us"));
    stored->clock_us = clock != NULL ? (uint64_t)json_integer_value(clock) : stored->wall_us;
    const char *delay = json_string_value(json_object_get(report, "delay"));
    const char *remedy = json_string_value(json_object_get(report, "delay_remedy"));
    if (delay != NULL && remedy != NULL)
        snprintf(stored->delay, sizeof stored->delay, "%s; %s", delay, remedy);
    bool too_old = alive && status == TOYSTORE_INVALID; /* such a node keeps no history */
    if (!alive)
        cli->exit_status = cli_finish(cli, false);
    else if (report == NULL && !too_old)
        cli->exit_status = snapshots_print_failure(status, text);
    free(text);
    json_decref(report);
    return report != NULL || too_old;
}

struct stored_settings *settings_fetch(struct cli *cli)
{
    struct fetch fetch = {.stored = base_alloc(sizeof *fetch.stored)};
    struct toystore_request get = {.type = TOYSTORE_GET, .key = cli_key(KEY_HISTORY), .strict = 1};
    struct history_settings *settings = &fetch.stored->settings;
    history_settings_init(settings);
    bool known = fetch_clocks(cli, fetch.stored);
    if (known && !remote_call(cli->remote, &get, fetch_on_result, &fetch)) {
        cli->exit_status = cli_finish(cli, false);
        known = false;
    } else if (known && (fetch.malformed ||
                         (fetch.status != TOYSTORE_OK && fetch.status != TOYSTORE_NOT_FOUND))) {
        cli->exit_status = cli_complain(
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
        *(json_t **)arg =
            json_loadb(result->versions[0].value.data, result->versions[0].value.size, 0, NULL);
}

json_t *settings_announce(struct cli *cli)
{
    struct buf value = {0};
    json_t *nodes = NULL;
    struct toystore_request request =
        snapshot_request_of(&(struct snapshot_request){.action = SNAPSHOT_ANNOUNCE}, &value);
    remote_call(cli->remote, &request, announce_on_result, &nodes);
    buf_free(&value);
    return nodes;
}

struct settings_edit {
    settings_change_fn *change;
    void *arg;
    bool sealed;
};

static bool edit_settings(struct cli *cli, void *arg, struct toystore_op *ret_version,
                          struct buf *ret_value)
{
    struct settings_edit *edit = arg;
    struct stored_settings *stored = settings_fetch(cli);
    if (stored == NULL)
        return false;
    /* The cluster may have reached protocol version 5 since this command has connected. */
    edit->sealed = edit->sealed || stored->settings.generation != 0;
    history_begin_edit(&stored->settings, edit->sealed, stored->wall_us, 0);
    bool changed = edit->change(cli, stored, edit->arg);
    if (changed)
        history_settings_encode(&stored->settings, ret_value);
    *ret_version = stored->version;
    free(stored);
    return changed;
}

int settings_change(struct cli *cli, settings_change_fn *change, void *arg)
{
    return settings_change_logged(cli, NULL, change, arg);
}

int settings_change_logged(struct cli *cli, struct logged_change *logged,
                           settings_change_fn *change, void *arg)
{
    if (!cluster_version_is_known(cli))
        return cli->exit_status;
    struct settings_edit edit = {change, arg, cluster_allows(cli, PROTOCOL_SEALS)};
    if (setting_update_logged(cli, logged, KEY_HISTORY, edit_settings, &edit) && edit.sealed)
        json_decref(settings_announce(cli)); /* a node that misses this reads them within 10 s */
    return cli->exit_status;
}

/* ---- config history ---- */

json_t *config_history_read(struct cli *cli)
{
    if (!cluster_version_is_known(cli))
        return NULL;
    struct stored_settings *stored = settings_fetch(cli);
    bool on = stored && stored->settings.minute_us != 0 && cluster_allows(cli, PROTOCOL_PAST);
    json_t *value = stored != NULL ? json_string(on ? "on" : "off") : NULL;
    free(stored);
    return value;
}

static bool turn_on(struct cli *cli, struct stored_settings *stored, void *arg)
{
    struct history_settings *settings = &stored->settings;
    if (settings->minute_us != 0) {
        puts("history is on already");
        cli->exit_status = EXIT_DONE;
        return false;
    }
    history_turn_on(settings, stored->clock_us);
    history_time_text(settings->minute_us, history_next_minute(settings, 0).time_us, arg);
    return true;
}

static bool turn_off(struct cli *cli, struct stored_settings *stored, void *arg)
{
    struct history_settings *settings = &stored->settings;
    (void)arg;
    /* Without a record, the founder may be about to turn history on. */
    if (settings->minute_us == 0 && stored->version.sequence != 0) {
        puts("history is off already");
        cli->exit_status = EXIT_DONE;
        return false;
    }
    if (settings->name_count > 0) {
        fputs("toystore: cannot turn history off, because named snapshots would be lost:", stderr);
        for (size_t i = 0; i < settings->name_count; i++)
            fprintf(stderr, "%s %s", i > 0 ? "," : "", quote_name(settings->names[i].text));
        fputs("; release each first with toystore snapshot --release NAME\n", stderr);
        cli->exit_status = EXIT_NO;
        return false;
    }
    history_turn_off(settings);
    return true;
}

int config_history_change(struct cli *cli, const char *word)
{
    char first[SNAPSHOT_TEXT_SIZE] = "";
    bool on = strcmp(word, "on") == 0;
    if (!on && strcmp(word, "off") != 0) {
        cli_say("history is on or off, not %s", quote_name(word));
        return EXIT_USAGE;
    }
    if (on && !cluster_must_allow(cli, PROTOCOL_PAST, "cannot turn history on"))
        return cli->exit_status;
    struct logged_change logged = change_describe("setting", "set history to %s", word);
    int status = settings_change_logged(cli, &logged, on ? turn_on : turn_off, first);
    if (status == EXIT_DONE && first[0] != '\0')
        cli_say("the first automatic snapshot is taken at %s UTC", first);
    return status;
}

/* ---- config retention ---- */

json_t *config_retention_read(struct cli *cli)
{
    struct stored_settings *stored = settings_fetch(cli);
    char text[SCHEDULE_TEXT_SIZE];
    if (stored == NULL)
        return NULL;
    schedule_format(&stored->settings.schedule, text);
    free(stored);
    return json_string(text);
}

static bool set_schedule(struct cli *cli, struct stored_settings *stored, void *arg)
{
    const struct schedule *schedule = arg;
    const struct history_settings *settings = &stored->settings;
    if (history_set_schedule(&stored->settings, schedule) == HISTORY_DONE)
        return true;
    fprintf(stderr,
            "toystore: this schedule keeps up to %llu snapshots, beside %zu named ones and %zu "
            "holds, but the limit is %d snapshots; use longer intervals or shorter ages\n",
            (unsigned long long)schedule_capacity(schedule), settings->name_count,
            settings->hold_count, SNAPSHOTS_MAX);
    cli->exit_status = EXIT_NO;
    return false;
}

int config_retention_change(struct cli *cli, const char *word)
{
    struct schedule schedule;
    const char *why = schedule_parse(word, &schedule);
    if (why != NULL) {
        cli_say("invalid retention \"%s\": %s", quote_escaped(slice_str(word)), why);
        return EXIT_USAGE;
    }
    if (!cluster_must_allow(cli, PROTOCOL_SEALS, "cannot change the retention"))
        return cli->exit_status;
    struct logged_change logged = change_describe("setting", "set retention to %s", word);
    return settings_change_logged(cli, &logged, set_schedule, &schedule);
}

/* ---- config history-limit ---- */

json_t *config_limit_read(struct cli *cli)
{
    struct stored_settings *stored = settings_fetch(cli);
    if (stored == NULL)
        return NULL;
    uint64_t bytes = stored->settings.limit_bytes;
    free(stored);
    return bytes != 0 ? json_integer((json_int_t)bytes) : json_string("none");
}

static bool set_limit(struct cli *cli, struct stored_settings *stored, void *arg)
{
    (void)cli;
    stored->settings.limit_bytes = *(const uint64_t *)arg;
    return true;
}

int config_limit_change(struct cli *cli, const char *word)
{
    uint64_t bytes = 0;
    bool none = strcmp(word, "none") == 0;
    const char *why = none ? NULL : size_parse(word, &bytes);
    if (why == NULL && !none && bytes == 0)
        why = "use `none` for no limit, or `config retention none` for no automatic snapshots";
    if (why != NULL) {
        cli_say("invalid size \"%s\": %s", quote_escaped(slice_str(word)), why);
        return EXIT_USAGE;
    }
    if (!cluster_must_allow(cli, PROTOCOL_SEALS, "cannot limit the space of snapshots"))
        return cli->exit_status;
    struct logged_change logged = change_describe("setting", "set history-limit to %s", word);
    return settings_change_logged(cli, &logged, set_limit, &bytes);
}
