/* shutdown_summary: the in-memory state that is derived from the indexes of the store: the hash
 * trees, and the counts of tombstones and retained items, with the states of the partitions. A
 * clean stop stores it, so that the next start reads no index (protocol/anti-entropy.md#starting).
 *
 * The stored summary is a cache. It names the start that wrote it, and is used only by the very
 * next one. Whatever it does not supply is recounted in the background. */
#ifndef TOYSTORE_CORE_SHUTDOWN_SUMMARY_H
#define TOYSTORE_CORE_SHUTDOWN_SUMMARY_H

#include "core/replica/index_counter_rebuild.h"

/* The rows of TOYSTORE_META whose values, in order, make up the stored summary. */
#define META_SUMMARY "summary/"

/* The prefix of the rows of TOYSTORE_META with the partitions' states, and a scan of those rows. */
#define META_PARTITION "partition/"
void summary_scan_partitions(struct core *core, struct resume resume);

/* Saves the in-memory Merkle trees and counts for the next start, if possible, and stops the node.
 * The data directory must be marked clean, and all commits must have ended. */
void summary_store_and_stop(struct core *core);
/* Adds the in-memory Merkle trees and index counts to `batch`, so that the next start need not scan
 * for them. `partitions` is the result of summary_scan_partitions(). */
void summary_put(const struct core *core, const struct core_event *partitions, struct batch *batch);

/* The decoded state that a clean stop has saved. The slices borrow from the stored bytes. A zeroed
 * struct supplies nothing. */
struct summary {
    /* True if no garbage-collected tombstone is left to delete from disk (collect_has_drops()). */
    bool has_no_drops;
    struct slice partitions; /* copy of the partitions' state rows (META_PARTITION) */
    struct slice sections[RECOUNT_IDS];
};

/* Decodes the Merkle trees and counts saved by a clean stop. Returns false, and zeroes *ret, if
 * they are corrupt or not from the previous run. Call it before this run records its nonce. */
bool summary_open(const struct core *core, struct slice stored, struct summary *ret);
/* Loads the Merkle trees and counts from `summary`, and starts index scans for the missing ones.
 * Calls `on_first_page` once per index (RECOUNT_IDS), when it is loaded or one page is read. */
void summary_load(struct core *core, const struct summary *summary, recount_done_fn *on_first_page);

#endif
