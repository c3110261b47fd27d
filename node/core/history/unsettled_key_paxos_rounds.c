/* unsettled_key_paxos_rounds: runs the Paxos rounds that the keys of
 * replica/keys_awaiting_consensus.h wait for (protocol/snapshot-sealing.md#audit).
 *
 * The first reachable replica of a key settles it at once. The others usually lose their note by
 * that round, so they wait, unless a snapshot is being taken. */
#include "core/coord/quorum_call.h"
#include "core/history/snapshot_audit_priv.h"
#include "core/replica/keys_awaiting_consensus.h"
#include "core/view/view.h"

enum {
    GRACE_MS = 3000,
    HURRY_MS = 3000,
    RETRY_MS = 200,
    STUCK_MS = 60000,
    VISITS_MAX = 256 /* notes in one call */
};

static struct slice key_of(const struct unsettled_key *note)
{
    return slice_of(note->key, note->key_size);
}

static bool blocks(const struct unsettled_key *note, uint64_t at_us)
{
    return note->stamp_us != 0 && note->stamp_us <= at_us;
}

static void remove_note(struct core *core, struct slice key)
{
    struct batch batch = {.need = BATCH_ESSENTIAL};
    unsettled_remove(core, key, &batch);
    disk_commit(core, &batch, false, resume_to(NULL, 0, 0));
}

static void settler_on_timer(struct core *core, struct timer *timer)
{
    (void)timer;
    settler_run(core);
    audit_wake(core);
}

static void round_on_done(struct core *core, uint64_t handle, uint64_t slot,
                          enum toystore_status status)
{
    struct audit *audit = core->history->audit;
    struct settler_round *round = &audit->settling[slot];
    struct unsettled_key *note = map_get(&core->unsettled->keys, blob_slice(round->key));
    (void)handle;
    /* UNKNOWN: the record is corrupt, and what replaces it is noted anew. */
    bool settled = status == TOYSTORE_OK || status == TOYSTORE_UNKNOWN;
    bool in_vain = !settled || (status == TOYSTORE_OK && note != NULL && note->sloppy);
    if (note != NULL && settled && note->accepts == round->accepts) {
        note->stamp_us = 0;
        if (!note->sloppy || status == TOYSTORE_UNKNOWN)
            remove_note(core, blob_slice(round->key));
    }
    blob_unref(&round->key);
    if (in_vain)
        audit->paused_until_us = core->now_us + RETRY_MS * 1000ULL;
    timer_set(core, &audit->settle, core->now_us, settler_on_timer);
}

/* Returns the slot of the key's running round, or else a free one, or NULL. */
static struct settler_round *slot_for(struct audit *audit, struct slice key)
{
    struct settler_round *free_slot = NULL;
    for (size_t i = 0; i < SETTLER_ROUNDS_MAX; i++) {
        struct settler_round *round = &audit->settling[i];
        if (round->key != NULL && slice_equal(blob_slice(round->key), key))
            return round;
        if (round->key == NULL)
            free_slot = round;
    }
    return free_slot;
}

/* Returns true if a round for the key can succeed now. */
static bool can_settle(struct core *core, struct unsettled_key *note, bool *ret_first)
{
    struct electorate electorate;
    uint32_t partition = unsettled_partition(core, note);
    view_electorate(core, partition, 0, 0, &electorate);
    int self = electorate_index(&electorate, core->id);
    uint32_t reachable = electorate_reachable(core, partition, &electorate);
    if (self < 0 || view_mute(core, partition) ||
        !electorate_has(&electorate, reachable, QUORUM_ACCEPT))
        return false;
    *ret_first = view_first(core, &electorate, reachable) == 1U << self;
    return true;
}

/* Returns false if no more rounds can start. */
static bool round_start(struct core *core, const struct unsettled_key *note)
{
    struct audit *audit = core->history->audit;
    struct settler_round *round = slot_for(audit, key_of(note));
    if (round == NULL || core->now_us < audit->paused_until_us)
        return false;
    if (round->key == NULL) {
        *round = (struct settler_round){blob_copy(key_of(note)), note->accepts};
        coord_settle(core, key_of(note), round_on_done, 0, (uint64_t)(round - audit->settling));
    }
    return true;
}

void settler_run(struct core *core)
{
    struct audit *audit = core->history->audit;
    struct list *order = &core->unsettled->order;
    bool first = false;
    for (size_t i = min_size(core->unsettled->keys.count, VISITS_MAX); i > 0; i--) {
        struct unsettled_key *note = container_of(order->next, struct unsettled_key, link);
        if (!view_owner(core, unsettled_partition(core, note), core->id)) {
            remove_note(core, key_of(note));
            continue;
        }
        bool due = can_settle(core, note, &first) &&
                   (core->now_us >= note->noted_us + GRACE_MS * 1000ULL ||
                    (note->sloppy && (first || core->now_us < audit->hurry_until_us)));
        if (due && !round_start(core, note))
            return;
        list_remove(&note->link);
        list_push_back(order, &note->link);
    }
}

bool settler_hurry(struct core *core)
{
    bool first, pending = false;
    LIST_ITEMS (struct unsettled_key, note, &core->unsettled->order, link)
        pending = pending || (note->sloppy && can_settle(core, note, &first));
    if (pending) {
        core->history->audit->hurry_until_us = core->now_us + HURRY_MS * 1000ULL;
        settler_run(core);
    }
    return pending;
}

/* A put that cannot be admitted, as on a full disk, must not stop snapshots for good. */
bool settler_spans(struct core *core, uint64_t at_us)
{
    struct audit *audit = core->history->audit;
    if (!settler_hurry(core))
        audit->stuck_at_us = 0;
    else if (audit->stuck_at_us == 0)
        audit->stuck_at_us = core->now_us + STUCK_MS * 1000ULL;
    /* The wall clock may have been ahead at the admission. No stamp is later than the clock now. */
    uint64_t *admitted_us = &core->unsettled->admitted_us;
    *admitted_us = min_u64(*admitted_us, snapshot_clock_latest_us(core));
    return core->now_us < audit->stuck_at_us || *admitted_us > at_us;
}

bool settler_blocks(struct core *core, uint64_t at_us, bool *blocked)
{
    bool first, running = false;
    LIST_ITEMS (struct unsettled_key, note, &core->unsettled->order, link) {
        if (!blocks(note, at_us))
            continue;
        blocked[unsettled_partition(core, note)] = true;
        if (can_settle(core, note, &first))
            round_start(core, note);
    }
    for (size_t i = 0; i < SETTLER_ROUNDS_MAX; i++)
        running = running || core->history->audit->settling[i].key != NULL;
    return running;
}
