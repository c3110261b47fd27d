/* Reads and changes the expected intervals of backups and mirrors in `toystore config`. The record
 * is described in verdict/backup_mirror_intervals.h. */
#include "cli/cmd/config_backup_intervals.h"

#include "base/name_quoting.h"
#include "client/health/health.h"
#include "client/settings/backup_mirror_outcome.h"
#include "client/settings/setting_update.h"
#include "cli/parse/time_and_duration.h"
#include "options/mistyped_values.h"
#include "verdict/backup_mirror_failures.h"
#include "verdict/backup_mirror_intervals.h"
#include "wire/types.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define RECORD_NAME "the intervals of backups and mirrors"

enum { INTERVAL_DEFAULT = -1 };

struct stored_intervals {
    enum toystore_status status;
    struct toystore_op version;
    json_t *intervals; /* the decoded record of intervals; NULL if it is malformed */
};

static void intervals_on_read(void *arg, const struct toystore_result *result)
{
    struct stored_intervals *stored = arg;
    bool exists = result->status == TOYSTORE_OK && result->version_count > 0;
    stored->status = result->status == TOYSTORE_NOT_FOUND ? TOYSTORE_OK : result->status;
    if (exists) {
        stored->version = result->versions[0].op;
        stored->intervals = job_intervals_decode(slice_public(result->versions[0].value));
    } else if (stored->status == TOYSTORE_OK) {
        stored->intervals = json_object();
    }
}

/* Reads the record of intervals. Returns false after printing the cause. */
static bool intervals_fetch(struct store_client *client, struct stored_intervals *ret)
{
    struct toystore_request get = {
        .type = TOYSTORE_GET, .key = client_key(KEY_JOB_INTERVALS), .strict = 1};
    *ret = (struct stored_intervals){.status = TOYSTORE_UNAVAILABLE};
    if (!remote_call(client->remote, &get, intervals_on_read, ret))
        client->exit_status = client_finish(client, false);
    else if (ret->status != TOYSTORE_OK)
        client->exit_status = client_complain(RECORD_NAME, toystore_status_meaning(ret->status));
    return ret->status == TOYSTORE_OK;
}

/* ---- showing ---- */

/* Returns a job's interval as text. Single mirrors follow the default, as in "1h,NAME=none". */
static json_t *interval_read(struct cli *cli, const char *job)
{
    struct stored_intervals stored;
    char text[INTERVAL_TEXT_SIZE];
    if (!intervals_fetch(&cli->client, &stored))
        return NULL;
    if (stored.intervals == NULL) {
        cli->client.exit_status =
            client_complain(RECORD_NAME, "their record is malformed; set one again");
        return NULL;
    }
    json_t *value = json_string(job_interval_format(job_interval_s(stored.intervals, job), text));
    for (void *at = json_object_iter(stored.intervals); at != NULL;
         at = json_object_iter_next(stored.intervals, at)) {
        const char *mirror = json_object_iter_key(at);
        if (strcmp(job, JOB_MIRRORS) != 0 || !job_is_one_mirror(mirror))
            continue;
        json_t *longer =
            json_sprintf("%s,%s=%s", json_string_value(value), quote_name(mirror),
                         job_interval_format(job_interval_s(stored.intervals, mirror), text));
        json_decref(value);
        value = longer;
    }
    json_decref(stored.intervals);
    return value;
}

json_t *config_backup_interval_read(struct cli *cli)
{
    return interval_read(cli, JOB_BACKUP);
}

json_t *config_mirror_interval_read(struct cli *cli)
{
    return interval_read(cli, JOB_MIRRORS);
}

/* ---- changing ---- */

struct interval_change {
    const char *job;
    int64_t interval_s; /* the new interval; 0 for "none", or INTERVAL_DEFAULT */
};

/* Applies an interval_change to the stored record. A malformed record is replaced. */
static bool interval_edit(struct store_client *client, void *arg, struct toystore_op *ret_version,
                          struct buf *ret_value)
{
    const struct interval_change *change = arg;
    struct stored_intervals stored;
    if (!intervals_fetch(client, &stored))
        return false;
    json_t *intervals = stored.intervals != NULL ? stored.intervals : json_object();
    json_object_del(intervals, change->job);
    if (change->interval_s != INTERVAL_DEFAULT)
        job_interval_set(intervals, change->job, change->interval_s, time(NULL));
    bool fits = !job_is_one_mirror(change->job) || change->interval_s == INTERVAL_DEFAULT ||
                json_object_size(intervals) <= JOB_INTERVALS_MAX;
    char *text = fits ? json_dumps(intervals, JSON_COMPACT) : NULL;
    json_decref(intervals);
    if (text == NULL) {
        fputs("toystore: too many mirrors have an interval of their own; remove one with toystore "
              "config mirror-interval NAME=default\n",
              stderr);
        client->exit_status = EXIT_NO;
        return false;
    }
    buf_append(ret_value, text, strlen(text));
    *ret_version = stored.version;
    free(text);
    return true;
}

/* Parses an interval. Returns false after printing the cause. */
static bool interval_parse(const char *word, int64_t *ret_s)
{
    uint64_t duration_us = 0;
    *ret_s = strcmp(word, "default") == 0 ? INTERVAL_DEFAULT : 0;
    if (*ret_s == INTERVAL_DEFAULT || strcmp(word, "none") == 0)
        return true;
    const char *why = duration_parse(word, &duration_us);
    *ret_s = (int64_t)(duration_us / 1000000);
    if (is_switch_word(word) || (why == NULL && (*ret_s == 0 || *ret_s > JOB_INTERVAL_MAX_S)))
        why = "give 1s to 520w, or `none` if the job is not regular";
    if (why != NULL)
        fprintf(stderr, "toystore: invalid interval \"%s\": %s\n", quote_escaped(slice_str(word)),
                why);
    return why == NULL;
}

static int interval_store(struct cli *cli, const char *setting, const char *word,
                          struct interval_change *change)
{
    struct logged_change logged = change_describe("setting", "set %s to %s", setting, word);
    if (!setting_update_logged(&cli->client, &logged, KEY_JOB_INTERVALS, interval_edit, change))
        return cli->client.exit_status;
    return change->interval_s == 0 ? job_record_forget(&cli->client, change->job) : EXIT_DONE;
}

int config_backup_interval_change(struct cli *cli, const char *word)
{
    struct interval_change change = {.job = JOB_BACKUP};
    if (!interval_parse(word, &change.interval_s))
        return EXIT_USAGE;
    return interval_store(cli, "backup-interval", word, &change);
}

/* Checks that a mirror has this name, to catch a typing error. Returns the exit status. */
static int check_mirror_exists(struct cli *cli, const char *name)
{
    struct health health;
    health_ask(cli->client.remote, &health);
    const struct verdict_report *verdict = health.verdict.report;
    bool is_known = verdict != NULL && verdict->mirrors.is_known, exists = false;
    for (size_t i = 0; is_known && i < verdict->mirrors.count; i++)
        exists |= field_is(verdict->mirrors.items[i].name, name);
    health_free(&health);
    if (!is_known)
        return client_complain("the list of mirrors", "it cannot be read; see toystore status");
    if (!exists)
        fprintf(stderr, "toystore: %s: no such mirror; toystore status lists their names\n",
                quote_name(name));
    return exists ? EXIT_DONE : EXIT_NO;
}

int config_mirror_interval_change(struct cli *cli, const char *word)
{
    const char *equals = strrchr(word, '=');
    struct interval_change change = {.job = JOB_MIRRORS};
    if (!interval_parse(equals != NULL ? equals + 1 : word, &change.interval_s))
        return EXIT_USAGE;
    if (equals == NULL)
        return interval_store(cli, "mirror-interval", word, &change);
    char *name = base_string(slice_of(word, (size_t)(equals - word)));
    bool only_removes = change.interval_s == INTERVAL_DEFAULT && job_is_one_mirror(name);
    change.job = name;
    int status = only_removes ? EXIT_DONE : check_mirror_exists(cli, name);
    if (status == EXIT_DONE)
        status = interval_store(cli, "mirror-interval", word, &change);
    free(name);
    return status;
}
