/* Escaping and the common parts of the HTML pages; see html.h. */
#include "http/html.h"

#include "base/utf8.h"
#include "http/percent_encoding.h"

#include <stdio.h>
#include <stdlib.h>

/* Returns true for control characters, bidirectional controls and line separators. */
static bool is_invisible(unsigned code)
{
    return code < 0x20 || (code >= 0x7f && code <= 0x9f) || code == 0x200e || code == 0x200f ||
           (code >= 0x2028 && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069);
}

void html_add_text(struct buf *out, const char *text)
{
    while (*text) {
        char shown[24];
        uint32_t code = (uint8_t)*text;
        size_t size = utf8_decode(slice_of(text, strnlen(text, 4)), &code);
        if (size == 0)
            snprintf(shown, sizeof shown, "[0x%02X]", code);
        else if (is_invisible(code))
            snprintf(shown, sizeof shown, "[U+%04X]", code);
        else if (strchr("<>&\"'", *text))
            snprintf(shown, sizeof shown, "&#%u;", code);
        else
            snprintf(shown, sizeof shown, "%.*s", (int)size, text);
        buf_append_text(out, shown);
        text += max_size(size, 1);
    }
}

void html_add_link(struct buf *out, const char *before, const char *name, const char *after)
{
    buf_append_text(out, "<a href=\"");
    buf_append_text(out, before);
    escape_encode(slice_str(name), out);
    buf_append_text(out, after);
}

void html_add_size_cell(struct buf *out, uint64_t size)
{
    static const char *const units[] = {"bytes", "kB", "MB", "GB", "TB", "PB", "EB"};
    char text[100];
    double shown = (double)size;
    size_t unit = 0;
    for (; shown >= 999.5; unit++)
        shown /= 1000;
    snprintf(text, sizeof text, "<td class=\"number\" title=\"%llu bytes\">%.*f %s",
             (unsigned long long)size, unit > 0 && shown < 9.95 ? 1 : 0, shown, units[unit]);
    buf_append_text(out, text);
}

void html_add_time_cell(struct buf *out, time_t at)
{
    char text[100];
    struct tm day;
    bool known = gmtime_r(&at, &day) != NULL;
    buf_append_text(out, "<td>");
    if (known && strftime(text, sizeof text,
                          "<time datetime=\"%Y-%m-%dT%H:%M:%SZ\">%Y-%m-%d %H:%M</time>", &day) > 0)
        buf_append_text(out, text);
}

void html_add_breadcrumbs(struct buf *out, const char *directory)
{
    char *copy = base_string(slice_str(directory)), *rest = copy, *name;
    size_t below = 0;
    for (const char *c = directory; *c; c++)
        below += *c == '/';
    below += directory[0] != '\0';
    for (size_t i = 0; i <= below; i++) {
        name = i == 0 ? NULL : strsep(&rest, "/");
        buf_append_text(out, "<a href=\"");
        buf_append_text(out, i == below ? "./" : "");
        for (size_t up = i; up < below; up++)
            buf_append_text(out, "../");
        buf_append_text(out, "?list\"><bdi>");
        html_add_text(out, name ? name : "Files");
        buf_append_text(out, "</bdi></a> / ");
    }
    free(copy);
}

void html_add_until(struct buf *out, struct slice *template, const char *mark)
{
    const uint8_t *at = memmem(template->data, template->size, mark, strlen(mark));
    size_t size = at ? (size_t)(at - template->data) : template->size;
    buf_append(out, template->data, size);
    size = min_size(size + strlen(mark), template->size);
    *template = slice_of(template->data + size, template->size - size);
}

void html_reply(struct exchange *exchange, const struct http_page *page, struct slice text)
{
    char policy[600];
    reply_text(exchange, 200, "text/html; charset=utf-8", text);
    snprintf(policy, sizeof policy,
             "default-src 'none'; connect-src 'self'; img-src data:; frame-ancestors 'none'; "
             "base-uri 'none'; form-action 'self'; %s",
             page->policy);
    reply_header(exchange, "Content-Security-Policy", policy);
}

bool html_is_wanted(const struct exchange *exchange)
{
    const char *accept = exchange_header(exchange, "Accept");
    return accept && strstr(accept, "text/html") != NULL;
}
