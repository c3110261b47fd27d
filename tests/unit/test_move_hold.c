/* Which partitions are taken next: all get their turn, also behind many that cannot be taken. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "core/coord/lead.h"
#include "core/lease/key_lease_grant.h"
#include "core/members/members.h"
#include "core/move/initial_copy.h"
#include "core/move/move_hold.h"
#include "core/replica/tree.h"
#include "core/retire/retire.h"

enum { PARTITIONS = 256, MEMBERS = 3, FAILS_AFTER_MS = 500 };

static struct layout *layout;
static struct partition partitions[PARTITIONS];
static unsigned begun[PARTITIONS];

/* Comparisons under way: none ever succeeds. */
static struct comparison {
    uint64_t ends_us, handle;
    node_id with;
    sync_done_fn *done;
} comparisons[HOLDS_MAX * MEMBERS];

/* Doubles look at few of what they are given. NOLINTBEGIN(misc-unused-parameters) */
#pragma GCC diagnostic ignored "-Wunused-parameter"

/* ---- the rest of the core: one layout, nobody mute, nothing held ---- */

const struct layout *view_newest(const struct core *core)
{
    return layout;
}

const struct layout *view_oldest(const struct core *core)
{
    return layout;
}

const struct layout *view_layout(const struct core *core, uint32_t number)
{
    return NULL;
}

struct partition *view_partition(struct core *core, uint32_t partition)
{
    return &partitions[partition];
}

uint32_t view_partition_count(const struct core *core)
{
    return PARTITIONS;
}

struct view view_of(const struct core *core, uint32_t partition)
{
    return (struct view){.oldest = 1, .newest = 1};
}

bool view_holds(const struct core *core, uint32_t partition)
{
    return false;
}

bool view_reachable(const struct core *core, uint32_t partition, node_id id)
{
    return true;
}

bool grants_linger(const struct core *core)
{
    return false;
}

bool gone_is(const struct core *core, node_id id)
{
    return false;
}

bool initial_copy_is_pending(struct core *core, uint32_t partition)
{
    return false;
}

enum pace_priority move_priority(struct core *core, uint32_t partition)
{
    return PACE_NORMAL;
}

bool tree_is_known(const struct core *core, uint32_t partition)
{
    (void)core;
    (void)partition;
    return true;
}

uint64_t sync_start(struct core *core, uint32_t partition, node_id with, uint32_t purpose,
                    enum pace_priority priority, sync_differ_fn *differ, sync_done_fn *done,
                    uint64_t handle)
{
    size_t at = 0;
    while (comparisons[at].ends_us != 0)
        at++;
    assert_true(at < ARRAY_COUNT(comparisons));
    comparisons[at] = (struct comparison){core->now_us + 1000 * FAILS_AFTER_MS, handle, with, done};
    begun[partition]++;
    return at + 1;
}

void suspects_free(struct map *suspects)
{
    assert_int_equal(suspects->count, 0);
}

/* ---- what nobody gets to where nothing can be taken ---- */

#define NEVER(result, name, ...)                                                                   \
    result name(__VA_ARGS__)                                                                       \
    {                                                                                              \
        abort();                                                                                   \
    }
NEVER(void, lead_on_member, struct core *core)
NEVER(void, move_record_forked_loss, struct core *core)
NEVER(void, move_wake, struct core *core)
NEVER(void, move_tell, struct core *core)
NEVER(void, move_check_finish, struct core *core)
NEVER(bool, move_approved, const struct core *core, uint32_t partition)
NEVER(bool, retire_learned, const struct core *core, node_id from)
NEVER(bool, rpc_reachable, const struct core *core, node_id id)
NEVER(void, sync_cancel, struct core *core, uint64_t sync)
NEVER(void, hold_drop_suspects, struct core *core, struct hold *hold)
NEVER(void, view_note_mute, struct core *core, uint32_t partition, node_id id)
NEVER(void, hold_differs, struct core *core, uint64_t sync, uint64_t handle, struct slice key,
      struct slice theirs, bool theirs_settled)
NEVER(void, view_electorate, const struct core *core, uint32_t partition, unsigned request_w,
      unsigned request_r, struct electorate *ret)
NEVER(void, view_note_held, struct core *core, const struct view_held *held, size_t count,
      struct resume resume)

/* NOLINTEND(misc-unused-parameters) */

/* ---- the test ---- */

static void fail_comparisons(struct core *core)
{
    for (size_t i = 0; i < ARRAY_COUNT(comparisons); i++) {
        struct comparison over = comparisons[i];
        if (over.ends_us == 0 || over.ends_us > core->now_us)
            continue;
        comparisons[i].ends_us = 0;
        over.done(core, over.handle, over.with, TOYSTORE_TIMEOUT);
    }
}

static void all_get_their_turn(void **state)
{
    (void)state;
    static struct move move;
    static struct core core = {.id = 1, .config.storing = true, .move = &move, .now_us = 1};
    [[gnu::nonstring]] static const uint8_t cluster[CLUSTER_ID_SIZE] = "a test cluster..";
    struct layout_member members[MEMBERS] = {{0}};
    for (size_t i = 0; i < MEMBERS; i++)
        members[i] = (struct layout_member){.id = i + 1, .weight = 100};
    layout = layout_new(1, cluster, PARTITIONS, MEMBERS, 2, 2, members, MEMBERS);
    move.not_before_us = calloc(PARTITIONS, sizeof *move.not_before_us);
    move.approvals = calloc(PARTITIONS, sizeof *move.approvals);
    move_holds_init(&move);
    for (unsigned ms = 0; ms < 60000; ms += MOVE_STEP_MS) {
        core.now_us += 1000 * MOVE_STEP_MS;
        fail_comparisons(&core);
        move_hold(&core);
    }
    for (uint32_t i = 0; i < PARTITIONS; i++)
        assert_true(begun[i] > 0);
    free(move.approvals);
    move_holds_free(&move);
    layout_free(layout);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(all_get_their_turn)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
