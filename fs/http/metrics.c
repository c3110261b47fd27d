/* metrics: the node's metrics for Prometheus: as OpenMetrics if the client accepts it, otherwise in
 * the older text format, which differs in the names of counters. */
#include "http/exchange.h"
#include "http/headers.h"
#include "rules/key.h"
#include "store/keys.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

enum { BACKUP_MS = 1000 };
enum kind { GAUGE, COUNTER, HISTOGRAM };
static const char *const kind_words[] = {"gauge", "counter", "histogram"};

static const struct metric {
    const char *field, *name; /* NULL: as the field */
    enum kind kind;
    unsigned unit;
    const char *help;
} metrics[] = {
#define METRIC(field, kind, help)         {#field, NULL, kind, 1, help},
#define IN_UNITS(field, name, unit, help) {#field, name, GAUGE, unit, help},
#include "http/metrics.def"
#undef METRIC
#undef IN_UNITS
};

struct page {
    struct buf out;
    bool open_metrics; /* OpenMetrics */
};

__attribute__((format(printf, 2, 3))) static void add_format(struct page *page, const char *format,
                                                             ...)
{
    char line[300];
    va_list args;
    va_start(args, format);
    int size = vsnprintf(line, sizeof line, format, args);
    va_end(args);
    buf_append(&page->out, line, min_size((size_t)size, sizeof line - 1));
}

/* Appends the HELP and TYPE lines of a metric. */
static void add_metric_header(struct page *page, const char *name, enum kind kind, const char *help)
{
    const char *total = kind == COUNTER && !page->open_metrics ? "_total" : "";
    add_format(page, "# HELP toystore_%s%s %s\n", name, total, help);
    add_format(page, "# TYPE toystore_%s%s %s\n", name, total, kind_words[kind]);
}

/* Appends an escaped label value; names may contain quotes and backslashes. */
static void add_label(struct page *page, const char *text)
{
    for (; text && *text; text++) {
        if (*text == '"' || *text == '\\')
            buf_append(&page->out, "\\", 1);
        buf_append(&page->out, *text == '\n' ? " " : text, 1);
    }
}

/* ---- request durations since the process started ---- */

static const double bounds_s[] = {0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1,
                                  0.25,  0.5,    1,     2.5,  5,     10};
enum { BOUNDS = ARRAY_COUNT(bounds_s), METHODS = HTTP_OTHER + 1 };
static const char *const method_names[METHODS] = {"GET", "HEAD", "PUT", "DELETE", "POST", "other"};

static struct {
    uint64_t within[BOUNDS], count, failed, sum_us;
} times[METHODS];

void metrics_note(const struct exchange *exchange)
{
    uint64_t took_us = (toystore_now_ns() - exchange->began_ns) / 1000;
    times[exchange->method].count++;
    times[exchange->method].failed += exchange->status >= 500;
    times[exchange->method].sum_us += took_us;
    for (size_t i = 0; i < BOUNDS; i++)
        times[exchange->method].within[i] += (double)took_us / 1e6 <= bounds_s[i];
}

/* Appends a histogram's sum at full precision, because a rate is the difference of two sums. */
static void add_sum(struct page *page, const char *name, const char *label, const char *value,
                    uint64_t sum_us)
{
    add_format(page, "toystore_%s_sum{%s=\"%s\"} %llu.%06llu\n", name, label, value,
               (unsigned long long)(sum_us / 1000000), (unsigned long long)(sum_us % 1000000));
}

static void add_http_times(struct page *page)
{
    static const char name[] = "http_request_seconds";
    add_metric_header(page, name, HISTOGRAM,
                      "Duration of HTTP requests, including their transfer.");
    for (size_t m = 0; m < METHODS; m++) {
        const char *method = method_names[m];
        for (size_t i = 0; i < BOUNDS; i++)
            add_format(page, "toystore_%s_bucket{method=\"%s\",le=\"%g\"} %llu\n", name, method,
                       bounds_s[i], (unsigned long long)times[m].within[i]);
        add_format(page, "toystore_%s_bucket{method=\"%s\",le=\"+Inf\"} %llu\n", name, method,
                   (unsigned long long)times[m].count);
        add_format(page, "toystore_%s_count{method=\"%s\"} %llu\n", name, method,
                   (unsigned long long)times[m].count);
        add_sum(page, name, "method", method, times[m].sum_us);
    }
    add_metric_header(page, "http_request_failures", COUNTER,
                      "HTTP requests that were answered with 5xx.");
    for (size_t m = 0; m < METHODS; m++)
        add_format(page, "toystore_http_request_failures_total{method=\"%s\"} %llu\n",
                   method_names[m], (unsigned long long)times[m].failed);
}

static uint64_t number(const json_t *object, const char *name)
{
    return (uint64_t)json_integer_value(json_object_get(object, name));
}

/* Appends the durations of all requests to the cluster: from mounts, programs and HTTP. */
static void add_request_times(struct page *page, json_t *kinds)
{
    static const char name[] = "request_seconds";
    const char *kind;
    json_t *counts, *bound;
    size_t i;
    add_metric_header(page, name, HISTOGRAM, "Duration of this process's requests to the cluster.");
    json_object_foreach(kinds, kind, counts)
    {
        json_array_foreach(json_object_get(counts, "within"), i, bound) add_format(
            page, "toystore_%s_bucket{request=\"%s\",le=\"%g\"} %llu\n", name, kind,
            (double)number(bound, "us") / 1e6, (unsigned long long)number(bound, "count"));
        add_format(page, "toystore_%s_bucket{request=\"%s\",le=\"+Inf\"} %llu\n", name, kind,
                   (unsigned long long)number(counts, "count"));
        add_format(page, "toystore_%s_count{request=\"%s\"} %llu\n", name, kind,
                   (unsigned long long)number(counts, "count"));
        add_sum(page, name, "request", kind, number(counts, "sum_us"));
    }
    add_metric_header(
        page, "request_failures", COUNTER,
        "Requests that the cluster could not serve: too few replicas answered, or their disks "
        "failed or were full.");
    json_object_foreach(kinds, kind, counts)
        add_format(page, "toystore_request_failures_total{request=\"%s\"} %llu\n", kind,
                   (unsigned long long)number(counts, "failed"));
}

/* ---- named problems: one sample each, for alerts to report; none while all is well ---- */

static void add_troubles(struct page *page, const json_t *troubles)
{
    size_t index;
    json_t *trouble;
    add_metric_header(page, "trouble", GAUGE,
                      "A health warning that needs an administrator's action.");
    json_array_foreach(troubles, index, trouble)
    {
        add_format(page, "toystore_trouble{what=\"%s\",text=\"",
                   json_string_value(json_object_get(trouble, "what")));
        add_label(page, json_string_value(json_object_get(trouble, "text")));
        add_format(page, "\"} 1\n");
    }
}

static void add_absent(struct page *page, const json_t *absent)
{
    size_t index;
    json_t *name;
    add_metric_header(page, "member_absent", GAUGE,
                      "A storage node in the layout that does not answer.");
    json_array_foreach(absent, index, name)
    {
        add_format(page, "toystore_member_absent{member=\"");
        add_label(page, json_string_value(name));
        add_format(page, "\"} 1\n");
    }
}

static void add_oldest_hint(struct page *page, const json_t *hints_for)
{
    size_t index;
    json_t *replica;
    uint64_t oldest_s = 0;
    json_array_foreach(hints_for, index, replica) oldest_s =
        max_u64(oldest_s, number(replica, "oldest_s"));
    add_metric_header(page, "hints_oldest_seconds", GAUGE,
                      "Age of the oldest write that waits for hinted handoff; 0 if there is none.");
    add_format(page, "toystore_hints_oldest_seconds %llu\n", (unsigned long long)oldest_s);
}

static void add_version(struct page *page, const json_t *version)
{
    add_metric_header(page, "build_info", GAUGE, "The version of this program.");
    add_format(page, "toystore_build_info{version=\"");
    add_label(page, json_string_value(version));
    add_format(page, "\"} 1\n");
}

/* ---- numbers ---- */

static void add_number(struct page *page, const char *field, long long value)
{
    bool known = false;
    for (size_t i = 0; i < ARRAY_COUNT(metrics); i++) {
        const struct metric *metric = &metrics[i];
        const char *name = metric->name ? metric->name : field;
        if (strcmp(metric->field, field) != 0)
            continue;
        add_metric_header(page, name, metric->kind, metric->help);
        if (metric->unit == 1)
            add_format(page, "toystore_%s%s %lld\n", name, metric->kind == COUNTER ? "_total" : "",
                       value);
        else
            add_format(page, "toystore_%s %.15g\n", name, (double)value / metric->unit);
        known = true;
    }
    if (!known)
        add_format(page, "# TYPE toystore_%s gauge\ntoystore_%s %lld\n", field, field, value);
}

static void add_field(struct page *page, const char *name, json_t *value)
{
    if (strcmp(name, "request_times") == 0)
        add_request_times(page, value);
    else if (strcmp(name, "troubles") == 0)
        add_troubles(page, value);
    else if (strcmp(name, "absent") == 0)
        add_absent(page, value);
    else if (strcmp(name, "hints_for") == 0)
        add_oldest_hint(page, value);
    else if (strcmp(name, "version") == 0)
        add_version(page, value);
    else if (json_is_integer(value) || json_is_boolean(value))
        add_number(page, name,
                   json_is_boolean(value) ? json_is_true(value) : json_integer_value(value));
}

static void add_report(struct page *page, struct toystore *node, const char *report_name,
                       json_t *known)
{
    char *text = toystore_report(node, report_name);
    json_t *report = text ? json_loads(text, 0, NULL) : NULL, *value;
    const char *name;
    json_object_foreach(report, name, value)
    {
        if (json_object_get(known, name) == NULL)
            add_field(page, name, value);
        json_object_set(known, name, value);
    }
    json_decref(report);
    free(text);
}

/* `backup_s` is the time of the latest backup, or 0 if there is none. */
static void reply_metrics(struct exchange *exchange, uint64_t backup_s)
{
    const char *accept = exchange_header(exchange, "Accept");
    struct page page = {.open_metrics = accept && strstr(accept, "application/openmetrics-text")};
    json_t *known = json_object();
    add_report(&page, http_node(exchange->http), "metrics", known);
    add_report(&page, http_node(exchange->http), "status", known);
    json_decref(known);
    add_http_times(&page);
    if (backup_s > 0) {
        add_metric_header(&page, "last_backup_timestamp_seconds", GAUGE,
                          "Start of the latest backup of the whole store, as Unix time.");
        add_format(&page, "toystore_last_backup_timestamp_seconds %llu\n",
                   (unsigned long long)backup_s);
    }
    add_format(&page, "# EOF\n");
    reply_text(exchange, 200,
               page.open_metrics ? "application/openmetrics-text; version=1.0.0; charset=utf-8"
                                 : "text/plain; version=0.0.4; charset=utf-8",
               buf_slice(&page.out));
    buf_free(&page.out);
}

static void metrics_on_backup_read(void *arg, const struct toystore_result *result)
{
    struct exchange *exchange = arg;
    uint64_t backup_s = 0;
    exchange_submit_done(exchange);
    if (result->status == TOYSTORE_OK && result->version_count > 0)
        number_read(slice_from(result->versions[0].value), &backup_s);
    if (!exchange->gone)
        reply_metrics(exchange, backup_s);
    exchange_wake(exchange);
}

/* Reads the time of the latest backup, by any node, from the cluster. All other metrics are local,
 * and are reported even if the cluster does not answer. */
void metrics_serve(struct exchange *exchange)
{
    struct toystore_request request = {
        .type = TOYSTORE_GET, .key = bytes_of(slice_str(KEY_BACKUP)), .deadline_ms = BACKUP_MS};
    if (toystore_submit(http_node(exchange->http), &request, metrics_on_backup_read, exchange) <
        0) {
        reply_metrics(exchange, 0);
        return;
    }
    exchange->asked++;
    exchange->waits = true;
}
