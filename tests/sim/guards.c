/* guards: see guards.h. Damage that its node has not noticed counts as a good copy, since no guard
 * can know of it. */
#include "sim/guards.h"

#include "core/members/members.h"
#include "core/move/move_priv.h"
#include "rules/chunk.h"
#include "rules/key.h"
#include "sim/client.h"
#include "sim/files.h"

#include <limits.h>

enum { SURVEYS_PER_SEED = 6, ITEMS_MAX = CHUNKS_MAX + FILE_NAMES_MAX + KEYS_MAX };

/* An acknowledged chunk or record. */
struct item {
    char key[128];
    struct ballot ballot;  /* of a record: this or a later one must be stored */
    const uint64_t *began; /* NULL, or the workload's last operation on it */
    uint64_t began_then;
    uint32_t holders; /* bits of nodes */
};

struct guards {
    struct prng prng;
    struct item items[ITEMS_MAX]; /* as of the start of the open survey */
    size_t item_count;
    const struct sim_node *surveyor; /* NULL: no survey is open */
    uint64_t surveyor_life;
    struct tolerance reported; /* by the last survey */
    size_t gone_seen[NODES_MAX];
    const struct blob *proposal_seen[NODES_MAX];
};

/* ---- what is acknowledged, and where it is ---- */

enum copy { COPY_NONE, COPY_DAMAGED, COPY_REGISTER };

static enum copy read_copy(const struct sim_node *node, struct slice key, struct arena *arena,
                           struct entry *ret_entry, struct record *ret_record)
{
    const struct blob *stored = disk_get(&node->disk, TOYSTORE_RECORDS, key);
    if (stored == NULL)
        return COPY_NONE;
    if (entry_decode(blob_slice(stored), ret_entry) != 0)
        return COPY_DAMAGED;
    return ret_entry->record.size != 0 &&
                   record_decode(arena, ret_entry->record, ret_record) == 0 &&
                   ret_record->has_register
               ? COPY_REGISTER
               : COPY_NONE;
}

static bool has_body(const struct sim_node *node, struct slice key, bool must_be_readable)
{
    const struct model_body *body = body_model_find(&node->bodies, &node->disk, key);
    if (body == NULL || body->state == MODEL_BAD)
        return false;
    return !must_be_readable || node->bodies.disks[body->disk] == DISK_OK;
}

static bool holds(const struct sim_node *node, const struct item *item, bool must_be_readable)
{
    struct slice key = slice_str(item->key);
    struct arena arena = {0};
    struct entry entry;
    struct record record;
    enum copy copy = read_copy(node, key, &arena, &entry, &record);
    bool has = copy != COPY_NONE;
    if (copy == COPY_REGISTER && chunk_body_size(entry.record) > 0)
        has = has_body(node, key, must_be_readable);
    else if (copy == COPY_REGISTER)
        has = ballot_compare(&record.reg.ballot, &item->ballot) >= 0;
    else if (copy == COPY_NONE && item->began == NULL && node->state == NODE_UP &&
             view_newest(node->core) != NULL) /* it may have been deleted and collected since */
        has = era_compare(view_collected(node->core, key), item->ballot.era) > 0;
    arena_free(&arena);
    return has;
}

/* Finds the highest register of a client's key that is known to be chosen. */
static bool find_chosen(const struct sim *sim, struct item *item)
{
    bool found = false;
    for (unsigned i = 0; i < sim->node_count; i++) {
        struct arena arena = {0};
        struct entry entry;
        struct record record;
        if (read_copy(&sim->nodes[i], slice_str(item->key), &arena, &entry, &record) ==
                COPY_REGISTER &&
            entry.settled && ballot_compare(&record.reg.ballot, &item->ballot) > 0) {
            item->ballot = record.reg.ballot;
            found = true;
        }
        arena_free(&arena);
    }
    return found;
}

/* A chosen register need not be acknowledged if W is more than a majority. */
static bool chosen_is_kept(const struct plan *plan)
{
    return plan->write_quorum <= plan->replicas / 2 + 1 && !plan->total_loss &&
           plan->weights[FAULT_RUIN] == 0 && plan->flavour != FLAVOUR_ROT;
}

static struct item *add_item(struct item *items, size_t *count, struct slice key,
                             const uint64_t *began)
{
    struct item *item = &items[(*count)++];
    *item = (struct item){.began = began, .began_then = began != NULL ? *began : 0};
    memcpy(item->key, key.data, min_size(key.size, sizeof item->key - 1));
    return item;
}

static size_t list_items(const struct sim *sim, struct item *items)
{
    const struct files *files = sim->files;
    size_t count = 0;
    char room[128];
    for (unsigned i = 0; chosen_is_kept(&sim->plan) && i < sim->plan.keys; i++)
        if (!find_chosen(sim, add_item(items, &count, slice_str(client_key(i)), NULL)))
            count--;
    for (unsigned i = 0; files != NULL && i < files->chunk_count; i++) {
        const struct file_chunk *chunk = &files->chunks[i];
        if (chunk->known == KNOWN_PRESENT && chunk->busy == 0 && !chunk->sloppy && !chunk->ruined &&
            (chunk->durable || !sim->plan.total_loss))
            add_item(items, &count, slice_public(files_chunk_key(sim, i, room)), &chunk->began);
    }
    for (unsigned i = 0; files != NULL && i < FILE_NAMES_MAX; i++) {
        const struct file_name *name = &files->names[i];
        if (name->known == KNOWN_PRESENT && name->busy == 0 && !name->sloppy &&
            (name->durable || !sim->plan.total_loss))
            add_item(items, &count, slice_str(files_name(i, room)), &name->began);
    }
    return count;
}

static uint32_t holders_of(const struct sim *sim, const struct item *item, bool must_be_readable)
{
    uint32_t holders = 0;
    for (unsigned i = 0; i < sim->node_count; i++)
        if ((!must_be_readable || sim->nodes[i].state == NODE_UP) &&
            holds(&sim->nodes[i], item, must_be_readable))
            holders |= 1U << i;
    return holders;
}

/* Returns how many of `holders` may be lost before the item is; negative if it is lost. */
static int spare_holders(const struct sim *sim, const struct item *item, uint32_t holders)
{
    return __builtin_popcount(holders) -
           (key_is_coded(slice_str(item->key)) ? (int)sim->plan.stripe : 1);
}

/* ---- forced removals ---- */

static uint32_t gone_nodes(const struct sim *sim, const struct core *core)
{
    uint32_t gone = 0;
    for (unsigned i = 0; i < sim->node_count; i++)
        if (sim->nodes[i].id != 0 && gone_is(core, sim->nodes[i].id))
            gone |= 1U << i;
    return gone;
}

/* No command of the simulator has --accept-loss. */
static void check_removal(struct sim *sim, const struct sim_node *node)
{
    static struct item items[ITEMS_MAX];
    uint32_t gone = gone_nodes(sim, node->core);
    size_t count = gone != 0 ? list_items(sim, items) : 0;
    for (size_t i = 0; i < count; i++) {
        uint32_t holders = holders_of(sim, &items[i], false);
        if (spare_holders(sim, &items[i], holders) >= 0 &&
            spare_holders(sim, &items[i], holders & ~gone) < 0)
            sim_fail(sim, "node %u removes the nodes %x for good, and with them %s", node->index,
                     gone, items[i].key);
    }
}

/* ---- layouts ---- */

static bool can_read(const struct core *core, const struct layout *layout, uint32_t partition,
                     bool (*is_up)(const struct core *core, node_id id))
{
    struct electorate electorate;
    unsigned reachable = 0;
    electorate_init(&electorate, layout, layout, partition, 0, 0);
    for (unsigned i = 0; i < electorate.member_count; i++)
        reachable += is_up(core, electorate.members[i]);
    return reachable >= electorate.layouts[0].r;
}

/* Members that are gone must leave the layout in any case. A member that is alive may have become
 * unreachable in this very step, by the requests of the proposal. */
static void check_proposal(struct sim *sim, const struct sim_node *node, struct slice proposal)
{
    const struct layout *now = view_newest(node->core);
    struct layout *next = layout_decode(proposal);
    uint32_t lost = UINT32_MAX;
    bool has_gone = false;
    for (size_t i = 0; i < now->member_count; i++)
        has_gone = has_gone || now->members[i].gone;
    for (uint32_t i = 0; !has_gone && i < layout_partition_count(now); i++)
        if (can_read(node->core, now, i, rpc_reachable) &&
            !can_read(node->core, next, i, members_alive))
            lost = i;
    layout_free(next);
    if (lost != UINT32_MAX)
        sim_fail(sim, "node %u proposes a layout in which partition %u has no quorum", node->index,
                 lost);
}

static void guards_on_step(struct sim *sim, struct sim_node *node)
{
    struct guards *guards = sim->guards;
    const struct blob *proposal = node->core->move->proposal;
    if (proposal != NULL && proposal != guards->proposal_seen[node->index])
        check_proposal(sim, node, blob_slice(proposal));
    guards->proposal_seen[node->index] = proposal;
    if (gone_count(node->core) > guards->gone_seen[node->index])
        check_removal(sim, node);
    guards->gone_seen[node->index] = gone_count(node->core);
}

/* ---- the reported tolerance ---- */

/* Each node answers at another time, so a copy counts if it is there at the start or the end. */
static void survey_on_done(struct core *core, uint64_t handle, const struct survey_result *result)
{
    struct sim *sim = (struct sim *)(uintptr_t)handle; /* NOLINT(performance-no-int-to-ptr) */
    struct guards *guards = sim->guards;
    uint32_t gone = gone_nodes(sim, core);
    guards->reported = result->now;
    guards->surveyor = NULL;
    for (size_t i = 0; i < guards->item_count; i++) {
        const struct item *item = &guards->items[i];
        int reported =
            key_is_coded(slice_str(item->key)) ? result->now.coded : result->now.replicated;
        int spare = spare_holders(sim, item, (item->holders | holders_of(sim, item, true)) & ~gone);
        bool is_changed = item->began != NULL && *item->began != item->began_then;
        if (reported >= 0 && reported != INT_MAX && spare < reported && !is_changed)
            sim_fail(sim, "a survey reports that %d more nodes can be lost, and %s survives %d",
                     reported, item->key, spare);
    }
}

static void survey_in_core(struct core *core, const struct core_event *event, struct resume resume)
{
    struct sim *sim =
        (struct sim *)(uintptr_t)resume.handle; /* NOLINT(performance-no-int-to-ptr) */
    (void)event;
    if (!survey_start(core, SURVEY_QUICK, 0, survey_on_done, resume.handle))
        sim->guards->surveyor = NULL;
}

static const char *survey_is_open(struct sim *sim)
{
    const struct sim_node *node = sim->guards->surveyor;
    return node != NULL && node->state == NODE_UP && node->life == sim->guards->surveyor_life
               ? "a survey does not end"
               : NULL;
}

static void survey(struct sim *sim, struct sim_node *node)
{
    struct guards *guards = sim->guards;
    if (survey_is_open(sim) != NULL || !node_answers(node))
        return;
    guards->surveyor = node;
    guards->surveyor_life = node->life;
    guards->item_count = list_items(sim, guards->items);
    for (size_t i = 0; i < guards->item_count; i++)
        guards->items[i].holders = holders_of(sim, &guards->items[i], true);
    struct core_event event = {.type = EVENT_LOADED,
                               .resume = resume_to(survey_in_core, (uintptr_t)sim, 0)};
    node_deliver(sim, node, &event);
}

static void survey_later(struct sim *sim, struct sim_event *event)
{
    struct prng *prng = &sim->guards->prng;
    if (sim->healed)
        return;
    sim_at(sim, sim->now_us + 1 + prng_below(prng, 2 * sim->plan.safety_us / SURVEYS_PER_SEED),
           survey_later);
    if (event != NULL)
        survey(sim, &sim->nodes[prng_below(prng, sim->node_count)]);
}

void guards_start(struct sim *sim)
{
    sim->guards = base_alloc(sizeof *sim->guards);
    prng_seed(&sim->guards->prng, ~sim->seed);
    sim->on_step = guards_on_step;
    if (sim->plan.runs[WORKLOAD_SURVEYS])
        survey_later(sim, NULL);
}

/* A node whose removal was requested answers no client, even if the request was lost. */
static void survey_at_any_node(struct sim *sim)
{
    unsigned index = 0;
    while (index + 1 < sim->node_count && !node_answers(&sim->nodes[index]))
        index++;
    survey(sim, &sim->nodes[index]);
}

static const char *survey_falls_short(struct sim *sim)
{
    const struct layout *layout = view_newest(sim->nodes[0].core);
    struct electorate electorate;
    electorate_init(&electorate, layout, layout, 0, 0, 0);
    size_t bodies = min_size(electorate.layouts[0].q, layout_data_owner_count(layout));
    if (sim->guards->reported.replicated >= (int)bodies - 1)
        return NULL;
    survey_at_any_node(sim);
    return "a survey reports less tolerance than the layout has";
}

void guards_survey_at_rest(struct sim *sim)
{
    sim->guards->reported.replicated = -1;
    /* A put that has reached only one disk is lost with it, and the survey must then say so. */
    if (sim->plan.weights[FAULT_ALL_SECTORS] == 0 && sim->plan.stripe == 0 &&
        !sim->plan.total_loss && !bodies_are_lost(sim))
        sim_wait_for(sim, survey_falls_short, 60 * SECOND, "when all is quiet");
    else
        survey_at_any_node(sim);
    sim_wait_for(sim, survey_is_open, 20 * SECOND, "when all is quiet");
}
