/* Selects the snapshot that --at names, from the node's report "moments". */
#include "cli/snapshot_time.h"

#include "base/utf8.h"
#include "client/settings/snapshot_settings.h"
#include "cli/parse/time_and_duration.h"
#include "fs/core/store/json_report_decode.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

void snapshots_print_none(void)
{
    fputs("toystore: there are no snapshots at present; toystore snapshot NAME creates one\n",
          stderr);
}

/* Returns the snapshot whose name or printed time equals `word`, or NULL. */
static const struct snapshot_info *find_listed(const struct snapshots_report *report,
                                               const char *word)
{
    FOR_ITEMS (snapshot, report->moments) {
        if (field_is(snapshot->time, word))
            return snapshot;
        FOR_ITEMS (name, snapshot->names)
            if (slice_equal(*name, slice_str(word)))
                return snapshot;
    }
    return NULL;
}

/* Returns the newest snapshot at or before the time or age `when`; WHEN_EXACT needs an exact match.
 * If there is none, prints why and returns NULL. */
static const struct snapshot_info *find_by_time(const struct snapshots_report *report,
                                                const char *word, struct when when)
{
    int64_t us = when.kind == WHEN_AGE ? (int64_t)report->now_us - when.us : when.us;
    const struct snapshot_info *before = NULL, *after = NULL;
    FOR_ITEMS (snapshot, report->moments) { /* after a wrong clock, times are out of order */
        if ((int64_t)snapshot->us <= us && (before == NULL || snapshot->us > before->us))
            before = snapshot;
        if ((int64_t)snapshot->us > us && (after == NULL || snapshot->us < after->us))
            after = snapshot;
    }
    if (before != NULL && when.kind != WHEN_EXACT)
        client_say("as of %s UTC", before->time);
    if (before != NULL && (when.kind != WHEN_EXACT || (int64_t)before->us == us))
        return before;

    if (before == NULL && after == NULL)
        snapshots_print_none();
    else if (before == NULL)
        client_say("%s: no snapshot is that old; the oldest is %s UTC", word, after->time);
    else
        client_say("%s: no snapshot has exactly this time; the nearest %s %s%s%s UTC. "
                   "Append Z or another zone to select the last one before it",
                   word, after ? "are" : "is", before->time, after ? " and " : "",
                   after ? after->time : "");
    return NULL;
}

/* Returns the snapshot that `word` selects, or prints why there is none and returns NULL. */
static const struct snapshot_info *moment_select(const struct snapshots_report *report,
                                                 const char *word)
{
    struct when when;
    const struct snapshot_info *listed = find_listed(report, word);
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
    struct snapshots_report *report = snapshots_fetch(&cli->client);
    bool is_listed = report != NULL && find_listed(report, word) != NULL;
    report_free(report);
    return is_listed;
}

bool snapshot_switch_to(struct cli *cli, const char *word)
{
    uint64_t stored_us = utf8_is_valid(slice_str(word)) ? 0 : find_stored(cli, word);
    if (stored_us != 0)
        return snapshot_hold_and_switch(&cli->client, stored_us);
    struct snapshots_report *report = snapshots_fetch(&cli->client);
    if (report == NULL)
        return false;
    const struct snapshot_info *found = moment_select(report, word);
    uint64_t time_us = found ? found->us : 0;
    cli->client.exit_status = found ? EXIT_DONE : EXIT_NO;
    report_free(report);
    return time_us != 0 && snapshot_hold_and_switch(&cli->client, time_us);
}
