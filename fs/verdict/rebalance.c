/* rebalance: the verdict's field "rebalance", with the progress of a rebalance or recovery. It
 * passes the nodes' reports to estimate.c, and withholds the expected end if a node's part is
 * unknown, or the work is stuck. */
#include "verdict/estimate.h"
#include "verdict/verdict_priv.h"

#include <stdio.h>
#include <stdlib.h>

enum { RATE_MIN_MS = 1000, RATE_MIN_SHARE = 200, PERCENT_MAX = 99 };

static const double number_max = 1e18; /* fits a json_int_t */

static const json_t *transfer_of(const struct judged_member *member)
{
    return json_object_get(member->status, "transfer");
}

static double amount(const json_t *object, const char *name)
{
    return (double)field_count(object, name);
}

static bool is_working(const json_t *status)
{
    return field_is(status, "work", "planned") || field_is(status, "work", "repair");
}

static bool takes_part(const struct judgement *judgement, const struct judged_member *member)
{
    return member->is_storing && member->status != NULL && !member_is_stranded(judgement, member);
}

static bool is_running(const struct judgement *judgement)
{
    for (size_t i = 0; i < judgement->member_count; i++) {
        const json_t *status = judgement->members[i].status;
        if (!takes_part(judgement, &judgement->members[i]))
            continue;
        if (field_is_true(status, "moving") || field_number(status, "partitions_unheld") != 0 ||
            (is_working(status) &&
             (node_moves_data(status) || field_number(status, "chunks_to_fetch") != 0)))
            return true;
    }
    return false;
}

/* ---- the changes that wait ---- */

static bool is_leaving(const struct judgement *judgement, const char *id)
{
    const json_t *leaving = json_object_get(judgement->own, "leaving");
    for (size_t i = 0; i < json_array_size(leaving); i++)
        if (field_is(json_array_get(leaving, i), "id", id))
            return true;
    return false;
}

/* A forced removal is accepted only once the newcomer has its chunks, so for most of a replacement
 * no node knows of it. A member that has missed the newcomer's admission is taken to be replaced.
 */
static bool seems_replaced(const struct judgement *judgement, const struct judged_member *member)
{
    const json_t *joined_after = json_object_get(judgement->evidence->cluster, "joined_after");
    size_t last_known = field_count(member->entry, "layout");
    for (size_t i = 0; !member->is_up && i < judgement->member_count; i++) {
        const struct judged_member *other = &judgement->members[i];
        if (other->is_up && field_count(joined_after, other->id) >= max_size(last_known, 1))
            return true;
    }
    return false;
}

static bool will_be_in_ring(const struct judgement *judgement, const struct judged_member *member)
{
    if (!field_is_true(member->entry, "in_ring"))
        return field_is(member->status, "place", "joining");
    return !is_leaving(judgement, member->id) && !seems_replaced(judgement, member) &&
           !field_is(member->status, "place", "leaving");
}

/* The members of a layout change only after the previous rebalance, so a replacement has two steps.
 * Returns the total weight of the data nodes after the last step, or 0 if no step waits. */
static double find_planned_weight(const struct judgement *judgement)
{
    size_t staying = 0, joining = 0;
    double weight = 0;
    for (size_t i = 0; i < judgement->member_count; i++) {
        const struct judged_member *member = &judgement->members[i];
        if (!will_be_in_ring(judgement, member))
            continue;
        staying += field_is_true(member->entry, "in_ring");
        joining += !field_is_true(member->entry, "in_ring");
        weight += member_is_witness(member) ? 0 : amount(member->entry, "weight");
    }
    bool waits =
        joining > 0 || staying < json_array_size(json_object_get(judgement->layout, "members"));
    return waits ? weight : 0;
}

/* Zones are ignored; the estimate corrects itself when the layout is chosen. */
static void plan_shares(const struct judgement *judgement, const struct judged_member *member,
                        double planned_weight, struct estimate_node *node)
{
    const json_t *layout = judgement->layout;
    if (planned_weight <= 0 || node->is_witness || !will_be_in_ring(judgement, member))
        return;
    double copies = amount(layout, "replicas"), stripe = amount(layout, "stripe");
    const double places[PARTITION_KINDS] = {
        [PARTITIONS_REPLICATED] = copies - (ring_roles_of(judgement).witnesses > 0),
        [PARTITIONS_CODED] = stripe > 0 ? stripe + copies - 1 : 0};
    for (enum partition_kind kind = 0; kind < PARTITION_KINDS; kind++) {
        double share = places[kind] * amount(member->entry, "weight") / planned_weight;
        node->shares[kind].planned = (share < 1 ? share : 1) * amount(layout, "partitions");
    }
}

/* ---- the estimate ---- */

static struct estimate_share read_share(const json_t *transfer, const char *name)
{
    const json_t *share = json_object_get(transfer, name);
    return (struct estimate_share){.owned = amount(share, "owned"),
                                   .owned_records = amount(share, "owned_records"),
                                   .complete = amount(share, "complete"),
                                   .complete_records = amount(share, "complete_records")};
}

/* Returns 0 if too little of the work that is `left` has been measured. A few partitions may be
 * done long before the others begin. */
static double read_rate(const json_t *transfer, const char *name, double left)
{
    const json_t *recent = json_object_get(transfer, name);
    double count = amount(recent, "count"), ms = amount(recent, "ms");
    return ms >= RATE_MIN_MS && count * RATE_MIN_SHARE >= left ? 1000 * count / ms : 0;
}

/* A transfer that has ended belongs to this rebalance if it ended at most `age_ms` ago. */
static struct estimate_node read_node(const struct judged_member *member, size_t age_ms)
{
    const json_t *status = member->status, *transfer = transfer_of(member);
    const json_t *disks = json_object_get(status, "disks");
    struct estimate_node node = {
        .is_witness = member_is_witness(member),
        .is_working = is_working(status),
        .shares = {read_share(transfer, "replicated_share"), read_share(transfer, "coded_share")},
        .records = amount(status, "keys"),
        .records_to_give = amount(status, "keys_to_give"),
        .unheld = (double)node_partitions_awaited(status),
        .recovering = amount(status, "partitions_recovering"),
        .chunks_to_fetch = amount(status, "chunks_to_fetch")};
    for (size_t i = 0; i < json_array_size(disks); i++) {
        node.chunks += amount(json_array_get(disks, i), "chunks");
        node.chunk_bytes += amount(json_array_get(disks, i), "chunk_bytes");
    }
    if (field_count(transfer, "ended_ago_ms") <= age_ms) {
        node.done_records = amount(transfer, "done_records");
        node.done_chunks = amount(transfer, "done_chunks");
    }
    if (field_count(transfer, "copying_ms") > 0)
        node.copying_records_per_s =
            1000 * amount(transfer, "copying_records") / amount(transfer, "copying_ms");
    node.per_s.partitions = read_rate(transfer, "recent_partitions", node.unheld);
    node.per_s.given = read_rate(transfer, "recent_given", node.records_to_give);
    if (field_count(transfer, "recent_ms") >= RATE_MIN_MS) {
        double seconds = amount(transfer, "recent_ms") / 1000;
        node.per_s.records = amount(transfer, "recent_records") / seconds;
        node.per_s.chunks = amount(transfer, "recent_chunks") / seconds;
    }
    return node;
}

static struct estimate make_estimate(const struct judgement *judgement)
{
    struct estimate_node *nodes = base_alloc((judgement->member_count + 1) * sizeof *nodes);
    double planned_weight = find_planned_weight(judgement);
    size_t count = 0, age_ms = 0;
    for (size_t i = 0; i < judgement->member_count; i++)
        if (is_working(judgement->members[i].status))
            age_ms =
                max_size(age_ms, field_count(transfer_of(&judgement->members[i]), "began_ago_ms"));
    for (size_t i = 0; i < judgement->member_count; i++) {
        const struct judged_member *member = &judgement->members[i];
        if (!takes_part(judgement, member) || transfer_of(member) == NULL)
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
    for (size_t i = 0; i < judgement->member_count; i++) {
        const struct judged_member *member = &judgement->members[i];
        if (transfer_of(member) != NULL || !will_be_in_ring(judgement, member))
            continue;
        snprintf(ret, STALL_TEXT_SIZE, "%s %s", quote_name(member->name),
                 member->status == NULL ? "does not answer" : "runs an older release");
        return true;
    }
    return false;
}

/* Rounds up, so that a remainder or a rate never shows as 0. */
static json_t *number_if(bool is_known, double value)
{
    if (!is_known || !(value >= 0 && value < number_max))
        return null_value();
    json_int_t whole = (json_int_t)value;
    return json_integer(whole + ((double)whole < value));
}

void judge_rebalance(struct judgement *judgement)
{
    char reason[STALL_TEXT_SIZE] = "";
    if (!is_running(judgement))
        return;
    struct estimate estimate = make_estimate(judgement);
    bool is_known = !find_unknown_node(judgement, reason);
    bool is_stuck = stall_describe(judgement, reason);
    if (reason[0] == '\0' && estimate.seconds_left < 0)
        snprintf(reason, sizeof reason, "a part of the work has no measured rate yet");
    int percent = estimate.done < 1 ? (int)(estimate.done * 100) : PERCENT_MAX;
    json_object_set_new(
        judgement->verdict->json, "rebalance",
        json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "percent_done",
                  number_if(is_known, percent), "records_left",
                  number_if(is_known, estimate.records_left), "bytes_left",
                  number_if(is_known, estimate.bytes_left), "partitions_left",
                  number_if(is_known, estimate.partitions_left), "records_to_hand_over",
                  number_if(is_known, estimate.records_to_give), "records_per_s",
                  number_if(is_known, estimate.records_per_s), "bytes_per_s",
                  number_if(is_known, estimate.bytes_per_s), "seconds_left",
                  number_if(reason[0] == '\0', estimate.seconds_left), "unknown_because",
                  reason[0] != '\0' ? string_of_bytes(reason) : null_value(), "advancing",
                  is_stuck || is_known ? json_boolean(!is_stuck) : null_value()));
}
