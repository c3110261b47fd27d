/* merkle_tree_rebuild: rebuilds hash trees from TOYSTORE_TOKENS in the background: those that a
 * start did not find in its summary, or all of them to verify them
 * (protocol/anti-entropy.md#starting).
 *
 * One recount reads a run of neighbouring partitions. Whenever it has finished a partition, it goes
 * on with the most urgent one. */
#include "core/replica/tree.h"
#include "core/replica/merkle_tree_state.h"

#include <stdlib.h>

static uint32_t slot_count(const struct trees *trees)
{
    return 2 * trees->partitions;
}

static struct recount *rebuild_of(const struct core *core)
{
    return recount_of(core, RECOUNT_TREES);
}

static void count_token(struct core *core, struct slice row, struct slice value)
{
    struct trees *trees = core->trees;
    struct hash128 token, digest;
    struct slice key;
    if (row.size != sizeof token.bytes || !token_decode(value, &digest, &key)) {
        core_log(core, LOG_ERROR, "a malformed token was found in the store");
        return;
    }
    memcpy(token.bytes, row.data, sizeof token.bytes);
    tree_apply(trees, &trees->slots[partition_of(&token, trees->partitions)].rebuilt, &token, NULL,
               &digest);
    tree_follow_mark(core, &token, NULL, &digest);
}

void tree_rebuild_follow(struct core *core, struct slice key, const struct hash128 *token,
                         const struct hash128 *before, const struct hash128 *after)
{
    struct trees *trees = core->trees;
    struct buf value = {0};
    if (after != NULL)
        token_encode(&value, after, key);
    if (recount_note(rebuild_of(core), key, slice_of(token->bytes, sizeof token->bytes),
                     after != NULL ? &value : NULL) &&
        partition_of(token, trees->partitions) == trees->rebuilding)
        tree_apply(trees, &trees->slots[trees->rebuilding].rebuilt, token, before, after);
    buf_free(&value);
}

static bool are_equal(const struct tree *one, const struct tree *other)
{
    static const struct tree empty;
    return memcmp(one != NULL ? one : &empty, other != NULL ? other : &empty, sizeof empty) == 0;
}

static void finish_partition(struct core *core, uint32_t partition)
{
    struct tree_slot *slot = &core->trees->slots[partition];
    if (slot->state == TREE_UNVERIFIED && !are_equal(slot->tree, slot->rebuilt))
        core_log(core, LOG_WARNING,
                 "the hash tree of partition %u did not match the stored keys, and was rebuilt",
                 partition);
    tree_install(core->trees, partition, slot->rebuilt);
    slot->rebuilt = NULL;
}

static uint32_t most_urgent(const struct trees *trees)
{
    uint32_t best = 0;
    for (uint32_t i = 1; i < slot_count(trees); i++)
        if (trees->slots[i].state > trees->slots[best].state)
            best = i;
    return best;
}

/* Sets the range of the tree rebuild: consecutive partitions from `first` in states >= `least`. */
static void seek_run(struct core *core, uint32_t first, enum tree_state least)
{
    struct trees *trees = core->trees;
    struct hash128 from, end;
    trees->rebuilding = trees->rebuild_end = first;
    while (trees->rebuild_end < slot_count(trees) &&
           trees->slots[trees->rebuild_end].state >= least)
        trees->rebuild_end++;
    partition_first_token(first, trees->partitions, &from);
    bool has_end = partition_first_token(trees->rebuild_end, trees->partitions, &end);
    recount_seek(rebuild_of(core), slice_of(from.bytes, sizeof from.bytes),
                 slice_of(end.bytes, has_end ? sizeof end.bytes : 0));
}

static void read_page(struct core *core)
{
    struct trees *trees = core->trees;
    enum tree_state state = trees->slots[most_urgent(trees)].state;
    recount_read(core, rebuild_of(core),
                 state == TREE_AWAITED      ? PACE_FOREGROUND
                 : state == TREE_UNVERIFIED ? PACE_NORMAL
                                            : PACE_DEGRADED);
}

/* Returns the partition that the tree rebuild is scanning, or the end of its range. */
static uint32_t reached_partition(const struct core *core)
{
    const struct trees *trees = core->trees;
    struct hash128 token = {{0}};
    struct slice next = blob_slice(rebuild_of(core)->next);
    if (next.size == 0)
        return trees->rebuild_end;
    memcpy(token.bytes, next.data, min_size(next.size, sizeof token.bytes));
    return partition_of(&token, trees->partitions);
}

static void rebuild_on_page(struct core *core)
{
    struct trees *trees = core->trees;
    uint32_t reached = reached_partition(core), unknown_before = trees->unknown_count;
    bool has_finished_some = trees->rebuilding < reached;
    while (trees->rebuilding < reached)
        finish_partition(core, trees->rebuilding++);
    if (trees->unknown_count < unknown_before && core->started)
        core->hooks->trees_rebuilt(core);
    if (trees->unknown_count == 0 && unknown_before > 0 && core->started)
        core_log(core, LOG_INFO, "the hash trees are rebuilt");
    uint32_t next = most_urgent(trees);
    if (trees->slots[next].state == TREE_CURRENT) {
        recount_end(rebuild_of(core));
        return;
    }
    bool goes_on = reached < trees->rebuild_end &&
                   (!has_finished_some || trees->slots[reached].state == trees->slots[next].state);
    if (!goes_on && reached < trees->rebuild_end) { /* less than a page is lost */
        free(trees->slots[reached].rebuilt);
        trees->slots[reached].rebuilt = NULL;
    }
    if (!goes_on)
        seek_run(core, next, trees->slots[next].state);
    read_page(core);
}

static bool are_all_known(const struct core *core)
{
    return core->trees->unknown_count == 0;
}

static const struct recount_index tokens = {RECOUNT_TREES, TOYSTORE_TOKENS, count_token,
                                            rebuild_on_page, are_all_known};

/* ---- at a start ---- */

void trees_rebuild(struct core *core, recount_done_fn *on_first_page)
{
    struct trees *trees = core->trees;
    uint32_t first = 0;
    if (trees->unknown_count == 0) {
        on_first_page(core);
        return;
    }
    while (trees->slots[first].state == TREE_CURRENT)
        first++;
    recount_begin(core, &tokens, on_first_page);
    seek_run(core, first, TREE_UNKNOWN); /* one page covers a small store */
    recount_read(core, rebuild_of(core), PACE_FOREGROUND);
}

void tree_hurry(struct core *core, uint32_t partition)
{
    if (!tree_is_known(core, partition))
        core->trees->slots[partition].state = TREE_AWAITED;
}

/* ---- verifying ---- */

static void verify_on_synced(struct core *core, const struct core_event *event,
                             struct resume resume)
{
    (void)event, (void)resume;
    read_page(core);
}

void trees_verify(struct core *core)
{
    struct trees *trees = core->trees;
    if (trees->partitions == 0 || !core->config.storing || recount_is_running(core, RECOUNT_TREES))
        return;
    for (uint32_t i = 0; i < slot_count(trees); i++)
        trees->slots[i].state = TREE_UNVERIFIED;
    recount_begin(core, &tokens, NULL);
    seek_run(core, 0, TREE_UNVERIFIED);
    /* Commits end in order, so those without a note have ended before this one. */
    disk_commit(core, &(struct batch){0}, true, resume_to(verify_on_synced, 0, 0));
}
