/* Chooses the storage nodes that a repair visits, and waits briefly for dead ones. */
#include "cli/cmd/repair_priv.h"

#include "cli/cmd/repair.h"
#include "cli/watch.h"
#include "verdict/verdict.h"

#include <stdio.h>
#include <stdlib.h>

enum { MEMBERS_MAX = 1024 };

/* Returns the ids of the decommissioned nodes that are off, which need no repair. May be NULL. */
static json_t *list_departed(struct remote *remote, const json_t *members)
{
    bool has_outsider = false;
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        has_outsider |= field_is_true(member, "storing") && !field_is_true(member, "in_ring");
    }
    if (!has_outsider)
        return NULL;
    struct health health;
    health_ask(remote, &health);
    json_t *departed = json_incref(health.verdict.departed);
    health_free(&health);
    return departed;
}

static bool needs_repair(const json_t *member, const json_t *departed)
{
    return field_is_true(member, "storing") && strcmp(field_text(member, "state"), "left") != 0 &&
           !list_has_text(departed, field_text(member, "id"));
}

/* Returns the name of a dead member that needs a repair, or NULL. */
static const char *find_dead(const json_t *members, const json_t *departed)
{
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        if (needs_repair(member, departed) && strcmp(field_text(member, "state"), "dead") == 0)
            return field_text(member, "name");
    }
    return NULL;
}

static void find_sites(struct round *round, json_t *members, const json_t *departed)
{
    size_t i;
    json_t *member;
    json_array_foreach(members, i, member)
    {
        if (!needs_repair(member, departed) || round->count == MEMBERS_MAX)
            continue;
        if (strcmp(field_text(member, "state"), "dead") == 0) {
            fprintf(stderr,
                    "toystore: %s is dead and was not repaired; start it and repeat the command\n",
                    field_text(member, "name"));
            round->unreached++;
            continue;
        }
        const char *host = field_text(member, "host");
        snprintf(round->sites[round->count++].address, ADDRESS_SIZE,
                 strchr(host, ':') ? "[%s]:%lld" : "%s:%lld", host,
                 field_number(member, "rpc_port"));
    }
}

/* Returns the node's list of members, or NULL after printing the cause. */
static json_t *read_members(struct remote *remote, const char *node)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *body = NULL;
    bool alive = remote_report(remote, "members", slice_str(""), &status, &body);
    json_t *members = alive && status == TOYSTORE_OK ? json_loads(body, 0, NULL) : NULL;
    free(body);
    if (members == NULL)
        fprintf(stderr, "toystore: %s: %s\n", node,
                alive ? toystore_status_meaning(status) : remote_error(remote));
    return members;
}

/* A busy node may be listed as dead until it refutes that. Takes `members`, and returns a list
 * without dead storage nodes, or else the last one. Fails like read_members(). */
static json_t *wait_for_dead(struct remote *remote, const char *node, json_t *members,
                             const json_t *departed)
{
    uint64_t end_ms = watch_now_ms() + REPAIR_RETURN_S * UINT64_C(1000);
    const char *dead = find_dead(members, departed);
    if (dead != NULL)
        fprintf(stderr, "toystore: %s does not answer; waiting up to %d s\n", dead,
                REPAIR_RETURN_S);
    while (find_dead(members, departed) != NULL && watch_now_ms() < end_ms) {
        waiting_sleep(POLL_MS);
        json_decref(members);
        members = read_members(remote, node);
    }
    return members;
}

bool repair_find_sites(struct round *round, const char *node)
{
    json_t *members = read_members(round->remote, node);
    json_t *departed = list_departed(round->remote, members);
    members = wait_for_dead(round->remote, node, members, departed);
    if (members == NULL) {
        json_decref(departed);
        return false;
    }
    round->sites = base_alloc(MEMBERS_MAX * sizeof *round->sites);
    find_sites(round, members, departed);
    json_decref(departed);
    json_decref(members);
    return true;
}
