/* json_report_decode: see json_report_decode.h. */
#include "fs/core/store/json_report_decode.h"

#include "base/name_quoting.h"

#include <jansson.h>
#include <stdlib.h>

/* Callers see only `report`. */
struct decoded {
    json_t *source;
    struct arena arena;
    max_align_t report[];
};

/* `hex` is the value of the key with the suffix "_hex", or NULL. */
static bool read_value(struct arena *arena, const struct report_type *type, json_t *json,
                       json_t *hex, void *ret);

static bool read_field(struct arena *arena, const struct report_field *field, json_t *object,
                       uint8_t *ret)
{
    const struct report_type *type = field->type;
    json_t *json = field->presence == FIELD_INLINE ? object : json_object_get(object, field->name);
    json_t *hex = type == &BYTES_type || type->item == &BYTES_type
                      ? json_object_get(object, arena_format(arena, "%s_hex", field->name))
                      : NULL;
    if (field->presence == FIELD_REQUIRED || field->presence == FIELD_INLINE)
        return read_value(arena, type, json, hex, ret);
    bool is_known = json != NULL && !json_is_null(json);
    if (type->kind != AS_STRUCT) {
        ret[type->flags_offset] = is_known;
        ret[type->flags_offset + 1] = json_is_null(json);
    } else if (is_known) {
        ret = *(void **)ret = arena_alloc(arena, type->size);
    }
    return !is_known || read_value(arena, type, json, hex, ret);
}

static bool read_value(struct arena *arena, const struct report_type *type, json_t *json,
                       json_t *hex, void *ret)
{
    struct slice text = json_is_string(hex) ? quote_unhex(json_string_value(hex))
                        : json_is_string(json)
                            ? slice_of(json_string_value(json), json_string_length(json))
                            : slice_str("");
    switch (type->kind) {
    case AS_U64:
    case AS_I64:
        *(long long *)ret = json_integer_value(json);
        return json_is_integer(json) && (type->kind == AS_I64 || json_integer_value(json) >= 0);
    case AS_BOOL:
        *(bool *)ret = json_is_true(json);
        return json_is_boolean(json);
    case AS_TEXT:
        *(const char **)ret = arena_string(arena, text);
        return json_is_string(json);
    case AS_BYTES:
        *(struct slice *)ret = slice_of(arena_string(arena, text), text.size);
        return json_is_string(json);
    case AS_STRUCT:
        for (const struct report_field *field = type->fields(); field->name != NULL; field++)
            if (!read_field(arena, field, json, (uint8_t *)ret + field->offset))
                return false;
        return json_is_object(json);
    case AS_LIST:
        for (size_t i = 0; i < json_array_size(json); i++)
            if (!read_value(arena, type->item, json_array_get(json, i), json_array_get(hex, i),
                            report_append(arena, ret, type->item->size)))
                return false;
        return json_is_array(json);
    case AS_MAP:
        for (void *at = json_object_iter(json); at != NULL; at = json_object_iter_next(json, at)) {
            const struct report_field *value = &type->item->fields()[1];
            uint8_t *item = report_append(arena, ret, type->item->size);
            *(const char **)item = report_copy(arena, json_object_iter_key(at));
            if (!read_value(arena, value->type, json_object_iter_value(at), NULL,
                            item + value->offset))
                return false;
        }
        return json_is_object(json);
    }
    return false;
}

void *report_read(const struct report_type *type, struct arena *arena, json_t *json)
{
    void *value = arena_alloc(arena, type->size);
    return read_value(arena, type, json, NULL, value) ? value : NULL;
}

void *report_decode(const struct report_type *type, struct slice text)
{
    struct decoded *decoded = base_alloc(sizeof *decoded + type->size);
    decoded->source = json_loadb((const char *)text.data, text.size, JSON_ALLOW_NUL, NULL);
    if (read_value(&decoded->arena, type, decoded->source, NULL, decoded->report))
        return decoded->report;
    report_free(decoded->report);
    return NULL;
}

void *report_take(const struct report_type *type, char *text)
{
    void *report = text != NULL ? report_decode(type, slice_str(text)) : NULL;
    free(text);
    return report;
}

json_t *report_source(void *report)
{
    return container_of(report, struct decoded, report)->source;
}

struct arena *report_arena(void *report)
{
    return &container_of(report, struct decoded, report)->arena;
}

void report_free(void *report)
{
    if (report == NULL)
        return;
    json_decref(report_source(report));
    arena_free(report_arena(report));
    free(container_of(report, struct decoded, report));
}

void *report_clone(const struct report_type *type, const void *value)
{
    struct buf text = {0};
    report_encode(type, &text, value);
    void *clone = report_decode(type, buf_slice(&text));
    assert(clone != NULL);
    buf_free(&text);
    return clone;
}

json_t *report_to_json(const struct report_type *type, const void *value)
{
    void *clone = report_clone(type, value);
    json_t *json = json_incref(report_source(clone));
    report_free(clone);
    return json;
}

struct status_report *cluster_decode_status(const struct cluster_report *cluster, const char *id)
{
    for (size_t i = 0; cluster != NULL && i < cluster->reports.count; i++) {
        const struct member_status_info *entry = &cluster->reports.items[i];
        struct status_report *status =
            field_is(entry->id, id) ? REPORT_DECODE(status_report, entry->status) : NULL;
        if (status != NULL && field_is(status->id, id))
            return status;
        report_free(status);
    }
    return NULL;
}
