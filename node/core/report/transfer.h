/* transfer: measures how much this node has copied in a rebalance or recovery, and how much of that
 * recently. The verdict estimates the cluster's progress from these figures (PROTOCOL 20).
 *
 * Everything comes from counters in memory. A node that restarts during a transfer counts the data
 * of its new partitions as copied, and measures its rate anew. */
#ifndef TOYSTORE_CORE_REPORT_TRANSFER_H
#define TOYSTORE_CORE_REPORT_TRANSFER_H

#include "core/report/report.h"

enum { TRANSFER_SAMPLES = 13 };

/* A sample of the cumulative counters of a rebalance or recovery. */
struct transfer_sample {
    uint64_t at_us;
    uint64_t records, chunks; /* received */
    uint64_t partitions;      /* caught up on */
    uint64_t given;           /* records handed over */
    uint64_t copying_us;      /* time in which records were received */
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
    struct transfer_backlog backlog;            /* as of `latest` */
    struct transfer_sample latest, first, last; /* the last two: of the running or ended transfer */
    uint64_t earlier_records, earlier_chunks;   /* copied before a restart */
    struct transfer_sample samples[TRANSFER_SAMPLES]; /* oldest first */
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
