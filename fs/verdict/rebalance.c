/* rebalance: the verdict's field "rebalance", with the progress of a rebalance or recovery. It
 * passes the nodes' reports to rebalance_estimate.c, and withholds the expected end if a node's
 * part is unknown, or the work is stuck. */
#include "verdict/rebalance_estimate.h"
#include "verdict/verdict_priv.h"

#include <stdio.h>
#include <stdlib.h>

enum { RATE_MIN_MS = 1000, RATE_MIN_SHARE = 200, PERCENT_MAX = 99 };

enum { FEW_RECORDS = 1000, FEW_BYTES = 16 << 20 }; /* are copied before a rate is measured */

static const double number_max = 1e18; /* fits an int64_t */

static bool is_working(const struct status_report *status)
{
    return field_is(status->work, "planned") || field_is(status->work, "repair");
}

static bool takes_part(const struct judgement *judgement, const struct judged_member *member)
{
    return member->is_storing && member->status != NULL && !member_is_stranded(judgement, member);
}

static bool is_running(const struct judgement *judgement)
{
    FOR_ITEMS (member, judgement->members) {
        const struct status_report *status = member->status;
        if (!takes_part(judgement, member))
            continue;
        if (status->moving || status->partitions_unheld != 0 ||
            (is_working(status) && (node_moves_data(status) || node_chunks_to_fetch(status) != 0)))
            return true;
    }
    return false;
}

/* ---- the changes that wait ---- */

static bool is_leaving(const struct judgement *judgement, const char *id)
{
    for (size_t i = 0; judgement->own != NULL && i < judgement->own->leaving.count; i++)
        if (field_is(judgement->own->leaving.items[i].id, id))
            return true;
    return false;
}

/* A forced removal is accepted only once the newcomer has its chunks, so for most of a replacement
 * no node knows of it. A member that has missed the newcomer's admission is taken to be replaced.
 */
static bool seems_replaced(const struct judgement *judgement, const struct judged_member *member)
{
    FOR_ITEMS (other, judgement->members)
        if (!member->is_up && other->is_up &&
            member_joined_after(judgement, other, max_u64(member->entry->layout, 1)))
            return true;
    return false;
}

static bool will_be_in_ring(const struct judgement *judgement, const struct judged_member *member)
{
    if (!member->is_in_ring)
        return member_has_place(member, "joining");
    return !is_leaving(judgement, member->id) && !seems_replaced(judgement, member) &&
           !member_has_place(member, "leaving");
}

/* The members of a layout change only after the previous rebalance, so a replacement has two steps.
 * Returns the total weight of the data nodes after the last step, or 0 if no step waits. */
static double find_planned_weight(const struct judgement *judgement)
{
    size_t staying = 0, joining = 0;
    double weight = 0;
    FOR_ITEMS (member, judgement->members) {
        if (!will_be_in_ring(judgement, member))
            continue;
        staying += member->is_in_ring;
        joining += !member->is_in_ring;
        weight += member_is_witness(member) ? 0 : (double)member->entry->weight;
    }
    bool waits = joining > 0 || staying < judgement->layout->members.count;
    return waits ? weight : 0;
}

/* Zones are ignored; the estimate corrects itself when the layout is chosen. */
static void plan_shares(const struct judgement *judgement, const struct judged_member *member,
                        double planned_weight, struct estimate_node *node)
{
    const struct layout_info *layout = judgement->layout;
    if (planned_weight <= 0 || node->is_witness || !will_be_in_ring(judgement, member))
        return;
    double copies = (double)layout->replicas, stripe = (double)field_or(layout->stripe, 0);
    const double places[PARTITION_KINDS] = {
        [PARTITIONS_REPLICATED] = copies - (ring_roles_of(judgement).witnesses > 0),
        [PARTITIONS_CODED] = stripe > 0 ? stripe + copies - 1 : 0};
    for (enum partition_kind kind = 0; kind < PARTITION_KINDS; kind++) {
        double share = places[kind] * (double)member->entry->weight / planned_weight;
        node->shares[kind].planned = (share < 1 ? share : 1) * (double)layout->partitions;
    }
}

/* ---- the estimate ---- */

static struct estimate_share read_share(const struct share_info *share)
{
    return (struct estimate_share){.owned = (double)share->owned,
                                   .owned_records = (double)share->owned_records,
                                   .complete = (double)share->complete,
                                   .complete_records = (double)share->complete_records};
}

/* Returns 0 if too little of the work that is `left` has been measured. A few partitions may be
 * done long before the others begin. */
static double read_rate(const struct rate_info *recent, double left)
{
    if (recent == NULL || recent->ms < RATE_MIN_MS ||
        (double)recent->count * (double)RATE_MIN_SHARE < left)
        return 0;
    return 1000 * (double)recent->count / (double)recent->ms;
}

/* Returns a node's input for the estimate. Omits a transfer that ended over `age_ms` ago. */
static struct estimate_node read_node(const struct judged_member *member, size_t age_ms)
{
    const struct status_report *status = member->status;
    const struct transfer_info *transfer = status->transfer;
    struct estimate_node node = {
        .is_witness = member_is_witness(member),
        .is_working = is_working(status),
        .shares = {read_share(&transfer->replicated_share), read_share(&transfer->coded_share)},
        .records = (double)status->keys,
        .records_to_give = (double)status->keys_to_give,
        .unheld = (double)node_partitions_awaited(status),
        .recovering = (double)status->partitions_recovering,
        .chunks_to_fetch = (double)node_chunks_to_fetch(status)};
    FOR_ITEMS (disk, status->storage.disks) {
        node.chunks += (double)disk->chunks;
        node.chunk_bytes += (double)disk->chunk_bytes;
    }
    if (field_or(transfer->ended_ago_ms, 0) <= age_ms) {
        node.done_records = (double)field_or(transfer->done_records, 0);
        node.done_chunks = (double)field_or(transfer->done_chunks, 0);
    }
    if (field_or(transfer->copying_ms, 0) > 0)
        node.copying_records_per_s = 1000 * (double)field_or(transfer->copying_records, 0) /
                                     (double)field_or(transfer->copying_ms, 0);
    node.per_s.partitions = read_rate(transfer->recent_partitions, node.unheld);
    node.per_s.given = read_rate(transfer->recent_given, node.records_to_give);
    if (field_or(transfer->recent_ms, 0) >= RATE_MIN_MS) {
        double seconds = (double)field_or(transfer->recent_ms, 0) / 1000;
        node.per_s.records = (double)field_or(transfer->recent_records, 0) / seconds;
        node.per_s.chunks = (double)field_or(transfer->recent_chunks, 0) / seconds;
    }
    return node;
}

static struct estimate make_estimate(const struct judgement *judgement)
{
    struct estimate_node *nodes = base_alloc((judgement->members.count + 1) * sizeof *nodes);
    double planned_weight = find_planned_weight(judgement);
    size_t count = 0, age_ms = 0;
    FOR_ANSWERED (member, judgement)
        if (is_working(member->status) && member->status->transfer != NULL)
            age_ms = max_size(age_ms, field_or(member->status->transfer->began_ago_ms, 0));
    FOR_ITEMS (member, judgement->members) {
        if (!takes_part(judgement, member) || member->status->transfer == NULL)
            continue;
        nodes[count] = read_node(member, age_ms);
        plan_shares(judgement, member, planned_weight, &nodes[count++]);
    }
    struct estimate estimate = estimate_rebalance(nodes, count);
    free(nodes);
    return estimate;
}

/* Returns true, with the reason, if a node that may have to receive data has not said how much. */
static bool find_unknown_node(const struct judgement *judgement, char ret[STALL_TEXT_SIZE])
{
    FOR_ITEMS (member, judgement->members) {
        if ((member->status != NULL && member->status->transfer != NULL) ||
            !will_be_in_ring(judgement, member))
            continue;
        snprintf(ret, STALL_TEXT_SIZE, "%s %s", quote_name(member->name),
                 member->status == NULL ? "does not answer" : "runs an older release");
        return true;
    }
    return false;
}

static bool stores_little(const struct judgement *judgement)
{
    FOR_ANSWERED (member, judgement) {
        if (member->status->keys > FEW_RECORDS ||
            field_or(member->status->partitions_uncounted, 0) != 0)
            return false;
        FOR_ITEMS (disk, member->status->storage.disks)
            if (disk->chunk_bytes > FEW_BYTES)
                return false;
    }
    return true;
}

/* Rounds up, so that a remainder or a rate never shows as 0. */
static struct optional_u64 number_if(bool is_known, double value)
{
    if (!is_known || !(value >= 0 && value < number_max))
        return (struct optional_u64){0};
    uint64_t whole = (uint64_t)value;
    return known_u64(whole + ((double)whole < value));
}

void judge_rebalance(struct judgement *judgement)
{
    char reason[STALL_TEXT_SIZE] = "";
    if (!is_running(judgement))
        return;
    struct estimate estimate = make_estimate(judgement);
    bool is_known = !find_unknown_node(judgement, reason);
    bool is_stuck = stall_describe(judgement, reason);
    bool lacks_rate = reason[0] == '\0' && estimate.seconds_left < 0;
    if (lacks_rate)
        snprintf(reason, sizeof reason, "a part of the work has no measured rate yet");
    int percent = estimate.done < 1 ? (int)(estimate.done * 100) : PERCENT_MAX;
    judgement->report.rebalance = arena_alloc(judgement->arena, sizeof(struct rebalance_info));
    *judgement->report.rebalance = (struct rebalance_info){
        .percent_done = number_if(is_known, percent),
        .records_left = number_if(is_known, estimate.records_left),
        .bytes_left = number_if(is_known, estimate.bytes_left),
        .partitions_left = number_if(is_known, estimate.partitions_left),
        .records_to_hand_over = number_if(is_known, estimate.records_to_give),
        .records_per_s = number_if(is_known, estimate.records_per_s),
        .bytes_per_s = number_if(is_known, estimate.bytes_per_s),
        .seconds_left = number_if(reason[0] == '\0', estimate.seconds_left),
        .unknown_because = {.value = string_of_bytes(judgement->arena, reason),
                            .is_known = reason[0] != '\0'},
        .advancing = {.value = !is_stuck, .is_known = is_stuck || is_known},
        .ends_soon = {.value = true, .is_known = lacks_rate && stores_little(judgement)}};
}
