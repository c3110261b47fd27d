/* The rules of a quota, in random walks of a small world: files of one byte at two places, which a
 * count visits one after the other. Mounts A and B create, remove and rename them, and report now
 * and then. B may die without a report, a report may fail, and the counter may move to another
 * node.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/prng.h"
#include "rules/quota.h"

enum { FILES = 4, LIMIT = 3, STEPS = 60, WALKS = 60000 };

struct world {
    uint64_t now_us;
    uint8_t at[FILES], from[FILES]; /* places, as bits; the one that a rename leaves */
    struct quota_use use;
    unsigned visited; /* places, by the running count */
    uint8_t seen;     /* files, by that count */
    struct quota_report mounts[2];
    bool known; /* to A, with the usage `heard` */
    uint64_t heard;
    uint64_t unheard; /* removed by B since A has heard the usage */
    /* Removed by mounts that died: what the usage may still include, and since the count began. */
    uint64_t lost, lost_since;
    uint64_t racing; /* the changes that the running count may or may not see */
};

static unsigned there(const struct world *world)
{
    unsigned count = 0;
    for (int f = 0; f < FILES; f++)
        count += world->at[f] != 0;
    return count;
}

/* As in fs/core/quotas/quotas.c. */
static bool refuses(const struct world *world)
{
    uint64_t most = world->heard + world->mounts[0].added[0];
    return world->known && quota_is_full(most - min_u64(most, world->mounts[0].removed[0]), LIMIT);
}

static void tell(struct world *world, int who)
{
    struct quota_report *mount = &world->mounts[who];
    struct use_aged_request request = quota_report_encode(mount, world->now_us);
    struct quota_report report = quota_report_decode(&request, world->now_us);
    quota_add_report(&world->use, &report, world->now_us);
    *mount = (struct quota_report){0};
    if (who == 0) {
        world->known = world->use.known;
        world->heard = quota_used(&world->use, QUOTA_BYTES);
        world->unheard = world->mounts[1].removed[0] + world->lost;
    }
}

static void count_on(struct world *world)
{
    world->now_us += 1000;
    if (world->use.count == QUOTA_IDLE) {
        quota_begin(&world->use);
        world->visited = world->seen = 0;
        world->lost_since = world->racing = 0;
        for (int who = 0; who < 2; who++)
            world->racing += world->mounts[who].added[0] + world->mounts[who].removed[0] +
                             world->mounts[who].unsure[0];
        return;
    }
    for (int f = 0; f < FILES; f++)
        world->seen |= (uint8_t)((world->at[f] >> world->visited & 1) << f);
    if (++world->visited < 2)
        return;
    quota_end(&world->use, (uint64_t[QUOTA_KINDS]){(uint64_t)__builtin_popcount(world->seen), 0},
              world->now_us);
    world->lost = min_u64(world->lost, world->lost_since + world->racing);
}

static void note(struct world *world, int who, struct quota_report change)
{
    change.first_us = world->now_us;
    quota_report_merge(&world->mounts[who], &change);
    world->racing++;
}

/* The next counter has the stored bounds, and no running count. */
static void replace_counter(struct world *world)
{
    static const struct quota_bounds none[QUOTA_KINDS];
    struct quota_use old = world->use;
    if (!old.known)
        return;
    world->use = (struct quota_use){0};
    quota_adopt(&world->use, none, old.bounds, old.low_since_us);
}

static void change_file(struct world *world, struct prng *prng)
{
    int who = (int)prng_below(prng, 2), f = (int)prng_below(prng, FILES);
    if (world->from[f] != 0) { /* it leaves its old place */
        world->at[f] = (uint8_t)(3 & ~world->from[f]);
        world->from[f] = 0;
    } else if (world->at[f] == 0 && (who == 1 || !refuses(world))) {
        world->at[f] = (uint8_t)(1 << prng_below(prng, 2));
        note(world, who, (struct quota_report){.added = {1}});
    } else if (world->at[f] != 0 && prng_chance(prng, 1, 2)) {
        world->from[f] = world->at[f];
        world->at[f] = 3;
    } else if (world->at[f] != 0) {
        world->at[f] = 0;
        note(world, who, (struct quota_report){.removed = {1}});
        world->unheard += who == 1;
    }
}

static void step(struct world *world, struct prng *prng)
{
    struct quota_report *b = &world->mounts[1];
    world->now_us += 1000;
    switch (prng_below(prng, 9)) {
    case 0:
    case 1:
        count_on(world);
        break;
    case 2:
        tell(world, 0);
        break;
    case 3:
        tell(world, 1);
        break;
    case 4:
        if (!prng_chance(prng, 1, 4))
            break;
        world->lost += b->removed[0];
        world->lost_since += b->removed[0];
        *b = (struct quota_report){0};
        break;
    case 5:
        if (prng_chance(prng, 1, 2))
            break;
        replace_counter(world);
        if (prng_chance(prng, 1, 2))
            quota_report_failed(b);
        break;
    default:
        change_file(world, prng);
    }
}

/* Once all is quiet, and one count later, A is refused if the limit is reached, and only then. */
static void settles(struct world world)
{
    while (world.use.count != QUOTA_IDLE)
        count_on(&world);
    tell(&world, 0);
    tell(&world, 1);
    for (int i = 0; i < 3; i++)
        count_on(&world);
    tell(&world, 0);
    assert_int_equal(refuses(&world), there(&world) >= LIMIT);
}

static void nobody_is_refused_below_the_limit(void **state)
{
    struct prng prng;
    unsigned refused = 0;
    (void)state;
    for (uint64_t walk = 0; walk < WALKS; walk++) {
        struct world world = {.known = false};
        prng_seed(&prng, walk);
        for (int i = 0; i < STEPS; i++) {
            step(&world, &prng);
            refused += refuses(&world);
            if (refuses(&world) && there(&world) + world.unheard < LIMIT)
                fail_msg("walk %llu, step %d: refused at %u of %d", (unsigned long long)walk, i,
                         there(&world), LIMIT);
        }
        settles(world);
    }
    assert_true(refused > WALKS); /* it has been tried */
}

/* ---- single rules; times are those of the steps ---- */

static void report(struct quota_use *use, uint64_t made_us, uint64_t added, uint64_t removed)
{
    quota_add_report(
        use, &(struct quota_report){.added = {added}, .removed = {removed}, .first_us = made_us},
        made_us);
}

static struct quota_use counted(uint64_t bytes)
{
    struct quota_use use = {0};
    quota_begin(&use);
    quota_end(&use, (uint64_t[QUOTA_KINDS]){bytes}, 1);
    return use;
}

/* Whichever part of them the count has seen. */
static void writes_during_a_recount_are_not_lost(void **state)
{
    (void)state;
    for (uint64_t seen = 0; seen <= 50; seen += 10) {
        struct quota_use use = counted(100);
        quota_begin(&use);
        report(&use, 2, 30, 0);
        assert_int_equal(quota_used(&use, QUOTA_BYTES), 130);
        quota_end(&use, (uint64_t[QUOTA_KINDS]){100 + seen}, 4);
        report(&use, 3, 20, 0);
        assert_int_equal(quota_used(&use, QUOTA_BYTES), 150);
    }
}

static void a_recount_finds_what_was_not_reported(void **state)
{
    (void)state;
    for (uint64_t found = 50; found <= 150; found += 100) {
        struct quota_use use = counted(100);
        quota_begin(&use);
        quota_end(&use, (uint64_t[QUOTA_KINDS]){found}, 2);
        assert_int_equal(quota_used(&use, QUOTA_BYTES), found);
    }
}

static void later_writes_count_after_a_tree_of_unknown_size_has_left(void **state)
{
    struct quota_use use = counted(100);
    (void)state;
    quota_begin(&use);
    quota_add_report(&use, &(struct quota_report){.tree_left = true}, 2);
    report(&use, 3, 7, 0);
    quota_end(&use, (uint64_t[QUOTA_KINDS]){107}, 4); /* it may have seen the tree */
    assert_true(use.known);
    assert_int_equal(quota_used(&use, QUOTA_BYTES), 7);
    quota_begin(&use);
    quota_end(&use, (uint64_t[QUOTA_KINDS]){27}, 5);
    assert_int_equal(quota_used(&use, QUOTA_BYTES), 27);
}

static void what_is_left_out_brings_the_next_count_nearer(void **state)
{
    struct quota_use use = counted(10);
    (void)state;
    report(&use, 0, 5, 0);
    quota_add_report(&use, &(struct quota_report){.unsure = {4}}, 2);
    assert_int_equal(quota_used(&use, QUOTA_BYTES), 10);
    assert_int_equal(quota_used_at_most(&use, QUOTA_BYTES), 19);
}

static void two_counters_keep_the_removals_of_both(void **state)
{
    const struct quota_use stored = counted(100);
    struct quota_use one = stored, other = stored;
    (void)state;
    report(&one, 2, 0, 10);
    report(&other, 2, 0, 20);
    quota_adopt(&one, stored.bounds, other.bounds, 1);
    assert_int_equal(quota_used(&one, QUOTA_BYTES), 70);
}

static void the_last_hundredth_is_for_doubles(void **state)
{
    (void)state;
    assert_false(quota_is_full(UINT64_MAX, 0));
    assert_false(quota_is_full(1009, 1000));
    assert_true(quota_is_full(1010, 1000));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nobody_is_refused_below_the_limit),
        cmocka_unit_test(writes_during_a_recount_are_not_lost),
        cmocka_unit_test(a_recount_finds_what_was_not_reported),
        cmocka_unit_test(later_writes_count_after_a_tree_of_unknown_size_has_left),
        cmocka_unit_test(two_counters_keep_the_removals_of_both),
        cmocka_unit_test(what_is_left_out_brings_the_next_count_nearer),
        cmocka_unit_test(the_last_hundredth_is_for_doubles),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
