/* record_compare_and_swap: see record_compare_and_swap.h. */
#include "fs/core/store/record_compare_and_swap.h"

#include "rules/directory_delegation.h"

static void update_on_put(void *arg, const struct toystore_result *result)
{
    struct record_update *update = arg;
    unsigned pause_ms = update->conflicts * update->pause_step_ms;
    if (result->status == TOYSTORE_CONFLICT && ++update->conflicts < update->tries_max)
        update->timer =
            update->face.after(update->face.arg, pause_ms, update->attempt, update->arg);
    else
        update->done(update->arg, result);
}

int record_update_put(struct record_update *update, const struct toystore_op *version,
                      const struct slice *value)
{
    struct toystore_version next = {.kind = value ? TOYSTORE_INTERNAL : TOYSTORE_TOMBSTONE,
                                    .value = slice_to_public(value ? *value : slice_of(NULL, 0))};
    struct toystore_request put = put_of_version(slice_str(update->key), &next, version);
    put.strict = 1;
    put.durable = update->is_durable;
    put.deadline_ms = update->deadline_ms;
    return update->face.submit(update->face.arg, &put, update_on_put, update);
}
