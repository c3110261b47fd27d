/* operation: what every asynchronous operation of this room shares: named states with allowed
 * successors, one short function per state, exactly one answer.
 *
 * A file lists its states as base/async_state_machine.h describes, and passes them to
 * OPERATION_TABLE. */
#ifndef TOYSTORE_CORE_OPERATION_H
#define TOYSTORE_CORE_OPERATION_H

#include "base/pool.h"
#include "base/async_state_machine.h"
#include "core/state/event.h"

struct operation;

typedef void operation_enter_fn(struct core *core, struct operation *operation);

struct operation_table {
    const char *name;
    const struct state_rule *states;
    operation_enter_fn *const *enter; /* for each state; NULL: nothing runs */
    size_t count;
    bool (*holds)(struct operation *operation); /* after every move; NULL: nothing is said */
};

/* First in every operation's struct. A new one is in state 0 without having entered it. */
struct operation {
    const struct operation_table *table;
    pool_handle handle; /* its own: slot and generation, so that late answers do not find it */
    uint8_t state;
    bool answered;
};

/* Checks that the move is allowed, and the invariant, traces it, enters. The operation may be gone
 * afterwards. */
void operation_move(struct core *core, struct operation *operation, unsigned state);
/* To be called where the one answer is given. */
void operation_answer(struct core *core, struct operation *operation, const char *answer);

#define OPERATION_TABLE(table, title, STATES) OPERATION_TABLE_THAT(table, title, STATES, NULL)
/* With an invariant: one sentence that is true whenever the operation enters a state. */
#define OPERATION_TABLE_THAT(table, title, STATES, holds)                                          \
    static const struct state_rule table##_states[] = {STATES(OPERATION_RULE)};                    \
    static operation_enter_fn *const table##_enter[] = {STATES(OPERATION_ENTER)};                  \
    static const struct operation_table table = {title, table##_states, table##_enter,             \
                                                 ARRAY_COUNT(table##_states), holds};

#endif
