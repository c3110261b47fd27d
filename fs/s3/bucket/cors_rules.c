/* Validates, writes and matches a bucket's CORS rules; see cors_rules.h. */
#include "s3/bucket/cors_rules.h"

#include "http/headers.h"

#include <strings.h>

static bool is_named(const struct s3_element *element, const char *name)
{
    return strcmp(element->name, name) == 0;
}

/* Returns true if `text` is safe as a list item in a header: not empty, printable ASCII without
 * spaces or commas, and with at most `stars_max` asterisks. */
static bool is_word(const char *text, size_t stars_max)
{
    size_t stars = 0;
    for (const char *at = text; *at; at++) {
        if ((uint8_t)*at <= ' ' || (uint8_t)*at > '~' || *at == ',')
            return false;
        stars += *at == '*';
    }
    return *text != '\0' && stars <= stars_max;
}

/* Validates one child element of a CORSRule. Returns NULL if it is valid, or an error message. */
static const char *check_part(const struct s3_element *part)
{
    static const char *const methods[] = {"GET", "HEAD", "PUT", "POST", "DELETE"};
    uint64_t seconds;
    if (is_named(part, "AllowedMethod"))
        return text_is_among(part->text, methods, ARRAY_COUNT(methods))
                   ? NULL
                   : "An AllowedMethod must be GET, HEAD, PUT, POST or DELETE.";
    if (is_named(part, "AllowedOrigin") || is_named(part, "AllowedHeader") ||
        is_named(part, "ExposeHeader"))
        return is_word(part->text, 1)
                   ? NULL
                   : "An origin or header must be one word in ASCII, with at most one *.";
    if (is_named(part, "MaxAgeSeconds"))
        return number_read(slice_str(part->text), &seconds) && seconds <= INT32_MAX
                   ? NULL
                   : "MaxAgeSeconds must be a whole number.";
    return is_named(part, "ID") && part->child == NULL ? NULL
                                                       : "A CORSRule has an unknown element.";
}

enum s3_error s3_cors_check(const struct s3_element *document, const char **ret_why)
{
    size_t count = 0;
    *ret_why = "A CORSConfiguration has 1 to 100 elements CORSRule, each with an AllowedOrigin and "
               "an AllowedMethod.";
    if (document == NULL || !is_named(document, "CORSConfiguration") || document->child == NULL)
        return S3_MALFORMED_XML;
    for (const struct s3_element *rule = document->child; rule; rule = rule->next) {
        if (++count > S3_CORS_RULES_MAX || !is_named(rule, "CORSRule") ||
            !s3_xml_child(rule, "AllowedOrigin") || !s3_xml_child(rule, "AllowedMethod"))
            return S3_MALFORMED_XML;
        for (const struct s3_element *part = rule->child; part; part = part->next) {
            const char *why = check_part(part);
            if (why) {
                *ret_why = why;
                return S3_INVALID_REQUEST;
            }
        }
    }
    return S3_OK;
}

void s3_cors_write(const struct s3_element *document, struct s3_xml *xml)
{
    s3_xml_begin(xml, "CORSConfiguration");
    for (const struct s3_element *rule = document->child; rule; rule = rule->next) {
        s3_xml_open(xml, "CORSRule");
        for (const struct s3_element *part = rule->child; part; part = part->next)
            s3_xml_text(xml, part->name, part->text);
        s3_xml_close(xml);
    }
}

/* Returns true if `text` matches `pattern`, ignoring case. The pattern has at most one wildcard
 * "*". */
static bool matches(const char *pattern, const char *text, size_t size)
{
    size_t head = strcspn(pattern, "*");
    if (pattern[head] == '\0')
        return size == head && strncasecmp(pattern, text, size) == 0;
    size_t tail = strlen(pattern + head + 1);
    return size >= head + tail && strncasecmp(pattern, text, head) == 0 &&
           strncasecmp(pattern + head + 1, text + size - tail, tail) == 0;
}

static const struct s3_element *find_part(const struct s3_element *rule, const char *name,
                                          const char *text, size_t size)
{
    const struct s3_element *part = rule->child;
    while (part && !(is_named(part, name) && matches(part->text, text, size)))
        part = part->next;
    return part;
}

/* Returns true if the rule allows every header in the comma-separated list. Refuses more than
 * HEADERS_MAX, to bound the work that an anonymous request can cause. */
static bool allows_headers(const struct s3_element *rule, const char *headers)
{
    enum { HEADERS_MAX = 100 };
    static const char separators[] = ", \t";
    for (size_t count = 0; *(headers += strspn(headers, separators)); count++) {
        size_t size = strcspn(headers, separators);
        if (count == HEADERS_MAX || !find_part(rule, "AllowedHeader", headers, size))
            return false;
        headers += size;
    }
    return true;
}

struct s3_cors_match s3_cors_find(const struct s3_element *document, const char *origin,
                                  const char *method, const char *headers)
{
    for (const struct s3_element *rule = document->child; rule; rule = rule->next) {
        const struct s3_element *allowed = find_part(rule, "AllowedOrigin", origin, strlen(origin));
        if (allowed && find_part(rule, "AllowedMethod", method, strlen(method)) &&
            allows_headers(rule, headers))
            return (struct s3_cors_match){rule, strcmp(allowed->text, "*") == 0};
    }
    return (struct s3_cors_match){NULL, false};
}
