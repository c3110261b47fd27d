/* suggested_fix_safety_checks: checks the remedy that one member suggests against the reports of
 * all members. That member does not know whether a node which it cannot reach answers others, or
 * whether the cluster still needs a node. This also covers the remedies of older releases. */
#include "verdict/verdict_priv.h"

#include <stdio.h>

enum { COMMAND_SIZE = 100 };

bool any_member_reports(const struct judgement *judgement, const char *what)
{
    FOR_ITEMS (member, judgement->members)
        if (status_trouble(member->status, what) != NULL)
            return true;
    return false;
}

bool histories_differ(const struct judgement *judgement)
{
    return any_member_reports(judgement, "abandoned_history") ||
           any_member_reports(judgement, "history_unconfirmed");
}

static bool is_another_node_down(const struct judgement *judgement,
                                 const struct judged_member *node)
{
    FOR_ITEMS (member, judgement->members)
        if (member != node && member->is_placed && member->status == NULL)
            return true;
    return false;
}

const char *advise_on_unread_record(const struct judgement *judgement)
{
    return is_another_node_down(judgement, NULL)
               ? "start the nodes that are down, and try again"
               : "try again; all storage nodes run, so the cause is unknown, and their logs may "
                 "show it";
}

/* ---- nodes that have left the ring ---- */

static bool is_about_broken_store(const char *what)
{
    return strcmp(what, "disk_failing") == 0 || strcmp(what, "disk_unmeasured") == 0 ||
           strcmp(what, "store_damaged") == 0;
}

static bool is_about_space(const char *what)
{
    return strcmp(what, "witness_full") == 0 || strcmp(what, "disk_full") == 0 ||
           strcmp(what, "disk_nearly_full") == 0 || strcmp(what, "disk_filling") == 0;
}

static bool has_trouble(const struct judged_member *member, bool (*is_meant)(const char *what))
{
    if (member->status == NULL)
        return false;
    FOR_ITEMS (trouble, member->status->troubles)
        if (field_is(trouble->member, member->id) && is_meant(trouble->what))
            return true;
    return false;
}

/* Returns true if the node reports an outdated layout, as when it cannot store the newest. */
static bool lacks_layout(const struct judgement *judgement, const struct judged_member *member)
{
    return member->status != NULL && member->status->layout < judgement->layout->layout;
}

static bool is_emptied(const struct judged_member *member)
{
    return member_has_place(member, "left") || member_has_place(member, "removed");
}

static bool has_left_ring(const struct judgement *judgement, const struct judged_member *member)
{
    return member->is_storing && !member->is_placed &&
           (is_emptied(member) || member_has_place(member, "leaving") ||
            (member_has_place(member, "in") && lacks_layout(judgement, member)));
}

bool member_is_stranded(const struct judgement *judgement, const struct judged_member *member)
{
    return has_left_ring(judgement, member) && !is_emptied(member) &&
           (has_trouble(member, is_about_broken_store) ||
            (has_trouble(member, is_about_space) && lacks_layout(judgement, member)));
}

static bool is_emptied_with_bad_disk(const struct judgement *judgement,
                                     const struct judged_member *member)
{
    return has_left_ring(judgement, member) && is_emptied(member) &&
           (has_trouble(member, is_about_broken_store) || has_trouble(member, is_about_space));
}

bool trouble_is_superseded(const struct judgement *judgement, const struct judged_member *subject,
                           const char *what)
{
    if (subject == NULL)
        return false;
    if (strcmp(what, "member_outside") == 0)
        return is_emptied_with_bad_disk(judgement, subject);
    if (strcmp(what, "member_waited_for") == 0)
        return subject->status != NULL;
    return has_left_ring(judgement, subject) &&
           (is_about_broken_store(what) || is_about_space(what));
}

static bool ring_has_all_data(const struct judgement *judgement)
{
    FOR_ANSWERED (member, judgement)
        if (member->is_placed && (member->status->partitions_unheld != 0 ||
                                  field_or(member->status->storage.chunks_missing, 0) >
                                      field_or(member->status->storage.chunks_lost, 0)))
            return false;
    return !is_another_node_down(judgement, NULL) && ring_roles_of(judgement).data > 0;
}

void judge_former_nodes(struct judgement *judgement)
{
    FOR_ITEMS (member, judgement->members) {
        bool is_stranded = member_is_stranded(judgement, member);
        struct warning_line line;
        if (!is_stranded && !is_emptied_with_bad_disk(judgement, member))
            continue;
        warning_line_format(&line, "%s (%s) has left the ring%s" REMEDY "%s",
                            quote_name(member->name), member->entry->host,
                            is_stranded ? ", but its disk is full or failing, so it cannot confirm "
                                          "that it has handed everything over"
                                        : " and stores nothing, and its disk is full or failing",
                            !is_stranded || ring_has_all_data(judgement)
                                ? "stop that node"
                                : "keep it running until all other nodes run and have caught up");
        member->is_marked = true;
        warning_add_reported(judgement, "member_outside",
                             is_stranded ? WARNING_PLAIN : WARNING_ADVISORY, &line);
    }
}

/* ---- remedies that would do harm ---- */

static const char *advise_instead_of_force(const struct judgement *judgement, const char *remedy)
{
    FOR_ITEMS (member, judgement->members) {
        char command[COMMAND_SIZE];
        snprintf(command, sizeof command, " remove %s --force", member->id);
        if (strstr(remedy, command) == NULL)
            continue;
        if (member->status != NULL)
            return "that node runs, so " NETWORK_ADVICE;
        if (member_refuses(judgement, member))
            return "that node runs, but refuses the other members, so resolve that warning";
        if (histories_differ(judgement))
            return HISTORY_ADVICE;
    }
    return NULL;
}

/* A repair needs every storage node and its disks, and frees no chunks during a rebalance. Copies
 * that a replacement has yet to fetch need no repair. */
static bool repair_would_fail(const struct judgement *judgement)
{
    FOR_ITEMS (member, judgement->members)
        if (has_trouble(member, is_about_broken_store) ||
            (member->status == NULL ? member->is_storing && member->is_up
                                    : member->status->partitions_unheld != 0 ||
                                          verdict_node_fetches_chunks(member->status)))
            return true;
    return is_another_node_down(judgement, NULL) || routine_has_planned_work(judgement);
}

void remedy_make_safe(const struct judgement *judgement, const struct judged_member *subject,
                      const char *what, struct warning_line *line)
{
    const struct warning_line reported = *line;
    const char *advice = advise_instead_of_force(judgement, warning_line_remedy(&reported));
    bool stops_node = strcmp(what, "store_damaged") == 0 ||
                      (strcmp(what, "disk_unmeasured") == 0 &&
                       strstr(warning_line_remedy(&reported), "stop the node") != NULL);
    if (stops_node && subject != NULL && subject->is_placed &&
        is_another_node_down(judgement, subject))
        advice = "keep this node running for the quorum, and first start or replace the nodes that "
                 "are down";
    if (strcmp(what, "witness_full") == 0 && is_another_node_down(judgement, subject))
        advice = "enlarge its disk, or free other space on it. While another node is down, a "
                 "change of members needs this witness";
    if ((strcmp(what, "check_findings") == 0 || strcmp(what, "space_leaked") == 0) &&
        strstr(warning_line_remedy(&reported), "toystore repair") != NULL &&
        repair_would_fail(judgement))
        advice = "once all nodes run, have working disks and have caught up, run toystore repair";
    if (advice != NULL)
        warning_line_format(line, "%.*s" REMEDY "%s", (int)reported.problem_size, reported.text,
                            advice);
}
