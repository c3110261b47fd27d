/* Any bytes as each struct of reports.def: a report that decodes survives a round trip. */
#include "fuzz.h"

#include "fs/core/store/json_report_decode.h"

#define TYPE_OF(S) &S##_type,
static const struct report_type *const types[] = {REPORT_STRUCTS(TYPE_OF)};

/* The first byte selects the type. */
void fuzz_one(struct slice bytes)
{
    if (bytes.size == 0)
        return;
    const struct report_type *type = types[bytes.data[0] % ARRAY_COUNT(types)];
    void *report = report_decode(type, slice_of(bytes.data + 1, bytes.size - 1));
    if (report == NULL)
        return;
    struct buf first = {0}, second = {0};
    void *clone = report_clone(type, report);
    report_encode(type, &first, report);
    report_encode(type, &second, clone);
    assert(slice_equal(buf_slice(&first), buf_slice(&second)));
    buf_free(&first);
    buf_free(&second);
    report_free(clone);
    report_free(report);
}

static void append(struct buf *out, const char *text)
{
    buf_append(out, text, strlen(text));
}

static void append_value(struct prng *prng, const struct report_type *type, struct buf *out);

static void append_fields(struct prng *prng, const struct report_type *type, struct buf *out)
{
    for (const struct report_field *field = type->fields(); field->name != NULL; field++) {
        if (field->presence == FIELD_INLINE) {
            append_fields(prng, field->type, out);
        } else if (field->presence == FIELD_REQUIRED || prng_below(prng, 2) == 0) {
            append(out, ",\"");
            append(out, field->name);
            append(out, "\":");
            append_value(prng, field->type, out);
        }
    }
}

static void append_value(struct prng *prng, const struct report_type *type, struct buf *out)
{
    static const char *const starts[] = {[AS_U64] = "17",
                                         [AS_I64] = "-3",
                                         [AS_BOOL] = "true",
                                         [AS_TEXT] = "\"a\\n\"",
                                         [AS_BYTES] = "\"b\\u0000\"",
                                         [AS_STRUCT] = "{\"key_hex\":\"ff00\"",
                                         [AS_LIST] = "[",
                                         [AS_MAP] = "{\"k\":"};
    append(out, starts[type->kind]);
    if (type->kind == AS_STRUCT)
        append_fields(prng, type, out);
    else if (type->item != NULL)
        append_value(prng, type->kind == AS_MAP ? type->item->fields()[1].type : type->item, out);
    if (type->kind >= AS_STRUCT)
        append(out, type->kind == AS_LIST ? "]" : "}");
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    uint8_t index = (uint8_t)prng_below(prng, ARRAY_COUNT(types));
    buf_append(out, &index, 1);
    append_value(prng, types[index], out);
}
