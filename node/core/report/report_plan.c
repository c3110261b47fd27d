/* report_plan: what a change of the layout would move, before anybody makes it. The next layout is
 * computed as those that choose would (move_choose.c); how much a partition weighs is asked of the
 * storing members that answer. Nothing is changed by asking.
 *
 *     leave | remove NODE | join [WEIGHT [ZONE]] | weight NODE WEIGHT | zone NODE [ZONE] | copies N
 *
 * Enters from REPORT "plan"; leaves to SIZES at the members, then to who asked. */
#include "core/members/members.h"
#include "core/move/move.h"
#include "core/report/report.h"
#include "core/view/view.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/state/state.h"

enum { WORDS_MAX = 3, WORD_SIZE_MAX = 300, WEIGHT_USUAL = 100 };

/* One that does not exist yet; no member draws 1. What it would own depends on the id that it will
 * draw, how much it would own hardly. */
enum { NEWCOMER_ID = 1 };

struct plan_size {
    uint64_t keys, bytes;
};

struct plan {
    struct rpc_origin origin;
    struct blob *change;
    struct layout *now, *then;
    struct plan_size *sizes; /* a partition: the most that one of its owners has */
};

const size_t report_plan_size = sizeof(struct plan);

struct words {
    char words[WORDS_MAX][WORD_SIZE_MAX];
    size_t count;
    bool too_many;
};

struct planning { /* the next layout, while words are read */
    const struct core *core;
    uint32_t copies;
    struct layout_member *members;
    size_t count;
    enum toystore_status status; /* of `error` */
    char error[400];
};

/* ---- what is asked ---- */

static struct words split(struct slice text)
{
    struct words words = {.count = 0};
    size_t at = 0;
    while (at < text.size) {
        size_t end = at;
        while (end < text.size && text.data[end] != ' ')
            end++;
        words.too_many = words.too_many || words.count == WORDS_MAX || end - at >= WORD_SIZE_MAX;
        if (words.too_many)
            break;
        if (end > at)
            memcpy(words.words[words.count++], text.data + at, end - at);
        at = end + 1;
    }
    return words;
}

static bool refuse(struct planning *planning, const char *why)
{
    snprintf(planning->error, sizeof planning->error, "%s", why);
    return false;
}

static bool read_weight(struct planning *planning, const char *word, uint32_t *ret)
{
    char *end;
    unsigned long value = strtoul(word, &end, 10);
    if (end == word || *end != 0 || value < 1 || value > WEIGHT_MAX)
        return refuse(planning, "the weight must be between 1 and 10000");
    *ret = (uint32_t)value;
    return true;
}

static bool read_zone(struct planning *planning, const char *word, char zone[ZONE_SIZE_MAX + 1])
{
    if (strlen(word) > ZONE_SIZE_MAX)
        return refuse(planning, "the zone's name is too long");
    snprintf(zone, ZONE_SIZE_MAX + 1, "%s", word);
    return true;
}

static struct layout_member *find(struct planning *planning, node_id id)
{
    for (size_t i = 0; i < planning->count; i++)
        if (planning->members[i].id == id)
            return &planning->members[i];
    refuse(planning, "that member is not in the ring");
    return NULL;
}

static bool without(struct planning *planning, node_id id)
{
    struct layout_member *member = find(planning, id);
    if (!member)
        return false;
    if (planning->count == 1)
        return refuse(planning, "the last member cannot leave or be removed, because its data "
                                "would have nowhere to go; add a node first");
    *member = planning->members[--planning->count];
    return true;
}

static bool with_one_more(struct planning *planning, const struct words *words)
{
    struct layout_member *member = &planning->members[planning->count];
    *member = (struct layout_member){.id = NEWCOMER_ID, .weight = WEIGHT_USUAL};
    if (planning->count == MEMBERS_MAX)
        return refuse(planning, "the cluster already has the maximum number of members");
    planning->count++;
    return (words->count < 2 || read_weight(planning, words->words[1], &member->weight)) &&
           (words->count < 3 || read_zone(planning, words->words[2], member->zone));
}

/* Changes the members as the words say; false: `error` says why not. */
static bool carry_out(struct planning *planning, const struct words *words)
{
    const char *what = words->count ? words->words[0] : "";
    struct layout_member *member;
    node_id id;
    if (words->too_many)
        return refuse(planning, "too many words in the change to plan");
    if (strcmp(what, "leave") == 0 && words->count == 1)
        return without(planning, planning->core->id);
    if (strcmp(what, "join") == 0)
        return with_one_more(planning, words);
    if (strcmp(what, "copies") == 0 && words->count == 2) {
        planning->status =
            move_copies_judge(planning->core, slice_str(words->words[1]), &planning->copies,
                              planning->error, sizeof planning->error);
        return planning->status == TOYSTORE_OK;
    }
    bool remove = strcmp(what, "remove") == 0 && words->count == 2;
    bool weight = strcmp(what, "weight") == 0 && words->count == 3;
    bool zone = strcmp(what, "zone") == 0 && words->count >= 2;
    if (!remove && !weight && !zone)
        return refuse(planning, "the change must be one of: leave, remove NODE, join [WEIGHT "
                                "[ZONE]], weight NODE WEIGHT, zone NODE [ZONE] or copies N");
    if (!move_member_named(planning->core, slice_str(words->words[1]), &id, planning->error,
                           sizeof planning->error)) {
        planning->status = TOYSTORE_NOT_FOUND;
        return false;
    }
    if (remove)
        return without(planning, id);
    member = find(planning, id);
    if (!member)
        return false;
    return weight ? read_weight(planning, words->words[2], &member->weight)
                  : read_zone(planning, words->words[2], member->zone);
}

/* ---- the answer ---- */

static const char *name_of(const struct core *core, node_id id)
{
    const struct member *member = members_find(core, id);
    return id == NEWCOMER_ID ? "(the newcomer)" : member ? member->name : "";
}

/* Returns the keys and bytes that a member would receive, or with `gives` hand over. They include
 * shards, but *ret_partitions counts only replicated partitions, as the ring does. The bytes of a
 * witness are not known. */
static struct plan_size gains(const struct plan *plan, node_id id, bool gives,
                              uint32_t *ret_partitions)
{
    const struct layout *from = gives ? plan->then : plan->now;
    const struct layout *to = gives ? plan->now : plan->then;
    struct plan_size sum = {0};
    bool has_bodies = layout_find(to, id) != NULL && !layout_find(to, id)->witness;
    *ret_partitions = 0;
    for (uint32_t p = 0; p < layout_partition_count(to); p++) {
        if (!layout_owns(to, p, id) || layout_owns(from, p, id))
            continue;
        *ret_partitions += !layout_is_coded(to, p);
        sum.keys += plan->sizes[p].keys;
        sum.bytes += has_bodies ? plan->sizes[p].bytes : 0;
    }
    return sum;
}

static void put_member(const struct core *core, struct arena *arena, struct plan_report *report,
                       const struct plan *plan, node_id id)
{
    uint32_t taken, given;
    struct plan_size takes = gains(plan, id, false, &taken), gives = gains(plan, id, true, &given);
    struct plan_member_info *member = REPORT_APPEND(arena, &report->members);
    member->name = name_of(core, id);
    member->id = id != NEWCOMER_ID ? report_id(arena, id) : "-";
    member->owns = layout_gains(NULL, plan->now, id, NULL);
    member->will_own = layout_gains(NULL, plan->then, id, NULL);
    if (layout_has_witnesses(plan->now))
        member->stays = known_bool(layout_find(plan->then, id) != NULL);
    member->takes = taken;
    member->takes_keys = takes.keys;
    member->takes_bytes = takes.bytes;
    member->gives = given;
    member->gives_keys = gives.keys;
    member->gives_bytes = gives.bytes;
    report->keys_moving += takes.keys;
    report->bytes_moving += takes.bytes;
}

/* Everybody of the present layout, and whom the next one has besides. */
static void put_members(const struct core *core, struct arena *arena, struct plan_report *report,
                        const struct plan *plan)
{
    for (size_t i = 0; i < plan->now->member_count + plan->then->member_count; i++) {
        bool old = i < plan->now->member_count;
        node_id id =
            old ? plan->now->members[i].id : plan->then->members[i - plan->now->member_count].id;
        if (old || !layout_find(plan->now, id))
            put_member(core, arena, report, plan, id);
    }
}

/* Counts the partitions whose replicas would change, among the Q from `first` on. */
static uint32_t partitions_moving(const struct plan *plan, uint32_t first)
{
    uint32_t count = 0;
    for (uint32_t p = first; p < first + plan->now->partitions; p++) {
        node_id owners[REPLICAS_MAX];
        size_t before = layout_owners(plan->now, p, owners);
        size_t n = layout_owners(plan->then, p, owners), same = 0;
        for (size_t i = 0; i < n; i++)
            same += layout_owns(plan->now, p, owners[i]);
        count += same != n || n != before;
    }
    return count;
}

static void plan_drop(struct plan *plan)
{
    blob_unref(&plan->change);
    layout_free(plan->now);
    layout_free(plan->then);
    free(plan->sizes);
}

static void plan_finish(struct core *core, struct plan *plan, pool_handle handle, size_t asked,
                        size_t silent)
{
    struct arena arena = {0};
    struct plan_report report = {0};
    report.change = blob_slice(plan->change);
    report.layout = plan->now->number;
    report.replicas = known_u64(plan->now->n);
    report.will_have_replicas = known_u64(plan->then->n);
    report.moving = view_oldest(core) != view_newest(core);
    report.partitions = plan->now->partitions;
    report.partitions_moving = partitions_moving(plan, 0);
    if (plan->now->stripe != 0)
        report.coded_partitions_moving = known_u64(partitions_moving(plan, plan->now->partitions));
    put_members(core, &arena, &report, plan);
    report.members_asked = asked;
    report.members_silent = silent;
    report_why(core, &arena, &report.why, plan->then);
    REPORT_REPLY(plan_report, core, &plan->origin, &report);
    arena_free(&arena);
    plan_drop(plan);
    pool_delete(&core->reports->plans, handle);
}

/* ---- how much there is ---- */

/* Adds a member's reply (report_look.c) to plan->sizes. Returns false if there is none. */
static bool take_sizes(struct plan *plan, const struct rpc_answer *answer)
{
    const struct layout *now = plan->now;
    struct sizes_reply reply;
    uint64_t keys = 0;
    if (answer->status != TOYSTORE_OK || !sizes_reply_decode(answer->result, &reply) ||
        reply.status != TOYSTORE_OK ||
        reply.keys.count != layout_partition_count(now) + (now->stripe != 0))
        return false;
    struct cursor cursor = cursor_of(reply.keys.items);
    uint64_t mean = reply.bytes_per_key;
    for (uint32_t p = 0; p < layout_partition_count(now); p++) {
        if ((p == now->partitions && !wire_get_U64(&cursor, &mean)) ||
            !wire_get_U64(&cursor, &keys))
            return false;
        if (layout_owns(now, p, answer->from) && keys >= plan->sizes[p].keys)
            plan->sizes[p] =
                (struct plan_size){keys, min_u64(keys, UINT32_MAX) * min_u64(mean, UINT32_MAX)};
    }
    return true;
}

static void on_sizes(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                     size_t count)
{
    struct plan *plan = pool_get(&core->reports->plans, handle);
    size_t silent = 0;
    for (size_t i = 0; i < count; i++)
        silent += !take_sizes(plan, &answers[i]);
    plan_finish(core, plan, handle, count, silent);
}

static void ask_members(struct core *core, const struct plan *plan, pool_handle handle)
{
    size_t count;
    node_id *ids = layout_ids(plan->now, &count);
    members_call(core, ids, count, METHOD_SIZES, RPC_PARAMS(sizes_request, {.asker = core->id}),
                 REPLICA_TIMEOUT_MS, on_sizes, handle);
    free(ids);
}

void report_plan(struct core *core, const struct rpc_request *request, struct slice change)
{
    const struct layout *now = view_newest(core);
    pool_handle handle;
    struct words words = split(change);
    if (!now) {
        rpc_fail(core, &request->origin, TOYSTORE_UNAVAILABLE, "not in a cluster yet");
        return;
    }
    struct planning planning = {
        .core = core, .copies = now->n, .count = now->member_count, .status = TOYSTORE_INVALID};
    planning.members = base_alloc((now->member_count + 1) * sizeof *planning.members);
    memcpy(planning.members, now->members, now->member_count * sizeof *now->members);
    struct plan *plan = NULL;
    if (!carry_out(&planning, &words)) {
        rpc_fail(core, &request->origin, planning.status, planning.error);
    } else if ((plan = pool_new(&core->reports->plans, &handle)) == NULL) {
        rpc_fail(core, &request->origin, TOYSTORE_BUSY,
                 "too many reports are in progress; try again");
    } else {
        plan->origin = request->origin;
        plan->change = blob_copy(change);
        plan->now = layout_new(now->number, now->cluster, now->partitions, now->n, now->w, now->r,
                               now->members, now->member_count);
        plan->then = layout_new(now->number + 1, now->cluster, now->partitions, planning.copies, 1,
                                1, planning.members, planning.count); /* quorums move nothing */
        if (now->stripe != 0) {
            layout_set_stripe(plan->now, now->stripe, 0);
            layout_set_stripe(plan->then, now->stripe, 0);
        }
        plan->sizes = base_alloc(layout_partition_count(now) * sizeof *plan->sizes);
        ask_members(core, plan, handle);
    }
    free(planning.members);
}

void report_plan_clear(void *plan)
{
    if (plan)
        plan_drop(plan);
}
