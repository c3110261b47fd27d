/* The S3 requests of this process, for the metrics page of --http. An operation appears after its
 * first request. */
#include "http/metrics.h"
#include "embed/server_request_counters.h"
#include "s3/bucket/directory_listing.h"
#include "s3/request_state.h"

#include <inttypes.h>

enum { OPERATIONS = S3_OPERATION_UNKNOWN + 1, STATUS_END = 600 };

static struct {
    struct durations durations;
    /* Requests by HTTP status; [0]: the client left before the response. */
    uint64_t by_status[STATUS_END];
} operations[OPERATIONS];
static uint64_t received_bytes, sent_bytes, failures;

static void count_load(const struct s3_exchange *exchange, struct load_sample sample)
{
    const char *key = exchange->request.identity.name;
    node_load_count(exchange->server->node, LOAD_S3, key != NULL ? key : "(anonymous)", sample);
}

void s3_metrics_note_bytes(struct s3_exchange *exchange, size_t sent, size_t received)
{
    exchange->sent += sent;
    exchange->received += received;
    count_load(exchange, (struct load_sample){.read_bytes = sent, .written_bytes = received});
}

void s3_metrics_note(const struct s3_exchange *exchange)
{
    enum s3_operation operation = exchange->request.operation;
    unsigned status = exchange->output.queued ? exchange->output.status : 0;
    assert(status < STATUS_END);
    durations_note(&operations[operation].durations, exchange->began_ns, status);
    operations[operation].by_status[status]++;
    bool failed = exchange->output.failed && status != 501;
    failures += failed;
    count_load(exchange,
               (struct load_sample){.end = failed ? LOAD_FAILED : LOAD_SUCCEEDED,
                                    .took_us = (toystore_now_ns() - exchange->began_ns) / 1000});
    received_bytes += exchange->received;
    sent_bytes += exchange->sent;
}

static const char *operation_name(int operation)
{
    return operation == S3_OPERATION_UNKNOWN ? "other"
                                             : s3_route_of((enum s3_operation)operation)->name;
}

static void add_counter(struct metrics_page *page, const char *name, uint64_t value,
                        const char *help)
{
    metrics_describe(page, name, COUNTER, help);
    metrics_printf(page, "toystore_%s_total %" PRIu64 "\n", name, value);
}

static void add_metrics(struct metrics_page *page)
{
    metrics_describe(page, "s3_requests", COUNTER,
                     "S3 requests by operation and HTTP status; 0 if the client left first.");
    for (int operation = 0; operation < OPERATIONS; operation++)
        for (unsigned status = 0; status < STATUS_END; status++)
            if (operations[operation].by_status[status] > 0)
                metrics_printf(
                    page,
                    "toystore_s3_requests_total{operation=\"%s\",status=\"%u\"} %" PRIu64 "\n",
                    operation_name(operation), status, operations[operation].by_status[status]);
    metrics_describe(page, "s3_request_seconds", HISTOGRAM,
                     "Duration of S3 requests, including their transfer.");
    for (int operation = 0; operation < OPERATIONS; operation++)
        if (operations[operation].durations.count > 0)
            metrics_add_durations(page, "s3_request_seconds", "operation",
                                  operation_name(operation), &operations[operation].durations);
    add_counter(page, "s3_request_failures", failures,
                "S3 requests that the cluster could not serve.");
    add_counter(page, "s3_received_bytes", received_bytes, "Bytes of S3 request bodies.");
    add_counter(page, "s3_sent_bytes", sent_bytes, "Bytes of S3 response bodies.");
    add_counter(page, "s3_scanned_entries", s3_directory_scanned_entries(),
                "Directory entries that S3 listings have read.");
}

void s3_metrics_register(void)
{
    metrics_extend(add_metrics);
}
