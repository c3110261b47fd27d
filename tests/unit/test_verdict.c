/* The verdict for evidence that real processes of this release cannot produce in a short test:
 * older members, missing records, and ages of days. */
#include "rules/snapshot_settings.h"
#include "tree/trash_list.h"
#include "vfs/mirror_snapshot_name.h"
#include "report_json.h"
#include "verdict/backup_mirror_failures.h"
#include "verdict/backup_mirror_intervals.h"
#include "verdict/verdict.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { NOW_S = 1800000000, HOUR_S = 3600, DAY_S = 86400 };

static json_t *cluster;
static struct verdict_records records;
static struct verdict verdict;

static json_t *report_of(const char *name)
{
    return json_object_get(json_object_get(cluster, "reports"), name);
}

static void add_member(const char *name, bool is_storing)
{
    json_array_append_new(json_object_get(cluster, "members"),
                          json_pack("{s:s, s:s, s:s, s:s, s:b, s:b}", "id", name, "name", name,
                                    "host", name, "state", "alive", "storing", is_storing,
                                    "in_ring", is_storing));
    json_object_set_new(json_object_get(cluster, "reports"), name,
                        json_pack("{s:s, s:b, s:[s]}", "id", name, "ready", 1, "secrets", "old"));
}

static int set_up(void **state)
{
    (void)state;
    cluster = json_pack("{s:s, s:i, s:[], s:{}, s:{s:[{s:[{}{}{}], s:i, s:i, s:i}]}, s:{s:i, s:s}}",
                        "id", "n1", "now_s", NOW_S, "members", "reports", "ring", "layouts",
                        "members", "replicas", 3, "write_quorum", 2, "read_quorum", 2, "tolerance",
                        "can_lose_replicated", 1, "reads", "ok");
    add_member("n1", true);
    add_member("n2", true);
    add_member("n3", true);
    add_member("m", false);
    for (size_t i = 0; i < RECORD_COUNT; i++)
        records.items[i].state = RECORD_ABSENT;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    json_decref(cluster);
    verdict_records_clear(&records);
    verdict_clear(&verdict);
    return 0;
}

static void judge(void)
{
    struct cluster_report *report = cluster_of_sketch(cluster);
    assert_non_null(report);
    verdict_clear(&verdict);
    verdict_make(&(struct verdict_evidence){report, &records, NULL}, &verdict);
    report_free(report);
}

/* Expects the state, and then the ids of the warnings. */
static void expect(const char *expected)
{
    char got[300];
    judge();
    const json_t *warnings = json_object_get(report_source(verdict.report), "warnings");
    size_t used =
        (size_t)snprintf(got, sizeof got, "%s", field_text(report_source(verdict.report), "state"));
    for (size_t i = 0; i < json_array_size(warnings); i++)
        used += (size_t)snprintf(got + used, sizeof got - used, " %s",
                                 field_text(json_array_get(warnings, i), "id"));
    assert_string_equal(got, expected);
    assert_int_equal(strstr(verdict.brief, "all is well") != NULL, json_array_size(warnings) == 0);
}

/* Judges anew. Returns the first warning of the kind, or NULL. */
static const json_t *find_warning(const char *kind)
{
    judge();
    const json_t *warnings = json_object_get(report_source(verdict.report), "warnings");
    for (size_t i = 0; i < json_array_size(warnings); i++)
        if (key_is(json_array_get(warnings, i), "id", kind))
            return json_array_get(warnings, i);
    return NULL;
}

#define warning_raised(kind) assert_string_not_equal(field_text(find_warning(kind), "remedy"), "")
#define warning_ended(kind)  assert_null(find_warning(kind))

static struct buf *replace_record(enum record_name name)
{
    records.items[name].state = RECORD_FOUND;
    records.items[name].value.size = 0;
    return &records.items[name].value;
}

static void set_record(enum record_name name, json_t *value)
{
    char *text = json_dumps(value, JSON_ENCODE_ANY);
    buf_append(replace_record(name), text, strlen(text));
    free(text);
    json_decref(value);
}

static void fail_backup_at(int64_t time_s)
{
    json_t *failures = json_object();
    job_failures_add(failures, &(struct job_failure){JOB_BACKUP, "", "", "", time_s});
    set_record(RECORD_FAILURES, failures);
}

static void an_older_member_is_unknown_and_stops_a_rotation(void **state)
{
    (void)state;
    expect("well");
    json_object_del(report_of("m"), "secrets");
    expect("advisory member_too_old");
    assert_true(key_is(json_array_get(json_object_get(report_source(verdict.report), "members"), 0),
                       "health", "unknown"));
    static const char *const nodes[] = {"n1", "n2", "n3"};
    for (size_t i = 0; i < ARRAY_COUNT(nodes); i++)
        json_array_append_new(json_object_get(report_of(nodes[i]), "secrets"), json_string("new"));
    expect("warning secret_unknown member_too_old");
}

static void a_client_cannot_count_older_nodes(void **state)
{
    (void)state;
    json_object_del(report_of("n2"), "secrets");
    json_object_set_new(report_of("n1"), "storing", json_true());
    expect("advisory member_too_old");
    assert_non_null(
        strstr(field_text(report_source(verdict.report), "summary"), "1 more node can fail"));
    json_object_set_new(cluster, "id", json_string("m"));
    expect("advisory member_too_old");
    assert_non_null(
        strstr(field_text(report_source(verdict.report), "summary"), "fault tolerance unknown"));
}

static void missing_evidence_is_never_well(void **state)
{
    (void)state;
    records.items[RECORD_FAILURES].state = RECORD_UNKNOWN;
    expect("advisory jobs_unknown");
    records.items[RECORD_LOSSES].state = RECORD_UNKNOWN;
    expect("warning losses_unknown");
    json_object_set_new(report_of("n2"), "id", json_string("another member"));
    expect("warning member_unknown");
    assert_int_equal(field_number(report_source(verdict.report), "nodes_up"), 2);
    json_object_del(cluster, "tolerance");
    expect("warning member_unknown");
    assert_non_null(
        strstr(field_text(report_source(verdict.report), "summary"), "fault tolerance unknown"));
    json_object_clear(cluster);
    expect("warning member_unknown");
}

static void a_bad_survey_is_never_well(void **state)
{
    (void)state;
    json_t *survey = json_object_get(cluster, "tolerance");
    json_object_set_new(survey, "can_lose_replicated", json_integer(0));
    expect("warning tolerance_reduced");
    json_object_set_new(survey, "can_lose_replicated", json_integer(1));
    json_object_set_new(survey, "reads", json_string("uncertain"));
    expect("warning tolerance_reduced");
    warning_raised("tolerance_reduced");
    json_object_set_new(survey, "reads", json_string("ok"));
    warning_ended("tolerance_reduced");
}

static void unknown_records_are_read_again(void **state)
{
    (void)state;
    records.items[RECORD_INTERVALS].state = records.items[RECORD_CLOCK].state = RECORD_UNKNOWN;
    records.items[RECORD_DISPLACED_BUCKETS].state = RECORD_UNKNOWN;
    warning_raised("buckets_unknown");
    warning_raised("jobs_unknown");
    warning_raised("clock_unknown");
    records.items[RECORD_INTERVALS].state = records.items[RECORD_CLOCK].state = RECORD_ABSENT;
    records.items[RECORD_DISPLACED_BUCKETS].state = RECORD_ABSENT;
    warning_ended("buckets_unknown");
    warning_ended("jobs_unknown");
    warning_ended("clock_unknown");
}

static void set_trash(enum trash_kind kind, uint64_t progress_s)
{
    static struct trash_list list = {.count = 1};
    list.entries[0] = (struct trash_entry){.id = 1,
                                           .kind = kind,
                                           .progress_s = progress_s,
                                           .path = slice_str("builds"),
                                           .failure = slice_str("a/b: no quorum")};
    records.items[RECORD_TRASH].state = RECORD_FOUND;
    records.items[RECORD_TRASH].value.size = 0;
    trash_list_encode(&list, &records.items[RECORD_TRASH].value);
}

static void a_removal_without_progress_is_a_warning(void **state)
{
    (void)state;
    set_trash(TRASH_TREE, NOW_S - HOUR_S - 1);
    warning_raised("removal_stuck");
    assert_non_null(strstr(field_text(find_warning("removal_stuck"), "line"), "a/b: no quorum"));
    set_trash(TRASH_TREE, NOW_S - HOUR_S + 1);
    warning_ended("removal_stuck");
    assert_int_equal(json_array_size(json_object_get(report_source(verdict.report), "trash")), 1);
    set_trash(TRASH_COPY, NOW_S - DAY_S);
    warning_ended("removal_stuck");
    records.items[RECORD_TRASH].state = RECORD_UNKNOWN;
    warning_ended("removal_stuck");
    assert_true(json_is_null(json_object_get(report_source(verdict.report), "trash")));
}

static void data_that_open_files_keep_is_no_warning(void **state)
{
    (void)state;
    expect("well");
    assert_true(json_is_null(json_object_get(report_source(verdict.report), "open_bytes_kept")));
    json_object_set_new(report_of("n2"), "collector", json_pack("{s:i}", "open_bytes_kept", 0));
    expect("well");
    assert_int_equal(field_or(verdict.report->open_bytes_kept, 1), 0);
    json_object_set_new(report_of("n2"), "collector", json_pack("{s:i}", "open_bytes_kept", 700));
    json_object_set_new(report_of("n3"), "collector", json_pack("{s:i}", "open_bytes_kept", 500));
    expect("well");
    assert_int_equal(field_or(verdict.report->open_bytes_kept, 0), 700);
}

static void only_the_older_members_are_to_be_restarted(void **state)
{
    (void)state;
    json_object_del(report_of("m"), "secrets");
    warning_raised("member_too_old");
    assert_null(strstr(field_text(find_warning("member_too_old"), "remedy"), "each node"));
    json_object_del(report_of("n2"), "secrets");
    expect("advisory member_too_old member_too_old");
    assert_null(strstr(field_text(find_warning("member_too_old"), "remedy"), "unmount"));
    json_object_set_new(report_of("m"), "secrets", json_pack("[s]", "old"));
    json_object_set_new(report_of("n2"), "secrets", json_pack("[s]", "old"));
    warning_ended("member_too_old");
}

static void work_is_routine_only_if_all_nodes_have_measured_it(void **state)
{
    static const char *const nodes[] = {"n1", "n2", "n3"};
    (void)state;
    json_object_set_new(report_of("n1"), "moving", json_true());
    for (size_t i = 0; i < ARRAY_COUNT(nodes); i++) {
        expect("warning rebalance");
        json_object_set_new(report_of(nodes[i]), "work", json_string("planned"));
    }
    expect("advisory rebalance");
    assert_true(verdict.has_routine_work && verdict.may_recover && !verdict.healthy);
    json_object_del(cluster, "tolerance");
    expect("warning rebalance");
}

static void a_rebalance_with_an_older_node_has_no_figures(void **state)
{
    (void)state;
    expect("well");
    assert_null(json_object_get(report_source(verdict.report), "rebalance"));
    json_object_set_new(report_of("n1"), "moving", json_true());
    json_object_set_new(report_of("n1"), "transfer", json_object());
    expect("warning rebalance");
    const json_t *rebalance = json_object_get(report_source(verdict.report), "rebalance");
    assert_string_equal(field_text(rebalance, "unknown_because"), "n2 runs an older release");
    assert_true(json_is_null(json_object_get(rebalance, "percent_done")));
    assert_true(json_is_null(json_object_get(rebalance, "seconds_left")));
    assert_true(json_is_null(json_object_get(rebalance, "advancing")));
}

static void a_stuck_rebalance_names_the_full_disk(void **state)
{
    (void)state;
    json_object_update_new(report_of("n2"),
                           json_pack("{s:s, s:i, s:i, s:[{s:s, s:s, s:s}]}", "work", "planned",
                                     "work_idle_s", 60, "partitions_unheld", 1, "troubles", "what",
                                     "disk_full", "member", "n2", "text", "n2 is full"));
    warning_raised("catching_up");
    const json_t *rebalance = json_object_get(report_source(verdict.report), "rebalance");
    assert_string_equal(field_text(rebalance, "unknown_because"),
                        "n2 has received no records for over a minute, and n2 is full");
    assert_true(json_is_false(json_object_get(rebalance, "advancing")));
}

static void set_trouble(const char *text, const char *remedy)
{
    json_object_set_new(report_of("n2"), "troubles",
                        json_pack("[{s:s, s:s, s:s, s:s*}]", "what", "disk_absent", "member", "n2",
                                  "text", text, "remedy", remedy));
}

static void a_name_does_not_move_the_remedy(void **state)
{
    (void)state;
    set_trouble("disk a; b ( is absent; mount it", "mount it");
    assert_string_equal(field_text(find_warning("disk_absent"), "text"), "disk a; b ( is absent");
    assert_string_equal(field_text(find_warning("disk_absent"), "remedy"), "mount it");
    set_trouble("an older node's disk a\nb (c; d) is absent; mount it", NULL);
    assert_string_equal(field_text(find_warning("disk_absent"), "text"),
                        "an older node's disk a\\nb (c; d) is absent");
    assert_string_equal(field_text(find_warning("disk_absent"), "remedy"), "mount it");

    char name[3000] = "";
    memset(name, ';', sizeof name - 1);
    json_t *line = json_sprintf("%s; mount it", name);
    set_trouble(text_of(line), "mount it");
    json_decref(line);
    assert_string_equal(field_text(find_warning("disk_absent"), "remedy"), "mount it");
}

static void a_suggested_command_names_the_node_as_one_word(void **state)
{
    (void)state;
    json_object_set_new(report_of("n1"), "absent", json_pack("[s]", "Ann's; pc"));
    assert_string_equal(field_text(find_warning("member_absent"), "text"),
                        "Ann's; pc does not answer");
    assert_non_null(strstr(field_text(find_warning("member_absent"), "remedy"),
                           " replace 'Ann'\\''s; pc' NEW --force)"));
}

static void a_loss_is_no_advisory(void **state)
{
    (void)state;
    set_record(RECORD_LOSSES, json_string("a malformed record may have held losses"));
    expect("warning data_lost");
}

static void a_node_that_has_left_does_not_count(void **state)
{
    (void)state;
    add_member("n4", true);
    json_object_set_new(report_of("n4"), "ready", json_false());
    expect("warning member_not_ready");
    json_object_set_new(report_of("n4"), "place", json_string("left"));
    expect("well");
}

static void a_decommissioned_node_need_not_answer(void **state)
{
    (void)state;
    add_member("n4", true);
    json_t *entry = json_array_get(json_object_get(cluster, "members"), 4);
    json_object_del(json_object_get(cluster, "reports"), "n4");
    json_object_set_new(entry, "in_ring", json_false());
    expect("warning member_unknown"); /* older nodes do not say whether it is empty */
    json_object_set_new(report_of("n1"), "former_members", json_array());
    json_object_set_new(report_of("n2"), "former_members", json_pack("[s]", "n4"));
    expect("warning member_unknown");
    json_object_set_new(report_of("n2"), "former_members", json_array());
    expect("well");
    json_object_set_new(entry, "in_ring", json_true());
    expect("warning member_unknown");
}

static void a_backup_becomes_overdue_and_its_failure_expires(void **state)
{
    (void)state;
    set_record(RECORD_BACKUP, json_integer(NOW_S - DAY_S));
    expect("well");
    set_record(RECORD_BACKUP, json_integer(NOW_S + 3 * DAY_S)); /* a wrong clock */
    expect("advisory backup_overdue");
    set_record(RECORD_BACKUP, json_integer(NOW_S - 4 * DAY_S));
    expect("advisory backup_overdue");
    fail_backup_at(NOW_S - DAY_S);
    expect("advisory backup_failing");
    fail_backup_at(NOW_S - 3 * DAY_S);
    expect("advisory backup_overdue");
}

static void set_interval(const char *job, int64_t interval_s, int64_t since_s)
{
    json_t *intervals = json_object();
    job_interval_set(intervals, job, interval_s, since_s);
    set_record(RECORD_INTERVALS, intervals);
}

static void the_interval_decides_when_a_backup_is_overdue(void **state)
{
    (void)state;
    set_interval(JOB_BACKUP, DAY_S, NOW_S - DAY_S);
    expect("well");
    set_interval(JOB_BACKUP, DAY_S, NOW_S - 3 * DAY_S); /* and there has never been one */
    expect("advisory backup_overdue");
    set_record(RECORD_BACKUP, json_integer(NOW_S - 9 * DAY_S));
    set_interval(JOB_BACKUP, 7LL * DAY_S, NOW_S);
    expect("well");
    fail_backup_at(NOW_S - 3 * DAY_S);
    expect("advisory backup_failing"); /* it is not overdue yet */
    records.items[RECORD_FAILURES].state = RECORD_ABSENT;
    set_interval(JOB_MIRRORS, 0, NOW_S);
    expect("advisory backup_overdue");
    set_interval(JOB_BACKUP, 0, NOW_S);
    expect("well");
    records.items[RECORD_INTERVALS].state = RECORD_UNKNOWN;
    expect("advisory backup_overdue jobs_unknown");
}

static void set_cut(enum cut_state state, uint64_t age_s)
{
    static struct history_settings settings;
    struct mirror_name name = {.label = "docs", .path = 1, .mirror = 2, .cut = 3, .state = state};
    uint64_t time_us = (NOW_S - age_s) * 1000000;
    history_settings_init(&settings);
    settings.generation = 1;
    settings.minute_us = HISTORY_MINUTE_US;
    settings.snapshot_count = settings.name_count = 1;
    settings.snapshots[0] = (struct snapshot){.at_us = time_us, .time_us = time_us};
    settings.names[0].at_us = time_us;
    mirror_name_format(&name, settings.names[0].text);
    history_settings_encode(&settings, replace_record(RECORD_SNAPSHOTS));
}

static void a_mirror_becomes_overdue(void **state)
{
    static const enum cut_state states[] = {CUT_SENDING, CUT_SENT, CUT_RECEIVED};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(states); i++) {
        set_cut(states[i], HOUR_S);
        expect("well");
        set_cut(states[i], 3ULL * HOUR_S);
        expect("advisory mirror_overdue");
    }
}

static void coded_reads_fail_only_if_there_is_coded_data(void **state)
{
    (void)state;
    json_object_del(json_object_get(cluster, "reports"), "n3");
    json_object_set_new(json_object_get(cluster, "tolerance"), "reads",
                        json_string("too_few_shards"));
    expect("warning member_unknown");
    assert_non_null(strstr(verdict.brief, "some reads may fail"));
    json_object_set_new(report_of("n2"), "coded_chunks", json_integer(1));
    expect("warning member_unknown");
    assert_non_null(strstr(verdict.brief, "reads of coded data fail"));
}

static void delayed_writes_do_not_prove_a_restart(void **state)
{
    (void)state;
    json_object_set_new(report_of("n2"), "leases_forgotten_ms", json_integer(900));
    expect("warning leases_expiring");
    assert_null(strstr(verdict.conditions.items[0], "restarted"));
}

static void failing_disks_on_most_nodes_endanger_writes(void **state)
{
    static const char *const nodes[] = {"n1", "n2"};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(nodes); i++)
        json_object_set_new(report_of(nodes[i]), "troubles",
                            json_pack("[{s:s, s:s}]", "what", "disk_failing", "member", nodes[i]));
    expect("warning disk_failing disk_failing");
    assert_non_null(strstr(verdict.brief, "some writes may fail"));
}

static void expect_tolerance(int can_stop, int can_fail, const char *text)
{
    judge();
    const json_t *tolerance = json_object_get(report_source(verdict.report), "tolerance");
    assert_int_equal(field_number(tolerance, "can_stop"), can_stop);
    assert_int_equal(field_number(tolerance, "can_fail"), can_fail);
    if (text != NULL)
        assert_string_equal(strrchr(field_text(report_source(verdict.report), "summary"), ';'),
                            text);
}

static void a_node_can_fail_only_if_service_goes_on(void **state)
{
    (void)state;
    json_t *survey = json_object_get(cluster, "tolerance");
    json_object_set_new(survey, "can_lose_writable", json_integer(1));
    expect_tolerance(1, 1, "; 1 more node can fail");
    json_object_set_new(survey, "can_lose_coded", json_integer(0));
    expect_tolerance(0, 0, "; 0 more nodes can fail");
    json_object_set_new(survey, "can_lose_coded", json_integer(2));
    json_object_set_new(survey, "can_lose_writable", json_integer(0));
    expect_tolerance(0, 1, "; 0 more nodes can fail, but data survives the loss of 1");
    json_object_set_new(survey, "can_lose_writable", json_integer(1));
    json_object_set_new(report_of("n2"), "troubles",
                        json_pack("[{s:s, s:s}]", "what", "disk_failing", "member", "n2"));
    expect_tolerance(0, 1, NULL);
}

static json_t *layout_with(int nodes, int copies, int writes, int reads)
{
    json_t *members = json_array();
    for (int i = 0; i < nodes; i++)
        json_array_append_new(members, json_object());
    return json_pack("{s:o, s:i, s:i, s:i}", "members", members, "replicas", copies, "write_quorum",
                     writes, "read_quorum", reads);
}

static void a_healthy_cluster_has_a_proven_second_copy(void **state)
{
    (void)state;
    json_t *layouts = json_object_get(json_object_get(cluster, "ring"), "layouts");
    json_t *survey = json_object_get(cluster, "tolerance");
    json_object_set_new(survey, "can_lose_coded", json_integer(0));
    expect("warning tolerance_reduced");
    json_object_set_new(survey, "can_lose_coded", json_integer(1));
    json_array_set_new(layouts, 0, layout_with(3, 2, 2, 1));
    expect("well");
    json_object_set_new(survey, "can_lose_replicated", json_integer(0));
    expect("warning tolerance_reduced");
    json_array_set_new(layouts, 0, layout_with(3, 1, 1, 1));
    expect("well");
    json_object_clear(survey);
    expect("warning tolerance_reduced");
}

static void a_hint_is_routine_only_if_the_write_has_two_copies(void **state)
{
    static const char *const nodes[] = {"n1", "n2", "n3"};
    (void)state;
    json_t *layouts = json_object_get(json_object_get(cluster, "ring"), "layouts");
    for (size_t i = 0; i < ARRAY_COUNT(nodes); i++)
        json_object_update_new(report_of(nodes[i]),
                               json_pack("{s:s, s:i}", "work", "none", "uptime_s", HOUR_S));
    json_object_update_new(report_of("n1"),
                           json_pack("{s:i, s:[{s:s, s:b, s:i, s:i}]}", "hints", 1, "hints_for",
                                     "id", "n2", "reachable", 1, "hints", 1, "oldest_s", 1));
    expect("advisory hints_pending");
    json_array_set_new(layouts, 0, layout_with(3, 3, 1, 3));
    expect("warning hints_pending");
    json_array_set_new(layouts, 0, layout_with(3, 2, 2, 1));
    expect("warning hints_pending");

    assert_non_null(strstr(field_text(find_warning("hints_pending"), "remedy"), "by itself"));
    json_object_set_new(report_of("n2"), "troubles",
                        json_pack("[{s:s, s:s}]", "what", "witness_full", "member", "n2"));
    assert_null(strstr(field_text(find_warning("hints_pending"), "remedy"), "by itself"));
}

/* Such a survey lacks "can_lose_writable". */
static void the_survey_of_an_earlier_release_promises_no_more(void **state)
{
    static const struct {
        int nodes, copies, writes, reads, can_lose, can_stop;
    } cases[] = {{1, 3, 2, 2, 0, 0}, {2, 3, 2, 2, 1, 0}, {3, 1, 1, 1, 0, 0}, {3, 2, 2, 1, 1, 0},
                 {4, 4, 3, 2, 2, 1}, {4, 4, 3, 2, 1, 0}, {5, 5, 3, 3, 2, 2}, {3, 3, 3, 1, 2, 0},
                 {3, 3, 1, 3, 1, 0}, {3, 3, 2, 2, 1, 1}};
    (void)state;
    json_t *layouts = json_object_get(json_object_get(cluster, "ring"), "layouts");
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        json_array_set_new(
            layouts, 0,
            layout_with(cases[i].nodes, cases[i].copies, cases[i].writes, cases[i].reads));
        json_object_set_new(json_object_get(cluster, "tolerance"), "can_lose_replicated",
                            json_integer(cases[i].can_lose));
        expect_tolerance(cases[i].can_stop, cases[i].can_lose, NULL);
    }
    json_array_insert_new(layouts, 0, layout_with(2, 3, 2, 2)); /* the third node is joining */
    expect_tolerance(0, 1, NULL);
    json_array_remove(layouts, 0);
    json_object_set_new(report_of("n2"), "troubles",
                        json_pack("[{s:s, s:s}]", "what", "disk_full", "member", "n2"));
    expect_tolerance(0, 1, NULL);
}

/* ---- advice ---- */

static json_t *entry_of(const char *id)
{
    const json_t *members = json_object_get(cluster, "members");
    for (size_t i = 0; i < json_array_size(members); i++)
        if (key_is(json_array_get(members, i), "id", id))
            return json_array_get(members, i);
    return NULL;
}

static void set_text(json_t *object, const char *name, const char *text)
{
    json_object_set_new(object, name, json_string(text));
}

static void take_down(const char *id)
{
    json_object_del(json_object_get(cluster, "reports"), id);
    set_text(entry_of(id), "state", "dead");
    if (field_is_true(entry_of(id), "in_ring"))
        json_object_set_new(report_of("n1"), "absent",
                            json_pack("[s]", field_text(entry_of(id), "name")));
}

static bool is_said(const char *words)
{
    find_warning("");
    char *text = json_dumps(json_object_get(report_source(verdict.report), "warnings"), 0);
    bool is_found = strstr(text, words) != NULL;
    free(text);
    return is_found;
}

static void add_trouble(const char *id, const char *what, const char *remedy)
{
    json_object_set_new(report_of(id), "troubles",
                        json_pack("[{s:s, s:s, s:o, s:s}]", "what", what, "member", id, "text",
                                  json_sprintf("problem; %s", remedy), "remedy", remedy));
}

#define TOO_OLD "this node supports protocol versions 6 to 6; first upgrade this node to a version"

static void the_process_that_refuses_a_majority_is_blamed(void **state)
{
    static const char *const healthy[] = {"n1", "n2", "m"};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(healthy); i++)
        set_text(report_of(healthy[i]), "refused_by", "n3:0: " TOO_OLD);
    expect("well"); /* it has been upgraded, and answers */
    take_down("n3");
    expect("warning member_refused");
    assert_true(key_is(find_warning("member_refused"), "node", "n3") && verdict.may_recover);
    assert_true(is_said("upgrade toystore there") && !is_said("--force"));

    for (size_t i = 0; i < ARRAY_COUNT(healthy); i++)
        set_text(report_of(healthy[i]), "refused_by", "n3:0: it has a different secret");
    expect("warning member_refused");
    assert_true(key_is(find_warning("member_refused"), "node", "n3"));
    assert_true(is_said("a different secret") && !is_said("--force"));

    for (size_t i = 0; i < ARRAY_COUNT(healthy); i++)
        set_text(report_of(healthy[i]), "refused_by", "n3:0: this is a different cluster");
    expect("warning member_absent member_refused");
    assert_true(is_said("the process at n3:0") && is_said("replace n3 NEW --force"));
}

static void an_old_process_outside_the_ring_is_advisory(void **state)
{
    (void)state;
    set_text(report_of("n1"), "refused_by", "n4:1: " TOO_OLD);
    set_text(report_of("n2"), "refused_by", "n4:1: " TOO_OLD);
    expect("advisory member_refused");
}

static void a_refused_minority_stops_no_node(void **state)
{
    (void)state;
    take_down("n2");
    take_down("n3");
    set_text(report_of("n1"), "refused_by", "n3:0: it has a different secret");
    assert_true(key_is(find_warning("member_refused"), "node", "n1"));
    assert_false(is_said("stop it") || is_said("switch it off") || is_said("--force"));
}

static void a_running_node_is_never_forced_out(void **state)
{
    (void)state;
    json_object_set_new(report_of("n2"), "absent", json_pack("[s]", "n3"));
    add_trouble("n2", "recovery_waits", "run: toystore remove n3 --force --accept-loss");
    expect("warning recovery_waits member_absent");
    assert_false(is_said("--force"));
    take_down("n3");
    assert_true(is_said("remove n3 --force") && is_said("replace n3 NEW --force"));
    add_trouble("n1", "abandoned_history", "decide");
    assert_false(is_said("--force"));
}

static void a_node_that_the_quorum_needs_keeps_running(void **state)
{
    (void)state;
    add_trouble("n2", "store_damaged", "restart the node");
    assert_true(is_said("restart the node"));
    take_down("n3");
    assert_false(is_said("restart the node"));
}

static void a_reused_name_is_replaced_by_the_id(void **state)
{
    (void)state;
    json_t *layouts = json_object_get(json_object_get(cluster, "ring"), "layouts");
    json_array_insert_new(layouts, 0, json_pack("{s:[{s:s}]}", "members", "id", "leaver"));
    add_member("leaver", true);
    set_text(entry_of("leaver"), "name", "n3");
    take_down("leaver");
    json_object_set_new(entry_of("leaver"), "in_ring", json_false());
    assert_true(is_said("replace leaver NEW --force"));
    take_down("n3");
    assert_false(is_said("--force")); /* two nodes are down */
}

static void a_successor_has_joined_after_the_loss(void **state)
{
    (void)state;
    json_t *joined = json_pack("{s:i}", "n2", 1);
    json_object_set_new(cluster, "joined_after", joined);
    json_object_set_new(entry_of("n3"), "layout", json_integer(2));
    take_down("n3");
    set_text(entry_of("n2"), "host", "n3");
    set_text(report_of("n2"), "place", "in");
    assert_true(is_said(" NEW --force"));
    json_object_set_new(joined, "n2", json_integer(2));
    assert_true(is_said("replace n3 n2 --force"));

    add_member("n4", true);
    set_text(entry_of("n4"), "name", "n3");
    set_text(report_of("n4"), "place", "joining");
    assert_true(is_said("replace n3 n4 --force"));
    set_text(report_of("n4"), "place", "left");
    json_object_del(cluster, "joined_after"); /* an older collector */
    assert_true(is_said(" NEW --force"));
}

static void a_former_node_with_a_bad_disk_is_to_be_stopped(void **state)
{
    (void)state;
    json_t *layouts = json_object_get(json_object_get(cluster, "ring"), "layouts");
    json_object_set_new(json_array_get(layouts, 0), "layout", json_integer(4));
    add_member("n4", true);
    json_object_set_new(entry_of("n4"), "in_ring", json_false());
    set_text(report_of("n4"), "place", "removed");
    add_trouble("n4", "witness_full", "replace it");
    expect("advisory member_outside");
    assert_true(is_said("stop that node") && !is_said("replace it"));

    json_object_update_new(report_of("n4"), json_pack("{s:s, s:i, s:[{s:s}]}", "place", "in",
                                                      "layout", 2, "movements", "name", "n2"));
    add_trouble("n4", "disk_failing", "replace the node");
    expect("warning member_outside");
    assert_true(is_said("stop that node") && !verdict.moves);
    json_object_set_new(report_of("n2"), "chunks_missing", json_integer(1));
    assert_false(is_said("stop that node"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

static void a_lack_of_space_that_the_node_does_not_confirm_may_end(void **state)
{
    (void)state;
    json_t *full = json_pack("[{s:s, s:s, s:b, s:s}]", "what", "disk_full", "member", "n2", "holds",
                             1, "text", "the disk of n2 is full; delete files");
    json_object_set_new(report_of("n1"), "troubles", full);
    json_object_set(report_of("n2"), "troubles", full);
    judge();
    assert_false(verdict.may_recover);
    json_object_set_new(report_of("n2"), "troubles", json_array());
    expect("warning disk_full");
    assert_true(verdict.may_recover);

    json_object_set_new(json_array_get(full, 0), "what", json_string("chunks_no_space"));
    json_object_set(report_of("n2"), "troubles", full);
    json_object_del(report_of("n1"), "troubles");
    expect("warning chunks_no_space");
    assert_true(verdict.may_recover);
    json_array_append_new(
        full, json_pack("{s:s, s:s, s:b}", "what", "disk_filling", "member", "n2", "advisory", 1));
    judge();
    assert_false(verdict.may_recover);
}

static void the_clock_of_an_older_member_is_known_from_gossip(void **state)
{
    (void)state;
    json_t *mount = json_array_get(json_object_get(cluster, "members"), 3);
    json_object_set_new(mount, "clock_ahead_ms", json_integer(-90000));
    expect("advisory clock_wrong");
    assert_true(is_said("the clock of m (m) is 90.0 s behind"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(an_older_member_is_unknown_and_stops_a_rotation),
        TEST(a_client_cannot_count_older_nodes),
        TEST(missing_evidence_is_never_well),
        TEST(a_bad_survey_is_never_well),
        TEST(unknown_records_are_read_again),
        TEST(a_removal_without_progress_is_a_warning),
        TEST(data_that_open_files_keep_is_no_warning),
        TEST(only_the_older_members_are_to_be_restarted),
        TEST(work_is_routine_only_if_all_nodes_have_measured_it),
        TEST(a_rebalance_with_an_older_node_has_no_figures),
        TEST(a_stuck_rebalance_names_the_full_disk),
        TEST(a_name_does_not_move_the_remedy),
        TEST(a_suggested_command_names_the_node_as_one_word),
        TEST(the_interval_decides_when_a_backup_is_overdue),
        TEST(a_loss_is_no_advisory),
        TEST(a_lack_of_space_that_the_node_does_not_confirm_may_end),
        TEST(the_clock_of_an_older_member_is_known_from_gossip),
        TEST(a_node_that_has_left_does_not_count),
        TEST(a_decommissioned_node_need_not_answer),
        TEST(a_backup_becomes_overdue_and_its_failure_expires),
        TEST(a_mirror_becomes_overdue),
        TEST(coded_reads_fail_only_if_there_is_coded_data),
        TEST(delayed_writes_do_not_prove_a_restart),
        TEST(failing_disks_on_most_nodes_endanger_writes),
        TEST(a_node_can_fail_only_if_service_goes_on),
        TEST(a_healthy_cluster_has_a_proven_second_copy),
        TEST(a_hint_is_routine_only_if_the_write_has_two_copies),
        TEST(the_survey_of_an_earlier_release_promises_no_more),
        TEST(the_process_that_refuses_a_majority_is_blamed),
        TEST(an_old_process_outside_the_ring_is_advisory),
        TEST(a_refused_minority_stops_no_node),
        TEST(a_running_node_is_never_forced_out),
        TEST(a_node_that_the_quorum_needs_keeps_running),
        TEST(a_reused_name_is_replaced_by_the_id),
        TEST(a_successor_has_joined_after_the_loss),
        TEST(a_former_node_with_a_bad_disk_is_to_be_stopped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
