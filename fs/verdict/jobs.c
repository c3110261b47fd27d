/* jobs: the part of a verdict about backups, mirrors and snapshots. All its warnings are advisory.
 *
 * A run that fails records that. One that is killed, hangs or never starts cannot, and shows as
 * overdue, by the intervals of job_intervals.h. */
#include "verdict/verdict_priv.h"

#include "vfs/mirror_name.h"
#include "verdict/job_failures.h"
#include "verdict/job_intervals.h"

#include <stdio.h>
#include <stdlib.h>

/* Returns NULL if the record is unknown or malformed. The caller frees the settings. */
static struct history_settings *load_settings(const struct verdict_records *records)
{
    const struct verdict_record *record = &records->items[RECORD_SNAPSHOTS];
    struct history_settings *settings = base_alloc(sizeof *settings);
    history_settings_init(settings);
    if (record->state == RECORD_ABSENT ||
        (record->state == RECORD_FOUND &&
         history_settings_decode(buf_slice(&record->value), settings)))
        return settings;
    free(settings);
    return NULL;
}

/* Returns NULL if the record is unknown or malformed. */
static json_t *load_object(const struct verdict_record *record, json_t *(*decode)(struct slice))
{
    if (record->state == RECORD_ABSENT)
        return json_object();
    return record->state == RECORD_FOUND ? decode(buf_slice(&record->value)) : NULL;
}

static json_t *load_intervals(const struct verdict_records *records)
{
    return load_object(&records->items[RECORD_INTERVALS], job_intervals_decode);
}

static json_t *load_failures(const struct verdict_records *records, const json_t *intervals,
                             int64_t now_s)
{
    json_t *failures = load_object(&records->items[RECORD_FAILURES], job_failures_decode);
    job_failures_expire(failures, intervals, now_s);
    return failures;
}

/* Sets the job's "interval_s", and its state if it is overdue at this age. An age below zero is
 * from a wrong clock. If the intervals are unknown, the default applies, so that no job that has
 * stopped goes unnoticed. */
static void set_interval(json_t *job, const json_t *intervals, const char *name, int64_t age_s)
{
    int64_t interval_s = job_interval_s(intervals, name);
    json_object_set_new(job, "interval_s",
                        intervals != NULL ? json_integer(interval_s) : null_value());
    if (interval_s != 0 && llabs(age_s) > JOB_OVERDUE_INTERVALS * interval_s)
        json_object_set_new(job, "state", json_string("overdue"));
    if (interval_s == 0)
        json_object_set_new(job, "text",
                            json_sprintf("%s (no interval is set)", field_text(job, "text")));
}

static void set_failure(json_t *job, json_t *failure)
{
    json_object_set_new(job, "state", json_string("failing"));
    json_object_set(job, "failure", failure);
}

/* ---- backups ---- */

/* The record is a time in decimal. Returns 0 if there is none. */
static int64_t backup_time_s(const struct verdict_record *record)
{
    struct slice text = buf_slice(&record->value);
    json_t *number = record->state == RECORD_FOUND
                         ? json_loadb((const char *)text.data, text.size, JSON_DECODE_ANY, NULL)
                         : NULL;
    int64_t time_s = json_integer_value(number);
    json_decref(number);
    return time_s > 0 ? time_s : 0;
}

/* Without any backup, one is expected only from the time when an interval was set. */
json_t *verdict_backup(const struct verdict_records *records, int64_t now_s)
{
    const struct verdict_record *record = &records->items[RECORD_BACKUP];
    json_t *intervals = load_intervals(records), *backup;
    int64_t time_s = backup_time_s(record), age_s = 0;
    int64_t since_s = job_interval_since_s(intervals, JOB_BACKUP);
    char age[AGE_TEXT_SIZE];
    if (time_s > 0) {
        age_s = now_s - time_s;
        format_age(age_s, age);
        backup =
            json_pack("{s:s, s:I, s:I, s:o}", "state", "ok", "age_seconds", (json_int_t)age_s,
                      "time_s", (json_int_t)time_s, "text", json_sprintf("last backup: %s", age));
    } else {
        const char *state = record->state == RECORD_ABSENT ? "none" : "unknown";
        age_s = record->state == RECORD_ABSENT && since_s != 0 ? now_s - since_s : 0;
        backup = json_pack("{s:s, s:n, s:n, s:o}", "state", state, "age_seconds", "time_s", "text",
                           json_sprintf("last backup: %s", state));
    }
    set_interval(backup, intervals, JOB_BACKUP, age_s);
    json_t *failures = load_failures(records, intervals, now_s);
    if (json_object_get(failures, JOB_BACKUP) != NULL)
        set_failure(backup, json_object_get(failures, JOB_BACKUP));
    json_decref(failures);
    json_decref(intervals);
    return backup;
}

/* ---- mirrors ---- */

/* Returns true if the mirror's age counts from this snapshot: it is the confirmed one, or the
 * source has none yet. A first run that never completes must become overdue too. */
static bool gives_age(const struct history_settings *settings, const struct mirror_name *name)
{
    struct mirror_name other;
    for (size_t i = 0; name->state == CUT_SENDING && i < settings->name_count; i++)
        if (mirror_name_parse(settings->names[i].text, &other) && other.state == CUT_SENT &&
            other.mirror == name->mirror && other.path == name->path)
            return false;
    return name->state != CUT_RECEIVING;
}

static json_t *describe_cut(const struct mirror_name *cut, const json_t *intervals, int64_t age_s)
{
    char name[MIRROR_TITLE_SIZE], age[AGE_TEXT_SIZE];
    const char *role = cut->state == CUT_RECEIVED ? "receiver" : "source";
    bool is_first = cut->state == CUT_SENDING;
    mirror_name_title(cut, name);
    format_age(age_s, age);
    json_t *mirror =
        json_pack("{s:s, s:s, s:s, s:I, s:o}", "name", name, "role", role, "state",
                  is_first ? "first_run" : "ok", "age_seconds", (json_int_t)age_s, "text",
                  json_sprintf("mirror %s (%s): %s %s", quote_name(name), role,
                               is_first ? "no cut yet, first run began" : "last cut", age));
    set_interval(mirror, intervals, name, age_s);
    return mirror;
}

/* Returns the entry for the source of this mirror, which is added if it has no snapshot. */
static json_t *find_source(json_t *mirrors, const char *name)
{
    for (size_t i = 0; i < json_array_size(mirrors); i++) {
        json_t *mirror = json_array_get(mirrors, i);
        if (field_is(mirror, "name", name) && field_is(mirror, "role", "source"))
            return mirror;
    }
    json_t *mirror = json_pack("{s:s, s:s, s:n, s:n, s:o}", "name", name, "role", "source", "state",
                               "age_seconds", "text",
                               json_sprintf("mirror %s (source): no cut", quote_name(name)));
    json_array_append_new(mirrors, mirror);
    return mirror;
}

json_t *verdict_mirrors(const struct verdict_records *records, int64_t now_s)
{
    struct history_settings *settings = load_settings(records);
    if (settings == NULL)
        return null_value();
    json_t *mirrors = json_array(), *intervals = load_intervals(records);
    json_t *failures = load_failures(records, intervals, now_s), *failure;
    const char *job;
    for (size_t i = 0; i < settings->name_count; i++) {
        const struct snapshot *snapshot = history_find_at(settings, settings->names[i].at_us);
        struct mirror_name cut;
        if (snapshot != NULL && mirror_name_parse(settings->names[i].text, &cut) &&
            gives_age(settings, &cut))
            json_array_append_new(
                mirrors,
                describe_cut(&cut, intervals, now_s - (int64_t)(snapshot->time_us / 1000000)));
    }
    json_object_foreach(failures, job, failure)
    {
        if (strcmp(job, JOB_BACKUP) != 0)
            set_failure(find_source(mirrors, field_text(failure, "subject")), failure);
    }
    json_decref(failures);
    json_decref(intervals);
    free(settings);
    return mirrors;
}

/* ---- snapshots ---- */

static json_t *list_named(const struct history_settings *settings)
{
    json_t *named = json_array();
    for (size_t i = 0; i < settings->name_count; i++) {
        const char *name = settings->names[i].text;
        const struct snapshot *snapshot = history_find_at(settings, settings->names[i].at_us);
        struct mirror_name cut;
        uint32_t receiver;
        if (snapshot != NULL && !mirror_name_parse(name, &cut) &&
            !mirror_part_parse(name, &cut, &receiver))
            json_array_append_new(named,
                                  json_pack("{s:o, s:I}", "name", string_of_bytes(name), "time_s",
                                            (json_int_t)(snapshot->time_us / 1000000)));
    }
    return named;
}

static json_t *describe_snapshots(const struct verdict_records *records)
{
    struct history_settings *settings = load_settings(records);
    uint64_t count = 0, oldest_s = UINT64_MAX, newest_s = 0;
    if (settings == NULL)
        return null_value();
    for (size_t i = 0; i < settings->snapshot_count; i++) {
        if (settings->snapshots[i].state != SNAPSHOT_SEALED)
            continue;
        count++;
        oldest_s = min_u64(oldest_s, settings->snapshots[i].time_us / 1000000);
        newest_s = max_u64(newest_s, settings->snapshots[i].time_us / 1000000);
    }
    json_t *snapshots = json_pack(
        "{s:b, s:I, s:o, s:o, s:o}", "enabled", settings->minute_us != 0, "count",
        (json_int_t)count, "oldest_s", count ? json_integer((json_int_t)oldest_s) : null_value(),
        "newest_s", count ? json_integer((json_int_t)newest_s) : null_value(), "named",
        list_named(settings));
    free(settings);
    return snapshots;
}

/* ---- warnings ---- */

/* Formats the time after which a job is overdue, as "2 days". */
static const char *format_limit(const json_t *intervals, const char *job, char ret[AGE_TEXT_SIZE])
{
    static const struct {
        int64_t seconds;
        const char *word;
    } units[] = {{86400, "day"}, {3600, "hour"}, {60, "minute"}, {1, "second"}};
    int64_t limit_s = JOB_OVERDUE_INTERVALS * job_interval_s(intervals, job);
    size_t unit = 0;
    while (limit_s % units[unit].seconds != 0)
        unit++;
    long long count = limit_s / units[unit].seconds;
    snprintf(ret, AGE_TEXT_SIZE, "%lld %s%s", count, units[unit].word, count == 1 ? "" : "s");
    return ret;
}

/* `setting` is the part of the command `toystore config` that ends the expectation of the job. */
static void warn_of_failure(struct judgement *judgement, enum warning_kind kind,
                            const char *subject, const json_t *job, const char *setting)
{
    const json_t *failure = json_object_get(job, "failure");
    long long runs = field_number(failure, "runs");
    char times[60] = "";
    if (runs > 1)
        snprintf(times, sizeof times, " %lld times in a row", runs);
    warning_add(judgement, kind, WARNING_ADVISORY, NULL,
                "%s%s has failed%s on %s (%s)" REMEDY
                "remove the cause and run it again, or if it is not a regular job, end this "
                "warning (toystore config %s)",
                subject, quote_name(field_text(job, "name")), times,
                quote_name(field_text(failure, "host")), field_text(failure, "reason"), setting);
}

static void judge_backup(struct judgement *judgement, const json_t *backup, const json_t *intervals)
{
    static const char setting[] = "backup-interval none";
    char limit[AGE_TEXT_SIZE];
    if (field_is(backup, "state", "failing"))
        warn_of_failure(judgement, KIND_backup_failing, "the backup", backup, setting);
    else if (field_is(backup, "state", "overdue"))
        warning_add(judgement, KIND_backup_overdue, WARNING_ADVISORY, NULL,
                    "no backup of the whole store has succeeded in the last %s" REMEDY
                    "check its timer and its log (journalctl -u toystore-backup), or if backups "
                    "are not regular, end this warning (toystore config %s)",
                    format_limit(intervals, JOB_BACKUP, limit), setting);
}

static void judge_mirror(struct judgement *judgement, const json_t *mirror, const json_t *intervals)
{
    const char *name = field_text(mirror, "name");
    char setting[WARNING_OPERAND_MAX], limit[AGE_TEXT_SIZE];
    snprintf(setting, sizeof setting, "mirror-interval %s=none",
             quote_shell_operand(slice_str(name)));
    if (field_is(mirror, "state", "failing"))
        warn_of_failure(judgement, KIND_mirror_failing, "the mirror ", mirror, setting);
    else if (field_is(mirror, "state", "overdue"))
        warning_add(judgement, KIND_mirror_overdue, WARNING_ADVISORY, NULL,
                    "the mirror %s has no confirmed cut of the last %s at its %s" REMEDY
                    "check the timer and the log of its source (journalctl -u "
                    "'toystore-mirror@*'), end it as toystore-mirror(7) describes, or if its runs "
                    "are not regular, end this warning (toystore config %s)",
                    quote_name(name), format_limit(intervals, name, limit),
                    field_text(mirror, "role"), setting);
}

void judge_jobs(struct judgement *judgement)
{
    const struct verdict_records *records = judgement->evidence->records;
    json_t *backup = verdict_backup(records, judgement->now_s);
    json_t *mirrors = verdict_mirrors(records, judgement->now_s);
    json_t *intervals = load_intervals(records);
    json_t *failures = load_failures(records, intervals, judgement->now_s);
    judge_backup(judgement, backup, intervals);
    for (size_t i = 0; i < json_array_size(mirrors); i++)
        judge_mirror(judgement, json_array_get(mirrors, i), intervals);
    if (records->items[RECORD_LOSSES].state != RECORD_UNKNOWN &&
        (field_is(backup, "state", "unknown") || json_is_null(mirrors) || failures == NULL ||
         intervals == NULL))
        warning_add(judgement, KIND_jobs_unknown, WARNING_ADVISORY, NULL,
                    "cannot read the records of backups and mirrors, so their state is "
                    "unknown" REMEDY "%s",
                    advise_on_unread_record(judgement));
    json_decref(failures);
    json_decref(intervals);
    json_object_set_new(judgement->verdict->json, "snapshots", describe_snapshots(records));
    json_object_set_new(judgement->verdict->json, "backup", backup);
    json_object_set_new(judgement->verdict->json, "mirrors", mirrors);
}
