/* stalled_rebalance: describes work that has made no progress for a minute: which node lacks what,
 * and which of the possible causes the reports show. */
#include "verdict/verdict_priv.h"

#include <stdio.h>

/* Returns the name of a node of a live layout that has not answered, or NULL. */
static const char *find_silent_node(const struct judgement *judgement)
{
    FOR_ITEMS (member, judgement->members)
        if (member->is_placed && member->status == NULL)
            return member->name;
    return judgement->verdict->down[0] != '\0' ? judgement->verdict->down : NULL;
}

bool stall_describe(const struct judgement *judgement, char ret[STALL_TEXT_SIZE])
{
    char subject[NAMES_SIZE] = "the work has made no progress";
    if (routine_stuck_s(judgement) == 0)
        return false;
    const struct judged_member *receiver = routine_stuck_receiver(judgement);
    const struct warning_info *obstacle = work_obstacle(judgement);
    const char *silent = find_silent_node(judgement);
    if (receiver != NULL)
        snprintf(subject, sizeof subject, "%s has received no %s", quote_name(receiver->name),
                 node_partitions_awaited(receiver->status) != 0 ? "records" : "chunks");
    if (obstacle != NULL)
        snprintf(ret, STALL_TEXT_SIZE, "%s for over a minute, and %s", subject, obstacle->text);
    else if (silent != NULL)
        snprintf(ret, STALL_TEXT_SIZE, "%s for over a minute, and %s does not answer", subject,
                 quote_name(silent));
    else
        snprintf(ret, STALL_TEXT_SIZE,
                 "%s for over a minute, although all nodes answer and no disk is full or failing",
                 subject);
    return true;
}
