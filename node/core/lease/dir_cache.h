/* dir_cache: the directory cache. The replicas have listed the entries under a lease, and recall it
 * before any entry changes (protocol/leases.md#directory-leases). A tree walk therefore needs one
 * request per directory, and a create needs no get to learn that the name is free. */
#ifndef TOYSTORE_CORE_LEASE_DIR_CACHE_H
#define TOYSTORE_CORE_LEASE_DIR_CACHE_H

#include "core/rpc/rpc.h"
#include "rules/listing.h"

struct dir_cache;
struct dir_cache *dir_cache_new(void);
void dir_cache_free(struct dir_cache *names);

/* Whether the cache proves that the key is absent and has no recent tombstone. */
bool dir_cache_is_absent(const struct core *core, struct slice key);
/* Returns true if the key's entry is cached, with its kind, op, attributes and `extra` bytes in
 * *ret. The kind is TOYSTORE_TOMBSTONE for a deleted entry. The `extra` is valid until the cache
 * changes. */
bool dir_cache_get(const struct core *core, struct slice key, struct listing *ret);
/* Returns the key's encoded record, with its value, if this node has put it and the directory cache
 * still has it. Otherwise returns NULL. The blob is borrowed. */
struct blob *dir_cache_record(const struct core *core, struct slice key);

/* Whether this node has a valid lease on the key's directory. */
bool dir_cache_has_lease(const struct core *core, struct slice key);
/* Returns the request that obtained the lease on the key's directory; NULL if no lease is valid. */
struct key_cache_request;
const struct key_cache_request *dir_cache_lease(const struct core *core, struct slice key);

/* Returns the directory's entries after cookie `after`, in listing order. The caller frees the
 * array; the names are borrowed until the next event. Returns NULL if not all of those entries are
 * cached, or if there are more than `max`. */
struct listing *dir_cache_list(const struct core *core, struct slice directory, uint64_t after,
                               size_t max, size_t *ret_count);

/* Counts a lookup of the key in its directory's prefetch statistics. `known`: it was a cache
 * hit. */
void dir_cache_count_lookup(struct core *core, struct slice key, bool known);
/* Returns how many entries to prefetch from the key's directory, starting after cookie *ret_after,
 * or 0 if the directory has too few lookups to justify a listing. The cookie DIR_CACHE_RENEWAL
 * selects the empty page at the directory's end, which only renews the lease. */
#define DIR_CACHE_RENEWAL (UINT64_MAX - 2)
size_t dir_cache_prefetch_size(const struct core *core, struct slice key, uint64_t *ret_after);

/* Registers a request for the listing page after cookie `after`. Returns the id of the cached
 * listing, which other dir_cache functions take as `listing`, or 0 if the page is not to be
 * cached. */
uint64_t dir_cache_page_begin(struct core *core, struct slice directory, uint64_t after);
/* Returns the op id to send with the lease request. The replicas need not recall the lease for
 * later ops of this session. */
struct op_id dir_cache_requester(const struct core *core, uint64_t listing, struct slice directory);
/* Drops the directory's cached listing because a replica refused the lease. */
void dir_cache_lease_refused(struct core *core, uint64_t listing, struct slice directory);
/* Notes that a replica has omitted tombstones, so that the listing proves no name absent. */
void dir_cache_note_omission(struct core *core, uint64_t listing, struct slice directory);
/* Caches a directory entry that a replica returned. `certain` is true if a quorum of the key's
 * replicas returned it. */
void dir_cache_add_entry(struct core *core, uint64_t listing, struct slice directory,
                         const struct listing *entry, bool certain);
/* Records that all entries from the start of the page to cookie `upto` have been cached. `grants`
 * identifies the leases that came with the page; 0 if they cannot be identified. */
void dir_cache_page_end(struct core *core, uint64_t listing, struct slice directory, uint64_t upto,
                        uint64_t grants);
/* Ends the renewal of a directory lease that was requested at `asked_us`. Starts a new lease term
 * from that time if `grants` shows that the leases of all cached pages were never interrupted. */
void dir_cache_renewal_end(struct core *core, uint64_t listing, struct slice directory,
                           uint64_t asked_us, uint64_t grants);

/* Marks the key's entry as uncertain when a put from this node begins, because the replicas send no
 * recall for it. Returns the listing id for dir_cache_put_end(). */
uint64_t dir_cache_put_begin(struct core *core, struct slice key);
/* Stores in *ret the key's entry as it was cached when its pending put began. Returns false if the
 * entry was absent or uncertain. */
bool dir_cache_put_previous(const struct core *core, uint64_t listing, struct slice key,
                            struct listing *ret);
/* Ends a put of the key and updates its cached entry. `entry` is the entry that the put wrote, or
 * NULL if the outcome is unknown; the cached entry then stays uncertain. `record` is that entry's
 * whole record for dir_cache_record(), or NULL. `all` means that the key was absent before, and
 * that no other put of this node can replace the entry, so it is the key's only version. */
void dir_cache_put_end(struct core *core, uint64_t listing, struct slice key,
                       const struct listing *entry, struct blob *record, bool all);
/* Drops the cached directory because another session is about to change it. */
void dir_cache_invalidate(struct core *core, struct slice directory);

#endif
