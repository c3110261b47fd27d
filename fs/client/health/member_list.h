/* The members that a node knows, with their sessions. They come from the node's gossip state, which
 * every release returns, and which needs no quorum. */
#ifndef TOYSTORE_FS_CLIENT_HEALTH_MEMBER_LIST_H
#define TOYSTORE_FS_CLIENT_HEALTH_MEMBER_LIST_H

#include "client/client.h"

struct roster_member {
    char id[17], session[25]; /* member id and session id, in hexadecimal */
    char name[300], address[300];
    bool is_storing;
    bool is_former; /* true for a client that has left, or a stopped node outside the ring */
    enum toystore_member_state state;
};

struct roster {
    char cluster[40]; /* the cluster's id; "" if the node has not joined one yet */
    struct roster_member *members;
    size_t count;
};

/* Reads the members, or prints the cause and returns false. The caller always frees
 * ret->members. */
bool roster_read(struct store_client *client, struct roster *ret);
/* Connects to a member, which gets 5 s for each reply. Returns false after printing the cause. */
bool roster_connect(const struct roster_member *member, struct store_client *ret);
/* Returns the member's status report. Returns NULL, after printing the cause, if there is none, or
 * if another member has taken over the address. */
struct status_report *roster_status(const struct roster_member *member,
                                    struct store_client *client);

#endif
