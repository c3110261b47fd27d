/* dentry_cache: see dentry_cache.h. Each LOOKUP reply with an entry timeout is a *grant*, which is
 * recorded here until the kernel has certainly dropped it.
 *
 * A recall cannot wait for the entry's expiry. Expiring takes the parent's lock in the kernel, and
 * the holder of that lock may be waiting for a recall at another mount. Instead we use the
 * permission check that precedes every step of a path walk:
 *
 * 1. Before the recall is answered, the parent's attributes are invalidated, which takes no lock.
 *    Any later walk through the parent sends a GETATTR first.
 * 2. That GETATTR waits while another thread expires the entry. The entry stays in the kernel's
 *    tree, so mounts on it and working directories in it are not affected.
 * 3. If the sender of the GETATTR holds the parent's lock itself, it waits for the timeout.
 *
 * Invariant: the kernel has valid attributes for a directory only while each of its cached entries
 * is covered by a lease. Attributes last 20 ms, so this also holds for a mount that is stopped.
 *
 * The kernel starts an entry's timeout when the calling thread runs again, possibly without the
 * parent's lock, and that would undo an earlier expiry. So a grant is neither expired nor forgotten
 * until its thread is known to have resumed. */
#include "mount/fuse/dentry_cache.h"

#include <stdlib.h>

enum {
    GRANTS_MAX = 256,
    USAGE_SLOTS = 256,
    CHECK_MS = 20,      /* between checks of the grants */
    TICKS_MS = 20,      /* the kernel rounds a timeout up by at most two clock ticks */
    ATTRIBUTES_MS = 50, /* the kernel's attributes last less than this, with the rounding */
    BACKOFF_MS = 1000,  /* a revoked directory is not cached for this long */
    RESUME_MS = 2000    /* a thread that shows no progress counts as resumed after this */
};

#define MS 1000000ull

enum grant_state {
    GRANT_SENT, /* the reply is sent, but the calling thread may not have started the timeout yet */
    GRANT_CACHED,   /* the timeout has started */
    GRANT_EXPIRING, /* an expiry is in progress, or has failed */
};

struct grant {
    struct list link;
    uint64_t id; /* identifies the grant; changes when the entry is renamed */
    enum grant_state state;
    uint64_t
        since_ns; /* when it was sent; after GRANT_SENT, when its timeout started at the latest */
    uint64_t node;
    struct dentry_name entry;
    struct entry_lease lease; /* until_us is 0 once the grant is revoked */
    struct caller_progress caller;
};

/* The recent lookups of one directory. Directories share a slot by node id. */
struct usage {
    uint64_t node;
    uint64_t since_ns; /* when the counting of lookups began; in the future after a revocation */
    unsigned lookups;
};

/* The one expiry in progress. The other thread uses `entry` and `result`. */
struct expiry {
    uint64_t grant; /* id of the grant being expired; 0: no expiry is in progress */
    struct dentry_name entry;
    int result;
};

struct dentry_cache {
    struct dentry_cache_config config;
    struct list grants;
    size_t count, sent_count; /* all grants, and those in GRANT_SENT */
    uint64_t last_id;
    struct usage usage[USAGE_SLOTS];
    struct expiry expiry;
    struct waitq waiters;
    uint64_t timer; /* the timer of the periodic check; set while there are grants or waiters */
};

struct dentry_name dentry_name_of(uint64_t parent, struct slice name)
{
    struct dentry_name entry = {.parent = parent};
    memcpy(entry.name, name.data, min_size(name.size, sizeof entry.name - 1));
    return entry;
}

static uint64_t cache_now_ns(const struct dentry_cache *cache)
{
    return cache->config.face.now_ns(cache->config.face.arg);
}

static struct usage *usage_of(struct dentry_cache *cache, uint64_t node)
{
    return &cache->usage[node % USAGE_SLOTS];
}

/* ---- the life of a grant ---- */

static void grant_move(struct dentry_cache *cache, struct grant *grant, enum grant_state state)
{
    cache->sent_count -= grant->state == GRANT_SENT;
    cache->sent_count += state == GRANT_SENT;
    if (state != GRANT_EXPIRING)
        grant->since_ns = cache_now_ns(cache);
    grant->state = state;
}

static void grant_free(struct dentry_cache *cache, struct grant *grant)
{
    cache->sent_count -= grant->state == GRANT_SENT;
    cache->count--;
    list_remove(&grant->link);
    free(grant);
}

static bool grant_has_timed_out(const struct grant *grant, uint64_t now_ns)
{
    return grant->state != GRANT_SENT &&
           now_ns > grant->since_ns + (DENTRY_TIMEOUT_MS + TICKS_MS) * MS;
}

/* Returns true if the kernel may still have the entry, and its lease would end before attributes of
 * its parent that are sent now. */
static bool grant_is_outdated(const struct grant *grant, uint64_t now_ns)
{
    return !grant_has_timed_out(grant, now_ns) &&
           grant->lease.until_us * 1000 < now_ns + ATTRIBUTES_MS * MS;
}

/* Moves a grant to GRANT_CACHED if its thread has resumed. This reads /proc. */
static void grant_check_caller(struct dentry_cache *cache, struct grant *grant, uint64_t now_ns)
{
    if (grant->state == GRANT_SENT &&
        (cache->config.has_resumed(&grant->caller) || now_ns > grant->since_ns + RESUME_MS * MS))
        grant_move(cache, grant, GRANT_CACHED);
}

static void grant_revoke(struct dentry_cache *cache, struct grant *grant)
{
    uint64_t now_ns = cache_now_ns(cache);
    grant->lease.until_us = 0;
    *usage_of(cache, grant->node) = (struct usage){grant->node, now_ns + BACKOFF_MS * MS, 0};
    if (!grant_has_timed_out(grant, now_ns))
        cache->config.invalidate(cache->config.arg, grant->entry.parent);
}

static void cache_on_timer(void *arg);

static void cache_schedule_check(struct dentry_cache *cache)
{
    const struct store_face *face = &cache->config.face;
    if (cache->timer == 0)
        cache->timer = face->after(face->arg, CHECK_MS, cache_on_timer, cache);
}

static void cache_on_timer(void *arg)
{
    struct dentry_cache *cache = arg;
    uint64_t now_ns = cache_now_ns(cache);
    cache->timer = 0;
    LIST_ITEMS (struct grant, grant, &cache->grants, link) {
        if (grant_has_timed_out(grant, now_ns))
            grant_free(cache, grant);
        else
            grant_check_caller(cache, grant, now_ns);
    }
    if (cache->count > 0)
        cache_schedule_check(cache);
    waitq_wake(&cache->waiters, 0);
}

/* ---- granting ---- */

/* Counts a lookup of the directory, and returns true if the directory is busy. */
static bool usage_count(struct usage *usage, uint64_t node, uint64_t now_ns)
{
    if (usage->node != node || now_ns > usage->since_ns + DENTRY_TIMEOUT_MS * MS)
        *usage = (struct usage){.node = node, .since_ns = now_ns};
    return now_ns >= usage->since_ns && ++usage->lookups >= DENTRY_BUSY_LOOKUPS;
}

double dentry_cache_grant(struct dentry_cache *cache, uint64_t parent, uint64_t node,
                          uint32_t thread)
{
    uint64_t now_ns = cache_now_ns(cache);
    if (!usage_count(usage_of(cache, node), node, now_ns) || cache->count == GRANTS_MAX)
        return 0;
    struct grant grant = {.id = ++cache->last_id,
                          .state = GRANT_SENT,
                          .since_ns = now_ns,
                          .node = node,
                          .caller.thread = thread};
    /* The lease must outlast the timeout by so much that the grant is never outdated in time. */
    uint64_t needed_ns = now_ns + (DENTRY_TIMEOUT_MS + TICKS_MS + CHECK_MS + ATTRIBUTES_MS) * MS;
    if (!cache->config.find_lease(cache->config.arg, parent, node, &grant.entry, &grant.lease) ||
        grant.lease.until_us * 1000 < needed_ns)
        return 0;
    struct grant *kept = base_copy(&grant, sizeof grant);
    list_push_back(&cache->grants, &kept->link);
    cache->count++;
    cache->sent_count++;
    cache_schedule_check(cache);
    return (double)DENTRY_TIMEOUT_MS / 1000;
}

void dentry_cache_note_request(struct dentry_cache *cache, uint32_t thread)
{
    if (cache->sent_count == 0)
        return;
    LIST_ITEMS (struct grant, grant, &cache->grants, link)
        if (grant->state == GRANT_SENT && grant->caller.thread == thread)
            grant_move(cache, grant, GRANT_CACHED);
}

/* ---- revoking ---- */

static bool dentry_name_equal(const struct dentry_name *a, const struct dentry_name *b)
{
    return a->parent == b->parent && strcmp(a->name, b->name) == 0;
}

void dentry_cache_note_rename(struct dentry_cache *cache, const struct dentry_name *from,
                              const struct dentry_name *to, bool exchange, uint32_t thread)
{
    uint64_t now_ns = cache_now_ns(cache);
    LIST_ITEMS (struct grant, grant, &cache->grants, link) {
        bool forward = dentry_name_equal(&grant->entry, from);
        if (grant_has_timed_out(grant, now_ns) ||
            !(forward || (exchange && dentry_name_equal(&grant->entry, to))))
            continue;
        grant->entry = forward ? *to : *from;
        grant->id = ++cache->last_id;
        /* The entry has its new name only when the renaming thread has resumed. */
        if (grant->state != GRANT_SENT) {
            grant->caller = (struct caller_progress){.thread = thread};
            grant_move(cache, grant, GRANT_SENT);
        }
        grant_revoke(cache, grant);
    }
}

void dentry_cache_revoke(struct dentry_cache *cache, uint64_t hash)
{
    LIST_ITEMS (struct grant, grant, &cache->grants, link)
        if (grant->lease.until_us != 0 &&
            (grant->lease.key_hash == hash || grant->lease.leased_hash == hash))
            grant_revoke(cache, grant);
}

void dentry_cache_revoke_all(struct dentry_cache *cache)
{
    LIST_ITEMS (struct grant, grant, &cache->grants, link)
        if (grant->lease.until_us != 0)
            grant_revoke(cache, grant);
}

bool dentry_cache_is_empty(const struct dentry_cache *cache)
{
    return cache->count == 0;
}

bool dentry_cache_blocks(const struct dentry_cache *cache, uint64_t node)
{
    uint64_t now_ns = cache->count > 0 ? cache_now_ns(cache) : 0;
    LIST_ITEMS (const struct grant, grant, &cache->grants, link)
        if (grant->entry.parent == node && grant_is_outdated(grant, now_ns))
            return true;
    return false;
}

/* ---- expiring ---- */

/* Expires the entry. Runs on another thread. */
static void expiry_run(void *arg)
{
    struct dentry_cache *cache = arg;
    cache->expiry.result = cache->config.expire(cache->config.arg, &cache->expiry.entry);
}

/* Forgets the grant if the kernel has expired its entry, or did not have it. After any other result
 * the grant stays until its timeout. */
static void expiry_on_done(void *arg)
{
    struct dentry_cache *cache = arg;
    bool expired = cache->expiry.result == 0 || cache->expiry.result == -ENOENT;
    LIST_ITEMS (struct grant, grant, &cache->grants, link)
        if (expired && grant->id == cache->expiry.grant)
            grant_free(cache, grant);
    cache->expiry.grant = 0;
    waitq_wake(&cache->waiters, 0);
}

void dentry_cache_wait(struct dentry_cache *cache, uint64_t node, waitq_fn *done, void *arg)
{
    uint64_t now_ns = cache_now_ns(cache);
    waitq_add(&cache->waiters, done, arg);
    cache_schedule_check(cache);
    LIST_ITEMS (struct grant, grant, &cache->grants, link) {
        if (cache->expiry.grant != 0)
            return;
        if (grant->entry.parent != node || !grant_is_outdated(grant, now_ns))
            continue;
        grant_check_caller(cache, grant, now_ns);
        if (grant->state != GRANT_CACHED)
            continue;
        grant_move(cache, grant, GRANT_EXPIRING);
        cache->expiry = (struct expiry){grant->id, grant->entry, -ECANCELED};
        cache->config.offload(cache->config.arg, expiry_run, expiry_on_done, cache);
    }
}

/* ---- setup and teardown ---- */

struct dentry_cache *dentry_cache_new(const struct dentry_cache_config *config)
{
    struct dentry_cache *cache = base_alloc(sizeof *cache);
    cache->config = *config;
    list_init(&cache->grants);
    return cache;
}

void dentry_cache_free(struct dentry_cache *cache)
{
    waitq_wake(&cache->waiters, -EIO);
    if (cache->timer != 0)
        cache->config.face.cancel(cache->config.face.arg, cache->timer);
    LIST_ITEMS (struct grant, grant, &cache->grants, link)
        grant_free(cache, grant);
    free(cache);
}
