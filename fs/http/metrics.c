/* metrics: the node's metrics for Prometheus: as OpenMetrics if the client accepts it, otherwise in
 * the older text format, which differs in the names of counters. */
#include "http/metrics.h"
#include "base/quote.h"
#include "node_load.h"

#include "http/cluster.h"
#include "http/headers.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

static const char *const kind_words[] = {"gauge", "counter", "histogram"};

static const struct metric {
    const char *field, *name; /* NULL: as the field */
    enum metric_kind kind;
    unsigned unit;
    const char *help;
} metrics[] = {
#define METRIC(field, kind, help)         {#field, NULL, kind, 1, help},
#define IN_UNITS(field, name, unit, help) {#field, name, GAUGE, unit, help},
#include "http/metrics.def"
#undef METRIC
#undef IN_UNITS
};

void metrics_printf(struct metrics_page *page, const char *format, ...)
{
    char line[300];
    va_list args;
    va_start(args, format);
    int size = vsnprintf(line, sizeof line, format, args);
    va_end(args);
    buf_append(&page->out, line, min_size((size_t)size, sizeof line - 1));
}

void metrics_describe(struct metrics_page *page, const char *name, enum metric_kind kind,
                      const char *help)
{
    const char *total = kind == COUNTER && !page->open_metrics ? "_total" : "";
    metrics_printf(page, "# HELP toystore_%s%s %s\n", name, total, help);
    metrics_printf(page, "# TYPE toystore_%s%s %s\n", name, total, kind_words[kind]);
}

void metrics_add_label(struct metrics_page *page, const char *text)
{
    for (text = quote_text(text ? text : ""); *text; text++) {
        if (*text == '"' || *text == '\\')
            buf_append(&page->out, "\\", 1);
        buf_append(&page->out, text, 1);
    }
}

/* ---- request durations since the process started ---- */

static const double bounds_s[] = {0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1,
                                  0.25,  0.5,    1,     2.5,  5,     10};
static_assert(ARRAY_COUNT(bounds_s) == DURATION_BOUNDS, "one count for each bound");
enum { METHODS = HTTP_OTHER + 1 };
static const char *const method_names[METHODS] = {"GET", "HEAD", "PUT", "DELETE", "POST", "other"};

static struct durations times[METHODS];
static void (*add_extension)(struct metrics_page *page);

void metrics_extend(void (*add)(struct metrics_page *page))
{
    add_extension = add;
}

void durations_note(struct durations *durations, uint64_t began_ns, unsigned status)
{
    uint64_t took_us = (toystore_now_ns() - began_ns) / 1000;
    durations->count++;
    durations->failed += status >= 500;
    durations->sum_us += took_us;
    for (size_t i = 0; i < DURATION_BOUNDS; i++)
        durations->within[i] += (double)took_us / 1e6 <= bounds_s[i];
}

void metrics_note(const struct exchange *exchange)
{
    durations_note(&times[exchange->method], exchange->began_ns, exchange->status);
    node_load_count(
        http_node(exchange->http), LOAD_HTTP, exchange->client,
        (struct load_sample){.end = exchange->status >= 500 ? LOAD_FAILED : LOAD_SUCCEEDED,
                             .took_us = (toystore_now_ns() - exchange->began_ns) / 1000});
}

void metrics_note_bytes(const struct exchange *exchange, size_t sent, size_t received)
{
    node_load_count(http_node(exchange->http), LOAD_HTTP, exchange->client,
                    (struct load_sample){.read_bytes = sent, .written_bytes = received});
}

/* Appends a histogram's sum at full precision, because a rate is the difference of two sums. */
static void add_sum(struct metrics_page *page, const char *name, const char *label,
                    const char *value, uint64_t sum_us)
{
    metrics_printf(page, "toystore_%s_sum{%s=\"%s\"} %llu.%06llu\n", name, label, value,
                   (unsigned long long)(sum_us / 1000000), (unsigned long long)(sum_us % 1000000));
}

void metrics_add_durations(struct metrics_page *page, const char *name, const char *label,
                           const char *value, const struct durations *durations)
{
    unsigned long long count = durations->count;
    for (size_t i = 0; i < DURATION_BOUNDS; i++)
        metrics_printf(page, "toystore_%s_bucket{%s=\"%s\",le=\"%g\"} %llu\n", name, label, value,
                       bounds_s[i], (unsigned long long)durations->within[i]);
    metrics_printf(page, "toystore_%s_bucket{%s=\"%s\",le=\"+Inf\"} %llu\n", name, label, value,
                   count);
    metrics_printf(page, "toystore_%s_count{%s=\"%s\"} %llu\n", name, label, value, count);
    add_sum(page, name, label, value, durations->sum_us);
}

static void add_http_times(struct metrics_page *page)
{
    static const char name[] = "http_request_seconds";
    metrics_describe(page, name, HISTOGRAM, "Duration of HTTP requests, including their transfer.");
    for (size_t m = 0; m < METHODS; m++)
        metrics_add_durations(page, name, "method", method_names[m], &times[m]);
    metrics_describe(page, "http_request_failures", COUNTER,
                     "HTTP requests that were answered with 5xx.");
    for (size_t m = 0; m < METHODS; m++)
        metrics_printf(page, "toystore_http_request_failures_total{method=\"%s\"} %llu\n",
                       method_names[m], (unsigned long long)times[m].failed);
}

static uint64_t number(const json_t *object, const char *name)
{
    return (uint64_t)json_integer_value(json_object_get(object, name));
}

/* Appends the durations of all requests to the cluster: from mounts, programs and HTTP. */
static void add_request_times(struct metrics_page *page, json_t *kinds)
{
    static const char name[] = "request_seconds";
    const char *kind;
    json_t *counts, *bound;
    size_t i;
    metrics_describe(page, name, HISTOGRAM, "Duration of this process's requests to the cluster.");
    json_object_foreach(kinds, kind, counts)
    {
        json_array_foreach(json_object_get(counts, "within"), i, bound) metrics_printf(
            page, "toystore_%s_bucket{request=\"%s\",le=\"%g\"} %llu\n", name, kind,
            (double)number(bound, "us") / 1e6, (unsigned long long)number(bound, "count"));
        metrics_printf(page, "toystore_%s_bucket{request=\"%s\",le=\"+Inf\"} %llu\n", name, kind,
                       (unsigned long long)number(counts, "count"));
        metrics_printf(page, "toystore_%s_count{request=\"%s\"} %llu\n", name, kind,
                       (unsigned long long)number(counts, "count"));
        add_sum(page, name, "request", kind, number(counts, "sum_us"));
    }
    metrics_describe(
        page, "request_failures", COUNTER,
        "Requests that the cluster could not serve: too few replicas answered, or their disks "
        "failed or were full.");
    json_object_foreach(kinds, kind, counts)
        metrics_printf(page, "toystore_request_failures_total{request=\"%s\"} %llu\n", kind,
                       (unsigned long long)number(counts, "failed"));
}

/* ---- named problems: one sample each, for alerts to report; none while all is well ---- */

static void add_troubles(struct metrics_page *page, const json_t *troubles)
{
    size_t index;
    json_t *trouble;
    metrics_describe(page, "trouble", GAUGE,
                     "A health warning that needs an administrator's action.");
    json_array_foreach(troubles, index, trouble)
    {
        metrics_printf(page, "toystore_trouble{what=\"%s\",text=\"",
                       json_string_value(json_object_get(trouble, "what")));
        metrics_add_label(page, json_string_value(json_object_get(trouble, "text")));
        metrics_printf(page, "\"} 1\n");
    }
}

static void add_absent(struct metrics_page *page, const json_t *absent)
{
    size_t index;
    json_t *name;
    metrics_describe(page, "member_absent", GAUGE,
                     "A storage node in the layout that does not answer.");
    json_array_foreach(absent, index, name)
    {
        metrics_printf(page, "toystore_member_absent{member=\"");
        metrics_add_label(page, json_string_value(name));
        metrics_printf(page, "\"} 1\n");
    }
}

static const struct metric disk_metrics[] = {
    {"state", "store_disk_state", GAUGE, 1,
     "1 for each disk and the data directory, with its state."},
    {"role", "store_disk_role", GAUGE, 1, "1, with the contents: metadata, chunks or both."},
    {"file_system", "store_disk_file_system", GAUGE, 1,
     "1, with the first disk on the same file system."},
    {"failing", "store_disk_failing", GAUGE, 1, "1 while writes or fsyncs fail on the disk."},
    {"write_errors", "store_disk_write_errors", COUNTER, 1, "Failed writes and fsyncs."},
    {"size_bytes", "store_disk_size_bytes", GAUGE, 1, "Size of the disk's file system."},
    {"free_bytes", "store_disk_free_bytes", GAUGE, 1, "Space on the disk that is free for chunks."},
    {"chunks", "store_disk_chunks", GAUGE, 1, "Chunks on the disk."},
    {"missing_chunks", "store_disk_missing_chunks", GAUGE, 1, "Chunks of a disk that is absent."},
    {"corrupt_chunks", "store_disk_corrupt_chunks", COUNTER, 1,
     "Chunks on the disk that were found corrupt or unreadable."},
    {"last_scrub_s", "store_disk_last_scrub_timestamp_seconds", GAUGE, 1,
     "End of the disk's last scrub, as Unix time; 0 if there was none."},
};

/* Returns true if a later disk in the array has the same path as disk `index`, as the replacement
 * of a failed disk can. Samples must differ in their labels, so only the last disk of a path gets
 * samples. */
static bool is_superseded(const json_t *disks, size_t index)
{
    const json_t *path = json_object_get(json_array_get(disks, index), "path");
    for (size_t i = index + 1; i < json_array_size(disks); i++)
        if (json_equal(path, json_object_get(json_array_get(disks, i), "path")))
            return true;
    return false;
}

static void add_disk_metric(struct metrics_page *page, const struct metric *metric,
                            const json_t *disks)
{
    metrics_describe(page, metric->name, metric->kind, metric->help);
    for (size_t i = 0; i < json_array_size(disks); i++) {
        const json_t *disk = json_array_get(disks, i);
        const json_t *value = json_object_get(disk, metric->field);
        if (is_superseded(disks, i) || json_is_null(value))
            continue;
        metrics_printf(page, "toystore_%s%s{path=\"", metric->name,
                       metric->kind == COUNTER ? "_total" : "");
        metrics_add_label(page, json_string_value(json_object_get(disk, "path")));
        if (json_is_string(value)) {
            metrics_printf(page, "\",%s=\"", metric->field);
            metrics_add_label(page, json_string_value(value));
        }
        metrics_printf(page, "\"} %lld\n",
                       json_is_integer(value) ? json_integer_value(value) : !json_is_false(value));
    }
}

/* A fullness that is unknown, as on a mount, has its metrics but no samples. */
static void describe_unknown_fullness(struct metrics_page *page, const json_t *known)
{
    for (size_t i = 0; i < ARRAY_COUNT(metrics); i++) {
        const struct metric *metric = &metrics[i];
        if (strncmp(metric->field, "full", strlen("full")) == 0 &&
            json_object_get(known, metric->field) == NULL)
            metrics_describe(page, metric->field, metric->kind, metric->help);
    }
}

static void add_oldest_hint(struct metrics_page *page, const json_t *hints_for)
{
    size_t index;
    json_t *replica;
    uint64_t oldest_s = 0;
    json_array_foreach(hints_for, index, replica) oldest_s =
        max_u64(oldest_s, number(replica, "oldest_s"));
    metrics_describe(page, "hints_oldest_seconds", GAUGE,
                     "Age of the oldest write that waits for hinted handoff; 0 if there is none.");
    metrics_printf(page, "toystore_hints_oldest_seconds %llu\n", (unsigned long long)oldest_s);
}

static void add_version(struct metrics_page *page, const json_t *version)
{
    metrics_describe(page, "build_info", GAUGE, "The version of this program.");
    metrics_printf(page, "toystore_build_info{version=\"");
    metrics_add_label(page, json_string_value(version));
    metrics_printf(page, "\"} 1\n");
}

/* ---- numbers ---- */

static void add_number(struct metrics_page *page, const char *field, long long value)
{
    bool known = false;
    for (size_t i = 0; i < ARRAY_COUNT(metrics); i++) {
        const struct metric *metric = &metrics[i];
        const char *name = metric->name ? metric->name : field;
        if (strcmp(metric->field, field) != 0)
            continue;
        metrics_describe(page, name, metric->kind, metric->help);
        if (metric->unit == 1)
            metrics_printf(page, "toystore_%s%s %lld\n", name,
                           metric->kind == COUNTER ? "_total" : "", value);
        else
            metrics_printf(page, "toystore_%s %.15g\n", name, (double)value / metric->unit);
        known = true;
    }
    if (!known)
        metrics_printf(page, "# TYPE toystore_%s gauge\ntoystore_%s %lld\n", field, field, value);
}

static void add_field(struct metrics_page *page, const char *name, json_t *value)
{
    if (strcmp(name, "request_times") == 0)
        add_request_times(page, value);
    else if (strcmp(name, "troubles") == 0)
        add_troubles(page, value);
    else if (strcmp(name, "absent") == 0)
        add_absent(page, value);
    else if (strcmp(name, "disks") == 0)
        for (size_t i = 0; i < ARRAY_COUNT(disk_metrics); i++)
            add_disk_metric(page, &disk_metrics[i], value);
    else if (strcmp(name, "hints_for") == 0)
        add_oldest_hint(page, value);
    else if (strcmp(name, "version") == 0)
        add_version(page, value);
    else if (json_is_integer(value) || json_is_boolean(value))
        add_number(page, name,
                   json_is_boolean(value) ? json_is_true(value) : json_integer_value(value));
}

static void add_report(struct metrics_page *page, struct toystore *node, const char *report_name,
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

/* Replies with the page of all metrics, as OpenMetrics if the client accepts that format. */
static void reply_metrics(struct exchange *exchange, const struct cluster_view *cluster)
{
    const char *accept = exchange_header(exchange, "Accept");
    struct metrics_page page = {.open_metrics =
                                    accept && strstr(accept, "application/openmetrics-text")};
    json_t *known = json_object();
    add_report(&page, http_node(exchange->http), "metrics", known);
    add_report(&page, http_node(exchange->http), "status", known);
    describe_unknown_fullness(&page, known);
    json_decref(known);
    add_http_times(&page);
    if (add_extension)
        add_extension(&page);
    metrics_add_cluster(&page, cluster);
    metrics_printf(&page, "# EOF\n");
    reply_text(exchange, 200,
               page.open_metrics ? "application/openmetrics-text; version=1.0.0; charset=utf-8"
                                 : "text/plain; version=0.0.4; charset=utf-8",
               buf_slice(&page.out));
    buf_free(&page.out);
}

void metrics_serve(struct exchange *exchange)
{
    cluster_peek(exchange, reply_metrics);
}
