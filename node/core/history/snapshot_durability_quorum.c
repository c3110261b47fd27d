/* snapshot_durability_quorum: decides from the replicas' answers whether a key of a page is
 * durable, cannot become so, or is still open, and names what the open keys wait for. It sends
 * nothing. */
#include "core/coord/witness_failover.h"
#include "core/history/cluster_snapshots_priv.h"
#include "core/history/snapshot_durability_journal_page.h"
#include "core/members/members.h"
#include "core/view/view.h"
#include "rules/key.h"

/* How long a node that is short of space gets to accept a repair. */
enum { SPACE_PATIENCE_MS = 3000 };

/* A tombstone may have overtaken a chunk that a snapshot needs, and a ballot does not cover sloppy
 * puts. In both cases, a replica's copy counts only after this node has sent it the record. */
bool verify_copy_counts(const struct page_key *key, const struct copy *copy)
{
    return copy->result == DURABLE_HAS
               ? !key->has_sloppy || copy->sent_before_question
               : copy->result == DURABLE_TOMBSTONE && copy->sent_before_question;
}

unsigned verify_count_sources(const struct verify_page *page, const struct page_key *key)
{
    unsigned count = 0;
    for (size_t n = 0; n < page->node_count; n++)
        count += key->copies[n].result == DURABLE_HAS;
    return count;
}

/* Returns true if too few copies or shards exist to read the chunk: it is lost, or its writer has
 * not finished. A silent node or absent disk counts as a copy until the journal entry is old. By
 * then that node has fsynced its copy by itself, unless it has stopped. */
static bool is_lost(const struct core *core, const struct verify_page *page,
                    const struct page_key *key)
{
    unsigned possible = verify_count_sources(page, key);
    for (size_t n = 0; n < page->node_count; n++) {
        enum durable_result result = key->copies[n].result;
        if (result == DURABLE_UNKNOWN && rpc_reachable(core, page->nodes[n].id))
            possible++;
        else if (result == DURABLE_UNKNOWN || result == DURABLE_ON_ABSENT_DISK)
            possible += !key->entry.is_old;
    }
    return possible < key->sources;
}

/* Returns true if a key that a full replica refuses need not wait for an unresponsive replica. A
 * read could miss a mutable key that only a minority has, so it waits until that node must have
 * fsynced it. A readable chunk does not wait: further writes could delay it for ever. */
static bool can_skip_silent(const struct verify_page *page, const struct page_key *key)
{
    return key->entry.is_old || (key_is_immutable(key->entry.key) &&
                                 verify_count_sources(page, key) >= max_u64(key->sources, 1));
}

/* Returns true if no replica outside the mask `good` can store the key: each is short of space,
 * removed, unresponsive, or a witness that already has the metadata. */
static bool is_beyond_repair(const struct core *core, const struct verify_page *page,
                             const struct page_key *key, const struct electorate *replicas,
                             uint32_t good)
{
    const struct verify *verify = &core->history->verify;
    uint32_t witnesses = stand_in_witnesses(replicas, key->entry.key);
    bool has_full = false;
    bool has_silent = false;
    for (size_t n = 0; n < page->node_count; n++) {
        int index = electorate_index(replicas, page->nodes[n].id);
        enum durable_result result = key->copies[n].result;
        if (index < 0 || (good >> index & 1) != 0 ||
            ((witnesses >> index & 1) != 0 && result == DURABLE_LACKS_BODY))
            continue;
        if (result != DURABLE_UNKNOWN && page->nodes[n].short_of_space)
            has_full = true;
        else if (!rpc_reachable(core, page->nodes[n].id))
            has_silent = true;
        else
            return false;
    }
    return (!has_silent || (has_full && can_skip_silent(page, key))) &&
           core->now_us >
               max_u64(verify->began_us, verify->squeezed_us) + SPACE_PATIENCE_MS * 1000ULL;
}

/* Returns true if the chunk has a quorum when witnesses count for data replicas that are down. */
static bool has_bodies(const struct core *core, const struct verify_page *page,
                       const struct page_key *key, const struct electorate *replicas, uint32_t good)
{
    uint32_t down = stand_in_down(core, view_partition_of(core, key->entry.key), replicas);
    if (core->now_us > core->history->verify.began_us + STAND_IN_PATIENCE_MS * 1000ULL)
        down = UINT32_MAX;
    for (size_t n = 0; n < page->node_count; n++) {
        int index = electorate_index(replicas, page->nodes[n].id);
        if (index >= 0 && key->copies[n].result == DURABLE_LACKS_BODY)
            good |= replicas->witnesses & 1U << index;
    }
    return electorate_has_bodies(replicas, good, down);
}

static uint32_t good_replicas(const struct verify_page *page, const struct page_key *key,
                              const struct electorate *replicas)
{
    uint32_t good = 0;
    for (size_t n = 0; n < page->node_count; n++) {
        int index = electorate_index(replicas, page->nodes[n].id);
        if (index >= 0 && verify_copy_counts(key, &key->copies[n]))
            good |= 1u << index;
    }
    return good;
}

static bool is_durable(const struct core *core, const struct verify_page *page,
                       const struct page_key *key, const struct electorate *replicas)
{
    uint32_t good = good_replicas(page, key, replicas);
    if (key->sources > 0 && stand_in_witnesses(replicas, key->entry.key) != 0)
        return has_bodies(core, page, key, replicas, good);
    return electorate_has(replicas, good, QUORUM_BODIES);
}

static bool have_all_answered(const struct verify_page *page, const struct page_key *key,
                              const struct electorate *replicas)
{
    unsigned answered = 0;
    for (size_t n = 0; n < page->node_count; n++)
        answered += electorate_index(replicas, page->nodes[n].id) >= 0 &&
                    key->copies[n].result != DURABLE_UNKNOWN;
    return answered == replicas->member_count;
}

/* Returns true if the key was written before the newest layout, and is durable on a quorum of its
 * own layout. For a copied key that layout is unknown, so older ones are tried as long as all their
 * replicas answer: any that has acknowledged the put has its own journal entry. */
static bool was_durable(const struct core *core, const struct verify_page *page,
                        const struct page_key *key)
{
    uint32_t partition = view_partition_of(core, key->entry.key);
    for (uint32_t number = key->entry.layout; number != 0; number--) {
        const struct layout *layout = view_layout(core, number);
        struct electorate replicas;
        if (layout == NULL) /* from before this node came; the replicas that answered know it */
            return key->entry.is_copy && number < key->entry.layout;
        if (partition >= layout_partition_count(layout))
            return false;
        electorate_init(&replicas, layout, layout, partition, 0, 0);
        if (number < view_newest(core)->number && is_durable(core, page, key, &replicas))
            return true;
        if (!key->entry.is_copy || !have_all_answered(page, key, &replicas))
            return false;
    }
    return false;
}

void verify_judge_key(const struct core *core, const struct verify_page *page, struct page_key *key)
{
    struct electorate replicas;
    view_electorate_key(core, key->entry.key, 0, 0, &replicas);
    uint32_t good = good_replicas(page, key, &replicas);
    if (is_durable(core, page, key, &replicas) || was_durable(core, page, key))
        key->state = KEY_VERIFIED;
    else if (is_lost(core, page, key) || is_beyond_repair(core, page, key, &replicas, good))
        key->state = KEY_GIVEN_UP;
}

/* ---- what a page waits for ---- */

static struct obstacle obstacle_of_copy(const struct core *core, const struct page_node *node,
                                        const struct copy *copy)
{
    if (!rpc_reachable(core, node->id) ||
        (copy->result == DURABLE_UNKNOWN && node->asked_count > 0))
        return obstacle_of_status(core, node->id, TOYSTORE_TIMEOUT);
    if (copy->result == DURABLE_UNKNOWN)
        return obstacle_of_status(core, node->id, node->status);
    enum obstacle_cause cause = copy->result == DURABLE_ON_ABSENT_DISK ? CAUSE_DISK_ABSENT
                                : node->short_of_space                 ? CAUSE_NO_SPACE
                                : copy->result == DURABLE_LACKS_BODY   ? CAUSE_FETCHING
                                                                       : CAUSE_LACKS_WRITE;
    return (struct obstacle){cause, node->id};
}

/* Returns the reason why `key` is not durable yet. Blames a dead node only if it is needed. */
static struct obstacle obstacle_of_key(const struct core *core, const struct verify_page *page,
                                       const struct page_key *key)
{
    struct obstacle all = {0}, of_running = {0};
    struct electorate replicas;
    uint32_t running = 0;
    view_electorate_key(core, key->entry.key, 0, 0, &replicas);
    for (size_t n = 0; n < page->node_count; n++) {
        const struct page_node *node = &page->nodes[n];
        int index = electorate_index(&replicas, node->id);
        bool is_running = members_alive(core, node->id);
        running |= index >= 0 && is_running ? 1U << index : 0;
        if (index < 0 || verify_copy_counts(key, &key->copies[n]) ||
            ((replicas.witnesses >> index & 1) != 0 && key->copies[n].result == DURABLE_LACKS_BODY))
            continue;
        obstacle_prefer(&all, obstacle_of_copy(core, node, &key->copies[n]));
        if (is_running)
            obstacle_prefer(&of_running, obstacle_of_copy(core, node, &key->copies[n]));
    }
    bool has_no_source =
        of_running.cause == CAUSE_FETCHING && verify_count_sources(page, key) < key->sources;
    return has_no_source || !electorate_has(&replicas, running, QUORUM_BODIES) ? all : of_running;
}

/* Returns the main reason why the page's keys are not durable yet; none in the first passes. */
struct obstacle verify_page_obstacle(const struct core *core, const struct verify_page *page)
{
    struct obstacle found = {0};
    for (size_t i = 0; page->passes > FETCH_AFTER_PASSES && i < page->key_count; i++)
        if (page->keys[i].state == KEY_OPEN)
            obstacle_prefer(&found, obstacle_of_key(core, page, &page->keys[i]));
    return found;
}
