/* abandoned_history_peers: see abandoned_history_peers.h. This file keeps each peer's last Hello,
 * collects the facts for rules/abandoned_history_check.h, and records when this node's history has
 * resumed. While there is a divergence, it greets the peer and the members of its own layout every
 * second, so that the facts stay fresh.
 */
#include "core/members/members.h"
#include "core/members/rollback_detection.h"
#include "core/view/abandoned_history_peers_priv.h"
#include "core/view/view.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    TICK_MS = 1000,
    POLL_MS = 2500,   /* time within which a running member answers a Hello */
    RECENT_MS = 5000, /* how long a Hello proves that its sender runs with this member's history */
    /* Delay before a divergence is reported; ordinary changes reach every member sooner. */
    WARN_MS = 4000,
    SILENCE_MS = 15000 /* a peer is forgotten after this time without a Hello */
};

struct lineage *lineage_new(void)
{
    return base_alloc(sizeof(struct lineage));
}

static void peer_free(struct lineage_peer *peer)
{
    if (peer != NULL)
        blob_unref(&peer->bytes);
    free(peer);
}

void lineage_free(struct lineage *lineage)
{
    MAP_EACH(entry, &lineage->peers)
    peer_free(entry->value);
    map_free(&lineage->peers);
    free(lineage);
}

void lineage_restore(struct core *core, struct slice value)
{
    struct cursor cursor = cursor_of(value);
    uint64_t syncs;
    if (wire_get_U64(&cursor, &syncs))
        core->lineage->resumed_syncs = syncs;
}

static struct lineage_peer *peer_find(const struct core *core, node_id id)
{
    return map_get(&core->lineage->peers, slice_of(&id, sizeof id));
}

static bool has_passed(const struct core *core, uint64_t since_us, uint64_t ms)
{
    return core->now_us - since_us >= ms * 1000;
}

/* ---- the facts ---- */

/* Returns true if the peer's recent Hello matches our cluster history, and shows no rollback. */
static bool is_agreeing(const struct core *core, const struct lineage_peer *peer)
{
    return peer != NULL && peer->relation == LINEAGE_WITHIN && peer->refusal == 0 &&
           (peer->said.flags & LINEAGE_SET_BACK) == 0 &&
           !has_passed(core, peer->heard_us, RECENT_MS);
}

/* Counts the newest layout's nodes, and those that share or are ahead of our cluster history. */
static struct lineage_case count_own_layout(const struct core *core)
{
    const struct layout *newest = view_newest(core);
    struct lineage_case facts = {0};
    for (size_t i = 0; newest != NULL && i < newest->member_count; i++) {
        node_id id = newest->members[i].id;
        const struct lineage_peer *peer = peer_find(core, id);
        if (newest->members[i].gone)
            continue;
        facts.own.size++;
        facts.own.is_sole = facts.own.size == 1 && id == core->id;
        facts.own.agreeing += id == core->id ? !lineage_is_set_back(core) : is_agreeing(core, peer);
        facts.own.ahead +=
            peer != NULL && (peer->relation == LINEAGE_AHEAD || peer->relation == LINEAGE_REMOVES);
    }
    return facts;
}

/* Returns true if a majority of the layout runs with this member's cluster history. A single-node
 * cluster counts only after the first write of a user. */
static bool is_running(const struct core *core, const struct lineage_case *facts)
{
    return 2 * facts->own.agreeing > facts->own.size &&
           (!facts->own.is_sole || core->has_user_writes);
}

/* Returns true if this member's cluster has run on since the restore that separated it from `peer`.
 * The `syncs` that the peer remembers is at least any META_RESUMED in the restored image, so a
 * higher META_RESUMED was written after the restore. */
static bool has_resumed(const struct core *core, const struct lineage_peer *peer,
                        const struct lineage_case *facts)
{
    return core->lineage->has_resumed || (facts->own.is_sole && is_running(core, facts)) ||
           (peer->memory == MEMORY_LATER && core->lineage->resumed_syncs > peer->remembered.syncs);
}

static enum lineage_verdict judge_difference(const struct core *core,
                                             const struct lineage_peer *peer)
{
    const uint32_t sound = LINEAGE_STORES | LINEAGE_STARTED;
    struct lineage_case facts = count_own_layout(core);
    facts.relation = peer->relation;
    facts.memory = peer->memory;
    facts.acquaintance = members_alive(core, peer->id) ? PEER_IS_ALIVE
                         : members_find(core, peer->id) != NULL || view_was_in(core, peer->id)
                             ? PEER_IS_KNOWN
                             : PEER_IS_STRANGER;
    facts.peer.vouches = (peer->said.flags & (sound | LINEAGE_DISPUTED)) == sound;
    facts.peer.lists_self = (peer->said.flags & LINEAGE_LISTS_RECEIVER) != 0;
    facts.peer.size = peer->said.size;
    facts.peer.running = peer->said.running;
    facts.own.has_resumed = has_resumed(core, peer, &facts);
    facts.own.has_polled = core->started && peer->differs_since_us != 0 &&
                           has_passed(core, peer->differs_since_us, POLL_MS);
    return lineage_judge(&facts);
}

/* Decides whether to admit the peer, by its cluster history. LINEAGE_FOLLOWS is kept, because the
 * counts behind it change while this member learns the peer's layouts. */
static void judge(const struct core *core, struct lineage_peer *peer)
{
    peer->relation = lineage_compare(core, peer);
    if (peer->relation == LINEAGE_WITHIN)
        peer->verdict = LINEAGE_ADMITS;
    else if (peer->verdict != LINEAGE_FOLLOWS || peer->relation == LINEAGE_FORKED)
        peer->verdict = judge_difference(core, peer);
    if (!lineage_verdict_keeps_out(peer->verdict) && peer->refusal == 0)
        peer->differs_since_us = 0;
    else if (peer->differs_since_us == 0)
        peer->differs_since_us = max_u64(core->now_us, 1);
}

/* ---- resuming ---- */

static void resumed_on_committed(struct core *core, const struct core_event *event,
                                 struct resume resume)
{
    (void)resume;
    if (event->status < 0 && !core->stopping)
        core_log(core, LOG_WARNING, "cannot record in the data directory that the node serves: %s",
                 strerror(-event->status));
}

/* Returns true while members may still be about to confirm a peer's history. */
static bool is_polling(const struct core *core)
{
    MAP_VALUES (const struct lineage_peer, peer, &core->lineage->peers)
        if (peer->relation != LINEAGE_WITHIN &&
            (peer->differs_since_us == 0 || !has_passed(core, peer->differs_since_us, POLL_MS)))
            return true;
    return false;
}

static bool awaits_resuming(const struct core *core)
{
    return core->config.storing && !core->lineage->has_resumed;
}

static void note_resumed(struct core *core)
{
    struct lineage_case facts = count_own_layout(core);
    if (!awaits_resuming(core) || !is_running(core, &facts) || is_polling(core))
        return;
    struct batch batch = {.need = BATCH_ESSENTIAL};
    struct buf value = {0};
    core->lineage->has_resumed = true;
    core->lineage->resumed_syncs = progress_own(core).syncs;
    wire_put_U64(&value, core->lineage->resumed_syncs);
    batch_put_blob(&batch, TOYSTORE_META, slice_str(META_RESUMED), buf_take(&value));
    disk_commit(core, &batch, true, resume_to(resumed_on_committed, 0, 0));
}

/* ---- time ---- */

static void greet_own_layout(struct core *core)
{
    const struct layout *newest = view_newest(core);
    for (size_t i = 0; newest != NULL && i < newest->member_count; i++) {
        node_id id = newest->members[i].id;
        const struct lineage_peer *peer = peer_find(core, id);
        if (id != core->id && members_alive(core, id) &&
            (peer == NULL || has_passed(core, peer->heard_us, TICK_MS)))
            rpc_ping(core, id, POLL_MS, NULL, 0);
    }
}

static void note_abandoned_writes(struct core *core, const struct lineage_peer *peer);

static void tick_on_timer(struct core *core, struct timer *timer)
{
    struct map *peers = &core->lineage->peers;
    node_id *silent = base_alloc((peers->count + 1) * sizeof *silent);
    size_t silent_count = 0;
    bool has_divergence = false;
    MAP_VALUES (struct lineage_peer, peer, peers) {
        if (has_passed(core, peer->heard_us, SILENCE_MS)) {
            silent[silent_count++] = peer->id;
            continue;
        }
        if (peer->relation != LINEAGE_WITHIN)
            judge(core, peer);
        note_abandoned_writes(core, peer);
        if (peer->differs_since_us != 0 && members_find(core, peer->id) != NULL)
            rpc_ping(core, peer->id, POLL_MS, NULL, 0);
        has_divergence = has_divergence || peer->differs_since_us != 0;
    }
    for (size_t i = 0; i < silent_count; i++)
        peer_free(map_remove(peers, slice_of(&silent[i], sizeof silent[i])));
    free(silent);
    note_resumed(core);
    if (has_divergence || awaits_resuming(core))
        greet_own_layout(core);
    if (peers->count > 0 || awaits_resuming(core))
        timer_set_after_ms(core, timer, TICK_MS, tick_on_timer);
}

static void tick_within(struct core *core, uint64_t ms)
{
    struct timer *tick = &core->lineage->tick;
    if (core->started && (tick->node.slot == 0 || tick->node.at > core->now_us + ms * 1000))
        timer_set_after_ms(core, tick, ms, tick_on_timer);
}

void lineage_start(struct core *core)
{
    tick_within(core, 0);
}

/* ---- Hello ---- */

static void hear_memory(const struct core *core, struct lineage_peer *peer,
                        const struct rpc_greeting *greeting)
{
    /* An older stranger cannot be asked, and does not call again by id. */
    bool stays_untold = greeting->lineage.size > 0 || members_find(core, peer->id) != NULL;
    if (!greeting->has_memory && (peer->memory != MEMORY_UNTOLD || stays_untold))
        return;
    peer->remembered = greeting->remembered;
    peer->memory = core->config.storing && greeting->remembered.start != 0 &&
                           !progress_has_reached(core, greeting->remembered)
                       ? MEMORY_LATER
                       : MEMORY_REACHED;
}

bool lineage_hear(struct core *core, const struct rpc_greeting *greeting)
{
    struct map *peers = &core->lineage->peers;
    struct lineage_peer heard = {.id = greeting->node, .session = greeting->session};
    struct lineage_peer *kept = peer_find(core, greeting->node);
    if (kept != NULL && session_compare(&kept->session, &greeting->session) == 0)
        heard = *kept;
    if (kept == NULL && peers->count < MEMBERS_MAX) {
        kept = base_alloc(sizeof *kept);
        map_put(peers, slice_of(&heard.id, sizeof heard.id), kept);
    }
    struct lineage_peer *peer = kept != NULL ? kept : &heard;
    blob_unref(&peer->bytes);
    *peer = heard;
    peer->bytes = lineage_item_of(core, greeting);
    bool is_decoded = lineage_item_decode(blob_slice(peer->bytes), &peer->said);
    assert(is_decoded);
    peer->heard_us = core->now_us;
    if (greeting->is_reply)
        peer->refusal = peer->said.flags & (LINEAGE_KEEPS_OUT | LINEAGE_ABANDONS);
    hear_memory(core, peer, greeting);
    bool had_divergence = peer->differs_since_us != 0;
    judge(core, peer);
    bool is_new_divergence = !had_divergence && peer->differs_since_us != 0;
    tick_within(core, is_new_divergence || (awaits_resuming(core) && peer->differs_since_us == 0)
                          ? 0
                          : TICK_MS);
    note_abandoned_writes(core, peer); /* this Hello may have raised the warning */
    if (kept == NULL)
        blob_unref(&heard.bytes);
    return !lineage_verdict_keeps_out(peer->verdict);
}

bool lineage_keeps_out(const struct core *core, node_id id)
{
    const struct lineage_peer *peer = peer_find(core, id);
    return peer != NULL && lineage_verdict_keeps_out(peer->verdict);
}

/* ---- divergences ---- */

static bool abandons(const struct core *core, const struct lineage_peer *peer)
{
    if (peer->verdict != LINEAGE_WAITS)
        return peer->verdict == LINEAGE_DISPUTES;
    struct lineage_case facts = count_own_layout(core);
    return core->config.storing && has_passed(core, peer->differs_since_us, POLL_MS) &&
           peer->memory == MEMORY_LATER && is_running(core, &facts);
}

uint32_t lineage_divergence_flags(const struct core *core, node_id receiver)
{
    uint32_t flags = 0;
    MAP_VALUES (const struct lineage_peer, peer, &core->lineage->peers) {
        flags |= (peer->refusal & LINEAGE_ABANDONS) != 0 ? LINEAGE_DISPUTED : 0;
        if (peer->id == receiver && lineage_verdict_keeps_out(peer->verdict))
            flags |= LINEAGE_KEEPS_OUT | (abandons(core, peer) ? LINEAGE_ABANDONS : 0U);
    }
    return flags;
}

static bool has_recent_divergence(const struct core *core, const struct lineage_peer *peer)
{
    return peer->differs_since_us != 0 && !has_passed(core, peer->heard_us, RECENT_MS);
}

bool lineage_has_divergence(const struct core *core, node_id id)
{
    const struct lineage_peer *peer = peer_find(core, id);
    return peer != NULL && has_recent_divergence(core, peer);
}

bool lineage_has_any_divergence(const struct core *core)
{
    MAP_EACH(entry, &core->lineage->peers)
    {
        if (has_recent_divergence(core, entry->value))
            return true;
    }
    return false;
}

static void copy_text(char *text, size_t size, struct slice bytes)
{
    snprintf(text, size, "%.*s", (int)min_size(bytes.size, size),
             bytes.size > 0 ? (const char *)bytes.data : "");
}

static struct member identify(const struct core *core, const struct lineage_peer *peer)
{
    const struct member *known = members_find(core, peer->id);
    if (known != NULL && peer->said.name.size == 0)
        return *known;
    struct member member = {.id = peer->id,
                            .storing = (peer->said.flags & LINEAGE_STORES) != 0,
                            .rpc.port = (uint16_t)peer->said.port};
    copy_text(member.rpc.host, sizeof member.rpc.host, peer->said.host);
    copy_text(member.name, sizeof member.name, peer->said.name);
    if (member.name[0] == '\0')
        snprintf(member.name, sizeof member.name, "%016llx", (unsigned long long)peer->id);
    return member;
}

static bool has_lasting_divergence(const struct lineage_peer *peer)
{
    return peer->differs_since_us != 0 &&
           peer->heard_us >= peer->differs_since_us + WARN_MS * 1000ULL;
}

/* Records a data loss if an abandoned peer remembers writes that this node lacks. It does not wait
 * for the administrator, who may switch the peer off for good. */
static void note_abandoned_writes(struct core *core, const struct lineage_peer *peer)
{
    if (!has_lasting_divergence(peer) || !abandons(core, peer))
        return;
    struct member member = identify(core, peer);
    lineage_record_unmerged(core, member.name, peer->remembered);
}

/* If both cluster histories have continued, ours counts as abandoned only without a majority. */
void lineage_for_each_divergence(const struct core *core, lineage_divergence_fn *each,
                                 const void *arg)
{
    struct lineage_case facts = count_own_layout(core);
    bool runs = is_running(core, &facts);
    bool is_self_abandoned = !runs && (lineage_divergence_flags(core, 0) & LINEAGE_DISPUTED) != 0;
    MAP_VALUES (const struct lineage_peer, peer, &core->lineage->peers) {
        if (!has_lasting_divergence(peer))
            continue;
        bool keeps_out = lineage_verdict_keeps_out(peer->verdict);
        struct lineage_divergence divergence = {.peer = identify(core, peer)};
        bool is_disputed = (peer->refusal & LINEAGE_ABANDONS) != 0;
        if (is_self_abandoned) { /* which explains every other divergence too */
            divergence.kind = DIVERGENCE_SELF_ABANDONED;
            each(core, &divergence, arg);
            return;
        }
        if (is_disputed || (keeps_out && runs) || peer->verdict == LINEAGE_DISPUTES)
            divergence.kind = DIVERGENCE_PEER_ABANDONED;
        else
            divergence.kind = keeps_out ? DIVERGENCE_SELF_BEHIND : DIVERGENCE_PEER_BEHIND;
        each(core, &divergence, arg);
    }
}
