/* witness: the part of a verdict that is about witnesses (protocol/witnesses.md#standing-in). With
 * one, writes go on while a data node is down, and get one copy. These warnings last until that
 * data has two again. */
#include "verdict/verdict_priv.h"

#include <stdio.h>

/* Returns true if gossip does not know the node (NULL), or the node has not answered. */
static bool is_down(const struct judged_member *member)
{
    return member == NULL || member->status == NULL;
}

static bool is_data_node(const struct judged_member *member)
{
    return field_is(member->entry->role, "data") && member->is_in_ring;
}

bool member_is_witness(const struct judged_member *member)
{
    return role_is_witness(member->entry->role);
}

struct ring_roles ring_roles_of(const struct judgement *judgement)
{
    struct ring_roles roles = {0};
    FOR_ITEMS (placed, judgement->layout->members) {
        bool is_up = !is_down(member_by_id(judgement, placed->id));
        if (field_is(placed->role, "standby")) {
            roles.standby++;
        } else if (field_is(placed->role, "witness")) {
            roles.witnesses++;
            roles.witnesses_up += is_up;
        } else {
            roles.data++;
            roles.data_up += is_up;
        }
    }
    long long places = (long long)judgement->layout->replicas - (roles.witnesses > 0);
    roles.data_copies = min_size(places > 0 ? (size_t)places : 0, roles.data);
    return roles;
}

void format_roles(const struct ring_roles *roles, char ret[NAMES_SIZE])
{
    char witnesses[NAMES_SIZE / 2] = "a witness";
    if (roles->witnesses == 0 && roles->standby == 1)
        snprintf(witnesses, sizeof witnesses, "a witness on standby");
    else if (roles->witnesses == 0)
        snprintf(witnesses, sizeof witnesses, "%zu witnesses on standby", roles->standby);
    else if (roles->witnesses > 1 || roles->witnesses_up == 0)
        snprintf(witnesses, sizeof witnesses, "%zu of %zu witness%s", roles->witnesses_up,
                 roles->witnesses, roles->witnesses == 1 ? "" : "es");
    snprintf(ret, NAMES_SIZE, "%zu of %zu data node%s and %s", roles->data_up, roles->data,
             roles->data == 1 ? "" : "s", witnesses);
}

/* Formats the names of the data nodes that are up, or down, except the marked ones. */
static void format_data_nodes(const struct judgement *judgement, bool down, char ret[NAMES_SIZE])
{
    struct text_list names = {0};
    FOR_ITEMS (member, judgement->members)
        if (is_data_node(member) && is_down(member) == down && !member->is_marked)
            *REPORT_APPEND(judgement->arena, &names) = member->name;
    format_names(names, ret);
}

static void judge_down_nodes(struct judgement *judgement, const struct ring_roles *roles)
{
    char up[NAMES_SIZE];
    size_t down = roles->data - roles->data_up;
    if (down == 0 || roles->data_up == 0 || roles->witnesses_up == 0 ||
        down + 1 < roles->data_copies || field_is(judgement_survey(judgement)->reads, "no_quorum"))
        return;
    format_data_nodes(judgement, false, up);
    bool is_one = roles->data_up == 1;
    FOR_ITEMS (member, judgement->members)
        member->is_marked = is_data_node(member) && is_down(member);
    warning_add_for_marked(judgement, KIND_single_copy, WARNING_CONDITION, "is", "are",
                           " down: %snew data has only one copy, on %s" REMEDY
                           "%s %s, and start or replace the missing node",
                           is_one ? "" : "some ", up, is_one ? "do not stop" : "stop none of",
                           is_one ? up : "them");
}

/* What a running data node lacks, from the weakest evidence to the strongest. */
enum shortfall {
    SHORTFALL_NONE,
    SHORTFALL_POSSIBLE, /* the data node has yet to compare or confirm its copies */
    SHORTFALL_FETCHING, /* the data node has yet to fetch chunks */
    SHORTFALL_DISK      /* the data node cannot get its copies until a disk is repaired */
};

static enum shortfall shortfall_of(const struct judgement *judgement,
                                   const struct judged_member *member)
{
    const struct status_report *status = member->status;
    if (!is_data_node(member) || status == NULL)
        return SHORTFALL_NONE;
    uint64_t to_fetch = node_chunks_to_fetch(status);
    if (field_or(status->storage.chunks_missing, 0) >
            to_fetch + field_or(status->storage.chunks_lost, 0) ||
        status_trouble(status, "chunks_no_space") != NULL ||
        status_trouble(status, "disk_failing") != NULL ||
        status_trouble(status, "disk_unmeasured") != NULL)
        return SHORTFALL_DISK;
    if (to_fetch > 0)
        return SHORTFALL_FETCHING;
    bool is_possible = status->partitions_unheld != 0 ||
                       field_or(status->partitions_uncompared, 0) != 0 ||
                       member_lacks_writes(judgement, member);
    return is_possible ? SHORTFALL_POSSIBLE : SHORTFALL_NONE;
}

/* Names only the nodes with the strongest evidence, so that the others are named as having the
 * data. A full witness can keep hints and catch-ups open although the data nodes are equal. With no
 * more data nodes than copies, a planned change means that old data has one copy. */
static void judge_running_nodes(struct judgement *judgement, const struct ring_roles *roles)
{
    char others[NAMES_SIZE];
    enum warning_effect effect = WARNING_WORK;
    enum shortfall worst = SHORTFALL_NONE;
    FOR_ITEMS (member, judgement->members)
        if (shortfall_of(judgement, member) > worst)
            worst = shortfall_of(judgement, member);
    if (roles->data_up < 2 || worst == SHORTFALL_NONE ||
        (worst != SHORTFALL_FETCHING && work_obstacle(judgement) != NULL &&
         survey_proves_second_copy(judgement)))
        return;
    FOR_ITEMS (member, judgement->members) {
        member->is_marked = shortfall_of(judgement, member) == worst;
        if (member->is_marked && field_is(member->status->work, "planned") &&
            roles->data <= roles->data_copies)
            effect = WARNING_CONDITION;
    }
    format_data_nodes(judgement, false, others);
    const char *keepers = others[0] != '\0' ? others : "any data node";
    if (worst == SHORTFALL_DISK && roles->data_copies == 2)
        warning_add_for_marked(judgement, KIND_single_copy, WARNING_CONDITION, "has", "have",
                               " a full, absent or failing disk: some data has only one "
                               "copy%s%s" REMEDY "do not stop %s, and resolve the disk's warning",
                               others[0] != '\0' ? ", on " : "", others, keepers);
    else
        warning_add_for_marked(judgement, KIND_still_fetching, effect, "is", "are",
                               " still fetching data: do not stop %s" REMEDY "%s", keepers,
                               advise_on_work(judgement, NULL));
}

/* Warns of a witness that is on standby because the number of copies is even. With more data nodes
 * than copies, that number was chosen on purpose. */
static void judge_standby(struct judgement *judgement, const struct ring_roles *roles)
{
    long long copies = (long long)judgement->layout->replicas;
    size_t wanted = max_size(roles->data | 1, 3); /* more than the data nodes, or it stays idle */
    if (roles->standby > 0 && copies % 2 == 0 && (long long)roles->data <= copies &&
        wanted > roles->data)
        warning_add(judgement, KIND_witness_standby, WARNING_PLAIN, NULL,
                    "the witness is on standby and protects nothing, because the cluster keeps "
                    "%lld copies" REMEDY "run toystore config copies %zu",
                    copies, wanted);
}

/* Returns true if a data node waits to join, as it does until a running rebalance has ended. */
static bool is_data_node_joining(const struct judgement *judgement)
{
    FOR_ITEMS (member, judgement->members)
        if (!member_is_witness(member) && !member->is_in_ring &&
            member_has_place(member, "joining"))
            return true;
    return false;
}

void judge_witnesses(struct judgement *judgement)
{
    struct ring_roles roles = ring_roles_of(judgement);
    if (roles.witnesses == 0) {
        judge_standby(judgement, &roles);
        return;
    }
    if (roles.data < 2)
        warning_add(judgement, KIND_one_data_node, WARNING_PLAIN, NULL, "%s" REMEDY "%s",
                    roles.data == 0 ? "there is no data node: large files cannot be stored"
                                    : "there is only one data node: large files have only one "
                                      "copy, and writes stop if it or the witness fails",
                    is_data_node_joining(judgement)
                        ? "this ends by itself, because a data node is waiting to join"
                        : "add a data node (toystored --data DIR --seed HOST)");
    judge_down_nodes(judgement, &roles);
    judge_running_nodes(judgement, &roles);
}
