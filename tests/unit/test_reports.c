/* The codec of reports, and the reports of every release. The argument is the file of samples, with
 * one line for each: {"protocol", "type", "report"}. */
#include "report_json.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static const char *samples_path;

static const struct report_type *type_named(const char *name)
{
#define ROWS(S) {#S, &S##_type}, {#S "_list", &S##_list_type},
    static const struct {
        const char *name;
        const struct report_type *type;
    } types[] = {REPORT_STRUCTS(ROWS)};
    for (size_t i = 0; i < ARRAY_COUNT(types); i++)
        if (strcmp(types[i].name, name) == 0)
            return types[i].type;
    fail_msg("reports.def has no %s", name);
    return NULL;
}

static void every_released_report_decodes_and_keeps_its_keys_in_order(void **state)
{
    (void)state;
    FILE *file = fopen(samples_path, "r");
    size_t count = 0;
    assert_non_null(file);
    for (json_t *line; (line = json_loadf(file, JSON_DISABLE_EOF_CHECK, NULL)) != NULL; count++) {
        const struct report_type *type = type_named(field_text(line, "type"));
        char *sent = json_dumps(json_object_get(line, "report"), 0);
        void *report = report_decode(type, slice_str(sent));
        if (report == NULL)
            fail_msg("the %s of protocol %lld is refused; a new field must be OPTIONAL",
                     field_text(line, "type"), field_number(line, "protocol"));
        json_t *json = report_to_json(type, report);
        char *again = json_dumps(json, 0);
        assert_string_equal(again, sent);
        free(again);
        free(sent);
        json_decref(json);
        report_free(report);
        json_decref(line);
    }
    assert_true(feof(file) && count > 0);
    fclose(file);
}

/* Decodes a leaver_info that has `rest` after its name. */
#define LEAVER(rest) REPORT_DECODE(leaver_info, slice_str("{\"name\": \"n\"" rest "}"))

static void a_missing_optional_field_is_unknown(void **state)
{
    (void)state;
    struct leaver_info *older = LEAVER(", \"id\": \"1\"");
    struct leaver_info *newer = LEAVER(", \"id\": \"1\", \"removed\": false, \"later\": [1]");
    assert_false(older->removed.is_known);
    assert_true(field_or(older->removed, true));
    assert_false(field_or(newer->removed, true));
    assert_non_null(json_object_get(report_source(newer), "later"));
    report_free(older);
    report_free(newer);
}

static void a_missing_required_field_or_a_wrong_type_is_malformed(void **state)
{
    (void)state;
    assert_null(LEAVER(""));
    assert_null(LEAVER(", \"id\": null"));
    assert_null(LEAVER(", \"id\": 1"));
    assert_null(LEAVER(", \"id\": \"1\", \"removed\": 0"));
    assert_null(REPORT_DECODE(rate_info, slice_str("{\"count\": -1, \"ms\": 1}")));
    assert_null(REPORT_DECODE(survey_info, slice_str("[]")));
    assert_null(REPORT_DECODE(survey_info, slice_of(NULL, 0)));
}

static void names_that_are_not_utf8_survive(void **state)
{
    (void)state;
    static const char *const names[] = {"a", "\xff\n", "c", "\"", "e\\"};
    struct arena arena = {0};
    struct snapshots_report report = {0};
    struct snapshot_info *snapshot = REPORT_APPEND(&arena, &report.moments);
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        *REPORT_APPEND(&arena, &snapshot->names) = slice_str(names[i]);
        REPORT_APPEND(&arena, &report.named)->name = slice_str(names[i]);
    }
    struct snapshots_report *clone = REPORT_CLONE(snapshots_report, &report);
    arena_free(&arena);
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        assert_string_equal((const char *)clone->moments.items[0].names.items[i].data, names[i]);
        assert_string_equal((const char *)clone->named.items[i].name.data, names[i]);
    }
    report_free(clone);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_released_report_decodes_and_keeps_its_keys_in_order),
        cmocka_unit_test(a_missing_optional_field_is_unknown),
        cmocka_unit_test(a_missing_required_field_or_a_wrong_type_is_malformed),
        cmocka_unit_test(names_that_are_not_utf8_survive)};
    samples_path = argc > 1 ? argv[1] : "";
    return cmocka_run_group_tests(tests, NULL, NULL);
}
