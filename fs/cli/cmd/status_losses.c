/* status_losses: the record of losses in `toystore status`. A node reports the record as it has
 * last read it, which may be before a loss or an acknowledgement, and a node of an earlier release
 * does not report it at all. So the command reads the record itself. */
#include "cli/client/loss_record.h"
#include "cli/watch.h"

#include <stdio.h>
#include <stdlib.h>

enum { DEADLINE_MS = 5000 };

/* The keys in health.troubles, which has one line for each kind of warning and member. */
#define RECORDED_KEY    "data_lost 0000000000000000"
#define UNDELIVERED_KEY "data_lost here"

/* Leaves the rest of a limited wait to the reports. */
static unsigned deadline_ms(void)
{
    unsigned left_ms = remote_left_ms();
    return left_ms == 0 ? DEADLINE_MS : (unsigned)min_u64(left_ms / 3 + 1, DEADLINE_MS);
}

static void set_warning(struct health *health, const char *key, const struct loss_list *list,
                        const char *holder)
{
    char text[LOSS_TEXT_SIZE];
    json_object_del(health->troubles, key);
    if (list->count == 0)
        return;
    loss_list_describe(list, holder, text);
    json_object_set_new(health->troubles, key, json_string_nocheck(text)); /* paths are any bytes */
}

bool status_losses_refresh(struct remote *remote)
{
    struct loss_list *list = base_alloc(sizeof *list);
    enum toystore_status status = loss_record_read(remote, deadline_ms(), list);
    loss_list_clear(list);
    free(list);
    return status == TOYSTORE_OK;
}

void status_losses_judge(struct remote *remote, struct health *health, const json_t *own,
                         bool was_readable)
{
    const char *cluster = json_string_value(json_object_get(own, "cluster"));
    struct loss_list *list = base_alloc(sizeof *list);
    if (cluster != NULL)
        loss_record_deliver(remote, deadline_ms(), cluster, list);
    set_warning(health, UNDELIVERED_KEY, list, "this machine");
    bool tries = was_readable || health->why[0] == 0;
    if (tries && loss_record_read(remote, deadline_ms(), list) == TOYSTORE_OK)
        set_warning(health, RECORDED_KEY, list, NULL);
    else if (health->why[0] == 0)
        snprintf(health->why, sizeof health->why,
                 "cannot read the record of losses: too few of its replicas answered in time");
    loss_list_clear(list);
    free(list);
}
