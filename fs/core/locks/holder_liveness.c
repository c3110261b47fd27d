/* holder_liveness: tracks whether the sessions of other mounts have ended, in which case any mount
 * may drop their locks. "Ended" is final; "live" is cached for one second. */
#include "fs/core/locks/locks.h"

#include <stdlib.h>

enum { LIVE_CACHE_MS = 1000, PEERS_MAX = 256 };

struct peer {
    struct fs *fs;
    uint8_t id[12];
    bool querying;
    uint64_t ended_ns;   /* when the end was reported; 0: not ended */
    uint64_t replied_ns; /* time of the last reply; 0: none */
    struct waitq waiters;
};

static void query_on_reply(void *arg, const struct toystore_result *result)
{
    struct peer *peer = arg;
    struct fs *fs = peer->fs;
    peer->querying = false;
    peer->replied_ns = fs_now_ns(fs);
    peer->ended_ns = result->status == TOYSTORE_OK ? peer->replied_ns : 0;
    waitq_wake(&peer->waiters, 0);
    locks_on_session_state(fs);
}

/* When the cache is full, evicts the peers that have no query in flight. */
static void evict_idle_peers(struct fs *fs)
{
    struct peer *old[PEERS_MAX];
    size_t count = 0;
    if (fs->locks->peers.count < PEERS_MAX)
        return;
    MAP_VALUES (struct peer, peer, &fs->locks->peers)
        if (!peer->querying && count < PEERS_MAX)
            old[count++] = peer;
    while (count > 0) {
        struct peer *peer = old[--count];
        map_remove(&fs->locks->peers, slice_of(peer->id, sizeof peer->id));
        free(peer);
    }
}

static struct peer *peer_of(struct fs *fs, const uint8_t id[12])
{
    struct slice key = slice_of(id, sizeof((struct peer *)0)->id);
    struct peer *peer = map_get(&fs->locks->peers, key);
    if (peer == NULL) {
        evict_idle_peers(fs);
        peer = base_alloc(sizeof *peer);
        *peer = (struct peer){.fs = fs};
        memcpy(peer->id, id, sizeof peer->id);
        map_put(&fs->locks->peers, key, peer);
    }
    return peer;
}

static enum session_state state_of(struct fs *fs, struct peer *peer)
{
    if (peer->ended_ns)
        return SESSION_ENDED;
    if (peer->replied_ns && fs_now_ns(fs) - peer->replied_ns < (uint64_t)LIVE_CACHE_MS * 1000000)
        return SESSION_LIVE;
    if (!peer->querying) {
        struct toystore_request request = {.type = TOYSTORE_ENDED};
        memcpy(request.op.session, peer->id, sizeof request.op.session);
        peer->querying = true;
        fs_submit(fs, &request, query_on_reply, peer);
    }
    return SESSION_UNKNOWN;
}

enum session_state session_state(struct fs *fs, const uint8_t id[12])
{
    return state_of(fs, peer_of(fs, id));
}

void session_state_wait(struct fs *fs, const uint8_t id[12], waitq_fn *done, void *arg)
{
    struct peer *peer = peer_of(fs, id);
    if (state_of(fs, peer) == SESSION_UNKNOWN)
        waitq_add(&peer->waiters, done, arg);
    else
        done(arg, 0);
}

uint64_t session_ended_ns(struct fs *fs, const uint8_t id[12])
{
    return peer_of(fs, id)->ended_ns;
}

void sessions_free(struct fs *fs)
{
    map_free_with_values(&fs->locks->peers);
}
