/* metrics: the node's metrics for Prometheus: as OpenMetrics if the client accepts it, otherwise in
 * the older text format, which differs in the names of counters. */
#include "http/metrics.h"
#include "base/name_quoting.h"
#include "base/utf8.h"
#include "embed/server_request_counters.h"

#include "http/cluster_health.h"
#include "http/headers.h"

#include <stdio.h>

static const char *const kind_words[] = {"gauge", "counter", "histogram"};

/* REPORTED_KEY() compiles only for a field of the reports "metrics" and "status". */
#define DECLARE_REPORTED(presence, type, name) typedef char reported_##name;
#define REPORTED_FIELDS(F)                                                                         \
    FIELDS_metrics_report(F) FIELDS_status_report(F) FIELDS_storage_info(F) FIELDS_retire_info(F)
#define REPORTED_KEY(name) (&#name[0 * sizeof(reported_##name)])
REPORTED_FIELDS(DECLARE_REPORTED)

static const struct metric {
    /* The report's field, and the metric's name; a NULL name means the field's. */
    const char *field, *name;
    enum metric_kind kind;
    unsigned unit;
    const char *help;
} metrics[] = {
#define METRIC(field, kind, help)         {REPORTED_KEY(field), NULL, kind, 1, help},
#define IN_UNITS(field, name, unit, help) {REPORTED_KEY(field), name, GAUGE, unit, help},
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

/* Appends the durations of all requests to the cluster: from mounts, programs and HTTP. */
static void add_request_times(struct metrics_page *page, const struct request_kind_info_list *kinds)
{
    static const char name[] = "request_seconds";
    metrics_describe(page, name, HISTOGRAM, "Duration of this process's requests to the cluster.");
    FOR_ITEMS (request, *kinds) {
        FOR_ITEMS (bound, request->times.within)
            metrics_printf(page, "toystore_%s_bucket{request=\"%s\",le=\"%g\"} %llu\n", name,
                           request->kind, (double)bound->us / 1e6, bound->count);
        metrics_printf(page, "toystore_%s_bucket{request=\"%s\",le=\"+Inf\"} %llu\n", name,
                       request->kind, request->times.count);
        metrics_printf(page, "toystore_%s_count{request=\"%s\"} %llu\n", name, request->kind,
                       request->times.count);
        add_sum(page, name, "request", request->kind, request->times.sum_us);
    }
    metrics_describe(
        page, "request_failures", COUNTER,
        "Requests that the cluster could not serve: too few replicas answered, or their disks "
        "failed or were full.");
    FOR_ITEMS (request, *kinds)
        if (request->times.failed.is_known)
            metrics_printf(page, "toystore_request_failures_total{request=\"%s\"} %llu\n",
                           request->kind, request->times.failed.value);
}

/* ---- named problems: one sample each, for alerts to report; none while all is well ---- */

static void add_troubles(struct metrics_page *page, const struct trouble_info_list *troubles)
{
    metrics_describe(page, "trouble", GAUGE,
                     "A health warning that needs an administrator's action.");
    FOR_ITEMS (trouble, *troubles) {
        metrics_printf(page, "toystore_trouble{what=\"%s\",text=\"", trouble->what);
        metrics_add_label(page, trouble->text);
        metrics_printf(page, "\"} 1\n");
    }
}

static void add_absent(struct metrics_page *page, const struct text_list *absent)
{
    metrics_describe(page, "member_absent", GAUGE,
                     "A storage node in the layout that does not answer.");
    FOR_ITEMS (name, *absent) {
        metrics_printf(page, "toystore_member_absent{member=\"");
        metrics_add_label(page, *name);
        metrics_printf(page, "\"} 1\n");
    }
}

#define DISK(field) FIELD_KEY(disk_info, field)
static const struct metric disk_metrics[] = {
    {DISK(state), "store_disk_state", GAUGE, 1,
     "1 for each disk and the data directory, with its state."},
    {DISK(role), "store_disk_role", GAUGE, 1, "1, with the contents: metadata, chunks or both."},
    {DISK(file_system), "store_disk_file_system", GAUGE, 1,
     "1, with the first disk on the same file system."},
    {DISK(failing), "store_disk_failing", GAUGE, 1, "1 while writes or fsyncs fail on the disk."},
    {DISK(write_errors), "store_disk_write_errors", COUNTER, 1, "Failed writes and fsyncs."},
    {DISK(size_bytes), "store_disk_size_bytes", GAUGE, 1, "Size of the disk's file system."},
    {DISK(free_bytes), "store_disk_free_bytes", GAUGE, 1,
     "Space on the disk that is free for chunks."},
    {DISK(chunks), "store_disk_chunks", GAUGE, 1, "Chunks on the disk."},
    {DISK(missing_chunks), "store_disk_missing_chunks", GAUGE, 1,
     "Chunks of a disk that is absent."},
    {DISK(corrupt_chunks), "store_disk_corrupt_chunks", COUNTER, 1,
     "Chunks on the disk that were found corrupt or unreadable."},
    {DISK(last_scrub_s), "store_disk_last_scrub_timestamp_seconds", GAUGE, 1,
     "End of the disk's last scrub, as Unix time; 0 if there was none."},
};

/* Returns true if a later disk in the list has the same path, as the replacement of a failed disk
 * can. Samples must differ in their labels, so only the last disk of a path gets samples. */
static bool is_superseded(const struct disk_info_list *disks, const struct disk_info *disk)
{
    FOR_ITEMS (other, *disks)
        if (other > disk && slice_equal(other->path, disk->path))
            return true;
    return false;
}

/* Returns the description of a struct's field, or NULL. */
static const struct report_field *find_field(const struct report_type *type, const char *name)
{
    for (const struct report_field *field = type->fields(); field->name != NULL; field++)
        if (strcmp(field->name, name) == 0)
            return field;
    return NULL;
}

/* Sets *ret if `value` is a number or a flag, and otherwise returns false. */
static bool read_sample(const struct report_type *type, const void *value, long long *ret)
{
    if (type != &BOOL_type && type != &U64_type && type != &I64_type)
        return false;
    *ret = type == &BOOL_type ? *(const bool *)value : *(const long long *)value;
    return true;
}

/* Returns a decoded path as the JSON of a report spells it. */
static const char *path_label(const struct slice *path)
{
    return utf8_is_valid(*path) ? (const char *)path->data : quote_escaped(*path);
}

static void add_disk_metric(struct metrics_page *page, const struct metric *metric,
                            const struct disk_info_list *disks)
{
    const struct report_field *field = find_field(&disk_info_type, metric->field);
    metrics_describe(page, metric->name, metric->kind, metric->help);
    FOR_ITEMS (disk, *disks) {
        const void *value = report_field_value(field, disk);
        long long sample = 1;
        if (is_superseded(disks, disk) || value == NULL)
            continue;
        metrics_printf(page, "toystore_%s%s{path=\"", metric->name,
                       metric->kind == COUNTER ? "_total" : "");
        metrics_add_label(page, path_label(&disk->path));
        if (!read_sample(field->type, value, &sample)) {
            metrics_printf(page, "\",%s=\"", metric->field);
            metrics_add_label(page, field->type == &BYTES_type ? path_label(value)
                                                               : *(const char *const *)value);
        }
        metrics_printf(page, "\"} %lld\n", sample);
    }
}

/* A fullness that is unknown, as on a mount, has its metrics but no samples. */
static void describe_unknown_fullness(struct metrics_page *page)
{
    for (size_t i = 0; i < ARRAY_COUNT(metrics); i++)
        if (strncmp(metrics[i].field, "full", strlen("full")) == 0)
            metrics_describe(page, metrics[i].field, metrics[i].kind, metrics[i].help);
}

static void add_oldest_hint(struct metrics_page *page, const struct hint_queue_info_list *queues)
{
    long long oldest_s = 0;
    FOR_ITEMS (queue, *queues)
        if (queue->oldest_s.is_known && queue->oldest_s.value > oldest_s)
            oldest_s = queue->oldest_s.value;
    metrics_describe(page, "hints_oldest_seconds", GAUGE,
                     "Age of the oldest write that waits for hinted handoff; 0 if there is none.");
    metrics_printf(page, "toystore_hints_oldest_seconds %lld\n", oldest_s);
}

static void add_version(struct metrics_page *page, const char *version)
{
    metrics_describe(page, "build_info", GAUGE, "The version of this program.");
    metrics_printf(page, "toystore_build_info{version=\"");
    metrics_add_label(page, version);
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

static void add_field(struct metrics_page *page, const struct report_field *field,
                      const void *value)
{
    long long sample;
    if (field->type == &request_kind_info_map_type)
        add_request_times(page, value);
    else if (field->type == &trouble_info_list_type)
        add_troubles(page, value);
    else if (field->type == &disk_info_list_type)
        for (size_t i = 0; i < ARRAY_COUNT(disk_metrics); i++)
            add_disk_metric(page, &disk_metrics[i], value);
    else if (field->type == &hint_queue_info_list_type)
        add_oldest_hint(page, value);
    else if (strcmp(field->name, FIELD_KEY(status_report, absent)) == 0)
        add_absent(page, value);
    else if (strcmp(field->name, FIELD_KEY(status_report, version)) == 0)
        add_version(page, *(const char *const *)value);
    else if (read_sample(field->type, value, &sample))
        add_number(page, field->name, sample);
}

/* Appends the known fields of `report`, which may be NULL. A field that both reports have is taken
 * from "metrics". */
static void add_report(struct metrics_page *page, const struct report_type *type,
                       const void *report)
{
    for (const struct report_field *field = type->fields(); report && field->name; field++) {
        const void *value = report_field_value(field, report);
        if (type == &status_report_type && find_field(&metrics_report_type, field->name) != NULL)
            continue;
        if (field->presence == FIELD_INLINE)
            add_report(page, field->type, value);
        else if (value != NULL)
            add_field(page, field, value);
    }
}

/* Replies with the page of all metrics, as OpenMetrics if the client accepts that format. */
static void reply_metrics(struct exchange *exchange, const struct cluster_view *cluster)
{
    const char *accept = exchange_header(exchange, "Accept");
    struct metrics_page page = {.open_metrics =
                                    accept && strstr(accept, "application/openmetrics-text")};
    struct toystore *node = http_node(exchange->http);
    struct metrics_report *counters = REPORT_TAKE(metrics_report, toystore_report(node, "metrics"));
    struct status_report *status = REPORT_TAKE(status_report, toystore_report(node, "status"));
    add_report(&page, &metrics_report_type, counters);
    add_report(&page, &status_report_type, status);
    if (status == NULL || !status->storage.full_percent.is_known)
        describe_unknown_fullness(&page);
    report_free(counters);
    report_free(status);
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
