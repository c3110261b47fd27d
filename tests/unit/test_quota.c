/* The rules of a quota, in random walks of a small world: files of one byte at two places that a
 * count visits one after the other; mounts A and B make, remove and rename them, and tell the
 * counter now and then. B may die without having told. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/prng.h"
#include "rules/quota.h"

enum { FILES = 4, LIMIT = 3, STEPS = 60, WALKS = 60000 };

struct mount {
    uint64_t added, removed; /* since it told */
};

struct world {
    uint8_t at[FILES], from[FILES]; /* places, as bits; the one that a rename leaves */
    struct quota_use use;
    unsigned visited; /* places, by the count under way */
    uint8_t seen;     /* files, by it */
    struct mount mounts[2];
    bool known; /* to A, with */
    uint64_t heard;
    uint8_t deaths;            /* of B, which has another session then */
    uint64_t unheard;          /* removed by B since A has heard, */
    uint64_t lost, lost_since; /* by mounts that died, since the last count began, and this one */
};

static unsigned there(const struct world *world)
{
    unsigned count = 0;
    for (int f = 0; f < FILES; f++)
        count += world->at[f] != 0;
    return count;
}

/* As fs/core/quotas/quotas.c has it. */
static bool refuses(const struct world *world)
{
    uint64_t most = world->heard + world->mounts[0].added;
    return world->known && quota_is_full(most - min_u64(most, world->mounts[0].removed), LIMIT);
}

static void tell(struct world *world, int who)
{
    const struct session teller = {{(uint8_t)who, world->deaths}};
    struct mount *mount = &world->mounts[who];
    quota_add_report(&world->use, &teller,
                     &(struct quota_change){.added = {mount->added}, .removed = {mount->removed}});
    *mount = (struct mount){0, 0};
    if (who == 0) {
        world->known = world->use.known;
        world->heard = quota_used(&world->use, QUOTA_BYTES);
        world->unheard = world->mounts[1].removed + world->lost;
    }
}

static void count_on(struct world *world)
{
    if (!world->use.counting) {
        quota_begin(&world->use);
        world->visited = world->seen = 0;
        world->lost_since = 0;
        return;
    }
    for (int f = 0; f < FILES; f++)
        world->seen |= (uint8_t)((world->at[f] >> world->visited & 1) << f);
    if (++world->visited < 2)
        return;
    quota_end(&world->use, (uint64_t[QUOTA_KINDS]){(uint64_t)__builtin_popcount(world->seen), 0});
    world->lost = world->lost_since;
}

static void change_file(struct world *world, struct prng *prng)
{
    int who = (int)prng_below(prng, 2), f = (int)prng_below(prng, FILES);
    if (world->from[f] != 0) { /* it leaves its old place */
        world->at[f] = (uint8_t)(3 & ~world->from[f]);
        world->from[f] = 0;
    } else if (world->at[f] == 0 && (who == 1 || !refuses(world))) {
        world->at[f] = (uint8_t)(1 << prng_below(prng, 2));
        world->mounts[who].added++;
    } else if (world->at[f] != 0 && prng_chance(prng, 1, 2)) {
        world->from[f] = world->at[f];
        world->at[f] = 3;
    } else if (world->at[f] != 0) {
        world->at[f] = 0;
        world->mounts[who].removed++;
        world->unheard += who == 1;
    }
}

static void step(struct world *world, struct prng *prng)
{
    struct mount *b = &world->mounts[1];
    switch (prng_below(prng, 8)) {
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
        world->lost += b->removed;
        world->lost_since += b->removed;
        *b = (struct mount){0, 0};
        world->deaths++;
        break;
    default:
        change_file(world, prng);
    }
}

/* Once all is quiet, and one count later, A is refused if the limit is reached, and only then. */
static void settles(struct world world)
{
    while (world.use.counting)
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

/* Of a tree that has moved in or out nobody knows the size before it was counted from beginning to
 * end. */
static void a_moved_tree_is_counted_first(void **state)
{
    struct quota_use use = {.known = false};
    (void)state;
    quota_begin(&use);
    quota_moved(&use);
    quota_end(&use, (uint64_t[QUOTA_KINDS]){5, 1});
    assert_false(use.known);
    quota_begin(&use);
    quota_end(&use, (uint64_t[QUOTA_KINDS]){7, 1});
    assert_true(use.known);
    assert_int_equal(quota_used(&use, QUOTA_BYTES), 7);
}

static void what_is_left_out_brings_the_next_count_nearer(void **state)
{
    struct quota_use use = {.known = false};
    const struct session teller = {{1}};
    (void)state;
    quota_begin(&use);
    quota_end(&use, (uint64_t[QUOTA_KINDS]){1, 1});
    quota_add_report(&use, &teller, &(struct quota_change){.added = {9}});
    assert_int_equal(quota_used(&use, QUOTA_BYTES), 1);
    assert_int_equal(quota_used_at_most(&use, QUOTA_BYTES), 10);
    quota_begin(&use);
    quota_end(&use, (uint64_t[QUOTA_KINDS]){10, 2});
    assert_int_equal(quota_used_at_most(&use, QUOTA_BYTES), 10);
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
        cmocka_unit_test(a_moved_tree_is_counted_first),
        cmocka_unit_test(what_is_left_out_brings_the_next_count_nearer),
        cmocka_unit_test(the_last_hundredth_is_for_doubles),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
