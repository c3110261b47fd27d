#include "http/fields.h"

#include "http/escape.h"
#include "http/headers.h"

enum { BOUNDARY_MAX = 70 }; /* RFC 2046 */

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

/* Splits *text at the first `mark`: sets *ret to the part before it, and advances *text past the
 * mark. Returns false if there is no such mark. */
static bool take_before(struct slice *text, struct slice mark, struct slice *ret)
{
    const uint8_t *at =
        text->size > 0 ? memmem(text->data, text->size, mark.data, mark.size) : NULL;
    if (at == NULL)
        return false;
    size_t size = (size_t)(at - text->data);
    *ret = slice_of(text->data, size);
    *text = slice_of(at + mark.size, text->size - size - mark.size);
    return true;
}

/* ---- name=value&name=value, with + for a space ---- */

static void take_pair(struct fields *fields, struct slice text)
{
    struct buf name = {0}, value = {0};
    struct slice before = text, after = text;
    if (!take_before(&after, slice_str("="), &before))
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
    while (take_before(&body, slice_str("&"), &pair))
        take_pair(fields, pair);
    take_pair(fields, body);
}

/* ---- multipart/form-data ---- */

/* If `line` is a Content-Disposition header with a name, returns true and that name. */
static bool names_field(struct slice line, struct slice *ret)
{
    static const char disposition[] = "Content-Disposition:";
    return line.size >= sizeof disposition - 1 &&
           strncasecmp((const char *)line.data, disposition, sizeof disposition - 1) == 0 &&
           header_parameter(line, "name", ret);
}

/* Parses one part of a multipart body (header lines, an empty line, and the value) into `fields`. A
 * part without a name is ignored. */
static bool take_part(struct fields *fields, struct slice part)
{
    struct slice line, name;
    bool named = false;
    do {
        if (!take_before(&part, slice_str("\r\n"), &line))
            return false;
        named = named || names_field(line, &name);
    } while (line.size > 0);
    if (named)
        take_field(fields, name, part);
    return true;
}

/* Parses a multipart body into `fields`. A boundary line precedes each part, and one with two more
 * hyphens follows the last. Returns false if the body is malformed. */
static bool take_parts(struct fields *fields, struct slice boundary, struct slice body)
{
    uint8_t bytes[4 + BOUNDARY_MAX] = "\r\n--";
    struct slice mark = slice_of(bytes, 4 + boundary.size), part, rest_of_line;
    if (boundary.size == 0 || boundary.size > BOUNDARY_MAX)
        return false;
    memcpy(bytes + 4, boundary.data, boundary.size);
    if (body.size >= mark.size - 2 && memcmp(body.data, bytes + 2, mark.size - 2) == 0)
        body = slice_of(body.data + mark.size - 2, body.size - (mark.size - 2));
    else if (!take_before(&body, mark, &part))
        return false;
    while (body.size < 2 || memcmp(body.data, "--", 2) != 0) {
        if (!take_before(&body, mark, &part) ||
            !take_before(&part, slice_str("\r\n"), &rest_of_line) || !take_part(fields, part))
            return false;
    }
    return true;
}

void fields_read(struct slice type, struct slice body, struct fields *ret)
{
    struct slice boundary;
    *ret = (struct fields){.malformed = false};
    if (header_is(type, "application/x-www-form-urlencoded"))
        take_pairs(ret, body);
    else if (!header_is(type, "multipart/form-data") ||
             !header_parameter(type, "boundary", &boundary) || !take_parts(ret, boundary, body))
        ret->malformed = true;
}

void fields_free(struct fields *fields)
{
    buf_free(&fields->key);
    buf_free(&fields->value);
}
