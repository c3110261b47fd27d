/* absent: the warnings about storage nodes that do not answer, and the commands that replace them.
 *
 * Reports list such nodes by name, but names and addresses are reused. Each name is therefore
 * resolved to the members of the live layouts first. A command is suggested only for a single such
 * member, and only if nothing shows that it still runs. */
#include "verdict/verdict_priv.h"

#include <stdio.h>

enum { COMMAND_SIZE = WARNING_LINE_SIZE };

/* Returns true if a storage node, or the collector, cannot reach a node with this name. */
static bool reports_absent(const struct judgement *judgement, const struct judged_member *reporter,
                           const char *name)
{
    return (reporter->is_storing || reporter->status == judgement->own) &&
           list_has_text(json_object_get(reporter->status, "absent"), name);
}

/* A member that was removed for good stays absent until the rebalance has replaced its copies.
 * Reports list it by its id. */
static bool is_removed(const struct judgement *judgement, const char *name)
{
    for (size_t i = 0; i < judgement->member_count; i++) {
        const json_t *leaving = json_object_get(judgement->members[i].status, "leaving");
        for (size_t at = 0; at < json_array_size(leaving); at++)
            if (field_is(json_array_get(leaving, at), "id", name) &&
                field_is_true(json_array_get(leaving, at), "removed"))
                return true;
    }
    return false;
}

/* Returns the absent members that were removed for good, or the others. */
static json_t *list_absent_names(const struct judgement *judgement, bool are_removed)
{
    json_t *names = json_array();
    for (size_t i = 0; i < judgement->member_count; i++) {
        const struct judged_member *reporter = &judgement->members[i];
        const json_t *absent = json_object_get(reporter->status, "absent");
        for (size_t at = 0; at < json_array_size(absent); at++) {
            const char *name = text_of(json_array_get(absent, at));
            if (reports_absent(judgement, reporter, name) &&
                is_removed(judgement, name) == are_removed)
                names_insert(names, json_array_get(absent, at));
        }
    }
    return names;
}

/* Returns true if data may be only on absent nodes, so that a forced removal would be refused. The
 * survey counts replicas. A node that cannot fetch a chunk, or cannot recover, knows more. */
static bool needs_absent_nodes(const struct judgement *judgement)
{
    return any_member_reports(judgement, "chunks_missing") ||
           any_member_reports(judgement, "recovery_waits") ||
           field_is_true(judgement_survey(judgement), "needs_absent_nodes");
}

/* Returns the value of --node for a change of members: the collector has just answered. */
static const char *collector_word(const struct judgement *judgement)
{
    const char *address = field_text(judgement->own, "rpc_address");
    return address[0] != '\0' ? quote_shell(address) : "HOST";
}

/* ---- successors ---- */

/* Returns true if `member` has joined, or wants to, after the last layout that `old` has known. The
 * collector of an older release does not report that, so both name and address must match then. */
static bool has_come_after(const struct judgement *judgement, const struct judged_member *member,
                           const struct judged_member *old)
{
    const json_t *before = json_object_get(judgement->evidence->cluster, "joined_after");
    long long last_layout = field_number(old->entry, "layout");
    if (field_is(member->status, "place", "joining"))
        return true;
    if (!field_is(member->status, "place", "in"))
        return false;
    if (before == NULL)
        return strcmp(member->name, old->name) == 0 && members_share_address(member, old);
    return last_layout > 0 && field_number(before, member->id) >= last_layout;
}

/* A node that restarts without its data directory is a new member with the old name or address. A
 * name counts for more than an address. Returns NULL unless one member fits best. */
static struct judged_member *find_successor(const struct judgement *judgement,
                                            const struct judged_member *old)
{
    struct judged_member *best = NULL;
    int best_score = 0;
    for (size_t i = 0; i < judgement->member_count; i++) {
        struct judged_member *member = &judgement->members[i];
        int score = 2 * (strcmp(member->name, old->name) == 0) + members_share_address(member, old);
        if (score < best_score || score == 0 || !has_come_after(judgement, member, old))
            continue;
        best = score > best_score ? member : NULL;
        best_score = score;
    }
    return best;
}

/* Only their ids tell a node and its successor apart. */
static void format_replace(const struct judgement *judgement, const struct judged_member *old,
                           const struct judged_member *successor, char ret[COMMAND_SIZE])
{
    snprintf(ret, COMMAND_SIZE, "toystore --node %s replace %s %s --force%s",
             collector_word(judgement), old->id, successor->id,
             needs_absent_nodes(judgement) ? " --accept-loss" : "");
}

static void warn_of_new_role(struct judgement *judgement, const struct judged_member *old,
                             struct judged_member *successor)
{
    char command[COMMAND_SIZE];
    format_replace(judgement, old, successor, command);
    if (member_is_witness(old))
        warning_add(judgement, KIND_role_changed, WARNING_PLAIN, successor,
                    "the role of %s has changed: it was a witness, but the new member (%s) with "
                    "its name or address is a data node, and stores large files" REMEDY
                    "decommission the new member, and set it up again with witness = yes. If it is "
                    "meant to be a data node, and the witness is lost for good, run: %s",
                    quote_name(old->name), successor->id, command);
    else
        warning_add(judgement, KIND_role_changed, WARNING_PLAIN, successor,
                    "the role of %s has changed: it was a data node, but the new member (%s) with "
                    "its name or address is a witness, and cannot replace it" REMEDY
                    "decommission the new member, and set it up again without witness = yes",
                    quote_name(old->name), successor->id);
}

/* ---- the warnings ---- */

/* `old` is NULL if only the layout knows the node, and `name` is its id then. Without --force,
 * `replace` would keep waiting for the dead node, and may be refused. */
static void warn_of_one(struct judgement *judgement, struct judged_member *old, const char *name)
{
    char command[COMMAND_SIZE];
    bool may_lose = needs_absent_nodes(judgement);
    struct judged_member *successor = old != NULL ? find_successor(judgement, old) : NULL;
    if (successor != NULL && member_is_witness(successor) == member_is_witness(old)) {
        format_replace(judgement, old, successor, command);
        warning_add(judgement, KIND_member_absent, WARNING_CONDITION, old,
                    "%s (%s) does not answer, and a new member (%s) has its name or address" REMEDY
                    "%sif the old data directory is lost for good, run: %s",
                    quote_name(name), old->id, successor->id,
                    may_lose ? "some data may be only on the old one; " : "", command);
        return;
    }
    if (successor != NULL)
        warn_of_new_role(judgement, old, successor);
    snprintf(command, sizeof command, "toystore --node %s replace %s NEW --force",
             collector_word(judgement),
             old != NULL ? member_word(judgement, old) : quote_shell(name));
    if (may_lose)
        warning_add(judgement, KIND_member_absent, WARNING_CONDITION, old,
                    "%s does not answer" REMEDY_COLON
                    "start it again, because some data may be only there; if it is lost for good, "
                    "run %s --accept-loss",
                    quote_name(name), command);
    else
        warning_add(judgement, KIND_member_absent, WARNING_CONDITION, old,
                    "%s does not answer" REMEDY_COLON
                    "start it again, or if it is lost for good, replace it with a new %s (%s)",
                    quote_name(name), old != NULL && member_is_witness(old) ? "witness" : "node",
                    command);
}

/* The absent nodes that nothing shows to be running. */
struct lost_nodes {
    json_t *names;              /* with one entry for each node */
    struct judged_member *last; /* NULL: gossip does not know it */
};

static void warn_of_lost(struct judgement *judgement, const struct lost_nodes *lost)
{
    char names[NAMES_SIZE];
    size_t count = json_array_size(lost->names);
    format_names(lost->names, names);
    if (count > 0 && histories_differ(judgement))
        warning_add(judgement, KIND_member_absent, WARNING_CONDITION,
                    count == 1 ? lost->last : NULL, "%s %s not answer" REMEDY_COLON "%s", names,
                    count == 1 ? "does" : "do", HISTORY_ADVICE);
    else if (count > 1)
        warning_add(judgement, KIND_member_absent, WARNING_CONDITION, NULL,
                    "%s do not answer" REMEDY_COLON
                    "start them again; if they will never come back, see toystore-trouble(7)",
                    names);
    else if (count == 1)
        warn_of_one(judgement, lost->last, text_of(json_array_get(lost->names, 0)));
}

static void warn_of_removed(struct judgement *judgement)
{
    char names[NAMES_SIZE];
    json_t *removed = list_absent_names(judgement, true);
    size_t count = json_array_size(removed);
    format_names(removed, names);
    if (count > 0)
        warning_add(judgement, KIND_member_absent, WARNING_CONDITION, NULL,
                    "%s %s removed for good, and data lacks a copy until the rebalance has "
                    "finished" REMEDY
                    "this ends by itself, unless another warning names an obstacle",
                    names, count == 1 ? "was" : "were");
    json_decref(removed);
}

/* Adds the nodes that `name` stands for to `lost`. If they have all answered the collector, marks
 * them instead. A node that refuses the others has a warning already. */
static void resolve_name(struct judgement *judgement, json_t *name, struct lost_nodes *lost)
{
    size_t silent = 0, answering = 0;
    for (size_t i = 0; i < judgement->member_count; i++) {
        struct judged_member *member = &judgement->members[i];
        if (!member_is_placed_as(member, text_of(name)))
            continue;
        answering += member->status != NULL;
        silent += member->status == NULL;
        if (member->status != NULL || member_refuses(judgement, member))
            continue;
        json_array_append(lost->names, name);
        lost->last = member;
    }
    for (size_t i = 0; silent == 0 && i < judgement->member_count; i++)
        judgement->members[i].is_marked |=
            member_is_placed_as(&judgement->members[i], text_of(name));
    if (silent + answering == 0) {
        json_array_append(lost->names, name);
        lost->last = NULL;
    }
}

/* Returns true if the storage node is outside the ring, and the others have heard that it is empty.
 * An older node does not report "former_members". */
static bool is_decommissioned(const struct judgement *judgement, const struct judged_member *node)
{
    bool is_reported = false;
    for (size_t i = 0; i < judgement->member_count; i++) {
        const json_t *status = judgement->members[i].status;
        const json_t *awaited = json_object_get(status, "former_members");
        if (list_has_text(awaited, node->id))
            return false;
        is_reported = is_reported || json_is_array(awaited);
    }
    return is_reported && !field_is_true(node->entry, "in_ring");
}

void judge_absent_nodes(struct judgement *judgement)
{
    json_t *absent = list_absent_names(judgement, false);
    struct lost_nodes lost = {.names = json_array()};
    snprintf(judgement->verdict->down, sizeof judgement->verdict->down, "%s",
             text_of(json_array_get(absent, 0)));
    for (size_t i = 0; i < json_array_size(absent); i++)
        resolve_name(judgement, json_array_get(absent, i), &lost);
    warn_of_lost(judgement, &lost);
    warn_of_removed(judgement);
    warning_add_for_marked(judgement, KIND_member_absent, WARNING_CONDITION, "runs, but does",
                           "run, but do", " not answer all other nodes" REMEDY NETWORK_ADVICE);
    for (size_t i = 0; i < judgement->member_count; i++) {
        struct judged_member *member = &judgement->members[i];
        bool is_silent = member->is_storing && member->status == NULL;
        bool has_departed = is_silent && is_decommissioned(judgement, member);
        if (has_departed)
            json_array_append_new(judgement->verdict->departed, json_string(member->id));
        member->is_marked =
            is_silent && member->is_up && !has_departed && !list_has_text(absent, member->name);
    }
    warning_add_for_marked(judgement, KIND_member_unknown, WARNING_CONDITION, "does", "do",
                           " not answer" REMEDY "check the process, its machine and the network");
    json_decref(lost.names);
    json_decref(absent);
}
