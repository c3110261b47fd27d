/* report_codec: the encoder of reports, and the functions that fill and read their fields. */
#include "wire/report_codec.h"

#include "base/json.h"

#define SCALAR_TYPE(T) {AS_##T, sizeof(REQUIRED_##T), offsetof(OPTIONAL_##T, is_known), NULL, NULL}
const struct report_type U64_type = SCALAR_TYPE(U64), I64_type = SCALAR_TYPE(I64),
                         BOOL_type = SCALAR_TYPE(BOOL), TEXT_type = SCALAR_TYPE(TEXT),
                         BYTES_type = SCALAR_TYPE(BYTES),
                         U64_list_type = REPORT_LIST_TYPE(AS_LIST, U64),
                         TEXT_list_type = REPORT_LIST_TYPE(AS_LIST, TEXT),
                         BYTES_list_type = REPORT_LIST_TYPE(AS_LIST, BYTES);

bool required_text_is(const char *field, const char *word)
{
    return strcmp(field, word) == 0;
}

bool optional_text_is(struct optional_text field, const char *word)
{
    return field.is_known && strcmp(field.value, word) == 0;
}

bool list_has_text(struct text_list list, const char *text)
{
    FOR_ITEMS (item, list)
        if (strcmp(*item, text) == 0)
            return true;
    return false;
}

/* A list's capacity is its count, rounded up to a power of two. */
void *report_append(struct arena *arena, void *list, size_t item_size)
{
    struct any_list any;
    memcpy(&any, list, sizeof any);
    if ((any.count & (any.count - 1)) == 0) {
        uint8_t *larger = arena_alloc(arena, max_size(2 * any.count, 1) * item_size);
        any.items = any.count > 0 ? memcpy(larger, any.items, any.count * item_size) : larger;
    }
    void *item = memset(any.items + any.count++ * item_size, 0, item_size);
    any.is_known = true;
    memcpy(list, &any, sizeof any);
    return item;
}

const void *report_field_value(const struct report_field *field, const void *object)
{
    const uint8_t *at = (const uint8_t *)object + field->offset;
    if (field->presence == FIELD_REQUIRED || field->presence == FIELD_INLINE)
        return at;
    if (field->type->kind == AS_STRUCT)
        return *(void *const *)at;
    return at[field->type->flags_offset] ? at : NULL;
}

static void write_value(struct json *json, const char *name, const struct report_type *type,
                        const void *value);

static void write_fields(struct json *json, const struct report_type *type, const uint8_t *object)
{
    assert(object != NULL);
    for (const struct report_field *field = type->fields(); field->name != NULL; field++) {
        const void *value = report_field_value(field, object);
        if (field->presence == FIELD_INLINE)
            write_fields(json, field->type, value);
        else if (value != NULL)
            write_value(json, field->name, field->type, value);
        else if (field->presence == FIELD_NULLABLE ||
                 (field->type->kind != AS_STRUCT &&
                  object[field->offset + field->type->flags_offset + 1])) /* is_null */
            json_null(json, field->name);
    }
}

static void write_list(struct json *json, const char *name, const struct report_type *type,
                       const void *value)
{
    const struct report_field *entry = type->kind == AS_MAP ? type->item->fields() : NULL;
    struct any_list list;
    memcpy(&list, value, sizeof list);
    if (type->item == &BYTES_type) {
        json_names(json, name, (const struct slice *)list.items, list.count);
        return;
    }
    json_open(json, name, entry != NULL ? '{' : '[');
    for (size_t i = 0; i < list.count; i++) {
        const uint8_t *item = list.items + i * type->item->size;
        if (entry != NULL)
            write_value(json, *(const char *const *)item, entry[1].type, item + entry[1].offset);
        else
            write_value(json, NULL, type->item, item);
    }
    json_close(json, entry != NULL ? '}' : ']');
}

static void write_value(struct json *json, const char *name, const struct report_type *type,
                        const void *value)
{
    switch (type->kind) {
    case AS_U64:
        json_u64(json, name, *(const unsigned long long *)value);
        break;
    case AS_I64:
        json_i64(json, name, *(const long long *)value);
        break;
    case AS_BOOL:
        json_bool(json, name, *(const bool *)value);
        break;
    case AS_TEXT:
        json_text(json, name, *(const char *const *)value ? *(const char *const *)value : "");
        break;
    case AS_BYTES:
        json_bytes(json, name, *(const struct slice *)value);
        break;
    case AS_STRUCT:
        json_open(json, name, '{');
        write_fields(json, type, value);
        json_close(json, '}');
        break;
    case AS_LIST:
    case AS_MAP:
        write_list(json, name, type, value);
    }
}

void report_encode(const struct report_type *type, struct buf *out, const void *value)
{
    write_value(&(struct json){.out = out}, NULL, type, value);
}

size_t report_size(const struct report_type *type, const void *value)
{
    struct buf text = {0};
    report_encode(type, &text, value);
    size_t size = text.size;
    buf_free(&text);
    return size;
}
