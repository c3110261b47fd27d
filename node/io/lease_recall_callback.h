/* lease_recall_callback: reports the early end of leases to a cache outside the core. Use it only
 * on the node's thread. loop.c implements it. */
#ifndef TOYSTORE_IO_LEASE_RECALL_CALLBACK_H
#define TOYSTORE_IO_LEASE_RECALL_CALLBACK_H

#include "core/lease/external_cache_leases.h"

struct driver;

/* Stands for every key: the node is stopping, and the replicas will send no more recalls. */
#define LEASE_HOOK_ALL UINT64_MAX

/* Called when a lease ends early, with one of the hashes of struct entry_lease. It runs before the
 * recall is answered, or before this node's own put is sent, and must not call into the node. */
typedef void lease_hook_fn(void *arg, uint64_t hash);
void lease_hook_set(struct driver *driver, lease_hook_fn *ended, void *arg);

/* Finds this node's lease on `key` or on its parent's listing, like lease_report_find(). Returns
 * false once the node is stopping, or while it remembers its own sloppy-quorum put of the key.
 * ret->until_us is by the clock of toystore_now_ns(). */
bool lease_hook_find(const struct driver *driver, struct slice key, struct entry_lease *ret);

#endif
