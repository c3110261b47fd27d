#include "cli/render.h"

#include "base/name_quoting.h"
#include "cli/columns.h"
#include "cli/json_file_names.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

enum { COLUMNS_MAX = 32, INDENT = 2 };

/* Returns a value as one safe line. The caller frees it. */
static char *one_line(const json_t *value)
{
    if (json_is_string(value))
        return base_string(slice_str(
            quote_text_bytes(slice_of(json_string_value(value), json_string_length(value)))));
    if (value == NULL || json_is_null(value))
        return base_string(slice_str("-"));
    if (json_is_boolean(value))
        return base_string(slice_str(json_is_true(value) ? "yes" : "no"));
    char *encoded = json_dumps(value, JSON_ENCODE_ANY | JSON_COMPACT);
    char *line = base_string(slice_str(quote_json(encoded)));
    free(encoded);
    return line;
}

static bool is_size(const char *key, const json_t *value)
{
    const char *last_word = strrchr(key, '_') != NULL ? strrchr(key, '_') + 1 : key;
    return json_is_integer(value) && json_integer_value(value) >= 0 &&
           (strcmp(last_word, "size") == 0 || strcmp(last_word, "bytes") == 0 ||
            starts_with(key, "bytes_"));
}

/* Like one_line() for a member of `object`. A sentence has its names quoted already, but some
 * members are a bare name. */
static char *member_line(const json_t *object, const char *key)
{
    static const char *const name_keys[] = {"key", "path", "fetch_waits_for", "give_waits_for"};
    const json_t *value = json_object_get(object, key);
    char size[COLUMNS_SIZE_TEXT_SIZE];
    if (is_size(key, value))
        return base_string(slice_str(columns_size((uint64_t)json_integer_value(value), size)));
    for (size_t i = 0; i < ARRAY_COUNT(name_keys) && json_is_string(value); i++)
        if (strcmp(key, name_keys[i]) == 0)
            return base_string(slice_str(columns_listed_name(json_names_get(object, key))));
    return one_line(value);
}

/* Returns true for a member that only repeats the bytes of another one; see json_file_names.h. */
static bool is_hex(const char *key)
{
    const char *suffix = strrchr(key, '_');
    return suffix != NULL && strcmp(suffix, "_hex") == 0;
}

static int width(const char *text)
{
    return (int)columns_width(quote_text(text));
}

static void print_cell(const char *text, int wide, bool last)
{
    columns_print(quote_text(text), last ? 0 : (size_t)wide + 2);
    if (last)
        putchar('\n');
}

/* The columns of a table are the names of its first row, in its order. */
static void table(const json_t *rows, int indent)
{
    const char *names[COLUMNS_MAX];
    int widths[COLUMNS_MAX], columns = 0;
    const char *name;
    json_t *value, *row;
    size_t index;
    json_object_foreach(json_array_get(rows, 0), name, value)
    {
        if (columns == COLUMNS_MAX)
            break;
        if (is_hex(name))
            continue;
        widths[columns] = width(name);
        names[columns++] = name;
    }
    json_array_foreach(rows, index, row)
    {
        for (int i = 0; i < columns; i++) {
            char *cell = member_line(row, names[i]);
            widths[i] = width(cell) > widths[i] ? width(cell) : widths[i];
            free(cell);
        }
    }
    printf("%*s", indent, "");
    for (int i = 0; i < columns; i++)
        print_cell(names[i], widths[i], i + 1 == columns);
    json_array_foreach(rows, index, row)
    {
        printf("%*s", indent, "");
        for (int i = 0; i < columns; i++) {
            char *cell = member_line(row, names[i]);
            print_cell(cell, widths[i], i + 1 == columns);
            free(cell);
        }
    }
}

static bool is_list_of(const json_t *value, bool (*kind)(const json_t *one))
{
    return json_is_array(value) && kind(json_array_get(value, 0));
}

static bool is_object(const json_t *one)
{
    return json_is_object(one);
}

/* Words with spaces between them are for reading: a line each. */
static bool is_sentence(const json_t *one)
{
    return json_is_string(one) && strchr(json_string_value(one), ' ') != NULL;
}

static bool is_table(const json_t *value)
{
    return is_list_of(value, is_object);
}

/* A row that holds a table of its own does not fit a line. */
static bool is_flat(const json_t *rows)
{
    size_t index;
    json_t *row, *value;
    const char *name;
    json_array_foreach(rows, index, row)
    {
        json_object_foreach(row, name, value)
        {
            if (is_table(value) || is_list_of(value, is_sentence))
                return false;
        }
    }
    return true;
}

static void object(json_t *value, int indent);

static void rows(json_t *value, int indent)
{
    size_t index;
    json_t *row;
    if (is_flat(value)) {
        table(value, indent);
        return;
    }
    json_array_foreach(value, index, row)
    {
        if (index > 0)
            puts("");
        object(row, indent);
    }
}

static void lines(const json_t *value, int indent)
{
    size_t index;
    json_t *line;
    json_array_foreach(value, index, line)
    {
        char *text = one_line(line);
        printf("%*s%s\n", indent, "", text);
        free(text);
    }
}

static void object(json_t *value, int indent)
{
    const char *name;
    json_t *member;
    int widest = 0;
    json_object_foreach(value, name, member)
    {
        if (!is_hex(name) && width(name) > widest)
            widest = width(name);
    }
    json_object_foreach(value, name, member)
    {
        if (is_hex(name))
            continue;
        if (is_table(member)) {
            printf("%*s%s:\n", indent, "", quote_text(name));
            rows(member, indent + INDENT);
        } else if (is_list_of(member, is_sentence)) {
            printf("%*s%s:\n", indent, "", quote_text(name));
            lines(member, indent + INDENT);
        } else if (json_is_object(member)) {
            printf("%*s%s:\n", indent, "", quote_text(name));
            object(member, indent + INDENT);
        } else {
            char *text = member_line(value, name);
            printf("%*s", indent, "");
            print_cell(name, widest, false);
            puts(text);
            free(text);
        }
    }
}

void render_value(json_t *root)
{
    if (is_table(root)) {
        rows(root, 0);
    } else if (json_is_object(root)) {
        object(root, 0);
    } else {
        char *text = one_line(root);
        puts(text);
        free(text);
    }
}

bool render(const char *json)
{
    json_t *root = json_loads(json, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    if (root == NULL)
        return false;
    render_value(root);
    json_decref(root);
    return true;
}
