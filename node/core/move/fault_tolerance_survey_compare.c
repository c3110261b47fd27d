/* fault_tolerance_survey_compare: one round of a thorough survey. It reads the bucket digests of
 * each partition whose replicas are not yet known to be equal, with Tree, which every protocol
 * version serves and which records the view. Buckets count separately and stay compared, so that a
 * partition that is being written is compared after a few rounds, although its roots may never be
 * equal. */
#include "core/move/fault_tolerance_survey_priv.h"

#include "core/move/move_priv.h"
#include "core/replica/tree_priv.h"
#include "core/view/view.h"

/* The Tree replies of one partition. */
struct bucket_digests {
    uint64_t of_bucket[TREE_BUCKETS][ELECTORATE_MAX];
    uint32_t members; /* mask of the replicas whose digests have been read */
    uint32_t empty;   /* replicas in `members` that have no keys in the partition */
};

static uint32_t uncompared(const struct core *core, const struct survey *survey, uint32_t partition,
                           struct electorate *ret_electorate)
{
    view_electorate(core, partition, 0, 0, ret_electorate);
    return survey_answering(survey, ret_electorate) & ~survey->partitions[partition].known.compared;
}

bool survey_has_compared_all(const struct core *core, const struct survey *survey)
{
    struct electorate electorate;
    for (uint32_t partition = 0; partition < survey->partition_count; partition++)
        if (uncompared(core, survey, partition, &electorate) != 0)
            return false;
    return true;
}

static void read_digests(const struct tree_reply *reply, unsigned member,
                         struct bucket_digests *digests)
{
    struct cursor cursor = cursor_of(reply->items.items);
    struct hash128 digest, nothing = {{0}};
    for (unsigned bucket = 0; bucket < TREE_BUCKETS; bucket++) {
        if (!wire_get_HASH(&cursor, &digest))
            return;
        memcpy(&digests->of_bucket[bucket][member], digest.bytes, sizeof(uint64_t));
    }
    digests->members |= 1U << member;
    if (memcmp(&reply->root, &nothing, sizeof nothing) == 0)
        digests->empty |= 1U << member;
}

/* Only replicas know a partition's epoch, so the next round asks in the view that they show. */
static void follow_view(struct core *core, struct survey *survey, struct view *view,
                        const struct view *theirs, node_id from)
{
    if (theirs->oldest > survey->oldest || theirs->newest > survey->newest) {
        survey_node(survey, from)->answer = ANSWER_OTHER_VIEW;
        view_fetch(core, from);
        return;
    }
    view->epoch = (uint32_t)max_u64(view->epoch, theirs->epoch);
    if (era_compare(theirs->collected, view->collected) > 0)
        view->collected = theirs->collected;
}

static void absorb_tree(struct core *core, struct survey *survey, struct surveyed_partition *own,
                        unsigned member, const struct rpc_answer *answer,
                        struct bucket_digests *digests)
{
    struct tree_reply reply;
    if (answer->status != TOYSTORE_OK || !tree_reply_decode(answer->result, &reply)) {
        survey_node(survey, answer->from)->answer = ANSWER_AWAITED;
    } else if (reply.status == TOYSTORE_STALE) {
        follow_view(core, survey, &own->view, &reply.view, answer->from);
    } else if (reply.status == TOYSTORE_MUTE) {
        own->known.recovering |= 1U << member;
        own->buckets[member] = 0;
    } else if (reply.status == TOYSTORE_OK) {
        own->known.recovering &= ~(1U << member);
        own->known.unknown &= ~(1U << member);
        read_digests(&reply, member, digests);
    }
}

static void absorb_trees(struct core *core, struct survey *survey, uint32_t partition,
                         const struct rpc_answer *answers, size_t count)
{
    struct surveyed_partition *own = &survey->partitions[partition];
    struct bucket_digests digests = {0};
    struct electorate electorate;
    view_electorate(core, partition, 0, 0, &electorate);
    if (own->buckets == NULL)
        own->buckets = base_alloc(electorate.member_count * sizeof *own->buckets);
    for (size_t i = 0; i < count; i++)
        absorb_tree(core, survey, own, (unsigned)electorate_index(&electorate, answers[i].from),
                    &answers[i], &digests);
    for (unsigned bucket = 0; bucket < TREE_BUCKETS; bucket++) {
        uint32_t equal = tolerance_compare(&electorate, digests.members, digests.of_bucket[bucket]);
        for (unsigned i = 0; i < electorate.member_count; i++)
            own->buckets[i] |= (uint64_t)(equal >> i & 1) << bucket;
    }
    for (unsigned i = 0; i < electorate.member_count; i++)
        if (own->buckets[i] == UINT64_MAX)
            own->known.compared |= 1U << i;
    own->known.is_empty = (own->known.compared & digests.empty) != 0;
}

static void compare_next(struct core *core, struct survey *survey);

static void compare_on_trees(struct core *core, uint64_t call, const struct rpc_answer *answers,
                             size_t count)
{
    struct pool *calls = &core->move->surveys->calls;
    struct compare_call own = *(struct compare_call *)pool_get(calls, call);
    struct survey *survey = survey_of(core, own.survey);
    pool_delete(calls, call);
    survey->open_calls--;
    if (survey_is_current(core, survey))
        absorb_trees(core, survey, own.partition, answers, count);
    compare_next(core, survey);
}

static void ask_replicas(struct core *core, struct survey *survey, uint32_t partition,
                         const struct electorate *electorate)
{
    node_id ids[ELECTORATE_MAX];
    size_t count = 0;
    pool_handle handle;
    for (uint32_t left = survey_answering(survey, electorate); left != 0; left &= left - 1)
        ids[count++] = electorate->members[__builtin_ctz(left)];
    struct compare_call *call = pool_new(&core->move->surveys->calls, &handle);
    *call = (struct compare_call){survey->op.handle, partition};
    survey->open_calls++;
    members_call(core, ids, count, METHOD_TREE,
                 RPC_PARAMS(tree_request, {.view = survey->partitions[partition].view,
                                           .partition = partition,
                                           .bucket = TREE_ROOT,
                                           .purpose = TREE_COMPARE}),
                 SURVEY_TIMEOUT_MS, compare_on_trees, handle);
}

static void compare_next(struct core *core, struct survey *survey)
{
    while (survey->open_calls < COMPARE_CALLS_MAX &&
           survey->next_partition < survey->partition_count && survey_is_current(core, survey)) {
        struct electorate electorate;
        uint32_t partition = survey->next_partition++;
        if (uncompared(core, survey, partition, &electorate) != 0)
            ask_replicas(core, survey, partition, &electorate);
    }
    if (survey->open_calls == 0)
        survey_on_round_end(core, survey);
}

void survey_compare(struct core *core, struct survey *survey)
{
    survey->next_partition = 0;
    compare_next(core, survey);
}
