/* Estimates the progress, rate and remaining time of a rebalance; see rebalance_estimate.h. */
#include "verdict/rebalance_estimate.h"

/* Copying a record, or requesting a chunk, takes about as long as this many bytes of chunk data.
 * This weighs records against chunks in the percentage; the remaining time ignores it. */
static const double record_weight_bytes = 32768;
/* Work below this share of the remainder needs no measured rate: clients always cause some. */
static const double negligible_share = 0.01;
/* If a node lacks at most this share of its records, comparing partitions dominates its time. */
static const double few_records_share = 0.05;

struct averages {
    double partition_records[PARTITION_KINDS];
    double chunks_per_record, chunk_bytes, chunk_weight;
};

/* The records and chunks that one node has yet to receive. */
struct remainder {
    double records, chunks;
    /* Further records and chunks to copy after pending layout changes. */
    double later_records, later_chunks;
    bool mostly_compares;
};

static double larger(double a, double b)
{
    return a > b ? a : b;
}

static double ratio(double dividend, double divisor)
{
    return divisor > 0 ? dividend / divisor : 0;
}

/* Returns the mean number of records in a complete partition. If none is complete, as after a power
 * cut of all nodes, uses the mean of the fullest node. */
static double average_partition(const struct estimate_node *nodes, size_t count,
                                enum partition_kind kind)
{
    double records = 0, partitions = 0, fullest = 0;
    for (size_t i = 0; i < count; i++) {
        const struct estimate_share *share = &nodes[i].shares[kind];
        if (nodes[i].is_witness)
            continue;
        records += share->complete_records;
        partitions += share->complete;
        fullest = larger(fullest, ratio(share->owned_records, share->owned));
    }
    return partitions > 0 ? records / partitions : fullest;
}

static bool has_all_records(const struct estimate_node *node)
{
    for (enum partition_kind kind = 0; kind < PARTITION_KINDS; kind++)
        if (node->shares[kind].complete < node->shares[kind].owned)
            return false;
    return true;
}

/* Returns the share of records that are chunks. Prefers nodes that have all their records: a
 * partial copy is biased, because records arrive in key order, in which chunks lie together. */
static double find_chunks_per_record(const struct estimate_node *nodes, size_t count)
{
    double records = 0, heads = 0, sample_records = 0, sample_heads = 0;
    for (const struct estimate_node *node = nodes; node < nodes + count; node++) {
        if (node->is_witness)
            continue;
        records += node->records;
        heads += node->chunks + node->chunks_to_fetch;
        if (!has_all_records(node))
            continue;
        sample_records += node->records;
        sample_heads += node->chunks + node->chunks_to_fetch;
    }
    return sample_records > 0 ? sample_heads / sample_records : ratio(heads, records);
}

static struct averages find_averages(const struct estimate_node *nodes, size_t count)
{
    struct averages averages = {0};
    double chunks = 0, bytes = 0;
    for (size_t i = 0; i < count; i++) {
        if (nodes[i].is_witness)
            continue;
        chunks += nodes[i].chunks;
        bytes += nodes[i].chunk_bytes;
    }
    for (enum partition_kind kind = 0; kind < PARTITION_KINDS; kind++)
        averages.partition_records[kind] = average_partition(nodes, count, kind);
    averages.chunks_per_record = find_chunks_per_record(nodes, count);
    averages.chunk_bytes = ratio(bytes, chunks);
    averages.chunk_weight = record_weight_bytes + averages.chunk_bytes;
    return averages;
}

static struct remainder find_remainder(const struct estimate_node *node,
                                       const struct averages *averages)
{
    struct remainder left = {0};
    double expected = 0, gain = 0, surplus = node->records;
    for (enum partition_kind kind = 0; kind < PARTITION_KINDS; kind++) {
        const struct estimate_share *share = &node->shares[kind];
        double wanted = (share->owned - share->complete) * averages->partition_records[kind];
        expected += wanted;
        left.records += larger(wanted - (share->owned_records - share->complete_records), 0);
        gain += larger(share->planned - share->owned, 0) * averages->partition_records[kind];
        surplus -= share->owned_records;
    }
    /* In a replacement, the second change returns the partitions that the first has taken away. */
    left.later_records = larger(gain - larger(surplus, 0), 0);
    /* After a copy of the records, the comparison finds the trees equal, and takes little time. */
    left.mostly_compares =
        left.records <= few_records_share * expected &&
        (node->recovering > 0 || node->done_records <= few_records_share * node->records);
    double chunks_per_record = node->is_witness ? 0 : averages->chunks_per_record;
    double heads = larger((node->records + left.records) * chunks_per_record - node->chunks -
                              node->chunks_to_fetch,
                          0);
    left.chunks = (heads < left.records ? heads : left.records) +
                  (node->is_working ? node->chunks_to_fetch : 0);
    left.later_chunks = left.later_records * chunks_per_record;
    return left;
}

/* Returns amount / per_s. Sets *is_unknown if per_s is 0 and `amount` exceeds `negligible`. */
static double time_for(double amount, double per_s, double negligible, bool *is_unknown)
{
    *is_unknown |= per_s <= 0 && amount > negligible;
    return ratio(amount, per_s);
}

/* Returns the remaining seconds of the rebalance, or ESTIMATE_UNKNOWN. Queued layout changes use
 * the fastest node's rate. Handing off old records counts only once the copy is nearly done. */
static double find_seconds_left(const struct estimate_node *nodes, size_t count,
                                const struct averages *averages, double left_weight)
{
    double few_records = negligible_share * left_weight / record_weight_bytes;
    double few_chunks = negligible_share * left_weight / averages->chunk_weight;
    double records_s = 0, chunks_s = 0, give_s = 0, later_records = 0, later_chunks = 0;
    double best_records_per_s = 0, best_chunks_per_s = 0;
    bool is_unknown = false;
    for (const struct estimate_node *node = nodes; node < nodes + count; node++) {
        struct remainder left = find_remainder(node, averages);
        if (left.mostly_compares && node->per_s.partitions > 0)
            records_s = larger(records_s, node->unheld / node->per_s.partitions);
        else
            records_s = larger(
                records_s, time_for(left.records, node->per_s.records, few_records, &is_unknown));
        chunks_s =
            larger(chunks_s, time_for(left.chunks, node->per_s.chunks, few_chunks, &is_unknown));
        if (left_weight <= negligible_share * node->records_to_give * record_weight_bytes)
            give_s = larger(give_s, ratio(node->records_to_give, node->per_s.given));
        later_records = larger(later_records, left.later_records);
        later_chunks = larger(later_chunks, left.later_chunks);
        best_records_per_s = larger(best_records_per_s, node->copying_records_per_s);
        best_chunks_per_s = larger(best_chunks_per_s, node->per_s.chunks);
    }
    records_s += time_for(later_records, best_records_per_s, few_records, &is_unknown);
    chunks_s += time_for(later_chunks, best_chunks_per_s, few_chunks, &is_unknown);
    double seconds = larger(larger(records_s, chunks_s), give_s);
    return is_unknown || seconds <= 0 ? ESTIMATE_UNKNOWN : seconds;
}

struct estimate estimate_rebalance(const struct estimate_node *nodes, size_t count)
{
    struct averages averages = find_averages(nodes, count);
    struct estimate sum = {0};
    double chunks_left = 0, done_weight = 0, most_recovering = 0;
    for (const struct estimate_node *node = nodes; node < nodes + count; node++) {
        struct remainder left = find_remainder(node, &averages);
        double owned =
            node->shares[PARTITIONS_REPLICATED].owned + node->shares[PARTITIONS_CODED].owned;
        sum.records_left += left.records + left.later_records;
        chunks_left += left.chunks + left.later_chunks;
        sum.records_per_s += node->per_s.records;
        sum.bytes_per_s += node->per_s.chunks * averages.chunk_bytes;
        sum.partitions_left += node->unheld;
        sum.records_to_give += node->records_to_give;
        done_weight +=
            node->done_records * record_weight_bytes + node->done_chunks * averages.chunk_weight;
        most_recovering = larger(most_recovering, ratio(node->recovering, owned));
    }
    sum.bytes_left = chunks_left * averages.chunk_bytes;
    double left_weight =
        sum.records_left * record_weight_bytes + chunks_left * averages.chunk_weight;
    double total_weight = done_weight + left_weight;
    sum.done = total_weight > 0 ? done_weight / total_weight : ESTIMATE_UNKNOWN;
    /* A recovering node may have nearly all records, but must compare each partition. */
    if (most_recovering > 0 && (total_weight <= 0 || sum.done > 1 - most_recovering))
        sum.done = larger(1 - most_recovering, 0);
    sum.seconds_left = find_seconds_left(nodes, count, &averages, left_weight);
    return sum;
}
