/* summary: what memory keeps about the indexes of the store: the hash trees, and the counts of
 * tombstones and retained items. A clean stop stores it, so that the next start reads no index
 * (PROTOCOL 6, "Starting").
 *
 * The stored summary is a cache. It names the start that wrote it, and is used only by the very
 * next one. Whatever it does not supply is recounted in the background. */
#ifndef TOYSTORE_CORE_SUMMARY_H
#define TOYSTORE_CORE_SUMMARY_H

#include "core/replica/recount.h"

/* The rows of TOYSTORE_META whose values, in order, make up the stored summary. */
#define META_SUMMARY "summary/"

/* Adds those rows to the batch. No commit may be under way, and none may follow. */
void summary_put(const struct core *core, struct batch *batch);

/* Loads what it can of `stored`, which may be empty, and begins to recount the rest. Calls
 * `on_first_page` RECOUNT_IDS times: for each index, once it is known or one page is read. Must
 * be called before this start has its nonce. */
void summary_load(struct core *core, struct slice stored, recount_done_fn *on_first_page);

#endif
