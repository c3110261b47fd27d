/* Reads and changes the snapshot settings of `toystore config`: history, retention and
 * history-limit. */
#include "cli/cmd/config_history.h"

#include "cli/columns.h"
#include "client/size_parser.h"
#include "client/settings/snapshot_settings.h"
#include "options/mistyped_values.h"
#include "vfs/mirror_snapshot_name.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- config history ---- */

json_t *config_history_read(struct cli *cli)
{
    if (!cluster_version_is_known(&cli->client))
        return NULL;
    struct stored_settings *stored = settings_fetch(&cli->client);
    bool on = stored && stored->settings.minute_us != 0 &&
              cluster_allows(&cli->client, PROTOCOL_SNAPSHOTS);
    json_t *value = stored != NULL ? json_string(on ? "on" : "off") : NULL;
    free(stored);
    return value;
}

static bool turn_on(struct store_client *client, struct stored_settings *stored, void *arg)
{
    struct history_settings *settings = &stored->settings;
    if (settings->minute_us != 0) {
        puts("history is on already");
        client->exit_status = EXIT_DONE;
        return false;
    }
    history_turn_on(settings, stored->clock_us);
    history_time_text(settings->minute_us, history_next_minute(settings, 0).time_us, arg);
    return true;
}

static bool has_mirror_cut(const struct history_settings *settings)
{
    struct mirror_name cut;
    for (size_t i = 0; i < settings->name_count; i++)
        if (mirror_name_parse(settings->names[i].text, &cut))
            return true;
    return false;
}

static bool turn_off(struct store_client *client, struct stored_settings *stored, void *arg)
{
    struct history_settings *settings = &stored->settings;
    (void)arg;
    /* Without a record, the founder may be about to turn history on. */
    if (settings->minute_us == 0 && stored->version.sequence != 0) {
        puts("history is off already");
        client->exit_status = EXIT_DONE;
        return false;
    }
    if (settings->name_count > 0) {
        fputs("toystore: cannot turn history off, because named snapshots would be lost:", stderr);
        for (size_t i = 0; i < settings->name_count; i++)
            fprintf(stderr, "%s %s", i > 0 ? "," : "", quote_name(settings->names[i].text));
        fputs("; release each first with toystore snapshot --release NAME\n", stderr);
        if (has_mirror_cut(settings))
            fputs("toystore: releasing a snapshot named mirror-* ends that mirror; see "
                  "toystore-mirror(7)\n",
                  stderr);
        client->exit_status = EXIT_NO;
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
        client_say("history is on or off, not %s", quote_name(word));
        return EXIT_USAGE;
    }
    if (on && !cluster_must_allow(&cli->client, PROTOCOL_SNAPSHOTS, "cannot turn history on"))
        return cli->client.exit_status;
    struct logged_change logged = change_describe("setting", "set history to %s", word);
    int status = settings_change_logged(&cli->client, &logged, on ? turn_on : turn_off, first);
    if (status == EXIT_DONE && first[0] != '\0')
        client_say("the first automatic snapshot is taken at %s UTC", first);
    return status;
}

/* ---- config retention ---- */

json_t *config_retention_read(struct cli *cli)
{
    struct stored_settings *stored = settings_fetch(&cli->client);
    char text[SCHEDULE_TEXT_SIZE];
    if (stored == NULL)
        return NULL;
    schedule_format(&stored->settings.schedule, text);
    free(stored);
    return json_string(text);
}

static bool set_schedule(struct store_client *client, struct stored_settings *stored, void *arg)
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
    client->exit_status = EXIT_NO;
    return false;
}

int config_retention_change(struct cli *cli, const char *word)
{
    struct schedule schedule;
    const char *why = schedule_parse(word, &schedule);
    if (why != NULL) {
        client_say("invalid retention \"%s\": %s", quote_escaped(slice_str(word)), why);
        return EXIT_USAGE;
    }
    if (!cluster_must_allow(&cli->client, PROTOCOL_SEALS, "cannot change the retention"))
        return cli->client.exit_status;
    struct logged_change logged = change_describe("setting", "set retention to %s", word);
    return settings_change_logged(&cli->client, &logged, set_schedule, &schedule);
}

/* ---- config history-limit ---- */

json_t *config_limit_read(struct cli *cli)
{
    struct stored_settings *stored = settings_fetch(&cli->client);
    if (stored == NULL)
        return NULL;
    uint64_t bytes = stored->settings.limit_bytes;
    char size[COLUMNS_SIZE_TEXT_SIZE];
    free(stored);
    if (bytes != 0 && !cli->json && columns_have_units())
        return json_string(columns_size(bytes, size));
    return bytes != 0 ? json_integer((json_int_t)bytes) : json_string("none");
}

static bool set_limit(struct store_client *client, struct stored_settings *stored, void *arg)
{
    (void)client;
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
    if (is_switch_word(word))
        why = "give a size such as 500G, or `none` for no limit";
    if (why != NULL) {
        client_say("invalid size \"%s\": %s", quote_escaped(slice_str(word)), why);
        return EXIT_USAGE;
    }
    if (!cluster_must_allow(&cli->client, PROTOCOL_SEALS, "cannot limit the space of snapshots"))
        return cli->client.exit_status;
    struct logged_change logged = change_describe("setting", "set history-limit to %s", word);
    return settings_change_logged(&cli->client, &logged, set_limit, &bytes);
}
