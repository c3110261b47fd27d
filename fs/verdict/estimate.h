/* estimate: the progress, rate and remaining time of a rebalance, from each node's counters. Pure.
 *
 * A node receives records, and fetches the bodies of the chunks among them. Keys are spread by
 * hash, so the complete partitions of all nodes predict the records that an incomplete one lacks,
 * and the bodies that those will need. Nodes work in parallel, and so do both parts: the slowest
 * decides. */
#ifndef TOYSTORE_FS_VERDICT_ESTIMATE_H
#define TOYSTORE_FS_VERDICT_ESTIMATE_H

#include <stdbool.h>
#include <stddef.h>

enum partition_kind { PARTITIONS_REPLICATED, PARTITIONS_CODED, PARTITION_KINDS };

#define ESTIMATE_UNKNOWN (-1.0)

/* A node's partitions of one kind in the newest layout. */
struct estimate_share {
    double owned, owned_records;
    double complete, complete_records; /* of those: the node has all their records */
    double planned; /* that it will own after the changes that wait; 0 if none waits */
};

struct estimate_node {
    bool is_witness;
    bool is_working; /* otherwise the little that it lacks is not part of the rebalance */
    struct estimate_share shares[PARTITION_KINDS];
    double records, records_to_give;
    double unheld, recovering; /* partitions */
    double chunks, chunk_bytes, chunks_to_fetch;
    double done_records, done_chunks; /* in this rebalance */
    struct {
        double records, chunks, partitions, given;
    } per_s;                      /* recently */
    double copying_records_per_s; /* while it received any, which may be days ago */
};

struct estimate {
    double done;                     /* from 0 to 1, or ESTIMATE_UNKNOWN if there is no data */
    double seconds_left;             /* or ESTIMATE_UNKNOWN if some part has no rate */
    double records_left, bytes_left; /* to copy, by all nodes; the bytes are those of bodies */
    double records_per_s, bytes_per_s;
    double partitions_left, records_to_give;
};

struct estimate estimate_rebalance(const struct estimate_node *nodes, size_t count);

#endif
