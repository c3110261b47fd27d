/* top_rates: turns two reports "top" into the load between them (protocol/health.md#load-counters).
 * Pure. */
#ifndef TOYSTORE_CLI_CMD_TOP_RATES_H
#define TOYSTORE_CLI_CMD_TOP_RATES_H

#include "fs/core/store/json_report_decode.h"

enum { TOP_BUCKETS = 32 };
enum top_counter { OPERATIONS, FAILURES, READ_BYTES, WRITTEN_BYTES, TOOK_US, COUNTERS };

struct top_row {
    const char *kind, *name;
    struct text_list members; /* names of the cluster members whose counters make up this row */
    long long counts[COUNTERS], latencies[TOP_BUCKETS];
    double rates[COUNTERS];
    struct optional_i64 mean_us, p99_us; /* latency; unknown if there was no operation */
    /* The member whose load is unknown; it and `reason` are set only in top_rates.unknown. */
    const struct member_load_info *silent;
    const char *reason;
};
REPORT_LIST(top_row_list, top_row_list, struct top_row)

struct top_rates {
    struct top_row_list clients, nodes; /* one row per client and per storage node, busiest first */
    struct top_row_list unknown;        /* the members whose load is unknown */
    struct arena arena;
};

/* Computes the load of each client and node between two samples of the members' counters. A client
 * of several members has one row. The result borrows from `after`, and the caller frees its
 * arena. */
struct top_rates top_rates(const struct member_load_info_list *before,
                           const struct member_load_info_list *after);
/* Returns the object that `toystore top --json` prints. */
struct json_t *top_rates_json(const struct top_rates *rates);

#endif
