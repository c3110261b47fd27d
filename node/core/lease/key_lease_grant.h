/* key_lease_grant: the replica's side of leases. A lease lets a member answer gets of a key from
 * its cache, and is recalled before the key changes (protocol/leases.md#key-leases). */
#ifndef TOYSTORE_CORE_LEASE_KEY_LEASE_GRANT_H
#define TOYSTORE_CORE_LEASE_KEY_LEASE_GRANT_H

#include "core/rpc/rpc.h"

/* The duration of a lease from its grant, by the replica's clock. */
enum { LEASE_TERM_MS = 2000 };

/* Metadata key that exists once any lease was granted to another member. */
#define META_GRANTS "grants"

/* Buffer for the key of a directory lease, which covers all names in the directory, absent ones
 * included. It is the directory's key plus a slash; no valid key ends in a slash. */
struct dir_lease_key {
    uint8_t bytes[TOYSTORE_KEY_SIZE_MAX + 1];
};
struct slice dir_lease_key(struct dir_lease_key *to, struct slice directory);

struct grants;
struct grants *grants_new(void);
void grants_free(struct grants *grants);
/* Records that META_GRANTS was found at startup: an earlier process on this data directory has
 * granted leases, and their holders are unknown. */
void grants_restore(struct core *core);
void grants_start(struct core *core);

/* Grants member `from` a lease on the key's current record. Returns false if it is refused. `asker`
 * is the newest op of the member's session at the time of the request. */
bool grant_lease(struct core *core, struct slice key, node_id from, const struct op_id *asker);

/* Returns the serial of the lease that grant_lease() has just granted to `from`. It is not 0, and
 * stays the same as long as the lease is granted again before it expires or is recalled. */
uint64_t grant_serial(const struct core *core, struct slice key, node_id from);

/* Like grant_lease(), but the member only wants a notification, and no change waits for it. */
bool grant_watch(struct core *core, struct slice key, node_id from, const struct op_id *asker);

/* grants_changing() marks the start of a change of the key, and grants_changed() its end. In
 * between, no lease on the key's directory is granted. */
void grants_changing(struct core *core, struct slice key);
void grants_changed(struct core *core, struct slice key);
/* Recalls the leases on the key and its directory before a change on behalf of `writer` (sequence 0
 * if unknown). Returns the number of recalls to wait for; `answered` is called once for each. A
 * holder that does not reply may use its lease until *ret_until_us. */
size_t grant_recall(struct core *core, struct slice key, const struct op_id *writer,
                    rpc_done_fn *answered, uint64_t handle, uint64_t *ret_until_us);
/* Frees the lease of `holder` on the key's directory, after it has confirmed the recall. Call this
 * from grant_recall()'s `answered` callback if its index is not 0, before grants_changed(). */
void grant_recall_confirmed(struct core *core, struct slice key, node_id holder);

/* Serves METHOD_RETURN_LEASES: frees the leases that only the named session has requested. */
void grant_handle_return(struct core *core, const struct rpc_request *request);

/* Returns the time before which this replica must change no key, because leases may exist that it
 * cannot recall. */
uint64_t grants_barred_until(const struct core *core);
bool grants_barred(const struct core *core);

/* Blocks changes of keys until all granted leases have expired. Call it when a member is
 * permanently removed, because quorums are then smaller than those that granted the leases. */
void grants_on_member_removed(struct core *core);
/* grants_view_changed() records, on each new layout, when the leases granted so far expire.
 * grants_linger() returns whether a lease may still be valid that was granted before this node
 * learned the newest layout, or before it restarted. The older layout must stay live until then. */
void grants_view_changed(struct core *core);
bool grants_linger(const struct core *core);

#endif
