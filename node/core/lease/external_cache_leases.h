/* external_cache_leases: lets a second cache rely on this node's leases
 * (protocol/leases.md#guarantee). The mount uses it for the kernel's cache of entries and
 * attributes. Keys are identified by their hash64(), so a collision can only end a lease early.
 * key_cache.c implements it. */
#ifndef TOYSTORE_CORE_LEASE_EXTERNAL_CACHE_LEASES_H
#define TOYSTORE_CORE_LEASE_EXTERNAL_CACHE_LEASES_H

#include <toystore/toystore.h>

#include "base/base.h"

struct core;

/* A lease that covers a directory entry or a file record. It ends early when lease_report_take()
 * returns either of its hashes. */
struct entry_lease {
    struct toystore_op version; /* op id of the leased version of the entry */
    uint64_t until_us;          /* expiry of the lease, by the clock of the core's events */
    uint64_t key_hash;          /* hash64() of the entry's key */
    /* hash64() of the leased key: the entry's own, or that of its parent's listing. */
    uint64_t leased_hash;
};

/* Returns true and fills *ret if `key` exists and has no intent record, and this node has
 * a lease on it or on the listing of its parent. */
bool lease_report_find(const struct core *core, struct slice key, struct entry_lease *ret);

/* Starts collecting the keys that are recalled, or that this node begins to change in more than
 * their times. The driver must then take them all after each step, before it carries out that
 * step's actions, one of which may acknowledge the recall. */
void lease_report_enable(struct core *core);

/* Dequeues one key whose lease has ended early, and stores its hash in *ret. Returns false if there
 * is none. */
bool lease_report_take(struct core *core, uint64_t *ret);

#endif
