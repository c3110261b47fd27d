/* json: see json.h. */
#include "base/json.h"

#include "base/name_quoting.h"
#include "base/utf8.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

/* Appends `text` as the inside of a string. */
static void append_characters(struct buf *out, struct slice text)
{
    size_t start = 0;
    for (size_t at = 0; at < text.size; at++) {
        uint8_t byte = text.data[at];
        if (byte >= 0x20 && byte != '"' && byte != '\\')
            continue;
        char escaped[8];
        snprintf(escaped, sizeof escaped, byte < 0x20 ? "\\u%04x" : "\\%c", byte);
        quote_append_json(out, slice_of(text.data + start, at - start));
        buf_append_text(out, escaped);
        start = at + 1;
    }
    if (start < text.size)
        quote_append_json(out, slice_of(text.data + start, text.size - start));
}

static void append_string(struct buf *out, struct slice text)
{
    buf_append_text(out, "\"");
    append_characters(out, utf8_is_valid(text) ? text : slice_str(quote_escaped(text)));
    buf_append_text(out, "\"");
}

static void begin(struct json *json, const char *name)
{
    if (json->comma)
        buf_append_text(json->out, ", ");
    json->comma = true;
    if (name != NULL) {
        append_string(json->out, slice_str(name));
        buf_append_text(json->out, ": ");
    }
}

void json_open(struct json *json, const char *name, char bracket)
{
    begin(json, name);
    buf_append(json->out, &bracket, 1);
    json->comma = false;
}

void json_close(struct json *json, char bracket)
{
    buf_append(json->out, &bracket, 1);
    json->comma = true;
}

static void begin_hex(struct json *json, const char *name)
{
    buf_append_text(json->out, ", \"");
    append_characters(json->out, slice_str(name));
    buf_append_text(json->out, "_hex\": ");
}

void json_bytes(struct json *json, const char *name, struct slice text)
{
    bool has_hex = name != NULL && !utf8_is_valid(text);
    begin(json, name);
    append_string(json->out, text);
    if (has_hex) {
        begin_hex(json, name);
        append_string(json->out, slice_str(quote_hex(text)));
    }
}

void json_names(struct json *json, const char *name, const struct slice *names, size_t count)
{
    bool is_utf8 = true;
    json_open(json, name, '[');
    for (size_t i = 0; i < count; i++) {
        json_bytes(json, NULL, names[i]);
        is_utf8 = is_utf8 && utf8_is_valid(names[i]);
    }
    json_close(json, ']');
    if (is_utf8)
        return;
    begin_hex(json, name);
    buf_append_text(json->out, "[");
    json->comma = false;
    for (size_t i = 0; i < count; i++)
        json_text(json, NULL, quote_hex(names[i]));
    json_close(json, ']');
}

void json_text(struct json *json, const char *name, const char *text)
{
    json_bytes(json, name, slice_str(text));
}

void json_u64(struct json *json, const char *name, uint64_t value)
{
    char text[24];
    snprintf(text, sizeof text, "%llu", (unsigned long long)value);
    begin(json, name);
    buf_append_text(json->out, text);
}

void json_i64(struct json *json, const char *name, int64_t value)
{
    char text[24];
    snprintf(text, sizeof text, "%lld", (long long)value);
    begin(json, name);
    buf_append_text(json->out, text);
}

void json_seconds(struct json *json, const char *name, int64_t ns)
{
    char text[40];
    uint64_t size = ns < 0 ? 0 - (uint64_t)ns : (uint64_t)ns;
    snprintf(text, sizeof text, "%s%llu.%09llu", ns < 0 ? "-" : "",
             (unsigned long long)(size / 1000000000), (unsigned long long)(size % 1000000000));
    begin(json, name);
    buf_append_text(json->out, text);
}

void json_bool(struct json *json, const char *name, bool value)
{
    begin(json, name);
    buf_append_text(json->out, value ? "true" : "false");
}

void json_null(struct json *json, const char *name)
{
    begin(json, name);
    buf_append_text(json->out, "null");
}

void json_format(struct json *json, const char *name, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    char *text = base_vformat(format, args);
    va_end(args);
    json_text(json, name, text);
    free(text);
}
