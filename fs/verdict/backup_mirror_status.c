/* backup_mirror_status: the part of a verdict about backups, mirrors and snapshots. All its
 * warnings are advisory.
 *
 * A run that fails records that. One that is killed, hangs or never starts cannot, and shows as
 * overdue, by the intervals of backup_mirror_intervals.h. */
#include "verdict/verdict_priv.h"

#include "vfs/mirror_snapshot_name.h"
#include "verdict/backup_mirror_failures.h"
#include "verdict/backup_mirror_intervals.h"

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

/* Sets the job's interval, and *state if the job is overdue at this age. An age below zero is
 * from a wrong clock. If the intervals are unknown, the default applies, so that no job that has
 * stopped goes unnoticed. */
static void set_interval(struct arena *arena, struct job_info *job, const char **state,
                         const json_t *intervals, const char *name, int64_t age_s)
{
    int64_t interval_s = job_interval_s(intervals, name);
    job->interval_s = intervals != NULL ? known_u64((uint64_t)interval_s)
                                        : (struct optional_u64){.is_null = true};
    if (interval_s != 0 && llabs(age_s) > JOB_OVERDUE_INTERVALS * interval_s)
        *state = "overdue";
    if (interval_s == 0)
        job->text = arena_format(arena, "%s (no interval is set)", job->text);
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
struct backup_info verdict_backup(struct arena *arena, const struct verdict_records *records,
                                  int64_t now_s)
{
    const struct verdict_record *record = &records->items[RECORD_BACKUP];
    struct backup_info backup = {.state = record->state == RECORD_ABSENT ? "none" : "unknown"};
    json_t *intervals = load_intervals(records);
    int64_t time_s = backup_time_s(record), since_s = job_interval_since_s(intervals, JOB_BACKUP);
    int64_t age_s = record->state == RECORD_ABSENT && since_s != 0 ? now_s - since_s : 0;
    char age[AGE_TEXT_SIZE];
    if (time_s > 0) {
        age_s = now_s - time_s;
        format_age(age_s, age);
        backup = (struct backup_info){
            .state = "ok", .age_seconds = known_i64(age_s), .time_s = known_u64((uint64_t)time_s)};
    }
    backup.job.text = arena_format(arena, "last backup: %s", time_s > 0 ? age : backup.state);
    set_interval(arena, &backup.job, &backup.state, intervals, JOB_BACKUP, age_s);
    json_t *failures = load_failures(records, intervals, now_s);
    backup.job.failure = REPORT_READ(failure_info, arena, json_object_get(failures, JOB_BACKUP));
    if (backup.job.failure != NULL)
        backup.state = "failing";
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

static struct mirror_info describe_cut(struct arena *arena, const struct mirror_name *cut,
                                       const json_t *intervals, int64_t age_s)
{
    char name[MIRROR_TITLE_SIZE], age[AGE_TEXT_SIZE];
    const char *role = cut->state == CUT_RECEIVED ? "receiver" : "source";
    bool is_first = cut->state == CUT_SENDING;
    mirror_name_title(cut, name);
    format_age(age_s, age);
    struct mirror_info mirror = {
        .name = report_copy(arena, name),
        .role = role,
        .state = is_first ? "first_run" : "ok",
        .age_seconds = known_i64(age_s),
        .job.text = arena_format(arena, "mirror %s (%s): %s %s", quote_name(name), role,
                                 is_first ? "no cut yet, first run began" : "last cut", age)};
    set_interval(arena, &mirror.job, &mirror.state, intervals, name, age_s);
    return mirror;
}

/* Returns the entry for the source of this mirror, which is added if it has no snapshot. */
static struct mirror_info *find_source(struct arena *arena, struct mirror_info_list *mirrors,
                                       const char *name)
{
    FOR_ITEMS (mirror, *mirrors)
        if (field_is(mirror->name, name) && field_is(mirror->role, "source"))
            return mirror;
    struct mirror_info *added = REPORT_APPEND(arena, mirrors);
    *added = (struct mirror_info){
        .name = name,
        .role = "source",
        .job.text = arena_format(arena, "mirror %s (source): no cut", quote_name(name))};
    return added;
}

struct mirror_info_list verdict_mirrors(struct arena *arena, const struct verdict_records *records,
                                        int64_t now_s)
{
    struct history_settings *settings = load_settings(records);
    struct mirror_info_list mirrors = {.is_known = settings != NULL};
    if (settings == NULL)
        return mirrors;
    json_t *intervals = load_intervals(records);
    json_t *failures = load_failures(records, intervals, now_s), *entry;
    const char *job;
    for (size_t i = 0; i < settings->name_count; i++) {
        const struct snapshot *snapshot = history_find_at(settings, settings->names[i].at_us);
        struct mirror_name cut;
        if (snapshot != NULL && mirror_name_parse(settings->names[i].text, &cut) &&
            gives_age(settings, &cut))
            *REPORT_APPEND(arena, &mirrors) = describe_cut(
                arena, &cut, intervals, now_s - (int64_t)(snapshot->time_us / 1000000));
    }
    json_object_foreach(failures, job, entry)
    {
        if (strcmp(job, JOB_BACKUP) == 0)
            continue;
        struct failure_info *failure = REPORT_READ(failure_info, arena, entry);
        struct mirror_info *mirror = find_source(arena, &mirrors, failure->subject);
        mirror->state = "failing";
        mirror->job.failure = failure;
    }
    json_decref(failures);
    json_decref(intervals);
    free(settings);
    return mirrors;
}

/* ---- snapshots ---- */

static struct named_snapshot_info_list list_named(struct arena *arena,
                                                  const struct history_settings *settings)
{
    struct named_snapshot_info_list named = {0};
    for (size_t i = 0; i < settings->name_count; i++) {
        const char *name = settings->names[i].text;
        const struct snapshot *snapshot = history_find_at(settings, settings->names[i].at_us);
        struct mirror_name cut;
        uint32_t receiver;
        if (snapshot != NULL && !mirror_name_parse(name, &cut) &&
            !mirror_part_parse(name, &cut, &receiver))
            *REPORT_APPEND(arena, &named) = (struct named_snapshot_info){
                .name = string_of_bytes(arena, name), .time_s = snapshot->time_us / 1000000};
    }
    return named;
}

static struct history_info *describe_snapshots(struct arena *arena,
                                               const struct verdict_records *records)
{
    struct history_settings *settings = load_settings(records);
    uint64_t count = 0, oldest_s = UINT64_MAX, newest_s = 0;
    if (settings == NULL)
        return NULL;
    for (size_t i = 0; i < settings->snapshot_count; i++) {
        if (settings->snapshots[i].state != SNAPSHOT_SEALED)
            continue;
        count++;
        oldest_s = min_u64(oldest_s, settings->snapshots[i].time_us / 1000000);
        newest_s = max_u64(newest_s, settings->snapshots[i].time_us / 1000000);
    }
    struct history_info *snapshots = arena_alloc(arena, sizeof *snapshots);
    *snapshots = (struct history_info){.enabled = settings->minute_us != 0,
                                       .count = count,
                                       .oldest_s = {.value = oldest_s, .is_known = count > 0},
                                       .newest_s = {.value = newest_s, .is_known = count > 0},
                                       .named = list_named(arena, settings)};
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
                            const char *subject, const char *name,
                            const struct failure_info *failure, const char *setting)
{
    char times[60] = "";
    if (failure->runs > 1)
        snprintf(times, sizeof times, " %llu times in a row", failure->runs);
    warning_add(judgement, kind, WARNING_ADVISORY, NULL,
                "%s%s has failed%s on %s (%s)" REMEDY
                "remove the cause and run it again, or if it is not a regular job, end this "
                "warning (toystore config %s)",
                subject, quote_name(name), times, quote_name(failure->host), failure->reason,
                setting);
}

static void judge_backup(struct judgement *judgement, const struct backup_info *backup,
                         const json_t *intervals)
{
    static const char setting[] = "backup-interval none";
    char limit[AGE_TEXT_SIZE];
    if (field_is(backup->state, "failing"))
        warn_of_failure(judgement, KIND_backup_failing, "the backup", "", backup->job.failure,
                        setting);
    else if (field_is(backup->state, "overdue"))
        warning_add(judgement, KIND_backup_overdue, WARNING_ADVISORY, NULL,
                    "no backup of the whole store has succeeded in the last %s" REMEDY
                    "check its timer and its log (journalctl -u toystore-backup), or if backups "
                    "are not regular, end this warning (toystore config %s)",
                    format_limit(intervals, JOB_BACKUP, limit), setting);
}

static void judge_mirror(struct judgement *judgement, const struct mirror_info *mirror,
                         const json_t *intervals)
{
    const char *name = mirror->name;
    char setting[WARNING_OPERAND_MAX], limit[AGE_TEXT_SIZE];
    snprintf(setting, sizeof setting, "mirror-interval %s=none",
             quote_shell_operand(slice_str(name)));
    if (field_is(mirror->state, "failing"))
        warn_of_failure(judgement, KIND_mirror_failing, "the mirror ", name, mirror->job.failure,
                        setting);
    else if (field_is(mirror->state, "overdue"))
        warning_add(judgement, KIND_mirror_overdue, WARNING_ADVISORY, NULL,
                    "the mirror %s has no confirmed cut of the last %s at its %s" REMEDY
                    "check the timer and the log of its source (journalctl -u "
                    "'toystore-mirror@*'), end it as toystore-mirror(7) describes, or if its runs "
                    "are not regular, end this warning (toystore config %s)",
                    quote_name(name), format_limit(intervals, name, limit), mirror->role, setting);
}

void judge_jobs(struct judgement *judgement)
{
    const struct verdict_records *records = judgement->evidence->records;
    struct verdict_report *report = &judgement->report;
    report->snapshots = describe_snapshots(judgement->arena, records);
    report->backup = verdict_backup(judgement->arena, records, judgement->now_s);
    report->mirrors = verdict_mirrors(judgement->arena, records, judgement->now_s);
    json_t *intervals = load_intervals(records);
    json_t *failures = load_failures(records, intervals, judgement->now_s);
    judge_backup(judgement, &report->backup, intervals);
    FOR_ITEMS (mirror, report->mirrors)
        judge_mirror(judgement, mirror, intervals);
    if (records->items[RECORD_LOSSES].state != RECORD_UNKNOWN &&
        (field_is(report->backup.state, "unknown") || !report->mirrors.is_known ||
         failures == NULL || intervals == NULL))
        warning_add(judgement, KIND_jobs_unknown, WARNING_ADVISORY, NULL,
                    "cannot read the records of backups and mirrors, so their state is "
                    "unknown" REMEDY "%s",
                    advise_on_unread_record(judgement));
    json_decref(failures);
    json_decref(intervals);
}
