/* judged: the verdict of `toystore status` about a scenario's cluster, through node 0. */
#ifndef TOYSTORE_TEST_JUDGED_H
#define TOYSTORE_TEST_JUDGED_H

#include "../capacity/chunk_load.h"
#include "../mounted.h"

#include "../../sim/body_model.h"
#include "rules/loss_list.h"

#include "../../unit/report_json.h"
#include "verdict/verdict.h"

enum { JUDGE_EVERY_MS = 100, JUDGE_PATIENCE_MS = 120000, DEAD_MS = 12000 };

static struct verdict verdict;

static inline void judged_read(const char *key, struct verdict_record *ret)
{
    struct toystore_request get = {
        .type = TOYSTORE_GET, .key = bytes_text(key), .strict = 1, .deadline_ms = 1000};
    const struct toystore_result *result = cluster_call(0, &get);
    ret->state = result->status == TOYSTORE_NOT_FOUND ? RECORD_ABSENT : RECORD_UNKNOWN;
    if (result->status != TOYSTORE_OK)
        return;
    ret->state = RECORD_FOUND;
    buf_append(&ret->value, result->versions[0].value.data, result->versions[0].value.size);
}

/* Sets `verdict`, in which every warning must have a remedy. */
static inline void judge(void)
{
    struct verdict_records records = {0};
    for (size_t i = 0; i < RECORD_COUNT; i++)
        records.items[i].state = RECORD_ABSENT;
    judged_read(KEY_LOSSES, &records.items[RECORD_LOSSES]);
    const struct toystore_result *result = cluster_get(0, KEY_CLUSTER_REPORT);
    assert_int_equal(result->status, TOYSTORE_OK);
    struct cluster_report *cluster =
        REPORT_DECODE(cluster_report, slice_public(result->versions[0].value));
    assert_non_null(cluster);
    verdict_clear(&verdict);
    verdict_make(&(struct verdict_evidence){cluster, &records, NULL}, &verdict);
    report_free(cluster);
    verdict_records_clear(&records);
    const json_t *warnings = json_object_get(report_source(verdict.report), "warnings");
    for (size_t i = 0; i < json_array_size(warnings); i++)
        assert_string_not_equal(field_text(json_array_get(warnings, i), "remedy"), "");
}

static inline size_t count_warnings(const char *kind, const json_t **ret_last)
{
    const json_t *warnings = json_object_get(report_source(verdict.report), "warnings");
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        if (kind != NULL && !key_is(json_array_get(warnings, i), "id", kind))
            continue;
        count++;
        *ret_last = json_array_get(warnings, i);
    }
    return count;
}

static inline void print_warnings(void)
{
    const json_t *warnings = json_object_get(report_source(verdict.report), "warnings");
    print_error("%s\n", field_text(report_source(verdict.report), "summary"));
    for (size_t i = 0; i < json_array_size(warnings); i++)
        print_error("%s\n", field_text(json_array_get(warnings, i), "line"));
}

/* Runs until the verdict has a warning of the kind, or none. NULL is any kind. */
static inline const json_t *judge_until(const char *kind, bool is_wanted)
{
    for (uint64_t begun_us = cluster_now_us();; cluster_run_ms(JUDGE_EVERY_MS)) {
        const json_t *warning = NULL;
        judge();
        if ((count_warnings(kind, &warning) > 0) == is_wanted)
            return warning;
        if (cluster_now_us() - begun_us < JUDGE_PATIENCE_MS * 1000ULL)
            continue;
        print_warnings();
        fail_msg("the warning %s %s", kind ? kind : "above", is_wanted ? "is missing" : "stays");
    }
}

/* Waits for the warning, whose remedy must contain `remedy`. */
static inline const json_t *warning_raised(const char *kind, const char *remedy)
{
    const json_t *warning = judge_until(kind, true);
    if (strstr(field_text(warning, "remedy"), remedy) == NULL)
        fail_msg("no remedy \"%s\" in: %s", remedy, field_text(warning, "line"));
    return warning;
}

static inline void warning_ended(const char *kind)
{
    judge_until(kind, false);
}

static inline void becomes_well(void)
{
    judge_until(NULL, false);
}

static uint32_t judged_witnesses; /* one bit for each node */

static inline void judged_configure(unsigned node, struct core_config *config)
{
    config->body_min = 1;
    config->witness = (judged_witnesses >> node & 1) != 0;
}

static inline void judged_start(unsigned count, uint32_t witnesses)
{
    judged_witnesses = witnesses;
    cluster_configure(judged_configure);
    cluster_start(count);
    for (unsigned node = 0; node < count; node++)
        cluster_report_bodies(node);
}

static inline void judged_restart(unsigned node)
{
    cluster_restart(node);
    cluster_report_bodies(node);
}

static inline int judged_stop(void **state)
{
    (void)state;
    verdict_clear(&verdict);
    cluster_stop();
    return 0;
}

#define TEST(name) cmocka_unit_test_teardown(name, judged_stop)

#endif
