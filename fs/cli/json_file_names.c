/* Names in the JSON values of jansson; see json_file_names.h. */
#include "cli/json_file_names.h"

#include "base/name_quoting.h"
#include "base/utf8.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

enum { KEY_SIZE = 64 };

static const char *hex_key(const char *key, char ret[KEY_SIZE])
{
    snprintf(ret, KEY_SIZE, "%s_hex", key);
    return ret;
}

static json_t *name_string(struct slice name)
{
    if (name.size > 0 && utf8_is_valid(name))
        return json_stringn((const char *)name.data, name.size);
    return json_string(quote_escaped(name));
}

void json_names_set(json_t *object, const char *key, struct slice name)
{
    char hex[KEY_SIZE];
    json_object_set_new(object, key, name_string(name));
    if (!utf8_is_valid(name))
        json_object_set_new(object, hex_key(key, hex), json_string(quote_hex(name)));
}

void json_names_set_array(json_t *object, const char *key, const struct slice *names, size_t count)
{
    char hex[KEY_SIZE];
    json_t *texts = json_array();
    json_t *bytes = json_array();
    bool is_utf8 = true;
    for (size_t i = 0; i < count; i++) {
        json_array_append_new(texts, name_string(names[i]));
        json_array_append_new(bytes, json_string(quote_hex(names[i])));
        is_utf8 = is_utf8 && utf8_is_valid(names[i]);
    }
    json_object_set_new(object, key, texts);
    if (!is_utf8)
        json_object_set(object, hex_key(key, hex), bytes);
    json_decref(bytes);
}

struct slice json_names_get(const json_t *object, const char *key)
{
    char other[KEY_SIZE];
    const json_t *text = json_object_get(object, key);
    const json_t *hex = json_object_get(object, hex_key(key, other));
    if (json_is_string(hex))
        return quote_unhex(json_string_value(hex));
    return json_is_string(text) ? slice_of(json_string_value(text), json_string_length(text))
                                : slice_str("");
}

void json_names_print(const json_t *value, size_t flags)
{
    char *text = json_dumps(value, flags | JSON_ENCODE_ANY);
    if (text == NULL)
        base_out_of_memory(0);
    puts(quote_json(text));
    free(text);
}
