/* coord_old_versions: keeps the version that a put replaces, if a snapshot shows it
 * (protocol/snapshots.md#mutable-keys).
 *
 * Old values stay in the register while it has room (rules/versions_kept_for_snapshots.h).
 * Otherwise each large one is first stored as a copy, an immutable key that is deleted as soon as
 * the put is chosen. Its replicas keep it as they keep every deleted chunk
 * (core/replica/snapshot_only_data.h). If the copy fails, the value stays in the register. */
#include "core/coord/put/coord_put.h"
#include "core/members/members.h"
#include "core/members/protocol_version.h"

void put_follow_past(struct core *core, struct coord_put *put)
{
    size_t copy_count = put->past.copy_count;
    put->past = snapshot_rules(core, put->call.key);
    put->past.copies = put->copies;
    put->past.copy_count = copy_count;
    put->put.past = &put->past;
    put->call.view.marks = core->snapshot_clock.marks; /* the accept names the checked fence */
}

/* Returns true if this node had the base when it caught up in a later era. The catch-up has then
 * seen it at a majority, or a round would have given it a ballot of that era
 * (protocol/rebalancing.md#catching-up). */
static bool base_outlived_catch_up(struct core *core, const struct coord_put *put)
{
    const struct tally *tally = &put->call.tally;
    const struct record *own = tally->votes[electorate_index(&tally->electorate, core->id)].record;
    return own != NULL && own->has_register &&
           ballot_compare(&own->reg.ballot, &tally->base.reg.ballot) == 0 &&
           era_compare(own->reg.ballot.era, view_partition(core, put->call.partition)->held) < 0;
}

/* Protocol 5: the other replicas can prove whether a late put was chosen. */
static bool check_late_by_votes(struct core *core, struct coord_put *put)
{
    struct tally *tally = &put->call.tally;
    if (base_outlived_catch_up(core, put)) {
        tally->base.reg.has_final_stamp = tally->base.reg.since_us != 0;
        return true;
    }
    if (late_put_check(tally, put->call.view.marks.fence_us))
        return true;
    quorum_send(core, &put->call, electorate_all(&tally->electorate));
    /* If too few have answered to accept anything, this node's own accept would outlast the round,
     * and leave a gap in the history of a put that all replicas may have. */
    if (quorum_pending(&put->call) != 0 ||
        !electorate_has(&tally->electorate, tally->shown, QUORUM_ACCEPT))
        return false;
    late_put_resolve(tally, &put->past);
    return true;
}

enum late_verdict put_check_late(struct core *core, struct coord_put *put)
{
    struct tally *tally = &put->call.tally;
    /* Replicas refuse a late put also after history has been switched off. */
    bool stamped = put->past.now_us != 0 || (put->past.audited && tally->base.reg.since_us != 0);
    if (!put->past.monotonic || !stamped)
        return LATE_PROVEN;
    struct late_evidence evidence = {.progress = put->progress,
                                     .era = put->ballot.era,
                                     .fence_us = put->call.view.marks.fence_us,
                                     .chosen = put->proven};
    for (unsigned i = 0; i < tally->electorate.member_count; i++)
        if (gone_is(core, tally->electorate.members[i]))
            put->progress[i].recovering = true;
    enum late_verdict verdict = put->past.audited ? late_put_judge(tally, &evidence, &put->past)
                                : check_late_by_votes(core, put) ? LATE_PROVEN
                                                                 : LATE_UNDECIDED;
    snapshot_clock_observe_record(core, &tally->base);
    if (verdict != LATE_UNDECIDED)
        return verdict;
    quorum_send(core, &put->call, electorate_all(&tally->electorate));
    if (quorum_pending(&put->call) == 0)
        put_short(core, put);
    return verdict;
}

static void keep_copy(struct core *core, struct coord_put *put,
                      const struct old_version_copy *wanted, struct old_version_copy *copy)
{
    struct arena *arena = &put->request_arena;
    struct version *version = arena_alloc(arena, sizeof *version);
    *version = *wanted->version;
    version->value = arena_copy(arena, version->value);
    version->extra = arena_copy(arena, version->extra);
    if (put->past.file.sequence != 0) /* --forget finds the copy by this */
        version->attributes.file = op_to_public(put->past.file);
    *copy = *wanted;
    copy->version = version;
    copy->next = NULL;
    copy->lost = true; /* until it is stored */
    /* A name of its own: the copy of a put that failed earlier may be deleted already. */
    copy->name = put->past.monotonic ? core_op_new(core) : version->op;
    if (layout_has_witnesses(view_newest(core)) || layout_has_witnesses(view_oldest(core)))
        copy->name.sequence |= CHUNK_OLD_VERSION;
}

/* Appends the copies that the judgement asks for to put->copies. */
static void keep_copies(struct core *core, struct coord_put *put)
{
    const struct old_version_copy *wanted;
    size_t count = put->past.copy_count;
    put->wanted_copies = 0;
    for (wanted = &put->judgement.copy; wanted != NULL; wanted = wanted->next)
        put->wanted_copies++;
    struct old_version_copy *copies =
        arena_alloc(&put->request_arena, (count + put->wanted_copies) * sizeof *copies);
    if (count > 0)
        memcpy(copies, put->copies, count * sizeof *copies);
    for (wanted = &put->judgement.copy; wanted != NULL; wanted = wanted->next)
        keep_copy(core, put, wanted, &copies[count++]);
    put->copies = copies;
}

void put_judged(struct core *core, struct coord_put *put)
{
    if (put->judgement.verdict == VERDICT_COPY)
        keep_copies(core, put);
    if (put->judgement.verdict != VERDICT_APPLY)
        return;
    put->created = put->judgement.created;
    /* No earlier time may be confirmed now. */
    snapshot_clock_observe_record(core, &put->judgement.record);
}

static struct toystore_request copy_request(const struct old_version_copy *copy, uint64_t time_us,
                                            char key[PART_KEY_SIZE_MAX])
{
    return (struct toystore_request){.type = TOYSTORE_STORE,
                                     .key = key_part(key, KEY_CHUNKS, &copy->op, &copy->name),
                                     .after = max_u64(time_us, 1), /* 0 would mean now */
                                     .kind = TOYSTORE_INTERNAL};
}

static void on_copied(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct coord_put *put = put_find(core, handle);
    if (put == NULL || put->call.op.state != PUT_COPY)
        return;
    struct op_id name = op_from_public(result->op);
    struct old_version_copy *copies = &put->copies[put->past.copy_count];
    for (size_t i = 0; i < put->wanted_copies; i++)
        if (result->status == TOYSTORE_OK && op_id_equal(&copies[i].name, &name))
            copies[i].lost = false;
    if (--put->pending_copies > 0)
        return;
    put->past.copy_count += put->wanted_copies;
    put->wanted_copies = 0;
    put_move(core, put, !put->sent && put_may_lead(core, put) ? PUT_LEAD : PUT_PROMISE);
}

static void store_copy(struct core *core, struct coord_put *put,
                       const struct old_version_copy *copy)
{
    char key[PART_KEY_SIZE_MAX];
    struct toystore_request request = copy_request(copy, copy->since_us, key);
    request.attributes = copy->version->attributes;
    request.value = slice_to_public(copy->version->value);
    request.extra = slice_to_public(copy->version->extra);
    /* The put takes the value out of a register that a listed snapshot has made durable. */
    request.durable = put->durable || protocol_allows(core, PROTOCOL_DURABLE_SNAPSHOTS);
    /* Leaves the put time to go on without the copy. */
    request.deadline_ms = until_ms(core, put->call.deadline_us, SYNC_TIMEOUT_MS) / 2 + 1;
    coord_store(core, &request, copy->name, on_copied, put->call.op.handle);
}

/* The copies are stored concurrently, so that they share the syncs of their replicas. */
void put_copy(struct core *core, struct operation *operation)
{
    struct coord_put *put = put_of(operation);
    const struct old_version_copy *copies = &put->copies[put->past.copy_count];
    size_t count = put->pending_copies = put->wanted_copies;
    quorum_end_request(&put->call);
    for (size_t i = 0; i < count; i++)
        store_copy(core, put, &copies[i]);
}

static void on_deleted(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    (void)core, (void)handle, (void)result; /* the sweep of this session finds what is left */
}

static void delete_copy(struct core *core, const struct old_version_copy *copy, uint64_t time_us)
{
    char key[PART_KEY_SIZE_MAX];
    struct toystore_request request = copy_request(copy, time_us, key);
    request.change = TOYSTORE_DELETE;
    coord_store(core, &request, copy->name, on_deleted, 0);
}

void put_end_past(struct core *core, struct coord_put *put, enum toystore_status status)
{
    bool monotonic = put->past.monotonic;
    /* The put may be on this replica alone. A round must check its stamp before it is built on. */
    if (monotonic && put->past.now_us != 0 && (put->sent || put->admitted || put->proving) &&
        !put->chosen)
        put_stop_leading_key(core, put);
    for (size_t i = 0; i < put->past.copy_count; i++) {
        const struct old_version_copy *copy = &put->copies[i];
        uint64_t stamp_us =
            monotonic ? core->snapshot_clock.marks.clock_us : put->judgement.record.reg.since_us;
        if (monotonic && (copy->lost || !(put->sent || put->admitted))) /* no record refers to it */
            delete_copy(core, copy, copy->since_us);
        else if (!copy->lost && status == TOYSTORE_OK && (monotonic || put->holds_op))
            delete_copy(core, copy, copy->until_us != 0 ? copy->until_us : stamp_us);
    }
}
