/* listing: directory listings. Programs get JSON and browsers HTML, a thousand entries at a time.
 * Programs that copy whole trees get a plain page with all entries, below .toystore/tree/.
 *
 * The store lists names in hash order, so sorting a whole directory would cost a read of all of it
 * for every page. An HTML page therefore takes the next entries in hash order, and sorts those. */
#include "http/percent_encoding.h"
#include "http/headers.h"
#include "http/html.h"

#include "base/json.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

enum {
    PAGE_ROWS_MAX = 1000,
    PAGE_READS_MAX = 50 /* calls of vfs_list() for one page of a search */
};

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

static void list_page(struct exchange *exchange, uint64_t after, enum vfs_list_detail detail,
                      vfs_done_fn *done)
{
    vfs_list(exchange_call(exchange), (struct vfs_path){.text = exchange->path}, after, detail,
             done, exchange);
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

/* ---- the rows of a page ---- */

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
    bool continued; /* the page is not the first */
    unsigned reads; /* calls of vfs_list() so far */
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

/* Returns the text that the listed names must contain; "" lists all. */
static const char *search_text(const struct exchange *exchange)
{
    const char *text = exchange->tree ? NULL : exchange_argument(exchange, "find");
    return text ? text : "";
}

/* Adds the wanted entries of `result` while the page has room. Returns the cookie after which the
 * listing continues, or 0 at the end of the directory. */
static uint64_t rows_take(struct exchange *exchange, const struct vfs_result *result)
{
    struct rows *rows = exchange->rows;
    const char *wanted = search_text(exchange);
    rows->rows = base_realloc(rows->rows, (rows->count + result->count + 1) * sizeof *rows->rows);
    for (size_t i = 0; i < result->count; i++) {
        const struct vfs_entry *entry = &result->entries[i];
        if (strcasestr(entry->name, wanted) == NULL)
            continue;
        rows->rows[rows->count++] = (struct row){
            base_string(slice_str(entry->name)), entry->attr.st_mode, entry->error == 0,
            (uint64_t)entry->attr.st_size, entry->attr.st_mtim.tv_sec};
        if (!exchange->tree && rows->count == PAGE_ROWS_MAX && i + 1 < result->count)
            return entry->cookie;
    }
    return result->next;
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

/* ---- as HTML ---- */

static void add_row(struct buf *out, const struct row *row)
{
    bool directory = S_ISDIR(row->mode);
    buf_append_text(out, "<tr><td>");
    html_add_link(out, "./", row->name, directory ? "/?list\"><bdi>" : "\"><bdi>");
    html_add_text(out, row->name);
    buf_append_text(out, directory ? "/</bdi></a>" : "</bdi></a>");
    if (directory || !row->readable)
        buf_append_text(out, "<td class=\"number\">");
    else
        html_add_size_cell(out, row->size);
    if (row->readable)
        html_add_time_cell(out, row->mtime);
    else
        buf_append_text(out, "<td class=\"bad\">unreadable");
    buf_append_text(out, "<td class=\"actions\">");
    if (S_ISREG(row->mode))
        html_add_link(out, "./", row->name, "?versions\">Versions</a> ");
    if (has_contents(row->mode))
        html_add_link(out, "./", row->name,
                      directory ? "/?tar\">Download</a>" : "\" download>Download</a>");
    buf_append_text(out, "\n");
}

/* Appends the number of rows, and the links to the first page and to the one after `next`. */
static void add_pager(struct buf *out, const struct exchange *exchange, uint64_t next)
{
    const struct rows *rows = exchange->rows;
    const char *wanted = search_text(exchange), *target = *wanted ? "?list&amp;find=" : "?list";
    char text[100];
    snprintf(text, sizeof text, "<span>%zu %s%s%s</span> ", rows->count, *wanted ? "matching " : "",
             rows->count == 1 ? "entry" : "entries",
             next || rows->continued ? " on this page" : "");
    buf_append_text(out, text);
    if (rows->continued)
        html_add_link(out, target, wanted, "\" rel=\"first\">First page</a> ");
    snprintf(text, sizeof text, "&amp;after=%llu\" rel=\"next\">%s</a>", (unsigned long long)next,
             *wanted ? "Continue the search" : "Next page");
    if (next != 0)
        html_add_link(out, target, wanted, text);
    if ((next != 0 || rows->continued) && !*wanted)
        buf_append_text(out,
                        "<small>Each page is sorted by itself. Search to find a name.</small>");
}

static void reply_page(struct exchange *exchange, uint64_t next)
{
    struct buf out = {0};
    struct slice template = http_files_page.text;
    html_add_until(&out, &template, "@title@");
    buf_append_text(&out, "/");
    html_add_text(&out, exchange->path);
    html_add_until(&out, &template, "@path@");
    html_add_breadcrumbs(&out, exchange->path);
    html_add_until(&out, &template, "@find@");
    html_add_text(&out, search_text(exchange));
    html_add_until(&out, &template, "@pager@");
    add_pager(&out, exchange, next);
    html_add_until(&out, &template, "@entries@\n");
    for (size_t i = 0; i < exchange->rows->count; i++)
        add_row(&out, &exchange->rows->rows[i]);
    html_add_until(&out, &template, "@pager@");
    if (next != 0 || exchange->rows->continued)
        add_pager(&out, exchange, next);
    buf_append(&out, template.data, template.size);
    html_reply(exchange, &http_files_page, buf_slice(&out));
    buf_free(&out);
}

/* Replies with links to the entries and no other links, because a mirroring program follows all of
 * them. Symbolic links are omitted, since HTTP does not serve them. */
static void reply_tree(struct exchange *exchange, const struct rows *rows)
{
    struct buf out = {0};
    buf_append_text(&out, "<!doctype html><html lang=\"en\"><meta charset=\"utf-8\"><title>/");
    html_add_text(&out, exchange->path);
    buf_append_text(&out, "</title><table>\n");
    for (size_t i = 0; i < rows->count; i++) {
        const struct row *row = &rows->rows[i];
        bool directory = S_ISDIR(row->mode);
        if (!has_contents(row->mode))
            continue;
        buf_append_text(&out, "<tr><td>");
        html_add_link(&out, "", row->name, directory ? "/\">" : "\">");
        html_add_text(&out, row->name);
        buf_append_text(&out, directory ? "/</a>\n" : "</a>\n");
    }
    buf_append_text(&out, "</table>\n");
    reply_text(exchange, 200, "text/html; charset=utf-8", buf_slice(&out));
    reply_header(exchange, "Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'");
    buf_free(&out);
}

static void rows_on_listed(void *arg, const struct vfs_result *result);

static void rows_read(struct exchange *exchange, uint64_t after)
{
    exchange->rows->reads++;
    list_page(exchange, after, exchange->tree ? VFS_LIST_NAMES : VFS_LIST_BRIEF, rows_on_listed);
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
    uint64_t next = rows_take(exchange, result);
    bool full = !exchange->tree && (rows->count == PAGE_ROWS_MAX || rows->reads == PAGE_READS_MAX);
    if (next != 0 && !full) {
        rows_read(exchange, next);
        return;
    }
    qsort(rows->rows, rows->count, sizeof *rows->rows, by_name);
    if (exchange->tree)
        reply_tree(exchange, rows);
    else
        reply_page(exchange, next);
    exchange_wake(exchange);
}

/* ---- choosing the format ---- */

void listing_serve(struct exchange *exchange)
{
    const char *after = exchange_argument(exchange, "after");
    bool browser = html_is_wanted(exchange);
    size_t size = strlen(exchange->path);
    uint64_t cookie = 0;
    if (after && !number_read(slice_str(after), &cookie)) {
        reply_problem(exchange, 400,
                      "`after` must be the value of `next` in the previous response");
        return;
    }
    if (size == 0 && browser && !exchange_has_argument(exchange, "list") && !exchange->tree) {
        html_reply(exchange, &http_status_page, http_status_page.text);
        return;
    }
    exchange->path[size - (size > 0)] = '\0'; /* without the slash */
    if (exchange_has_argument(exchange, "tar")) {
        archive_serve(exchange);
    } else if (exchange->tree || browser) {
        exchange->rows = base_alloc(sizeof *exchange->rows);
        exchange->rows->continued = cookie != 0;
        rows_read(exchange, cookie);
    } else {
        list_page(exchange, cookie, VFS_LIST_STAT, json_on_listed);
    }
}
