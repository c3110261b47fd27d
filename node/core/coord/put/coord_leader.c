/* coord_leader: a put in one round (protocol/exclusive-put.md#a-put-by-the-leader): of a partition
 * whose owners have promised all its keys at once, or of one key after a round of this node's own.
 * The own record is judged and accepted in one turn of the key; whatever is not plainly "apply"
 * goes by rounds.
 *
 * Enters from: coord_put.c. Leaves to: coord_accept.c, or coord_round.c when it may not. */
#include "core/coord/put/coord_put.h"
#include "core/coord/lead.h"
#include "rules/sloppy_put_in_snapshot.h"

#include <stdlib.h>

static bool same_leadership(const struct ballot *a, const struct ballot *b)
{
    return era_compare(a->era, b->era) == 0 && a->counter == b->counter && a->node == b->node;
}

/* ---- keys led after a round ---- */

void put_remember_round(struct core *core, struct coord_put *put)
{
    struct coord *coord = core->coord;
    struct key_led *led = map_get(&coord->led, put->call.key);
    if (!led) {
        if (coord->led.count >= COORD_LED_MAX)
            coord_forget_led(coord);
        led = slab_alloc(&coord->lasting, sizeof *led);
        map_put(&coord->led, put->call.key, led);
    }
    led->ballot = put->ballot;
    led->view = put->call.view;
}

void put_stop_leading_key(struct core *core, const struct coord_put *put)
{
    struct key_led *led = map_remove(&core->coord->led, put->call.key);
    slab_release(&core->coord->lasting, led, sizeof *led);
    lead_open_key(core, put->call.partition, put->call.key);
}

void coord_forget_led(struct coord *coord)
{
    MAP_EACH(entry, &coord->led)
    slab_release(&coord->lasting, entry->value, sizeof(struct key_led));
    map_free(&coord->led);
}

static const struct key_led *key_led(struct core *core, const struct coord_put *put)
{
    const struct key_led *led = map_get(&core->coord->led, put->call.key);
    struct view view = view_of(core, put->call.partition);
    return led && view_equal(&led->view, &view) ? led : NULL;
}

bool put_may_lead(struct core *core, const struct coord_put *put)
{
    struct ballot ballot;
    if (put->kind == TASK_REPAIR)
        return true; /* at least looks at the own record */
    if (put->kind != TASK_PUT || put->put.again)
        return false;
    if (key_led(core, put))
        return true;
    return lead_leads(core, put->call.partition, &ballot) &&
           !lead_is_open(core, put->call.partition, put->call.key);
}

/* ---- the own record ---- */

/* The ballot with which this node may accept without a prepare: the next turn of a leadership that
 * the own promise and the own register belong to. */
static bool leader_ballot(struct core *core, struct coord_put *put, const struct replica_work *work)
{
    struct ballot led = {0};
    const struct ballot *all = &view_partition(core, put->call.partition)->promised;
    const struct ballot *own = &work->entry.promised;
    const struct key_led *key = key_led(core, put);
    bool open = lead_is_open(core, put->call.partition, put->call.key);
    if (lead_leads(core, put->call.partition, &led) && !open && same_leadership(all, &led) &&
        (ballot_compare(own, &led) <= 0 || same_leadership(own, &led))) {
        put->ballot = led;
        put->ballot.turn = (same_leadership(own, &led) ? own->turn : 0) + 1;
        return true;
    }
    if (!key || !same_leadership(own, &key->ballot) || !work->record.has_register ||
        !same_leadership(&work->record.reg.ballot, own) || ballot_compare(all, own) > 0)
        return false;
    put->ballot = *own;
    put->ballot.turn++;
    return true;
}

/* Where too few can be reached, a round finds out before anything is accepted: its failure then
 * says for certain that nothing has happened. */
static bool enough_reachable(const struct core *core, const struct coord_put *put)
{
    const struct electorate *electorate = &put->call.tally.electorate;
    uint32_t mask =
        electorate_reachable(core, put->call.partition, electorate) | put_self(core, put);
    return electorate_has(electorate, mask, QUORUM_ACCEPT);
}

/* Makes what is accepted; false: not plainly "apply". */
static bool judge_put(struct core *core, struct coord_put *put, struct replica_work *work,
                      struct record *record)
{
    struct record base = work->record;
    if (put->own.sloppy_count > 0)
        record_merge(&work->arena, &base, &put->own, &base);
    judge(&work->arena, &base, &put->put, &put->judgement);
    put_judged(core, put);
    if (put->judgement.verdict != VERDICT_APPLY)
        return false;
    *record = put->judgement.record;
    put->holds_op = true;
    put->answer = TOYSTORE_OK;
    return true;
}

static bool judge_base(struct coord_put *put, struct replica_work *work, struct record *record)
{
    *record = work->record;
    old_versions_expire(&work->arena, &put->past, &record->reg);
    /* After a put that was not chosen, this node would not lead the key. */
    record->reg.has_final_stamp = put->past.monotonic && record->reg.since_us != 0;
    put->answer = TOYSTORE_OK;
    return record->has_register && !shown_sibling_is_due(record);
}

/* Chosen for all that is known here: a get that asked to have it settled may have it at once. */
static bool known_chosen(struct core *core, const struct coord_put *put,
                         const struct replica_work *work)
{
    if (!work->record.has_register)
        return false; /* nothing here; others may have it: a round tells */
    const struct ballot *ballot = &work->record.reg.ballot;
    if (ballot_compare(ballot, &put->seen) < 0)
        return false;
    bool just_now = ballot_compare(ballot, &put->at->chosen) == 0 &&
                    view_equal(&put->at->chosen_in, &put->call.view);
    return work->entry.settled || just_now ||
           lead_knows_chosen(core, put->call.partition, put->call.key, ballot);
}

/* What this node has of the key, under the view that the put began with. */
static bool still_counts(const struct core *core, const struct coord_put *put,
                         const struct replica_work *work)
{
    struct view view = view_of(core, put->call.partition);
    return !work->damaged && !view_mute(core, put->call.partition) &&
           view_equal(&view, &put->call.view) &&
           era_compare(view.collected, put->call.view.collected) == 0;
}

static bool note_chosen(struct core *core, struct coord_put *put, const struct replica_work *work)
{
    if (put->kind != TASK_REPAIR || !known_chosen(core, put, work) ||
        shown_sibling_is_due(&work->record))
        return false;
    struct buf bytes = {0};
    record_encode(&bytes, &work->record);
    put->record = buf_take(&bytes);
    put->chosen = true;
    return true;
}

static void lead_work(struct core *core, struct replica_work *work)
{
    struct coord_put *put = put_working(core, work);
    if (!put)
        return;
    if (put_is_retired(core, put)) /* a round says what becomes of it */
        return;
    if (!still_counts(core, put, work))
        return;
    struct record *record = arena_alloc(&work->arena, sizeof *record);
    if (note_chosen(core, put, work))
        return;
    if (!enough_reachable(core, put) || !leader_ballot(core, put, work) ||
        ballot_compare(&put->ballot, &put->seen) < 0)
        return;
    put_follow_past(core, put);
    bool apply =
        put->kind == TASK_PUT ? judge_put(core, put, work, record) : judge_base(put, work, record);
    put->leading = apply;
    if (!apply || !put_own_accept(core, put, work, record))
        put->leading = put->holds_op = false;
}

static void lead_done(struct core *core, struct replica_work *work)
{
    struct coord_put *put = put_working(core, work);
    if (!put)
        return;
    if (work->status != 0)
        put_own_failed(core, put, work);
    else if (work->write)
        put_move(core, put, PUT_ACCEPT);
    else if (put->chosen)
        put_answer(core, put, TOYSTORE_OK);
    else if (put->wanted_copies > 0)
        put_move(core, put, PUT_COPY);
    else
        put_move(core, put, PUT_PROMISE);
}

static void change(struct core *core, struct coord_put *put)
{
    replica_change(core, put->call.key, &put->put.op.id, lead_work, lead_done, put->call.op.handle,
                   put->call.question);
}

static void look_work(struct core *core, struct replica_work *work)
{
    struct coord_put *put = put_working(core, work);
    if (put && still_counts(core, put, work))
        note_chosen(core, put, work);
}

static void look_done(struct core *core, struct replica_work *work)
{
    struct coord_put *put = put_working(core, work);
    if (put && put->chosen)
        put_answer(core, put, TOYSTORE_OK);
    else if (put)
        change(core, put);
}

/* What a get wants to have settled was mostly being put when it asked, and is chosen by now. Then
 * nothing changes, and nobody need be told that it will. */
void put_lead(struct core *core, struct operation *operation)
{
    struct coord_put *put = put_of(operation);
    if (!put_begin(core, put))
        return;
    if (put->kind == TASK_REPAIR)
        replica_run(core, put->call.key, look_work, look_done, put->call.op.handle,
                    put->call.question);
    else
        change(core, put);
}
