/* Reports as JSON, for tests. They name the keys themselves, so that they notice a renamed field.
 */
#ifndef TOYSTORE_TEST_REPORT_JSON_H
#define TOYSTORE_TEST_REPORT_JSON_H

#include "fs/core/store/json_report_decode.h"

#include <jansson.h>
#include <stdlib.h>

static inline long long field_number(const json_t *report, const char *name)
{
    return json_integer_value(json_object_get(report, name));
}

static inline bool field_is_true(const json_t *report, const char *name)
{
    return json_is_true(json_object_get(report, name));
}

static inline const char *text_of(const json_t *value)
{
    const char *text = json_string_value(value);
    return text != NULL ? text : "";
}

static inline const char *field_text(const json_t *report, const char *name)
{
    return text_of(json_object_get(report, name));
}

static inline bool key_is(const json_t *report, const char *name, const char *word)
{
    return strcmp(field_text(report, name), word) == 0;
}

/* Gives each required field that `json` lacks an empty value, at every level. */
static inline void fill_required(const struct report_type *type, json_t *json)
{
    static const char *const empty[] = {
        [AS_U64] = "0",      [AS_I64] = "0",     [AS_BOOL] = "false", [AS_TEXT] = "\"\"",
        [AS_BYTES] = "\"\"", [AS_STRUCT] = "{}", [AS_LIST] = "[]",    [AS_MAP] = "{}"};
    for (size_t i = 0; type->kind == AS_LIST && i < json_array_size(json); i++)
        fill_required(type->item, json_array_get(json, i));
    if (type->kind != AS_STRUCT || !json_is_object(json))
        return;
    for (const struct report_field *field = type->fields(); field->name != NULL; field++) {
        if (field->presence == FIELD_REQUIRED && json_object_get(json, field->name) == NULL)
            json_object_set_new(json, field->name,
                                json_loads(empty[field->type->kind], JSON_DECODE_ANY, NULL));
        fill_required(field->type,
                      field->presence == FIELD_INLINE ? json : json_object_get(json, field->name));
    }
}

/* Completes and decodes a sketch of the report "cluster", whose "reports" may be objects. Returns
 * NULL if it is malformed. */
static inline struct cluster_report *cluster_of_sketch(const json_t *sketch)
{
    json_t *json = json_deep_copy(sketch), *reports = json_object_get(json, "reports");
    fill_required(&cluster_report_type, json);
    for (void *at = json_object_iter(reports); at; at = json_object_iter_next(reports, at)) {
        fill_required(&status_report_type, json_object_iter_value(at));
        char *text = json_dumps(json_object_iter_value(at), JSON_ENCODE_ANY);
        json_object_iter_set_new(reports, at, json_string(text));
        free(text);
    }
    struct cluster_report *cluster = REPORT_TAKE(cluster_report, json_dumps(json, 0));
    json_decref(json);
    return cluster;
}

#endif
