/* rebalance_estimate: the progress, rate and remaining time of a rebalance, from each node's
 * counters. Pure.
 *
 * A node receives records, and fetches the bodies of the chunks among them. Keys are spread by
 * hash, so the complete partitions of all nodes predict the records that an incomplete one lacks,
 * and the bodies that those will need. Nodes work in parallel, and so do both parts: the slowest
 * decides. */
#ifndef TOYSTORE_FS_VERDICT_REBALANCE_ESTIMATE_H
#define TOYSTORE_FS_VERDICT_REBALANCE_ESTIMATE_H

#include <stdbool.h>
#include <stddef.h>

enum partition_kind { PARTITIONS_REPLICATED, PARTITIONS_CODED, PARTITION_KINDS };

#define ESTIMATE_UNKNOWN (-1.0)

/* A node's replicated, or erasure-coded, partitions in the newest ring layout. */
struct estimate_share {
    double owned, owned_records;
    /* The owned partitions whose records have all arrived, and the number of those records. */
    double complete, complete_records;
    /* Partitions that the node will own after pending layout changes; 0 if there are none. */
    double planned;
};

struct estimate_node {
    bool is_witness;
    /* True if the node is rebalancing or repairing; otherwise the few chunks that it lacks are not
     * counted. */
    bool is_working;
    struct estimate_share shares[PARTITION_KINDS];
    double records, records_to_give;
    /* Numbers of partitions that the node has yet to catch up on, and is recovering. */
    double unheld, recovering;
    double chunks, chunk_bytes, chunks_to_fetch;
    double done_records, done_chunks; /* records and chunks received so far in this rebalance */
    struct {
        double records, chunks, partitions, given;
    } per_s; /* the node's recent transfer rates, per second */
    /* The node's rate in the last period in which it received records, which may be days ago. */
    double copying_records_per_s;
};

struct estimate {
    /* Fraction of the rebalance that is done, 0 to 1; ESTIMATE_UNKNOWN if there is no data. */
    double done;
    /* Time left; ESTIMATE_UNKNOWN if a part of the work has no measured rate. */
    double seconds_left;
    /* Records, and bytes of chunk data, that all nodes have yet to copy. */
    double records_left, bytes_left;
    double records_per_s, bytes_per_s;
    double partitions_left, records_to_give;
};

struct estimate estimate_rebalance(const struct estimate_node *nodes, size_t count);

#endif
