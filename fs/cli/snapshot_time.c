/* Selects the snapshot that --at names, from the node's report "moments". */
#include "cli/snapshot_time.h"

#include "base/utf8.h"
#include "client/snapshot_settings.h"
#include "cli/json_names.h"
#include "cli/parse/when.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

void snapshots_print_none(void)
{
    fputs("toystore: there are no snapshots at present; toystore snapshot NAME creates one\n",
          stderr);
}

static int64_t us_of(const json_t *snapshot)
{
    return json_integer_value(json_object_get(snapshot, "us"));
}

static const char *time_of(const json_t *snapshot)
{
    const char *time = json_string_value(json_object_get(snapshot, "time"));
    return time ? time : "";
}

/* Returns the snapshot whose name or printed time equals `word`, or NULL. */
static const json_t *find_listed(const json_t *snapshots, const char *word)
{
    const json_t *snapshot, *name;
    size_t i, j;
    json_array_foreach(snapshots, i, snapshot)
    {
        if (strcmp(time_of(snapshot), word) == 0)
            return snapshot;
        json_array_foreach(json_object_get(snapshot, "names"), j, name)
        {
            if (json_is_string(name) && strcmp(json_names_get_at(snapshot, "names", j), word) == 0)
                return snapshot;
        }
    }
    return NULL;
}

/* Returns the newest snapshot at or before the time or age `when`; WHEN_EXACT needs an exact match.
 * If there is none, prints why and returns NULL. */
static const json_t *find_by_time(const json_t *report, const char *word, struct when when)
{
    const json_t *snapshots = json_object_get(report, "moments");
    int64_t us = when.kind == WHEN_AGE
                     ? json_integer_value(json_object_get(report, "now_us")) - when.us
                     : when.us;
    const json_t *before = NULL, *after = NULL, *snapshot;
    size_t i;
    json_array_foreach(snapshots, i, snapshot) /* after a wrong clock, times are out of order */
    {
        if (us_of(snapshot) <= us && (before == NULL || us_of(snapshot) > us_of(before)))
            before = snapshot;
        if (us_of(snapshot) > us && (after == NULL || us_of(snapshot) < us_of(after)))
            after = snapshot;
    }
    if (before != NULL && when.kind != WHEN_EXACT)
        client_say("as of %s UTC", time_of(before));
    if (before != NULL && (when.kind != WHEN_EXACT || us_of(before) == us))
        return before;

    if (before == NULL && after == NULL)
        snapshots_print_none();
    else if (before == NULL)
        client_say("%s: no snapshot is that old; the oldest is %s UTC", word, time_of(after));
    else
        client_say("%s: no snapshot has exactly this time; the nearest %s %s%s%s UTC. "
                   "Append Z or another zone to select the last one before it",
                   word, after ? "are" : "is", time_of(before), after ? " and " : "",
                   after ? time_of(after) : "");
    return NULL;
}

/* Returns the snapshot that `word` selects, or prints why there is none and returns NULL. */
static const json_t *moment_select(const json_t *report, const char *word)
{
    struct when when;
    const json_t *listed = find_listed(json_object_get(report, "moments"), word);
    if (listed != NULL)
        return listed;
    const char *why = when_parse(word, &when);
    if (why == NULL)
        return find_by_time(report, word, when);
    if (isdigit((unsigned char)word[0])) /* no name begins with a digit */
        client_say("invalid time \"%s\": %s", quote_escaped(slice_str(word)), why);
    else
        client_say("no such snapshot: \"%s\"; use a name from toystore history, a time such "
                   "as 2026-12-24T13:05Z, or an age such as 2h",
                   quote_escaped(slice_str(word)));
    return NULL;
}

/* Earlier releases accepted names that are not UTF-8, and their nodes list such a name with U+FFFD.
 * Returns the time of that snapshot from the stored settings, or 0 if there is none. */
static uint64_t find_stored(struct cli *cli, const char *word)
{
    struct stored_settings *stored = settings_fetch(&cli->client);
    const struct snapshot_name *name = stored ? history_find_name(&stored->settings, word) : NULL;
    const struct snapshot *found = name ? history_find_at(&stored->settings, name->at_us) : NULL;
    uint64_t time_us = found != NULL && found->state == SNAPSHOT_SEALED ? found->time_us : 0;
    free(stored);
    return time_us;
}

bool snapshot_may_be_meant(struct cli *cli, const char *word)
{
    struct when when;
    if (when_parse(word, &when) == NULL)
        return true;
    json_t *report = snapshots_fetch(&cli->client);
    bool is_listed = find_listed(json_object_get(report, "moments"), word) != NULL;
    json_decref(report);
    return is_listed;
}

bool snapshot_switch_to(struct cli *cli, const char *word)
{
    uint64_t stored_us = utf8_is_valid(slice_str(word)) ? 0 : find_stored(cli, word);
    if (stored_us != 0)
        return snapshot_hold_and_switch(&cli->client, stored_us);
    json_t *report = snapshots_fetch(&cli->client);
    if (report == NULL)
        return false;
    const json_t *found = moment_select(report, word);
    uint64_t time_us = (uint64_t)us_of(found);
    cli->client.exit_status = found ? EXIT_DONE : EXIT_NO;
    json_decref(report);
    return time_us != 0 && snapshot_hold_and_switch(&cli->client, time_us);
}
