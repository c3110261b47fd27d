/* fault_tolerance_survey_evidence: turns the replies to Missing into the evidence of a survey, and
 * evaluates it. A member of protocol version 5 only counts the bodies that it lacks. Whether it has
 * caught up is then taken from its bitmap, or from the comparison of a thorough survey. */
#include "core/move/fault_tolerance_survey_priv.h"

#include "core/members/members.h"
#include "core/members/protocol_version.h"
#include "core/view/holders.h"
#include "core/view/view.h"

#include <stdlib.h>

static int compare_id(const void *id, const void *node)
{
    return compare_u64(*(const node_id *)id, ((const struct surveyed_node *)node)->id);
}

struct surveyed_node *survey_node(const struct survey *survey, node_id id)
{
    return bsearch(&id, survey->nodes, survey->node_count, sizeof *survey->nodes, compare_id);
}

bool survey_is_current(const struct core *core, const struct survey *survey)
{
    return view_oldest(core)->number == survey->oldest &&
           view_newest(core)->number == survey->newest;
}

static bool has_answered(const struct surveyed_node *node)
{
    return node->answer == ANSWER_COUNTS || node->answer == ANSWER_FULL;
}

uint32_t survey_answering(const struct survey *survey, const struct electorate *electorate)
{
    uint32_t answering = 0;
    for (unsigned i = 0; i < electorate->member_count; i++)
        if (has_answered(survey_node(survey, electorate->members[i])))
            answering |= 1U << i;
    return answering;
}

/* ---- replies ---- */

static void note_removals(struct survey *survey, const struct wire_list *removals)
{
    struct cursor cursor = cursor_of(removals->items);
    node_id id;
    for (uint32_t i = 0; i < removals->count && wire_get_NODE(&cursor, &id); i++)
        if (survey_node(survey, id) != NULL)
            survey_node(survey, id)->may_be_removed = true;
}

static void note_hinted(struct survey *survey, const struct wire_list *hinted)
{
    struct cursor cursor = cursor_of(hinted->items);
    node_id id;
    for (uint32_t i = 0; i < hinted->count && wire_get_NODE(&cursor, &id); i++)
        if (survey_node(survey, id) != NULL)
            survey_node(survey, id)->is_hinted = true;
}

/* An older member does not record the view of Missing, but announces every new one by itself. */
static enum node_answer older_answer(const struct core *core, const struct survey *survey,
                                     node_id id)
{
    const struct holder *holder = holder_find(core, id);
    bool differs = holder != NULL && holder->bitmap != NULL &&
                   (holder->oldest > survey->oldest || holder->newest > survey->newest);
    return differs ? ANSWER_OTHER_VIEW : ANSWER_COUNTS;
}

static void absorb_reply(struct core *core, struct survey *survey, const struct rpc_answer *answer)
{
    struct surveyed_node outsider = {0}, *node = survey_node(survey, answer->from);
    struct survey_reply full;
    struct survey_hints_reply hints;
    struct missing_reply counts;
    node = node != NULL && node->answer == ANSWER_AWAITED ? node : &outsider;
    node->is_full = members_condition(core, answer->from)->disk_full;
    if (answer->status == TOYSTORE_NO_METHOD && !protocol_allows(core, PROTOCOL_BODIES)) {
        node->answer = older_answer(core, survey, answer->from); /* its records have their values */
        return;
    }
    if (answer->status != TOYSTORE_OK || !missing_reply_decode(answer->result, &counts))
        return;
    if (counts.status == TOYSTORE_STALE) {
        node->answer = ANSWER_OTHER_VIEW;
        view_fetch(core, answer->from);
    }
    if (counts.status != TOYSTORE_OK)
        return;
    node->stuck = counts.blocked;
    node->untried = counts.untried;
    node->answer = older_answer(core, survey, answer->from);
    if (!survey_reply_decode(answer->result, &full))
        return;
    node->answer = ANSWER_FULL;
    node->entries = full.partitions;
    if (survey_hints_reply_decode(answer->result, &hints))
        note_hinted(survey, &hints.hinted);
    note_removals(survey, &full.removals);
}

/* Takes the node's next entry. Returns false if its reply has no more. */
static bool next_entry(struct surveyed_node *node, uint8_t *ret_state, uint64_t *ret_root)
{
    if (node->answer != ANSWER_FULL || node->entries.size < SURVEY_ENTRY_SIZE)
        return false;
    *ret_state = node->entries.data[0];
    memcpy(ret_root, node->entries.data + 1, sizeof *ret_root);
    node->entries =
        slice_of(node->entries.data + SURVEY_ENTRY_SIZE, node->entries.size - SURVEY_ENTRY_SIZE);
    return *ret_state <= REPLICA_RECOVERING;
}

static void absorb_partition(const struct core *core, struct survey *survey, uint32_t partition)
{
    struct replica_evidence *known = &survey->partitions[partition].known;
    uint64_t roots[ELECTORATE_MAX] = {0};
    uint32_t with_root = 0;
    struct electorate electorate;
    view_electorate(core, partition, 0, 0, &electorate);
    for (unsigned i = 0; i < electorate.member_count; i++) {
        struct surveyed_node *node = survey_node(survey, electorate.members[i]);
        uint32_t bit = 1U << i;
        uint8_t state;
        if (next_entry(node, &state, &roots[i]))
            with_root |= bit;
        else if (node->answer == ANSWER_COUNTS && survey->depth == SURVEY_QUICK &&
                 holder_took(core, node->id, partition))
            state = REPLICA_CAUGHT_UP;
        else
            continue;
        known->unknown &= ~bit;
        known->recovering = (known->recovering & ~bit) | (state == REPLICA_RECOVERING ? bit : 0);
        known->caught_up = (known->caught_up & ~bit) | (state == REPLICA_CAUGHT_UP ? bit : 0);
    }
    uint32_t compared = tolerance_compare(&electorate, with_root & ~known->recovering, roots);
    known->compared = (known->compared & ~known->recovering) | compared;
    if (compared != 0)
        known->is_empty = roots[__builtin_ctz(compared)] == 0;
}

void survey_absorb(struct core *core, struct survey *survey, const struct rpc_answer *answers,
                   size_t count)
{
    for (size_t i = 0; i < count; i++)
        absorb_reply(core, survey, &answers[i]);
    for (uint32_t i = 0; i < survey->partition_count && survey_is_current(core, survey); i++)
        absorb_partition(core, survey, i);
}

/* ---- evaluation ---- */

static struct replica_evidence evidence_now(const void *arg, uint32_t partition,
                                            const struct electorate *electorate)
{
    const struct survey *survey = arg;
    struct replica_evidence known = survey->partitions[partition].known;
    for (unsigned i = 0; i < electorate->member_count; i++) {
        const struct surveyed_node *node = survey_node(survey, electorate->members[i]);
        if (has_answered(node) || node->answer == ANSWER_OTHER_VIEW)
            known.answering |= 1U << i;
        if (!has_answered(node) || node->may_be_removed)
            known.unknown |= 1U << i;
        if (node->is_hinted)
            known.hinted |= 1U << i;
        if (node->is_full)
            known.full |= 1U << i;
        if (node->stuck == 0 && node->untried == 0)
            known.has_bodies |= 1U << i;
    }
    if (survey->depth == SURVEY_THOROUGH)
        known.caught_up = 0;
    return known;
}

/* A recovering replica needs more sources than a removal needs answers, unless half of the replicas
 * are recovering (protocol/recovery.md#ways-to-recover). Only then is it worth waiting for. */
static struct replica_evidence evidence_at_best(const void *arg, uint32_t partition,
                                                const struct electorate *electorate)
{
    const struct survey *survey = arg;
    struct replica_evidence known = survey->partitions[partition].known;
    for (unsigned i = 0; i < electorate->member_count; i++) {
        const struct surveyed_node *node = survey_node(survey, electorate->members[i]);
        if (node->answer != ANSWER_NONE)
            known.answering |= 1U << i;
        if (node->stuck == 0)
            known.has_bodies |= 1U << i;
    }
    if ((unsigned)__builtin_popcount(known.recovering) >= electorate->layouts[0].maj)
        known.recovering = 0;
    known.unknown = 0;
    known.compared = UINT32_MAX;
    return known;
}

static void find(struct survey_finding *finding, bool is_found, node_id id, uint64_t chunks)
{
    if (is_found && finding->node == 0)
        *finding = (struct survey_finding){id, chunks};
}

static void find_recovering(const struct core *core, const struct survey *survey,
                            struct survey_finding *ret)
{
    for (uint32_t partition = 0; partition < survey->partition_count; partition++) {
        uint32_t recovering = survey->partitions[partition].known.recovering;
        struct electorate electorate;
        if (recovering == 0)
            continue;
        view_electorate(core, partition, 0, 0, &electorate);
        ret->node = electorate.members[__builtin_ctz(recovering)];
        return;
    }
}

struct survey_result survey_evaluate(const struct core *core, const struct survey *survey)
{
    struct survey_result result = {.now = {.replicated = -1, .coded = -1}};
    if (!survey_is_current(core, survey)) {
        result.other_view.node = core->id;
        return result;
    }
    result.now = tolerance_of(view_oldest(core), view_newest(core), evidence_now, survey);
    result.at_best = tolerance_of(view_oldest(core), view_newest(core), evidence_at_best, survey);
    for (size_t i = 0; i < survey->node_count; i++) {
        const struct surveyed_node *node = &survey->nodes[i];
        bool is_other = node->id != survey->leaver && !gone_is(core, node->id);
        find(&result.down, is_other && node->answer == ANSWER_NONE, node->id, 0);
        find(&result.silent, node->answer == ANSWER_AWAITED, node->id, 0);
        find(&result.other_view, node->answer == ANSWER_OTHER_VIEW, node->id, 0);
        find(&result.stuck, node->stuck > 0, node->id, node->stuck);
        find(&result.fetching, node->untried > 0, node->id, node->untried);
        find(&result.older, node->answer == ANSWER_COUNTS && node->untried > 0, node->id, 0);
        find(&result.removed, has_answered(node) && node->may_be_removed, node->id, 0);
    }
    find_recovering(core, survey, &result.recovering);
    return result;
}
