/* report_codec: turns a table of fields, such as reports.def, into structs and their JSON codec.
 *
 * A field is F(presence, type, name). The name is both the struct's member and the JSON key.
 *
 *   REQUIRED   a plain C value. A report that lacks it is malformed, and is not decoded.
 *   OPTIONAL   may be unknown, and is then left out. A struct is a pointer, which is NULL if it is
 *              unknown. Any other type has `is_known`, and is read with field_or().
 *   NULLABLE   like OPTIONAL, but written as null if it is unknown.
 *   INLINE     a struct whose fields are written among those of the enclosing object.
 *
 *   U64 I64 BOOL TEXT   numbers, flags and C strings
 *   BYTES      a slice that is decoded exactly even if it is not UTF-8 (see json_bytes()). Decoded
 *              bytes are followed by a NUL.
 *   S          another struct of the table
 *   T_list     an array, with `items` and `count`; T is U64, TEXT, BYTES or a struct
 *   S_map      like S_list, but written as an object. S has two fields: a TEXT key, and a value.
 *
 * The decoder needs jansson, which the core does not link, so it is in json_report_decode.h. */
#ifndef TOYSTORE_WIRE_REPORT_CODEC_H
#define TOYSTORE_WIRE_REPORT_CODEC_H

#include "base/arena.h"
#include "base/buf.h"

/* ---- descriptions of the types, which the encoder and the decoder follow ---- */

struct report_field {
    const char *name; /* JSON key; NULL ends a struct's array of fields */
    enum report_presence { FIELD_REQUIRED, FIELD_OPTIONAL, FIELD_NULLABLE, FIELD_INLINE } presence;
    const struct report_type *type;
    size_t offset;
};

struct report_type {
    enum { AS_U64, AS_I64, AS_BOOL, AS_TEXT, AS_BYTES, AS_STRUCT, AS_LIST, AS_MAP } kind;
    size_t size;
    size_t flags_offset; /* offset of the type's `is_known` flag, which `is_null` follows */
    const struct report_field *(*fields)(void); /* returns the fields of an AS_STRUCT type */
    const struct report_type *item;             /* element type of an AS_LIST or AS_MAP type */
};

/* ---- the structs ---- */

/* NOLINTBEGIN(bugprone-macro-parentheses): the arguments are types */

/* `is_null` marks an unknown field that is written, or was read, as null. */
#define REPORT_SCALAR(NAME, name, type)                                                            \
    typedef type REQUIRED_##NAME;                                                                  \
    typedef struct optional_##name {                                                               \
        type value;                                                                                \
        bool is_known, is_null;                                                                    \
    } OPTIONAL_##NAME, NULLABLE_##NAME;                                                            \
    extern const struct report_type NAME##_type;                                                   \
    static inline struct optional_##name known_##name(type value)                                  \
    {                                                                                              \
        return (struct optional_##name){.value = value, .is_known = true};                         \
    }

#define REPORT_LIST(NAME, tag, type)                                                               \
    typedef struct tag {                                                                           \
        type *items;                                                                               \
        size_t count;                                                                              \
        bool is_known, is_null;                                                                    \
    } REQUIRED_##NAME, OPTIONAL_##NAME, NULLABLE_##NAME;                                           \
    extern const struct report_type NAME##_type;

REPORT_SCALAR(U64, u64, unsigned long long)
REPORT_SCALAR(I64, i64, long long)
REPORT_SCALAR(BOOL, bool, bool)
REPORT_SCALAR(TEXT, text, const char *)
REPORT_SCALAR(BYTES, bytes, struct slice)
REPORT_LIST(U64_list, u64_list, unsigned long long)
REPORT_LIST(TEXT_list, text_list, const char *)
REPORT_LIST(BYTES_list, bytes_list, struct slice)
REPORT_LIST(ANY_list, any_list, uint8_t) /* the layout of every list, for the codec */

/* Declares `struct S` and `struct S_list` from FIELDS_S. */
#define REPORT_MEMBER(presence, type, name) presence##_##type name;
#define REPORT_DECLARE(S)                                                                          \
    typedef struct S {                                                                             \
        FIELDS_##S(REPORT_MEMBER)                                                                  \
    } REQUIRED_##S, INLINE_##S, *OPTIONAL_##S, *NULLABLE_##S;                                      \
    REPORT_LIST(S##_list, S##_list, struct S)                                                      \
    typedef struct S##_list REQUIRED_##S##_map, OPTIONAL_##S##_map;                                \
    extern const struct report_type S##_type, S##_map_type;

/* NOLINTEND(bugprone-macro-parentheses) */

/* Defines the descriptions of S, in one source file. The function gives the rows a name for S. */
#define REPORT_ROW(presence, type, name)                                                           \
    {#name, FIELD_##presence, &type##_type, offsetof(described, name)},
#define REPORT_LIST_TYPE(kind, item)                                                               \
    {kind, sizeof(struct any_list), offsetof(struct any_list, is_known), NULL, &item##_type}
#define REPORT_DEFINE(S)                                                                           \
    static const struct report_field *S##_fields(void)                                             \
    {                                                                                              \
        typedef struct S described;                                                                \
        static const struct report_field rows[] = {FIELDS_##S(REPORT_ROW){0}};                     \
        return rows;                                                                               \
    }                                                                                              \
    const struct report_type S##_type = {AS_STRUCT, sizeof(struct S), 0, S##_fields, NULL};        \
    const struct report_type S##_list_type = REPORT_LIST_TYPE(AS_LIST, S);                         \
    const struct report_type S##_map_type = REPORT_LIST_TYPE(AS_MAP, S);

/* ---- reading ---- */

/* The value of an optional field, or `fallback` if the field is unknown. */
#define field_or(field, fallback) ((field).is_known ? (field).value : (fallback))
/* True if the TEXT field, optional or not, is known and equals `word`. */
#define field_is(field, word)                                                                      \
    _Generic((field), struct optional_text: optional_text_is, default: required_text_is)(field,    \
                                                                                         word)
bool optional_text_is(struct optional_text field, const char *word);
bool required_text_is(const char *field, const char *word);
bool list_has_text(struct text_list list, const char *text);
/* Points `item` at each item of a list. An unknown list has none. */
#define FOR_ITEMS(item, list)                                                                      \
    for (typeof(*(list).items) *item = (list).items;                                               \
         (item) != NULL && (item) < (list).items + (list).count; (item)++)
/* The JSON key of a field, for code that edits JSON as it was received. */
#define FIELD_KEY(S, name) (&#name[0 * offsetof(struct S, name)])

/* ---- writing; a struct only borrows its texts, lists and optional structs ---- */

/* Appends a zeroed item to `*list`, which becomes known, and returns it. Earlier items may move. */
#define REPORT_APPEND(arena, list)                                                                 \
    ((typeof((list)->items))report_append(arena, ((void)sizeof(list)->is_known, list),             \
                                          sizeof *(list)->items))
void *report_append(struct arena *arena, void *list, size_t item_size);
#define report_copy(arena, text) arena_string(arena, slice_str(text))
/* Appends formatted text to a struct text_list. */
#define text_list_add(arena, list, ...)                                                            \
    (*REPORT_APPEND(arena, list) = arena_format(arena, __VA_ARGS__))
/* Appends `*value`, which has the type T of a table, to `out` as JSON without a newline. */
#define REPORT_ENCODE(T, out, value) report_encode(&T##_type, out, (const REQUIRED_##T *){value})
void report_encode(const struct report_type *type, struct buf *out, const void *value);
/* Returns the number of bytes that REPORT_ENCODE() would append. */
#define REPORT_SIZE(T, value) report_size(&T##_type, (const REQUIRED_##T *){value})
size_t report_size(const struct report_type *type, const void *value);
/* Returns the address of a field's value in `object`, or NULL if the field is unknown. */
const void *report_field_value(const struct report_field *field, const void *object);

#endif
