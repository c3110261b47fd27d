/* key_cache: the requesting node's cache of records. A cached record can answer gets because every
 * replica that returned it recalls its lease before the key changes
 * (protocol/leases.md#key-leases). */
#ifndef TOYSTORE_CORE_LEASE_KEY_CACHE_H
#define TOYSTORE_CORE_LEASE_KEY_CACHE_H

#include "core/rpc/rpc.h"

struct key_cache;
struct key_cache *key_cache_new(void);
void key_cache_free(struct key_cache *memory);

/* The state of a lease request, captured when its get is sent. */
struct key_cache_request {
    uint64_t asked_us;
    uint32_t changes; /* invalidation count of the key's hash slot when the get was sent */
    /* True if the get only subscribes to changes; the record then serves no gets. */
    bool watches;
};

/* Whether a get may subscribe to changes of a key now, which all members must support. */
bool key_cache_may_watch(const struct core *core);
/* Whether a get of the key may request leases now. Lock records are not leased, because each of
 * their puts would wait for the recalls. */
bool key_cache_may_lease(const struct core *core, struct slice key);
void key_cache_request(struct core *core, struct slice key, struct key_cache_request *ret_ask);
/* Returns true if nothing has invalidated the key since its lease was requested with `ask`. */
bool key_cache_unchanged(const struct core *core, struct slice key,
                         const struct key_cache_request *ask);
/* Whether the lease has not expired and this node may use its cache. Does not check for recalls. */
bool key_cache_lease_valid(const struct core *core, const struct key_cache_request *ask);
/* Caches a record that a quorum of replicas returned with a lease. `record` is encoded, lies in
 * `frame`, and is empty for an absent key. Does nothing if the key was recalled, or written by this
 * node, since the request. */
void key_cache_insert(struct core *core, struct slice key, const struct key_cache_request *ask,
                      struct slice record, struct blob *frame);
/* Whether the key's record is cached under a valid lease: on the key, or, for a file that this node
 * has put, on its directory. */
bool key_cache_contains(const struct core *core, struct slice key);
/* Returns true if the key's record is cached under a valid lease, and stores it in *ret_record,
 * which is borrowed until the next event. */
bool key_cache_get(const struct core *core, struct slice key, struct slice *ret_record);
/* Returns the time until which this node is notified of a change of the key, or 0 if it is not. */
uint64_t key_cache_valid_until(const struct core *core, struct slice key);
/* A waiter for a change of a key. `timer` fires at once when the key is recalled or written by this
 * node, and may also fire for other keys. */
struct key_cache_watch {
    struct list link;
    struct timer *timer;
    void (*fire)(struct core *core, struct timer *timer);
    const void *slot;
};
void key_cache_watch(struct core *core, struct slice key, struct key_cache_watch *watch);
/* Stops waiting for a change of a key. Does nothing if `watch` is not active. */
void key_cache_unwatch(struct key_cache_watch *watch);
/* Counts a cache hit. Returns true if the key is in frequent use and its lease expires soon. The
 * caller should then renew the lease, so that no later get has to wait. */
bool key_cache_count_hit(struct core *core, struct slice key);

/* A pending put from this node. The key is not cached while it runs. */
struct key_cache_put {
    struct list link;
    struct slice key;
    uint64_t after;   /* every op id that the put gets has a sequence number above this one */
    uint64_t listing; /* id of the directory's cached listing when the put began (dir_cache.h) */
    bool touches;     /* true if the put only advances timestamps */
    bool held;        /* true if the previous record was cached under a lease on the key */
    /* The key's record before the put, from the key cache or else from dir_cache_record(). Empty if
     * the key was absent, or if neither cache had the record. */
    struct slice stood;
    struct blob *frame; /* buffer that holds the previous record, `stood` */
    struct key_cache_request ask;
};
void key_cache_put_begin(struct core *core, struct key_cache_put *put, struct slice key,
                         uint64_t after);
/* Stores in *ret the key's record from before the put. Returns false if it is unknown. If
 * put->stood is empty, the record comes from a listing and has no value. */
bool key_cache_put_previous(const struct core *core, const struct key_cache_put *put,
                            struct arena *arena, struct record *ret);
/* Returns the key's only pending put if that put only advances timestamps and the previous record
 * is still under a valid lease. Otherwise returns NULL. */
const struct key_cache_put *key_cache_pending_touch(const struct core *core, struct slice key);
/* Ends a pending put and invalidates its key. `record` is the encoded result of applying the put to
 * the cached record, or NULL; it is cached if the earlier lease is still valid. `sure` is false if
 * the put may still be applied, in which case only other members get a recall. */
void key_cache_put_end(struct core *core, struct key_cache_put *put, bool sure,
                       struct blob *record);
/* Returns the list of this node's pending puts, as struct key_cache_put. */
struct list *key_cache_puts(const struct core *core);
/* Returns a sequence number after which each op of this session is pending or has a known
 * outcome. */
uint64_t key_cache_resolved_after(const struct core *core);
/* Whether an op of this session after `sequence` may have ended with an unknown outcome. */
bool key_cache_unsure_after(const struct core *core, uint64_t sequence);
/* Whether the lease requested by `ask` is so old that a busy key should renew it. */
bool key_cache_renewal_due(const struct core *core, const struct key_cache_request *ask);

/* Starts notifying the replicas that this session's leases need no recall, so that no change waits
 * for them after this process has exited. core_ask_always() must be on, and must stay on. */
void key_cache_return_leases(struct core *core);
/* Whether key_cache_return_leases() still waits for a replica's reply or timeout. */
bool key_cache_is_returning(const struct core *core);

struct metrics_report;
void key_cache_report(const struct core *core, struct metrics_report *metrics);
void key_cache_handle_recall(struct core *core, const struct rpc_request *request);

#endif
