/* Writes the XML documents of responses. */
#include "s3/xml.h"

#include "base/utf8.h"
#include "s3/name_validation.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#define REPLACEMENT_CHARACTER "\xef\xbf\xbd"
#define LAST_TIME_S           INT64_C(253402300799) /* the end of the year 9999 */

static void add(struct s3_xml *xml, const char *text)
{
    buf_append(&xml->text, text, strlen(text));
}

void s3_xml_begin_plain(struct s3_xml *xml)
{
    *xml = (struct s3_xml){.depth = 0};
    add(xml, S3_XML_DECLARATION);
}

void s3_xml_begin(struct s3_xml *xml, const char *root)
{
    s3_xml_begin_plain(xml);
    s3_xml_open_with(xml, root, "xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"");
}

void s3_xml_open_with(struct s3_xml *xml, const char *name, const char *literal_attributes)
{
    assert(xml->depth < S3_XML_DEPTH_MAX);
    xml->open[xml->depth++] = name;
    add(xml, "<");
    add(xml, name);
    add(xml, literal_attributes[0] ? " " : "");
    add(xml, literal_attributes);
    add(xml, ">");
}

void s3_xml_open(struct s3_xml *xml, const char *name)
{
    s3_xml_open_with(xml, name, "");
}

void s3_xml_close(struct s3_xml *xml)
{
    assert(xml->depth > 0);
    add(xml, "</");
    add(xml, xml->open[--xml->depth]);
    add(xml, ">");
}

/* Returns the text to write in place of a UTF-8 character: an XML escape, or U+FFFD if XML cannot
 * hold the character. Returns NULL if it can be written as it is. `length` 0 means invalid
 * UTF-8. */
static const char *escape_of(const uint8_t *character, size_t length)
{
    switch (character[0]) {
    case '&':
        return "&amp;";
    case '<':
        return "&lt;";
    case '>':
        return "&gt;";
    case '"':
        return "&quot;";
    case '\r': /* parsers would turn it into a line feed */
        return "&#13;";
    case '\t':
    case '\n':
        return NULL;
    default:
        break;
    }
    bool noncharacter = /* U+FFFE and U+FFFF */
        length == 3 && character[0] == 0xef && character[1] == 0xbf && character[2] >= 0xbe;
    return length == 0 || character[0] < ' ' || noncharacter ? REPLACEMENT_CHARACTER : NULL;
}

void s3_xml_content(struct s3_xml *xml, struct slice text)
{
    for (size_t at = 0; at < text.size;) {
        uint32_t character;
        size_t length = utf8_decode(slice_of(text.data + at, text.size - at), &character);
        const char *escape = escape_of(text.data + at, length);
        if (escape)
            add(xml, escape);
        else
            buf_append(&xml->text, text.data + at, length);
        at += max_size(length, 1);
    }
}

void s3_xml_key(struct s3_xml *xml, const char *name, struct slice key, bool url_encoded)
{
    s3_xml_open(xml, name);
    if (url_encoded)
        s3_url_encode(key, true, &xml->text);
    else
        s3_xml_content(xml, key);
    s3_xml_close(xml);
}

void s3_xml_text(struct s3_xml *xml, const char *name, const char *text)
{
    s3_xml_key(xml, name, slice_str(text), false);
}

void s3_xml_number(struct s3_xml *xml, const char *name, uint64_t number)
{
    char text[24];
    snprintf(text, sizeof text, "%" PRIu64, number);
    s3_xml_text(xml, name, text);
}

void s3_xml_bool(struct s3_xml *xml, const char *name, bool value)
{
    s3_xml_text(xml, name, value ? "true" : "false");
}

void s3_xml_time(struct s3_xml *xml, const char *name, int64_t seconds)
{
    s3_xml_time_ms(xml, name, seconds, 0);
}

void s3_xml_time_ms(struct s3_xml *xml, const char *name, int64_t seconds, unsigned ms)
{
    char text[40] = "1970-01-01T00:00:00.000Z";
    time_t clamped = (time_t)(seconds > LAST_TIME_S ? LAST_TIME_S : seconds);
    struct tm parts;
    if (gmtime_r(&clamped, &parts) && parts.tm_year >= 1000 - 1900) {
        size_t size = strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S", &parts);
        snprintf(text + size, sizeof text - size, ".%03uZ", ms);
    }
    s3_xml_text(xml, name, text);
}

struct slice s3_xml_finish(struct s3_xml *xml)
{
    while (xml->depth > 0)
        s3_xml_close(xml);
    return buf_slice(&xml->text);
}

void s3_xml_free(struct s3_xml *xml)
{
    buf_free(&xml->text);
    xml->depth = 0;
}
