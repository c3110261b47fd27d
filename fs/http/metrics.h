/* metrics: lets another server in this process add to the page that Prometheus reads. */
#ifndef TOYSTORE_FS_HTTP_METRICS_H
#define TOYSTORE_FS_HTTP_METRICS_H

#include "base/buf.h"

enum metric_kind { GAUGE, COUNTER, HISTOGRAM };

struct metrics_page {
    struct buf out;
    /* True for the OpenMetrics format, false for Prometheus's older text format. */
    bool open_metrics;
};

/* Sets the one function that appends further metrics to every page. */
void metrics_extend(void (*add)(struct metrics_page *page));
/* Appends the HELP and TYPE lines of the metric toystore_NAME. */
void metrics_describe(struct metrics_page *page, const char *name, enum metric_kind kind,
                      const char *help);
void metrics_printf(struct metrics_page *page, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Appends an escaped label value; names may contain quotes and backslashes. */
void metrics_add_label(struct metrics_page *page, const char *text);

/* A histogram of request durations. */
enum { DURATION_BOUNDS = 13 };
struct durations {
    uint64_t within[DURATION_BOUNDS], count, sum_us;
    uint64_t failed; /* number of requests answered with a 5xx status */
};

/* Adds a request that began at `began_ns` and ends now to the histogram. A `status` of 5xx also
 * counts as a failure. */
void durations_note(struct durations *durations, uint64_t began_ns, unsigned status);
/* Appends the samples of the histogram toystore_NAME for one value of its label. */
void metrics_add_durations(struct metrics_page *page, const char *name, const char *label,
                           const char *value, const struct durations *durations);

#endif
