/* Parses the fields `key` and `value` of a URL-encoded or multipart form; see form_fields.h. */
#include "http/form_fields.h"

#include "http/percent_encoding.h"
#include "http/headers.h"
#include "http/multipart.h"

static void take_field(struct fields *fields, struct slice name, struct slice value)
{
    bool is_key = slice_equal(name, slice_str("key"));
    if (!is_key && !slice_equal(name, slice_str("value")))
        return;
    bool *has = is_key ? &fields->has_key : &fields->has_value;
    fields->malformed |= *has;
    *has = true;
    buf_append(is_key ? &fields->key : &fields->value, value.data, value.size);
}

/* ---- name=value&name=value, with + for a space ---- */

static void take_pair(struct fields *fields, struct slice text)
{
    struct buf name = {0}, value = {0};
    struct slice before = text, after = text;
    if (!text_take_before(&after, slice_str("="), &before))
        after.size = 0;
    if (escape_decode(before, ' ', &name) && escape_decode(after, ' ', &value))
        take_field(fields, buf_slice(&name), buf_slice(&value));
    else
        fields->malformed = true;
    buf_free(&name);
    buf_free(&value);
}

static void take_pairs(struct fields *fields, struct slice body)
{
    struct slice pair;
    while (text_take_before(&body, slice_str("&"), &pair))
        take_pair(fields, pair);
    take_pair(fields, body);
}

/* ---- multipart/form-data ---- */

/* Parses a multipart body into `fields`, and ignores parts without a name. Returns false if the
 * Content-Type or the body is malformed. */
static bool take_parts(struct fields *fields, struct slice type, struct slice body)
{
    struct multipart multipart;
    if (!multipart_begin(&multipart, type) || !multipart_skip_preamble(&multipart, &body))
        return false;
    while (!multipart_is_end(body)) {
        struct slice part, headers, disposition, name;
        if (!multipart_take_content(&multipart, &body, &part) ||
            !multipart_take_headers(&part, &headers))
            return false;
        bool is_named = false;
        while (!is_named && multipart_next_disposition(&headers, &disposition))
            is_named = header_parameter(disposition, "name", &name);
        if (is_named)
            take_field(fields, name, part);
    }
    return true;
}

void fields_read(struct slice type, struct slice body, struct fields *ret)
{
    *ret = (struct fields){.malformed = false};
    if (header_is(type, "application/x-www-form-urlencoded"))
        take_pairs(ret, body);
    else if (!take_parts(ret, type, body))
        ret->malformed = true;
}

void fields_free(struct fields *fields)
{
    buf_free(&fields->key);
    buf_free(&fields->value);
}
