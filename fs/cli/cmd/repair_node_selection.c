/* Chooses the storage nodes that a repair visits, and waits briefly for dead ones. */
#include "cli/cmd/repair_priv.h"

#include "base/clock.h"
#include "cli/cmd/repair.h"
#include "cli/watch.h"
#include "client/health/repair_round_rpc.h"

#include <stdio.h>
#include <stdlib.h>

enum { MEMBERS_MAX = 1024 };

/* Returns true if a storage node may be outside the ring. */
static bool has_outsider(const struct member_info_list *members)
{
    FOR_ITEMS (member, *members)
        if (member->storing && !field_or(member->in_ring, false))
            return true;
    return false;
}

/* `departed` has the ids of the decommissioned nodes that are off. */
static bool needs_repair(const struct member_info *member, struct text_list departed)
{
    return member->storing && !field_is(member->state, "left") &&
           !list_has_text(departed, member->id);
}

/* Returns the name of a dead member that needs a repair, or NULL. */
static const char *find_dead(const struct member_info_list *members, struct text_list departed)
{
    FOR_ITEMS (member, *members)
        if (needs_repair(member, departed) && field_is(member->state, "dead"))
            return member->name;
    return NULL;
}

static void find_sites(struct round *round, const struct member_info_list *members,
                       struct text_list departed)
{
    FOR_ITEMS (member, *members) {
        if (!needs_repair(member, departed) || round->count == MEMBERS_MAX)
            continue;
        if (field_is(member->state, "dead")) {
            fprintf(stderr,
                    "toystore: %s is dead and was not repaired; start it and repeat the command\n",
                    member->name);
            round->unreached++;
            continue;
        }
        member_info_address(member, round->sites[round->count++].address);
    }
}

/* Returns the node's list of members, or NULL after printing the cause. */
static struct member_info_list *read_members(struct remote *remote, const char *node)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *body = NULL;
    bool alive = remote_report(remote, "members", slice_str(""), &status, &body);
    struct member_info_list *members = REPORT_TAKE(member_info_list, body);
    if (members == NULL)
        fprintf(stderr, "toystore: %s: %s\n", node,
                alive ? toystore_status_meaning(status) : remote_error(remote));
    return members;
}

/* A busy node may be listed as dead until it refutes that. Takes `members`, and returns a list
 * without dead storage nodes, or else the last one. Fails like read_members(). */
static struct member_info_list *wait_for_dead(struct remote *remote, const char *node,
                                              struct member_info_list *members,
                                              struct text_list departed)
{
    uint64_t end_ms = monotonic_ms() + REPAIR_RETURN_S * UINT64_C(1000);
    const char *dead = find_dead(members, departed);
    if (dead != NULL)
        fprintf(stderr, "toystore: %s does not answer; waiting up to %d s\n", dead,
                REPAIR_RETURN_S);
    while (members != NULL && find_dead(members, departed) != NULL && monotonic_ms() < end_ms) {
        waiting_sleep(POLL_MS);
        report_free(members);
        members = read_members(remote, node);
    }
    return members;
}

bool repair_find_sites(struct round *round, const char *node)
{
    struct member_info_list *members = read_members(round->remote, node);
    struct health health = {0};
    if (members == NULL)
        return false;
    if (has_outsider(members))
        health_ask(round->remote, &health);
    members = wait_for_dead(round->remote, node, members, health.verdict.departed);
    if (members != NULL) {
        round->sites = base_alloc(MEMBERS_MAX * sizeof *round->sites);
        find_sites(round, members, health.verdict.departed);
    }
    health_free(&health);
    report_free(members);
    return round->sites != NULL;
}

/* If a node misses this, the next repair says that it continues there. */
void repair_close(struct remote *remote)
{
    struct member_info_list *members = REMOTE_FETCH(member_info_list, remote, "members", "");
    if (members == NULL)
        return;
    FOR_ITEMS (member, *members) {
        char address[MEMBER_ADDRESS_SIZE], error[ERROR_SIZE], *text = NULL;
        enum toystore_status status;
        if (!member->storing || field_is(member->state, "left") || field_is(member->state, "dead"))
            continue;
        member_info_address(member, address);
        struct remote *node = remote_open(address, error, sizeof error);
        if (node == NULL)
            continue;
        round_call(node, ROUND_CLOSE, &status, &text);
        free(text);
        remote_close(node);
    }
    report_free(members);
}
