/* The members that a node knows; see roster.h. */
#include "client/roster.h"

#include "core/swim/news.h"
#include "verdict/fields.h"

#include <stdio.h>
#include <stdlib.h>

enum { PATIENCE_MS = 5000 };

/* `members` is the report of that name. */
static bool is_outside_ring(const json_t *members, const char *id)
{
    for (size_t i = 0; i < json_array_size(members); i++)
        if (field_is(json_array_get(members, i), "id", id))
            return json_is_false(json_object_get(json_array_get(members, i), "in_ring"));
    return false;
}

static void add_member(struct roster *roster, const struct member *member, const json_t *members)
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
    json_t *status = client_report(client, "status", "");
    if (status == NULL)
        return false;
    if (field_is_true(status, "ready"))
        snprintf(ret->cluster, sizeof ret->cluster, "%s", field_text(status, "cluster"));
    json_t *members = client_report(client, "members", "");
    bool is_read = members != NULL &&
                   remote_gossip(client->remote, field_text(status, "cluster_name"), &gossip);
    struct cursor cursor = cursor_of(buf_slice(&gossip));
    while (is_read && cursor.at < cursor.end && (is_read = news_read(&cursor, &news)))
        add_member(ret, &news.member, members);
    if (!is_read)
        client->exit_status = client_complain(client->node, "the node does not list its members");
    buf_free(&gossip);
    json_decref(members);
    json_decref(status);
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

json_t *roster_status(const struct roster_member *member, struct store_client *client)
{
    json_t *status = client_report(client, "status", "");
    if (status == NULL || field_is(status, "id", member->id))
        return status;
    client_complain(member->address, "another member has this address now");
    json_decref(status);
    return NULL;
}
