/* key_lease_grant: the leases that this replica has granted (protocol/leases.md#rules). They are
 * kept only in memory, so after a restart the replica changes nothing for one lease term. */
#include "core/lease/key_lease_grant.h"

#include "base/map.h"
#include "core/members/members.h"
#include "core/state/disk.h"
#include "core/state/state.h"
#include "core/view/view.h"
#include "rules/key.h"

#include <stdlib.h>

enum {
    GRANTS_MAX = 1 << 18, /* leases on all keys together; further ones are refused */
    HOLDERS_MAX = 64,     /* lease holders per key */
    EXPIRE_INTERVAL_MS = 1000,
    RECALL_MS = 1000 /* timeout of a recall to a watcher */
};

/* One member's lease on one key. */
struct grant {
    struct list link;        /* in grants->by_age, earliest expiry first */
    struct list holder_link; /* in leased->holders */
    struct leased *leased;   /* the leased key, with its holders */
    node_id node;
    struct session session;
    /* Sequence number of the holder's newest op at its last request; NO_WRITER if several sessions
     * have requested the lease. */
    uint64_t asker;
    uint64_t until_us;
    /* Identifies an uninterrupted lease; a timestamp, so a restart does not repeat it. */
    uint64_t serial;
    bool watches; /* a watcher caches nothing, so no change waits for its reply */
};
#define NO_WRITER UINT64_MAX

struct leased {
    struct list holders;
    size_t count;
    unsigned changing; /* pending changes of entries in this directory */
    struct slice key;  /* the leased key; owned by this struct */
};

struct grants {
    struct map leased; /* key -> struct leased */
    struct list by_age;
    size_t count;
    uint64_t until_us;        /* expiry of the last lease granted */
    uint64_t barred_until_us; /* no key may change before this time; see grants_barred_until() */
    uint64_t linger_until_us; /* expiry of the leases granted before the newest layout was known */
    uint32_t layout;          /* number of the newest known layout */
    bool known;               /* META_GRANTS is on disk, so a restart waits for one term */
    bool storing_marker;
    struct timer expire;
};

struct grants *grants_new(void)
{
    struct grants *grants = base_alloc(sizeof *grants);
    list_init(&grants->by_age);
    return grants;
}

static void free_if_unused(struct grants *grants, struct leased *leased)
{
    if (leased->count > 0 || leased->changing > 0)
        return;
    map_remove(&grants->leased, leased->key);
    free(leased);
}

static void grant_free(struct grants *grants, struct grant *grant)
{
    struct leased *leased = grant->leased;
    list_remove(&grant->link);
    list_remove(&grant->holder_link);
    free(grant);
    grants->count--;
    leased->count--;
    free_if_unused(grants, leased);
}

void grants_free(struct grants *grants)
{
    MAP_EACH(entry, &grants->leased)
    ((struct leased *)entry->value)->changing = 1; /* keeps the map unchanged */
    LIST_EACH(link, &grants->by_age)
    grant_free(grants, container_of(link, struct grant, link));
    map_free_with_values(&grants->leased);
    free(grants);
}

static void expire(struct core *core, struct timer *timer)
{
    struct grants *grants = core->grants;
    LIST_ITEMS (struct grant, grant, &grants->by_age, link) {
        if (grant->until_us > core->now_us)
            break;
        grant_free(grants, grant);
    }
    if (grants->count > 0)
        timer_set_after_ms(core, timer, EXPIRE_INTERVAL_MS, expire);
}

/* ---- restarts and layout changes ---- */

void grants_restore(struct core *core)
{
    core->grants->known = true;
}

void grants_start(struct core *core)
{
    if (core->grants->known)
        core->grants->barred_until_us = core->now_us + LEASE_TERM_MS * 1000;
}

static void marker_on_commit(struct core *core, const struct core_event *event,
                             struct resume resume)
{
    (void)resume;
    core->grants->storing_marker = false;
    core->grants->known = event->status == 0; /* on failure, the next lease request retries */
}

static void store_marker(struct core *core)
{
    if (core->grants->storing_marker)
        return;
    struct batch batch = {0};
    core->grants->storing_marker = true;
    batch_put(&batch, TOYSTORE_META, slice_str(META_GRANTS), slice_str("1"));
    disk_commit(core, &batch, true, resume_to(marker_on_commit, 0, 0));
}

uint64_t grants_barred_until(const struct core *core)
{
    return core->grants->barred_until_us;
}

bool grants_barred(const struct core *core)
{
    return core->grants->barred_until_us > core->now_us;
}

void grants_on_member_removed(struct core *core)
{
    core->grants->barred_until_us = max_u64(core->grants->barred_until_us, core->grants->until_us);
}

void grants_view_changed(struct core *core)
{
    struct grants *grants = core->grants;
    const struct layout *newest = view_newest(core);
    if (newest == NULL || newest->number == grants->layout)
        return;
    grants->layout = newest->number;
    grants->linger_until_us = grants->until_us;
}

bool grants_linger(const struct core *core)
{
    bool lingers = core->grants->linger_until_us > core->now_us;
    return lingers || grants_barred(core);
}

/* ---- granting ---- */

struct slice dir_lease_key(struct dir_lease_key *to, struct slice directory)
{
    if (directory.size > 0)
        memcpy(to->bytes, directory.data, directory.size);
    to->bytes[directory.size] = '/';
    return slice_of(to->bytes, directory.size + 1);
}

static struct leased *leased_get(struct grants *grants, struct slice key)
{
    struct leased *leased = map_get(&grants->leased, key);
    if (leased != NULL)
        return leased;
    leased = base_alloc(sizeof *leased + key.size);
    uint8_t *bytes = (uint8_t *)(leased + 1);
    if (key.size > 0)
        memcpy(bytes, key.data, key.size);
    leased->key = slice_of(bytes, key.size);
    list_init(&leased->holders);
    map_put(&grants->leased, key, leased);
    return leased;
}

void grants_changing(struct core *core, struct slice key)
{
    struct dir_lease_key all;
    if (key.size > 0)
        leased_get(core->grants, dir_lease_key(&all, key_parent(key)))->changing++;
}

void grants_changed(struct core *core, struct slice key)
{
    struct dir_lease_key all;
    if (key.size == 0)
        return;
    struct leased *leased = map_get(&core->grants->leased, dir_lease_key(&all, key_parent(key)));
    leased->changing--;
    free_if_unused(core->grants, leased);
}

static struct grant *grant_find(const struct leased *leased, node_id node)
{
    LIST_ITEMS (struct grant, grant, &leased->holders, holder_link)
        if (grant->node == node)
            return grant;
    return NULL;
}

/* Records the highest sequence at which the holder requested the lease, so that a delayed get
 * cannot lower it. Requests from two sessions of one member cannot be ordered. */
static void update_sequence(struct grant *grant, const struct op_id *asker)
{
    if (session_compare(&grant->session, &asker->session) != 0)
        grant->asker = NO_WRITER;
    else
        grant->asker = max_u64(grant->asker, asker->sequence);
}

static bool grant(struct core *core, struct slice key, node_id from, const struct op_id *asker,
                  bool watches)
{
    struct grants *grants = core->grants;
    if (!rpc_reachable(core, from) || grants->count >= GRANTS_MAX)
        return false; /* without a recall, each change would wait for the end of the term */
    struct leased *leased = leased_get(grants, key);
    if (leased->changing > 0)
        return false;
    struct grant *grant = grant_find(leased, from);
    if (grant != NULL) {
        list_remove(&grant->link);
        update_sequence(grant, asker);
        grant->watches = grant->watches && watches;
    } else if (leased->count < HOLDERS_MAX) {
        grant = base_alloc(sizeof *grant);
        *grant = (struct grant){.leased = leased, .node = from, .session = asker->session};
        grant->watches = watches;
        grant->asker = asker->sequence;
        list_push_back(&leased->holders, &grant->holder_link);
        leased->count++;
        if (grants->count++ == 0)
            timer_set_after_ms(core, &grants->expire, EXPIRE_INTERVAL_MS, expire);
    } else {
        return false;
    }
    if (grant->until_us <= core->now_us)
        grant->serial = core->now_us + 1;
    grant->until_us = core->now_us + LEASE_TERM_MS * 1000;
    if (!grant->watches)
        grants->until_us = grant->until_us;
    list_push_back(&grants->by_age, &grant->link);
    return true;
}

bool grant_lease(struct core *core, struct slice key, node_id from, const struct op_id *asker)
{
    if (from != core->id && !core->grants->known) {
        store_marker(core);
        return false;
    }
    return grant(core, key, from, asker, false);
}

uint64_t grant_serial(const struct core *core, struct slice key, node_id from)
{
    const struct leased *leased = map_get(&core->grants->leased, key);
    const struct grant *grant = leased != NULL ? grant_find(leased, from) : NULL;
    return grant != NULL ? grant->serial : 0;
}

bool grant_watch(struct core *core, struct slice key, node_id from, const struct op_id *asker)
{
    return grant(core, key, from, asker, true);
}

/* ---- recalling ---- */

/* Whether the lease's holder has left the cluster. Such a holder needs no recall, because a member
 * stops using its cache before it announces that it leaves. */
static bool has_left(const struct core *core, const struct grant *grant)
{
    const struct member *member = members_find(core, grant->node);
    return member != NULL && member->state == TOYSTORE_LEFT;
}

/* Whether the holder is the writer and needs no recall. A session drops a key from its cache when
 * it begins a put of that key, and any lease that it requests later has a higher sequence. */
static bool writer_has_invalidated(const struct core *core, const struct grant *grant,
                                   const struct op_id *writer)
{
    (void)core;
    return writer->sequence != 0 && session_compare(&grant->session, &writer->session) == 0 &&
           grant->asker < writer->sequence;
}

struct recall {
    struct core *core;
    const struct op_id *writer;
    rpc_done_fn *on_reply;
    uint64_t handle, until_us;
    size_t sent;
};

/* Recalls and frees the leases on `key`. A directory lease is freed only when its holder has
 * replied, because another entry of the directory may be about to change too. The writer's own
 * lease is not recalled and stays valid, because the writer knows what it wrote. */
static void recall(struct recall *recall, struct slice key)
{
    bool names = key.size > 0 && key.data[key.size - 1] == '/';
    struct core *core = recall->core;
    struct leased *leased = map_get(&core->grants->leased, key);
    if (leased == NULL)
        return;
    struct blob *params = RPC_PARAMS(recall_request, {.key = key});
    leased->changing++; /* keeps grant_free() from freeing it */
    LIST_ITEMS (struct grant, grant, &leased->holders, holder_link) {
        bool over = grant->until_us <= core->now_us || has_left(core, grant);
        bool is_writer = !over && writer_has_invalidated(core, grant, recall->writer);
        if (is_writer)
            continue;
        if (!over && grant->watches) {
            rpc_call(core, grant->node, METHOD_RECALL, blob_ref(params), RECALL_MS, NULL, 0, 0);
        } else if (!over) {
            uint64_t ms = (grant->until_us - core->now_us) / 1000 + 1;
            recall->until_us = max_u64(recall->until_us, grant->until_us);
            rpc_call(core, grant->node, METHOD_RECALL, blob_ref(params), (unsigned)ms,
                     recall->on_reply, recall->handle, names);
            recall->sent++;
        }
        if (over || !names)
            grant_free(core->grants, grant);
    }
    leased->changing--;
    free_if_unused(core->grants, leased);
    blob_unref(&params);
}

void grant_recall_confirmed(struct core *core, struct slice key, node_id holder)
{
    struct dir_lease_key all;
    const struct leased *leased =
        map_get(&core->grants->leased, dir_lease_key(&all, key_parent(key)));
    struct grant *grant = leased != NULL ? grant_find(leased, holder) : NULL;
    if (grant != NULL)
        grant_free(core->grants, grant);
}

size_t grant_recall(struct core *core, struct slice key, const struct op_id *writer,
                    rpc_done_fn *on_reply, uint64_t handle, uint64_t *ret_until_us)
{
    struct recall calls = {core, writer, on_reply, handle, 0, 0};
    struct dir_lease_key all;
    recall(&calls, key);
    if (key.size > 0)
        recall(&calls, dir_lease_key(&all, key_parent(key)));
    *ret_until_us = calls.until_us;
    return calls.sent;
}

/* The member's next process may have requested leases before this request arrives. Those stay. */
void grant_handle_return(struct core *core, const struct rpc_request *request)
{
    struct return_leases_request returned;
    if (!return_leases_request_decode(request->params, &returned)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed ReturnLeases");
        return;
    }
    LIST_ITEMS (struct grant, grant, &core->grants->by_age, link)
        if (grant->node == request->from && grant->asker != NO_WRITER &&
            session_compare(&grant->session, &returned.holder.session) == 0)
            grant_free(core->grants, grant);
    RPC_REPLY(core, &request->origin, recall_reply, {.status = TOYSTORE_OK});
}
