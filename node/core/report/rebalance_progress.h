/* rebalance_progress: measures how much this node has copied in a rebalance or recovery, and how
 * much of that recently. The verdict estimates the cluster's progress from these figures
 * (protocol/health.md#rules-of-the-verdict).
 *
 * Everything comes from counters in memory. A node that restarts during a transfer counts the data
 * of its new partitions as copied, and measures its rate anew. */
#ifndef TOYSTORE_CORE_REPORT_REBALANCE_PROGRESS_H
#define TOYSTORE_CORE_REPORT_REBALANCE_PROGRESS_H

#include "core/report/report.h"

enum { TRANSFER_SAMPLES = 13 };

/* A sample of the cumulative counters of a rebalance or recovery. */
struct transfer_sample {
    uint64_t at_us;
    uint64_t records, chunks; /* total received from other nodes so far */
    uint64_t partitions;      /* partitions on which this node has caught up */
    uint64_t given;           /* records handed over to other nodes */
    uint64_t copying_us;      /* total time during which records were arriving */
};

struct transfer_backlog {
    uint64_t unheld, keys_to_give;
};

/* When a counter began to advance, since its backlog last grew. A rate that included the wait
 * before that would be far too low. */
struct transfer_onset {
    uint64_t at_us, count;
    bool has_advanced;
};

/* This node's progress in a rebalance or recovery. Starts zeroed. */
struct transfer {
    enum { TRANSFER_UNOBSERVED, TRANSFER_NONE, TRANSFER_RUNNING, TRANSFER_ENDED } state;
    struct transfer_backlog backlog; /* work that remained at the time of `latest` */
    /* Newest sample, and first and last sample of the running or ended transfer. */
    struct transfer_sample latest, first, last;
    /* Estimated amounts copied before this node restarted. */
    uint64_t earlier_records, earlier_chunks;
    struct transfer_sample samples[TRANSFER_SAMPLES]; /* recent samples, oldest first */
    size_t sample_count;
    struct transfer_onset catching_up, giving;
};

void transfer_observe(struct core *core, struct transfer *transfer, bool is_running,
                      struct transfer_backlog backlog);
struct transfer_info;
/* Fills *ret with how much this node has copied in a rebalance or recovery, and how fast. */
void transfer_report(struct core *core, const struct transfer *transfer, struct arena *arena,
                     struct transfer_info *ret);

#endif
