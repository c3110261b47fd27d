/* absent_nodes: the warnings about storage nodes that do not answer, and the commands that replace
 * them.
 *
 * Reports list such nodes by name, but names and addresses are reused. Each name is therefore
 * resolved to the members of the live layouts first. A command is suggested only for a single such
 * member, and only if nothing shows that it still runs. */
#include "verdict/verdict_priv.h"

#include "base/utc_format.h"

#include <stdio.h>

enum { COMMAND_SIZE = WARNING_LINE_SIZE };

/* Returns true if `name` is the id of a member that was removed for good. Reports list such a
 * member as absent until the rebalance has replaced its copies. */
static bool is_removed(const struct judgement *judgement, const char *name)
{
    FOR_ANSWERED (member, judgement)
        FOR_ITEMS (leaver, member->status->leaving)
            if (field_is(leaver->id, name) && field_or(leaver->removed, false))
                return true;
    return false;
}

/* Returns the nodes that a storage node or the collector cannot reach: those that were removed for
 * good, or the others. */
static struct text_list list_absent_names(const struct judgement *judgement, bool are_removed)
{
    struct text_list names = {0};
    FOR_ANSWERED (reporter, judgement)
        FOR_ITEMS (name, reporter->status->absent)
            if ((reporter->is_storing || reporter->status == judgement->own) &&
                is_removed(judgement, *name) == are_removed)
                names_insert(judgement->arena, &names, *name);
    return names;
}

/* Returns true if data may be only on absent nodes, so that a forced removal would be refused. The
 * survey counts replicas. A node that cannot fetch a chunk, or cannot recover, knows more. */
static bool needs_absent_nodes(const struct judgement *judgement)
{
    return any_member_reports(judgement, "chunks_missing") ||
           any_member_reports(judgement, "recovery_waits") ||
           field_or(judgement_survey(judgement)->needs_absent_nodes, false);
}

/* Returns the value of --node for a change of members: the collector has just answered. */
static const char *collector_word(const struct judgement *judgement)
{
    const char *address = judgement->own != NULL ? judgement->own->rpc_address : "";
    return address[0] != '\0' ? quote_shell(address) : "HOST";
}

/* ---- successors ---- */

/* Returns true if `member` has joined, or wants to, after the last layout that `old` has known. The
 * collector of an older release does not report that, so both name and address must match then. */
static bool has_come_after(const struct judgement *judgement, const struct judged_member *member,
                           const struct judged_member *old)
{
    if (member_has_place(member, "joining"))
        return true;
    if (!member_has_place(member, "in"))
        return false;
    if (!judgement->evidence->cluster->joined_after.is_known)
        return strcmp(member->name, old->name) == 0 && members_share_address(member, old);
    return old->entry->layout > 0 && member_joined_after(judgement, member, old->entry->layout);
}

/* A node that restarts without its data directory is a new member with the old name or address. A
 * name counts for more than an address. Returns NULL unless one member fits best. */
static struct judged_member *find_successor(const struct judgement *judgement,
                                            const struct judged_member *old)
{
    struct judged_member *best = NULL;
    int best_score = 0;
    FOR_ITEMS (member, judgement->members) {
        int score = 2 * (strcmp(member->name, old->name) == 0) + members_share_address(member, old);
        if (score < best_score || score == 0 || !has_come_after(judgement, member, old))
            continue;
        best = score > best_score ? member : NULL;
        best_score = score;
    }
    return best;
}

/* Returns the only node with the role of `old` that has joined since `old` has failed, or NULL. */
static const struct judged_member *find_newcomer(const struct judgement *judgement,
                                                 const struct judged_member *old)
{
    const struct judged_member *found = NULL;
    FOR_ITEMS (member, judgement->members) {
        if (!has_come_after(judgement, member, old) ||
            member_is_witness(member) != member_is_witness(old))
            continue;
        if (found != NULL)
            return NULL;
        found = member;
    }
    return found;
}

/* Formats the command that replaces `old`, with ids because both may have the same name. */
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

/* Warns of one absent node. `old` is NULL if only the layout knows the node, and `name` is its id
 * then. Without --force, `replace` would keep waiting for the dead node, and may be refused. */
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
    const struct judged_member *newcomer = old != NULL ? find_newcomer(judgement, old) : NULL;
    snprintf(command, sizeof command, "toystore --node %s replace %s %s --force",
             collector_word(judgement),
             old != NULL ? member_word(judgement, old) : quote_shell(name),
             newcomer != NULL ? member_word(judgement, newcomer) : "NEW");
    if (may_lose)
        warning_add(judgement, KIND_member_absent, WARNING_CONDITION, old,
                    "%s does not answer" REMEDY_COLON
                    "start it again, because some data may be only there; if it is lost for good, "
                    "run %s --accept-loss",
                    quote_name(name), command);
    else
        warning_add(judgement, KIND_member_absent, WARNING_CONDITION, old,
                    "%s does not answer" REMEDY_COLON
                    "start it again, or if it is lost for good, replace it with %s new %s (%s)",
                    quote_name(name), newcomer != NULL ? "the" : "a",
                    old != NULL && member_is_witness(old) ? "witness" : "node", command);
}

/* The absent nodes that nothing shows to be running. */
struct lost_nodes {
    struct text_list names; /* the name of each absent node; nodes that share a name repeat it */
    /* The node last added to `names`; NULL if gossip does not know it. */
    struct judged_member *last;
};

static void warn_of_lost(struct judgement *judgement, const struct lost_nodes *lost)
{
    char names[NAMES_SIZE];
    size_t count = lost->names.count;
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
        warn_of_one(judgement, lost->last, lost->names.items[0]);
}

/* Returns the name of a removed member, or its id if no member remembers the name. */
static const char *name_removed(const struct judgement *judgement, const char *id)
{
    FOR_ANSWERED (member, judgement)
        FOR_ITEMS (leaver, member->status->leaving)
            if (field_is(leaver->id, id) && leaver->name[0] != '\0')
                return leaver->name;
    return id;
}

static void warn_of_removed(struct judgement *judgement)
{
    char names[NAMES_SIZE];
    struct text_list removed = list_absent_names(judgement, true);
    size_t count = removed.count;
    FOR_ITEMS (name, removed)
        *name = name_removed(judgement, *name);
    format_names(removed, names);
    if (count > 0)
        warning_add(judgement, KIND_member_absent, WARNING_CONDITION, NULL,
                    "%s %s removed for good, and data lacks a copy until the rebalance has "
                    "finished" REMEDY
                    "this ends by itself, unless another warning names an obstacle",
                    names, count == 1 ? "was" : "were");
}

/* Adds the nodes that `name` stands for to `lost`. If they have all answered the collector, marks
 * them instead. A node that refuses the others has a warning already. */
static void resolve_name(struct judgement *judgement, const char *name, struct lost_nodes *lost)
{
    size_t silent = 0, answering = 0;
    FOR_ITEMS (member, judgement->members) {
        if (!member_is_placed_as(member, name))
            continue;
        answering += member->status != NULL;
        silent += member->status == NULL;
        if (member->status != NULL || member_refuses(judgement, member))
            continue;
        *REPORT_APPEND(judgement->arena, &lost->names) = name;
        lost->last = member;
    }
    FOR_ITEMS (member, judgement->members)
        member->is_marked |= silent == 0 && member_is_placed_as(member, name);
    if (silent + answering == 0) {
        *REPORT_APPEND(judgement->arena, &lost->names) = name;
        lost->last = NULL;
    }
}

/* Returns true if the storage node is outside the ring, and the others have heard that it is empty.
 * An older node does not report "former_members". */
static bool is_decommissioned(const struct judgement *judgement, const struct judged_member *node)
{
    bool is_reported = false;
    FOR_ANSWERED (member, judgement) {
        if (list_has_text(member->status->former_members, node->id))
            return false;
        is_reported |= member->status->former_members.is_known;
    }
    return is_reported && !node->is_in_ring;
}

/* The node that has seen the absent one last knows best. If none has seen it, the one that has
 * missed it for longest does. */
static bool is_better_outage(const struct outage_info *one, const struct outage_info *other)
{
    if (one->was_seen != other->was_seen)
        return one->was_seen;
    return one->was_seen ? one->down_s < other->down_s : one->down_s > other->down_s;
}

struct down_info *describe_outage(const struct judgement *judgement,
                                  const struct judged_member *node)
{
    const struct outage_info *best = NULL;
    char time[UTC_TEXT_SIZE], age[AGE_TEXT_SIZE];
    FOR_ANSWERED (member, judgement) {
        if (member->status->observed == NULL)
            continue;
        FOR_ITEMS (outage, member->status->observed->outages)
            if (field_is(outage->node_id, node->id) &&
                (best == NULL || is_better_outage(outage, best)))
                best = outage;
    }
    if (best == NULL || node->status != NULL || !node->is_placed)
        return NULL;
    uint64_t now_s = judgement->evidence->cluster->now_s, down_s = min_u64(best->down_s, now_s);
    utc_text((now_s - down_s) * 1000000, true, time);
    format_age((int64_t)down_s, age);
    struct down_info *down = arena_alloc(judgement->arena, sizeof *down);
    *down = (struct down_info){
        .since_s = (int64_t)(now_s - down_s),
        .exact = best->was_seen,
        .text = arena_format(judgement->arena, "%s has been down since %s%s, %s",
                             quote_name(node->name), best->was_seen ? "" : "before ", time, age)};
    return down;
}

void judge_absent_nodes(struct judgement *judgement)
{
    struct text_list absent = list_absent_names(judgement, false);
    struct lost_nodes lost = {0};
    snprintf(judgement->verdict->down, sizeof judgement->verdict->down, "%s",
             absent.count > 0 ? absent.items[0] : "");
    FOR_ITEMS (name, absent)
        resolve_name(judgement, *name, &lost);
    warn_of_lost(judgement, &lost);
    warn_of_removed(judgement);
    warning_add_for_marked(judgement, KIND_member_absent, WARNING_CONDITION, "runs, but does",
                           "run, but do", " not answer all other nodes" REMEDY NETWORK_ADVICE);
    FOR_ITEMS (member, judgement->members) {
        bool is_silent = member->is_storing && member->status == NULL;
        bool has_departed = is_silent && is_decommissioned(judgement, member);
        if (has_departed)
            text_list_add(judgement->arena, &judgement->verdict->departed, "%s", member->id);
        member->is_marked =
            is_silent && member->is_up && !has_departed && !list_has_text(absent, member->name);
    }
    warning_add_for_marked(judgement, KIND_member_unknown, WARNING_CONDITION, "does", "do",
                           " not answer" REMEDY "check the process, its machine and the network");
}
