/* fields: reads fields of a report, which may be NULL, lack them, or have another type there. */
#ifndef TOYSTORE_FS_VERDICT_FIELDS_H
#define TOYSTORE_FS_VERDICT_FIELDS_H

#include <jansson.h>
#include <stdbool.h>
#include <string.h>

/* For json_null(), which the linker would take from base/json.c. */
static inline json_t *null_value(void)
{
    return json_pack("n");
}

static inline long long field_number(const json_t *report, const char *name)
{
    return json_integer_value(json_object_get(report, name));
}

/* Like field_number(), but a negative number counts as 0. */
static inline size_t field_count(const json_t *object, const char *name)
{
    long long value = field_number(object, name);
    return value > 0 ? (size_t)value : 0;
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

static inline bool field_is(const json_t *report, const char *name, const char *word)
{
    return strcmp(field_text(report, name), word) == 0;
}

static inline bool list_has_text(const json_t *list, const char *text)
{
    for (size_t i = 0; i < json_array_size(list); i++)
        if (strcmp(text_of(json_array_get(list, i)), text) == 0)
            return true;
    return false;
}

#endif
