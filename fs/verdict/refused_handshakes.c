/* refused_handshakes: the warnings about a Hello that is refused because of a secret, a cluster or
 * a release.
 *
 * Both sides of such a connection may report it, and only one of them is wrong. If the members that
 * have answered are a majority of the ring, a process that refuses them is wrong. So is one that
 * needs an upgrade. Otherwise the warning is about the member that reports the refusal. No remedy
 * stops a member of the ring that has answered. */
#include "verdict/verdict_priv.h"

#include <stdio.h>

enum { ADDRESS_SIZE = 300 };

/* "refused_by" is "HOST:PORT: REASON". Released programs send these reasons, so they are fixed. */
#define REASON_OUTDATED "first upgrade this node"
#define REASON_FOREIGN  "a different cluster"

static const char *refusal_of(const struct judged_member *member)
{
    bool has_left = member_has_place(member, "left");
    return has_left || member->status == NULL ? "" : field_or(member->status->refused_by, "");
}

static size_t address_size(const char *refusal)
{
    const char *end = strstr(refusal, ": ");
    return end != NULL ? (size_t)(end - refusal) : 0;
}

static bool comes_from(const char *refusal, const struct judged_member *member)
{
    const unsigned long long ports[] = {member->entry->rpc_port, member->entry->gossip_port};
    for (size_t i = 0; i < ARRAY_COUNT(ports); i++) {
        char prefix[ADDRESS_SIZE];
        snprintf(prefix, sizeof prefix, "%s:%llu: ", member->entry->host, ports[i]);
        if (strncmp(refusal, prefix, strlen(prefix)) == 0)
            return true;
    }
    return false;
}

/* Returns the member that was last known at the refusal's address, or NULL. One that has answered
 * has the address now, and one in the ring has had it more recently than one outside. */
static struct judged_member *find_refuser(const struct judgement *judgement, const char *refusal)
{
    struct judged_member *found = NULL;
    FOR_ITEMS (member, judgement->members) {
        if (!comes_from(refusal, member))
            continue;
        if (member->status != NULL)
            return member;
        if (found == NULL || member->is_placed)
            found = member;
    }
    return strstr(refusal, REASON_FOREIGN) == NULL ? found : NULL;
}

static bool has_majority_answered(const struct judgement *judgement)
{
    size_t in_ring = 0, answered = 0;
    FOR_ITEMS (member, judgement->members) {
        in_ring += member->is_in_ring;
        answered += member->is_in_ring && member->status != NULL;
    }
    return 2 * answered > in_ring;
}

static void warn_of_refused(struct judgement *judgement, struct judged_member *member, bool may_end)
{
    bool counts = member->is_storing || member->status == judgement->own;
    enum warning_effect effect = may_end ? WARNING_ENDS : WARNING_HOLDS;
    warning_add(judgement, KIND_member_refused, counts ? effect : WARNING_ADVISORY, member,
                "%s is refused by %s" REMEDY "%s", quote_name(member->name), refusal_of(member),
                member->is_placed
                    ? "give both the cluster's secret, name and release, and restart only the one "
                      "that you have changed"
                    : "give it the cluster's secret, name and release and restart it, or stop it");
}

/* Warns of a process that refuses the members. `refuser` is NULL if the process is no member. */
static void warn_of_refuser(struct judgement *judgement, struct judged_member *refuser,
                            const char *refusal)
{
    char who[NAMES_SIZE];
    bool is_needed = refuser != NULL && refuser->is_placed;
    size_t size = address_size(refusal);
    if (refuser != NULL)
        snprintf(who, sizeof who, "%s (%s)", quote_name(refuser->name), refuser->entry->host);
    else
        snprintf(who, sizeof who, "the process at %.*s", (int)size, refusal);
    enum warning_effect effect = is_needed ? WARNING_CONDITION : WARNING_ADVISORY;
    if (strstr(refusal, REASON_OUTDATED) != NULL)
        warning_add(judgement, KIND_member_refused, effect, refuser,
                    "%s runs a release that is too old for this cluster" REMEDY
                    "upgrade toystore there, and restart it%s",
                    who, is_needed ? "" : ", or switch it off");
    else
        warning_add(judgement, KIND_member_refused, effect, refuser,
                    "%s runs, but refuses the other members%s" REMEDY
                    "give it the cluster's secret, name and release, and restart it%s",
                    who, refusal + size, is_needed ? "" : ", or switch it off");
}

/* Returns true if the warning is about `member`, which reports the refusal. `seen` has a key for
 * each refusing process that has a warning already. */
static bool judge_refusal(struct judgement *judgement, struct judged_member *member,
                          struct text_list *seen)
{
    const char *refusal = refusal_of(member);
    struct judged_member *refuser = find_refuser(judgement, refusal);
    bool has_answered = refuser != NULL && refuser->status != NULL;
    bool is_outdated = strstr(refusal, REASON_OUTDATED) != NULL;
    bool is_ready = member->status->ready;
    if (is_outdated && has_answered)
        return false; /* it has been upgraded since */
    if (has_answered || !((is_outdated && is_ready) || has_majority_answered(judgement))) {
        warn_of_refused(judgement, member, is_ready && has_answered);
        return true;
    }
    const char *key =
        refuser != NULL ? refuser->id
                        : arena_string(judgement->arena, slice_of(refusal, address_size(refusal)));
    if (!list_has_text(*seen, key))
        warn_of_refuser(judgement, refuser, refusal);
    names_insert(judgement->arena, seen, key);
    return false;
}

bool member_refuses(const struct judgement *judgement, const struct judged_member *member)
{
    for (size_t i = 0; member->status == NULL && i < judgement->members.count; i++)
        if (find_refuser(judgement, refusal_of(&judgement->members.items[i])) == member)
            return true;
    return false;
}

/* A client that the cluster has left behind cannot report its refusal, so the nodes do. `seen` has
 * the ids of those with a warning. A node that has restarted since does not know the name. */
static void warn_of_outdated_clients(struct judgement *judgement, bool has_name,
                                     struct text_list *seen)
{
    FOR_ANSWERED (node, judgement) {
        if (node->status->observed == NULL)
            continue;
        FOR_ITEMS (client, node->status->observed->outdated_clients) {
            char who[NAMES_SIZE] = "a mount or program";
            if (client->client_name.is_known != has_name || list_has_text(*seen, client->client_id))
                continue;
            if (has_name)
                snprintf(who, sizeof who, "the client %s", quote_name(client->client_name.value));
            names_insert(judgement->arena, seen, client->client_id);
            warning_add(judgement, KIND_member_refused, WARNING_ADVISORY,
                        member_by_id(judgement, client->client_id),
                        "%s at %s runs a release that is too old for this cluster, and is "
                        "refused" REMEDY
                        "upgrade toystore there, then unmount and mount again, or restart the "
                        "program. Its writes that were not published are lost",
                        who, client->client_host);
        }
    }
}

void judge_admissions(struct judgement *judgement)
{
    struct text_list seen = {0};
    FOR_ITEMS (member, judgement->members) {
        bool counts = member->is_storing || member->status == judgement->own;
        if (member->status == NULL || member_has_place(member, "left"))
            continue;
        bool is_refused = refusal_of(member)[0] != '\0' && judge_refusal(judgement, member, &seen);
        if (!is_refused && counts && !member->status->ready)
            warning_add(judgement, KIND_member_not_ready, WARNING_WORK, member,
                        "%s is not ready" REMEDY
                        "this ends once it has started and joined; if it lasts, its log says why",
                        quote_name(member->name));
    }
    warn_of_outdated_clients(judgement, true, &seen);
    warn_of_outdated_clients(judgement, false, &seen);
}
