/* The members that a node knows; see member_list.h. */
#include "client/health/member_list.h"

#include "core/swim/member_gossip.h"
#include "fs/core/store/json_report_decode.h"

#include <stdio.h>
#include <stdlib.h>

enum { PATIENCE_MS = 5000 };

/* Returns true if the member is known to be outside the ring. An older node does not report
 * that. */
static bool is_outside_ring(const struct member_info_list *members, const char *id)
{
    FOR_ITEMS (member, *members)
        if (field_is(member->id, id))
            return member->in_ring.is_known && !member->in_ring.value;
    return false;
}

static void add_member(struct roster *roster, const struct member *member,
                       const struct member_info_list *members)
{
    roster->members = base_realloc(roster->members, (roster->count + 1) * sizeof *roster->members);
    struct roster_member *added = &roster->members[roster->count++];
    *added = (struct roster_member){.is_storing = member->storing, .state = member->state};
    snprintf(added->id, sizeof added->id, "%016llx", (unsigned long long)member->id);
    snprintf(added->session, sizeof added->session, "%s",
             quote_hex(slice_of(member->session.bytes, SESSION_SIZE)));
    snprintf(added->name, sizeof added->name, "%s", member->name);
    snprintf(added->address, sizeof added->address,
             strchr(member->rpc.host, ':') ? "[%s]:%u" : "%s:%u", member->rpc.host,
             member->rpc.port);
    added->is_former = member->storing
                           ? member->state >= TOYSTORE_DEAD && is_outside_ring(members, added->id)
                           : member->state == TOYSTORE_LEFT;
}

bool roster_read(struct store_client *client, struct roster *ret)
{
    struct buf gossip = {0};
    struct news news;
    *ret = (struct roster){0};
    struct status_report *status = CLIENT_FETCH(status_report, client, "status", "");
    if (status == NULL)
        return false;
    if (status->ready)
        snprintf(ret->cluster, sizeof ret->cluster, "%s", status->cluster);
    struct member_info_list *members = CLIENT_FETCH(member_info_list, client, "members", "");
    bool is_read = members != NULL && remote_gossip(client->remote, status->cluster_name, &gossip);
    struct cursor cursor = cursor_of(buf_slice(&gossip));
    while (is_read && cursor.at < cursor.end && (is_read = news_read(&cursor, &news)))
        add_member(ret, &news.member, members);
    if (!is_read)
        client->exit_status = client_complain(client->node, "the node does not list its members");
    buf_free(&gossip);
    report_free(members);
    report_free(status);
    return is_read;
}

bool roster_connect(const struct roster_member *member, struct store_client *ret)
{
    char error[400];
    *ret = (struct store_client){.node = member->address};
    ret->remote = remote_open_within(member->address, PATIENCE_MS, error, sizeof error);
    if (ret->remote == NULL) /* the remedy after the semicolon is for the option --node */
        client_say("%.*s", (int)strcspn(error, ";"), error);
    return ret->remote != NULL;
}

struct status_report *roster_status(const struct roster_member *member, struct store_client *client)
{
    struct status_report *status = CLIENT_FETCH(status_report, client, "status", "");
    if (status == NULL || field_is(status->id, member->id))
        return status;
    client_complain(member->address, "another member has this address now");
    report_free(status);
    return NULL;
}
