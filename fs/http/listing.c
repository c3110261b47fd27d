/* listing: directory listings. Programs get JSON, a thousand entries at a time. Browsers get an
 * HTML page, and programs that copy whole trees a plain one below .toystore/tree/. Both pages have
 * all entries, sorted by name. */
#include "http/escape.h"
#include "http/exchange.h"
#include "http/headers.h"
#include "http/page.h"

#include "base/json.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>

static bool wants_page(const struct exchange *exchange)
{
    const char *accept = exchange_header(exchange, "Accept");
    return accept && strstr(accept, "text/html") != NULL;
}

static bool has_contents(mode_t mode)
{
    return S_ISREG(mode) || S_ISDIR(mode);
}

static const char *kind_of(mode_t mode)
{
    return S_ISDIR(mode)   ? "directory"
           : S_ISLNK(mode) ? "symlink"
           : S_ISREG(mode) ? "file"
                           : "special";
}

static void list_page(struct exchange *exchange, uint64_t after, vfs_done_fn *done)
{
    vfs_list(exchange_call(exchange), (struct vfs_path){.text = exchange->path}, after,
             exchange->tree ? VFS_LIST_NAMES : VFS_LIST_STAT, done, exchange);
}

/* ---- as JSON ---- */

static void list_json(struct exchange *exchange, const struct vfs_result *result)
{
    struct buf out = {0};
    struct json json = {.out = &out};
    json_open(&json, NULL, '{');
    json_open(&json, "entries", '[');
    for (size_t i = 0; i < result->count; i++) {
        const struct vfs_entry *entry = &result->entries[i];
        const struct timespec *mtime = &entry->attr.st_mtim;
        json_open(&json, NULL, '{');
        json_bytes(&json, "name", slice_str(entry->name));
        json_text(&json, "kind", kind_of(entry->attr.st_mode));
        if (entry->error == 0) {
            json_u64(&json, "size", (uint64_t)entry->attr.st_size);
            json_i64(&json, "mtime_ms", (int64_t)mtime->tv_sec * 1000 + mtime->tv_nsec / 1000000);
        } else {
            json_text(&json, "error", "the file's record could not be read; see toystore status");
        }
        json_close(&json, '}');
    }
    json_close(&json, ']');
    if (result->next != 0) {
        char next[24];
        snprintf(next, sizeof next, "%llu", (unsigned long long)result->next);
        json_text(&json, "next", next);
    }
    json_close(&json, '}');
    buf_append(&out, "\n", 1);
    reply_text(exchange, 200, "application/json", buf_slice(&out));
    buf_free(&out);
}

static void json_on_listed(void *arg, const struct vfs_result *result)
{
    struct exchange *exchange = arg;
    if (!exchange_returned(exchange))
        return;
    if (result->error < 0)
        reply_failure(exchange, result);
    else
        list_json(exchange, result);
    exchange_wake(exchange);
}

/* ---- all entries ---- */

struct row {
    char *name;
    mode_t mode;
    bool readable; /* size and mtime are known */
    uint64_t size;
    time_t mtime;
};

struct rows {
    struct row *rows;
    size_t count;
};

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

/* Skips leading zeros, and returns the number of digits that follow. */
static size_t take_number(const char **text)
{
    size_t size = 0;
    *text += strspn(*text, "0");
    while (is_digit((*text)[size]))
        size++;
    return size;
}

/* Compares rows in natural order: ignoring case, and with 9 before 10. */
static int by_name(const void *left, const void *right)
{
    const struct row *first = left, *second = right;
    const char *a = first->name, *b = second->name;
    int order = 0;
    while (order == 0 && *a && *b) {
        if (is_digit(*a) && is_digit(*b)) {
            size_t size = take_number(&a), other = take_number(&b);
            order = size != other ? (size > other) - (size < other) : memcmp(a, b, size);
            a += size;
            b += other;
        } else {
            order = tolower((uint8_t)*a++) - tolower((uint8_t)*b++);
        }
    }
    if (order == 0)
        order = (*a != 0) - (*b != 0);
    return order ? order : strcmp(first->name, second->name);
}

static void rows_take(struct rows *rows, const struct vfs_result *result)
{
    rows->rows = base_realloc(rows->rows, (rows->count + result->count + 1) * sizeof *rows->rows);
    for (size_t i = 0; i < result->count; i++) {
        const struct vfs_entry *entry = &result->entries[i];
        rows->rows[rows->count++] = (struct row){
            base_string(slice_str(entry->name)), entry->attr.st_mode, entry->error == 0,
            (uint64_t)entry->attr.st_size, entry->attr.st_mtim.tv_sec};
    }
}

void listing_free(struct rows *rows)
{
    if (rows == NULL)
        return;
    for (size_t i = 0; i < rows->count; i++)
        free(rows->rows[i].name);
    free(rows->rows);
    free(rows);
}

/* ---- as HTML: names are always escaped ---- */

static void add(struct buf *out, const char *text)
{
    buf_append(out, text, strlen(text));
}

/* If `text` starts with a control character, a bidirectional control or a line separator, returns
 * its size in bytes and gives its code point; otherwise returns 0. Such characters could disguise
 * one name as another, so they are shown as code points. */
static size_t hidden_char_size(const char *text, unsigned *ret_number)
{
    const uint8_t *c = (const uint8_t *)text;
    if (c[0] < 0x20 || c[0] == 0x7f) {
        *ret_number = c[0];
        return 1;
    }
    if (c[0] != 0xe2 || (c[1] & 0xc0) != 0x80 || (c[2] & 0xc0) != 0x80)
        return 0;
    *ret_number = 0x2000 | (c[1] & 0x3fu) << 6 | (c[2] & 0x3fu);
    bool marks = *ret_number == 0x200e || *ret_number == 0x200f;
    bool overrides = *ret_number >= 0x2028 && *ret_number <= 0x202e;
    bool isolates = *ret_number >= 0x2066 && *ret_number <= 0x2069;
    return marks || overrides || isolates ? 3 : 0;
}

static void add_text(struct buf *out, const char *text)
{
    char number[24];
    unsigned hidden;
    for (size_t size; *text; text += size) {
        size = hidden_char_size(text, &hidden);
        if (size > 0)
            snprintf(number, sizeof number, "[U+%04X]", hidden);
        else if (strchr("<>&\"'", *text))
            snprintf(number, sizeof number, "&#%d;", *text);
        else
            snprintf(number, sizeof number, "%c", *text);
        size = size > 0 ? size : 1;
        add(out, number);
    }
}

static void add_link(struct buf *out, const char *before, const struct row *row, const char *after)
{
    add(out, "<a href=\"");
    add(out, before);
    escape_encode(slice_str(row->name), out);
    add(out, after);
}

static void add_size(struct buf *out, uint64_t size)
{
    static const char *const units[] = {"bytes", "kB", "MB", "GB", "TB", "PB", "EB"};
    char text[100];
    double shown = (double)size;
    size_t unit = 0;
    for (; shown >= 999.5; unit++)
        shown /= 1000;
    snprintf(text, sizeof text, "<td class=\"number\" title=\"%llu bytes\">%.*f %s",
             (unsigned long long)size, unit > 0 && shown < 9.95 ? 1 : 0, shown, units[unit]);
    add(out, text);
}

static void add_time(struct buf *out, time_t at)
{
    char text[100];
    struct tm day;
    bool known = gmtime_r(&at, &day) != NULL;
    add(out, "<td>");
    if (known && strftime(text, sizeof text,
                          "<time datetime=\"%Y-%m-%dT%H:%M:%SZ\">%Y-%m-%d %H:%M</time>", &day) > 0)
        add(out, text);
}

static void add_row(struct buf *out, const struct row *row)
{
    bool directory = S_ISDIR(row->mode);
    add(out, "<tr><td>");
    add_link(out, "./", row, directory ? "/?list\"><bdi>" : "\"><bdi>");
    add_text(out, row->name);
    add(out, directory ? "/</bdi></a>" : "</bdi></a>");
    if (directory || !row->readable)
        add(out, "<td class=\"number\">");
    else
        add_size(out, row->size);
    if (row->readable)
        add_time(out, row->mtime);
    else
        add(out, "<td class=\"bad\">unreadable");
    add(out, "<td>");
    if (has_contents(row->mode))
        add_link(out, "./", row, directory ? "/?tar\">Download</a>" : "\" download>Download</a>");
    add(out, "\n");
}

/* Appends breadcrumbs: a link to each directory of the path. */
static void add_breadcrumbs(struct buf *out, const char *path)
{
    char *copy = base_string(slice_str(path)), *rest = copy, *name;
    size_t below = 0;
    for (const char *c = path; *c; c++)
        below += *c == '/';
    below += path[0] != '\0';
    for (size_t i = 0; i <= below; i++) {
        name = i == 0 ? NULL : strsep(&rest, "/");
        add(out, "<a href=\"");
        for (size_t up = i; up < below; up++)
            add(out, "../");
        add(out, "?list\"><bdi>");
        add_text(out, name ? name : "Files");
        add(out, "</bdi></a> / ");
    }
    free(copy);
}

/* Appends the template up to `mark`, and advances *template past the mark. */
static void add_until(struct buf *out, struct slice *template, const char *mark)
{
    const uint8_t *at = memmem(template->data, template->size, mark, strlen(mark));
    size_t size = at ? (size_t)(at - template->data) : template->size;
    buf_append(out, template->data, size);
    size = min_size(size + strlen(mark), template->size);
    *template = slice_of(template->data + size, template->size - size);
}

static void reply_page(struct exchange *exchange, const struct rows *rows)
{
    struct buf out = {0};
    struct slice template = slice_of(http_files, http_files_size);
    char policy[600];
    add_until(&out, &template, "@title@");
    add(&out, "/");
    add_text(&out, exchange->path);
    add_until(&out, &template, "@path@");
    add_breadcrumbs(&out, exchange->path);
    add_until(&out, &template, "@entries@\n");
    for (size_t i = 0; i < rows->count; i++)
        add_row(&out, &rows->rows[i]);
    buf_append(&out, template.data, template.size);
    reply_text(exchange, 200, "text/html; charset=utf-8", buf_slice(&out));
    snprintf(policy, sizeof policy,
             "default-src 'none'; connect-src 'self'; img-src data:; frame-ancestors 'none'; "
             "base-uri 'none'; form-action 'none'; %s",
             http_files_policy);
    reply_header(exchange, "Content-Security-Policy", policy);
    buf_free(&out);
}

/* Replies with links to the entries and no other links, because a mirroring program follows all of
 * them. Symbolic links are omitted, since HTTP does not serve them. */
static void reply_tree(struct exchange *exchange, const struct rows *rows)
{
    struct buf out = {0};
    add(&out, "<!doctype html><html lang=\"en\"><meta charset=\"utf-8\"><title>/");
    add_text(&out, exchange->path);
    add(&out, "</title><table>\n");
    for (size_t i = 0; i < rows->count; i++) {
        const struct row *row = &rows->rows[i];
        bool directory = S_ISDIR(row->mode);
        if (!has_contents(row->mode))
            continue;
        add(&out, "<tr><td>");
        add_link(&out, "", row, directory ? "/\">" : "\">");
        add_text(&out, row->name);
        add(&out, directory ? "/</a>\n" : "</a>\n");
    }
    add(&out, "</table>\n");
    reply_text(exchange, 200, "text/html; charset=utf-8", buf_slice(&out));
    reply_header(exchange, "Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'");
    buf_free(&out);
}

static void rows_on_listed(void *arg, const struct vfs_result *result)
{
    struct exchange *exchange = arg;
    if (!exchange_returned(exchange))
        return;
    struct rows *rows = exchange->rows;
    if (result->error < 0) { /* a partial listing would look complete */
        reply_failure(exchange, result);
        exchange_wake(exchange);
        return;
    }
    rows_take(rows, result);
    if (result->next != 0) {
        list_page(exchange, result->next, rows_on_listed);
        return;
    }
    qsort(rows->rows, rows->count, sizeof *rows->rows, by_name);
    if (exchange->tree)
        reply_tree(exchange, rows);
    else
        reply_page(exchange, rows);
    exchange_wake(exchange);
}

static void list_all(struct exchange *exchange, uint64_t after)
{
    exchange->rows = base_alloc(sizeof *exchange->rows);
    list_page(exchange, after, rows_on_listed);
}

/* ---- choosing the format ---- */

/* Replies with the live dashboard of the cluster. */
static void reply_dashboard(struct exchange *exchange)
{
    char policy[600];
    reply_text(exchange, 200, "text/html; charset=utf-8", slice_of(http_page, http_page_size));
    snprintf(policy, sizeof policy,
             "default-src 'none'; connect-src 'self'; img-src data:; frame-ancestors 'none'; "
             "base-uri 'none'; form-action 'none'; %s",
             http_page_policy);
    reply_header(exchange, "Content-Security-Policy", policy);
}

void listing_serve(struct exchange *exchange)
{
    struct MHD_Connection *connection = exchange->connection;
    const char *after = MHD_lookup_connection_value(connection, MHD_GET_ARGUMENT_KIND, "after");
    bool lists =
        MHD_lookup_connection_value_n(connection, MHD_GET_ARGUMENT_KIND, "list", 4, NULL, NULL);
    size_t size = strlen(exchange->path);
    uint64_t cookie = 0;
    if (after && !number_read(slice_str(after), &cookie)) {
        reply_problem(exchange, 400,
                      "`after` must be the value of `next` in the previous response");
        return;
    }
    if (size == 0 && wants_page(exchange) && !lists && !exchange->tree) {
        reply_dashboard(exchange);
        return;
    }
    exchange->path[size - (size > 0)] = '\0'; /* without the slash */
    if (MHD_lookup_connection_value_n(connection, MHD_GET_ARGUMENT_KIND, "tar", 3, NULL, NULL))
        archive_serve(exchange);
    else if (exchange->tree || wants_page(exchange))
        list_all(exchange, cookie);
    else
        list_page(exchange, cookie, json_on_listed);
}
