/* operation: the one place through which every operation moves. */
#include "core/state/operation.h"

#include "core/state/state.h"

void operation_move(struct core *core, struct operation *operation, unsigned state)
{
    const struct operation_table *table = operation->table;
    const char *from = state_table_move(table->states, table->count, &operation->state, state);
    if (core->config.log_level >= LOG_DEBUG)
        core_log(core, LOG_DEBUG, "%s %llx: %s -> %s", table->name,
                 (unsigned long long)operation->handle, from, table->states[state].name);
    assert(table->holds == NULL || table->holds(operation));
    if (table->enter[state])
        table->enter[state](core, operation);
}

void operation_answer(struct core *core, struct operation *operation, const char *answer)
{
    assert(!operation->answered);
    operation->answered = true;
    if (core->config.log_level >= LOG_DEBUG)
        core_log(core, LOG_DEBUG, "%s %llx: answers %s", operation->table->name,
                 (unsigned long long)operation->handle, answer);
}
