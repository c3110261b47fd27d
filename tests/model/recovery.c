/* An explicit-state model of recovery after lost state (protocol/recovery.md#ways-to-recover),
 * explored exhaustively. It has one key on three replicas, and takes its decisions from
 * rules/partition_recovery_sources.c.
 *
 * Two puts, of which either may be durable, run Paxos rounds whose accepts arrive at any time.
 * Replicas lose power, or are set back to their first state and learn of that. Any replica may be
 * unreachable in any step. The model checks:
 *
 * - Safety: a majority of sound replicas has every acknowledged put. Only a joint recovery may lose
 *   an ordinary put, and only a forked one, which reports a loss, a durable put.
 * - Progress: from every state, two replicas that lose power together serve again without the
 *   third, in whichever order they recover.
 *
 * The argument is the number of faults in one history. Layout changes, forks, snapshots and chunks
 * are left to the simulator. */
#include "base/map.h"
#include "rules/partition_recovery_sources.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { REPLICAS = 3, PUTS = 2, ALL = (1 << REPLICAS) - 1, EPOCH_MAX = 3 };
enum { BALLOTS_PER_EPOCH = 8 };
enum condition { SOUND, CRASHED, SET_BACK };
enum omission { OMIT_NOTHING, OMIT_FROM_ONE, OMIT_AHEAD, OMIT_SET_BACK };

/* The value is the set of puts that were applied. A ballot has its epoch as the high part. */
struct accepted {
    uint8_t ballot, value;
};

struct replica {
    uint8_t condition, epoch, caught_up, voted, promised;
    struct accepted now, synced;
};

struct put {
    struct accepted proposal; /* ballot 0: not begun */
    uint8_t durable, acknowledgements;
};

struct state {
    struct replica replicas[REPLICAS];
    struct put puts[PUTS];
    uint8_t promised_puts; /* acknowledged, and required to survive */
    uint8_t faults;
};

struct search {
    enum omission omission;
    struct map seen;
    struct state *queue;
    size_t count, capacity;
    unsigned plans_used; /* bits of enum recovery_kind */
    const char *violation;
};

static unsigned faults_max = 2; /* power cuts and rollbacks in one history */

static unsigned count_of(unsigned mask)
{
    return (unsigned)__builtin_popcount(mask);
}

static bool has(unsigned mask, unsigned index)
{
    return (mask >> index & 1) != 0;
}

static void add(struct search *search, const struct state *state)
{
    struct slice key = slice_of(state, sizeof *state);
    if (map_get(&search->seen, key) != NULL)
        return;
    map_put(&search->seen, key, search);
    if (search->count == search->capacity) {
        search->capacity = 2 * search->capacity + 1024;
        search->queue = base_realloc(search->queue, search->capacity * sizeof *state);
    }
    search->queue[search->count++] = *state;
}

/* ---- Paxos ---- */

static unsigned sound_of(const struct state *state)
{
    unsigned mask = 0;
    for (unsigned i = 0; i < REPLICAS; i++)
        mask |= (unsigned)(state->replicas[i].condition == SOUND) << i;
    return mask;
}

static struct accepted highest_of(const struct state *state, unsigned mask)
{
    struct accepted highest = {0};
    for (unsigned i = 0; i < REPLICAS; i++)
        if (has(mask, i) && state->replicas[i].now.ballot > highest.ballot)
            highest = state->replicas[i].now;
    return highest;
}

/* Makes the replicas record the highest epoch that one of them has, plus `raise`. */
static uint8_t share_epoch(struct state *state, unsigned mask, unsigned raise)
{
    uint8_t epoch = 0;
    for (unsigned i = 0; i < REPLICAS; i++)
        if (has(mask, i) && state->replicas[i].epoch + raise > epoch)
            epoch = (uint8_t)(state->replicas[i].epoch + raise);
    for (unsigned i = 0; i < REPLICAS; i++)
        if (has(mask, i))
            state->replicas[i].epoch = epoch;
    return epoch;
}

static void prepare(struct search *search, struct state state, unsigned index, unsigned quorum,
                    bool durable)
{
    uint8_t ballot = (uint8_t)(share_epoch(&state, quorum, 0) * BALLOTS_PER_EPOCH + index + 1);
    for (unsigned i = 0; i < REPLICAS; i++)
        if (has(quorum, i))
            state.replicas[i].promised = ballot;
    uint8_t value = (uint8_t)(highest_of(&state, quorum).value | 1U << index);
    state.puts[index] = (struct put){.proposal = {ballot, value}, .durable = durable};
    add(search, &state);
}

static void accept_put(struct search *search, struct state state, unsigned index, unsigned at)
{
    struct put *put = &state.puts[index];
    struct replica *replica = &state.replicas[at];
    uint8_t epoch = put->proposal.ballot / BALLOTS_PER_EPOCH;
    if (replica->condition != SOUND || replica->epoch > epoch ||
        replica->promised > put->proposal.ballot)
        return;
    replica->epoch = epoch;
    replica->promised = put->proposal.ballot;
    replica->now = put->proposal;
    if (put->durable)
        replica->synced = replica->now;
    put->acknowledgements |= (uint8_t)(1U << at);
    if (count_of(put->acknowledgements) == 2) {
        state.promised_puts |= (uint8_t)(1U << index);
        put->acknowledgements = ALL; /* the third accept may still arrive */
    }
    add(search, &state);
}

/* A sound replica reads itself and one other, after the epoch was raised for any reason. */
static void catch_up(struct search *search, struct state state, unsigned at, unsigned other)
{
    unsigned pair = 1U << at | 1U << other;
    uint8_t epoch = share_epoch(&state, pair, 0);
    struct replica *replica = &state.replicas[at];
    struct accepted highest = highest_of(&state, pair);
    if (replica->caught_up == epoch)
        return;
    if (replica->now.ballot != state.replicas[other].now.ballot &&
        highest.ballot / BALLOTS_PER_EPOCH < epoch) { /* a round decides */
        highest.ballot = (uint8_t)(epoch * BALLOTS_PER_EPOCH);
        if (state.replicas[other].promised > highest.ballot)
            return;
        state.replicas[other].now = highest;
    }
    if (replica->promised > highest.ballot && replica->now.ballot != highest.ballot)
        return;
    replica->now = replica->synced = highest;
    replica->caught_up = epoch;
    add(search, &state);
}

/* ---- faults and recovery ---- */

static void lose_power(struct replica *replica)
{
    replica->now = replica->synced;
    replica->promised = 0;
    if (replica->condition == SOUND) {
        replica->condition = CRASHED;
        replica->voted = replica->epoch;
    }
}

static struct recovery_plan plan_of(const struct search *search, const struct state *state,
                                    unsigned at, unsigned reachable)
{
    static const struct electorate electorate = {.layout_count = 1,
                                                 .layouts = {{.mask = ALL, .n = REPLICAS, .f = 2}}};
    const struct replica *self = &state->replicas[at];
    struct era voted = self->condition == SET_BACK ? ERA_UNKNOWN : (struct era){1, self->voted};
    struct recovery_answers answers = {.self = 1U << at,
                                       .sound = sound_of(state) & reachable,
                                       .recovering = ~sound_of(state) & reachable};
    for (unsigned i = 0; i < REPLICAS; i++) {
        const struct replica *replica = &state->replicas[i];
        if (has(reachable, i) && replica->condition == SET_BACK &&
            search->omission != OMIT_SET_BACK)
            answers.set_back |= 1U << i;
        if (has(answers.sound, i) && search->omission != OMIT_FROM_ONE &&
            (recovery_is_ahead((struct era){1, replica->caught_up}, voted, 1) ||
             search->omission == OMIT_AHEAD))
            answers.ahead |= 1U << i;
    }
    return recovery_plan(&electorate, &answers);
}

/* Returns the kind of recovery that replica `at` has completed, or RECOVERY_WAITS. */
static enum recovery_kind recover(const struct search *search, struct state *state, unsigned at,
                                  unsigned reachable)
{
    struct recovery_plan plan = plan_of(search, state, at, reachable);
    struct replica *self = &state->replicas[at];
    if (plan.kind == RECOVERY_WAITS)
        return plan.kind;
    bool from_one = plan.kind == RECOVERY_FROM_ONE;
    uint8_t epoch = share_epoch(state, plan.sources | 1U << at, !from_one);
    self->now =
        highest_of(state, plan.sources | (plan.kind == RECOVERY_FROM_QUORUM ? 0 : 1U << at));
    self->synced = self->now;
    self->promised = self->now.ballot;
    self->caught_up = from_one ? state->replicas[__builtin_ctz(plan.sources)].caught_up : epoch;
    self->condition = SOUND;
    self->voted = 0;
    for (unsigned i = 0; i < PUTS; i++) {
        struct put *put = &state->puts[i];
        if (put->proposal.ballot == 0 || plan.kind < RECOVERY_JOINT ||
            (plan.kind == RECOVERY_JOINT && put->durable))
            continue;
        state->promised_puts &= (uint8_t)~(1U << i);
        put->acknowledgements = ALL;
    }
    return plan.kind;
}

/* ---- the search ---- */

static void check_safety(struct search *search, const struct state *state)
{
    for (unsigned quorum = 0; quorum <= ALL; quorum++)
        if (count_of(quorum) == 2 && (quorum & ~sound_of(state)) == 0 &&
            (state->promised_puts & ~highest_of(state, quorum).value) != 0)
            search->violation = "an acknowledged put is lost";
}

static void check_progress(struct search *search, const struct state *from)
{
    for (unsigned first = 0; first < REPLICAS; first++)
        for (unsigned second = 0; second < REPLICAS; second++) {
            struct state state = *from;
            unsigned pair = 1U << first | 1U << second;
            if (first == second || state.replicas[first].condition == SET_BACK ||
                state.replicas[second].condition == SET_BACK)
                continue;
            lose_power(&state.replicas[first]);
            lose_power(&state.replicas[second]);
            if (recover(search, &state, first, pair) == RECOVERY_WAITS ||
                recover(search, &state, second, pair) == RECOVERY_WAITS)
                search->violation = "a majority that has lost power together does not recover";
        }
}

static void add_steps_of_replica(struct search *search, const struct state *from, unsigned at)
{
    struct state state = *from;
    if (from->faults < faults_max) {
        state.faults++;
        lose_power(&state.replicas[at]);
        add(search, &state);
        state.replicas[at] = (struct replica){.condition = SET_BACK};
        add(search, &state);
    }
    for (unsigned other = 0; other < REPLICAS; other++)
        if (other != at && has(sound_of(from), at) && has(sound_of(from), other))
            catch_up(search, *from, at, other);
    for (unsigned reachable = 0; reachable <= ALL; reachable++) {
        if (!has(reachable & ~sound_of(from), at))
            continue;
        state = *from;
        enum recovery_kind kind = recover(search, &state, at, reachable);
        search->plans_used |= 1U << kind;
        if (state.replicas[at].epoch <= EPOCH_MAX)
            add(search, &state);
    }
}

static void add_steps_of_put(struct search *search, const struct state *from, unsigned index)
{
    bool is_begun = from->puts[index].proposal.ballot != 0;
    for (unsigned at = 0; at < REPLICAS; at++) {
        unsigned quorum = ALL & ~(1U << at);
        if (is_begun) {
            accept_put(search, *from, index, at);
        } else if ((quorum & ~sound_of(from)) == 0 &&
                   (index == 0 || from->puts[index - 1].proposal.ballot != 0)) {
            prepare(search, *from, index, quorum, false);
            prepare(search, *from, index, quorum, true);
        }
    }
}

static struct search explore(enum omission omission)
{
    struct search search = {.omission = omission};
    add(&search, &(struct state){0});
    for (size_t next = 0; next < search.count && search.violation == NULL; next++) {
        struct state state = search.queue[next];
        check_safety(&search, &state);
        check_progress(&search, &state);
        for (unsigned at = 0; at < REPLICAS; at++)
            add_steps_of_replica(&search, &state, at);
        for (unsigned index = 0; index < PUTS; index++)
            add_steps_of_put(&search, &state, index);
    }
    print_message("%zu states: %s\n", search.count,
                  search.violation != NULL ? search.violation : "no violation");
    map_free(&search.seen);
    free(search.queue);
    return search;
}

static void test_the_rules_are_safe_and_make_progress(void **unused)
{
    (void)unused;
    struct search search = explore(OMIT_NOTHING);
    assert_null(search.violation);
    assert_int_equal(search.plans_used, ((2U << RECOVERY_WAITS) - 1) & ~(1U << RECOVERY_MERGE));
}

static void test_each_omission_has_a_counterexample(void **unused)
{
    (void)unused;
    assert_string_equal(explore(OMIT_FROM_ONE).violation,
                        "a majority that has lost power together does not recover");
    assert_string_equal(explore(OMIT_AHEAD).violation, "an acknowledged put is lost");
    assert_string_equal(explore(OMIT_SET_BACK).violation, "an acknowledged put is lost");
}

int main(int argc, char **argv)
{
    if (argc > 1)
        faults_max = (unsigned)strtoul(argv[1], NULL, 10);
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_omission_has_a_counterexample),
                                       cmocka_unit_test(test_the_rules_are_safe_and_make_progress)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
