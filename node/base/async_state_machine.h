/* State tables: the named states of an asynchronous operation, and the successors that each allows.
 *
 * A file lists its states once, each with the function that runs on entering it:
 *
 *     #define STATE(name) GET_##name
 *     #define TO(name)    (1u << GET_##name)
 *     #define GET_STATES(S) S(ASK, get_ask, TO(REPAIR) | TO(DONE)) S(REPAIR, ...) ...
 *     enum { GET_STATES(OPERATION_ENUM) };
 *
 * A new operation is in the first state without having entered it. */
#ifndef TOYSTORE_BASE_ASYNC_STATE_MACHINE_H
#define TOYSTORE_BASE_ASYNC_STATE_MACHINE_H

#include "base/base.h"

struct state_rule {
    const char *name;
    uint32_t next; /* a mask of the states that may follow */
};

/* These expand one entry of a list of states to its enum constant, its transition rule, or its
 * entry function. */
#define OPERATION_ENUM(name, enter, next)  STATE(name),
#define OPERATION_RULE(name, enter, next)  [STATE(name)] = {#name, next},
#define OPERATION_ENTER(name, enter, next) [STATE(name)] = (enter),

/* Changes `*state` to `next`, and returns the name of the previous state. Aborts if `rules` does
 * not allow the transition. */
static inline const char *state_table_move(const struct state_rule *rules, size_t count,
                                           uint8_t *state, unsigned next)
{
    const struct state_rule *previous = &rules[*state];
    assert(next < count);
    assert(previous->next & (1u << next));
    *state = (uint8_t)next;
    return previous->name;
}

/* Defines `static void TYPE_move(struct TYPE *, unsigned state)` for a struct with the member
 * `uint8_t state`. It checks the transition, calls `trace(operation, "TYPE", from, to)`, asserts
 * `invariant(operation)`, and calls the new state's function, which may free the operation. */
#define STATE_MACHINE(type, STATES, invariant, trace)                                              \
    static void type##_move(struct type *operation, unsigned state)                                \
    {                                                                                              \
        static const struct state_rule rules[] = {STATES(OPERATION_RULE)};                         \
        static void (*const enter[])(struct type *) = {STATES(OPERATION_ENTER)};                   \
        const char *from = state_table_move(rules, ARRAY_COUNT(rules), &operation->state, state);  \
        trace(operation, #type, from, rules[state].name);                                          \
        assert(invariant(operation));                                                              \
        if (enter[state])                                                                          \
            enter[state](operation);                                                               \
    }

#endif
