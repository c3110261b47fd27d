/* The message of a fetch that every node has answered, none of them with a readable copy. Clients
 * tell a lost chunk from an outage by it, because both have the status IO. */
#ifndef TOYSTORE_RULES_LOST_CHUNK_H
#define TOYSTORE_RULES_LOST_CHUNK_H

#define LOST_CHUNK_MESSAGE "no node can read a chunk of this file; see toystore status"
/* The same status, if the only node that may have a copy is down. */
#define DOWN_CHUNK_MESSAGE                                                                         \
    "a chunk of this file is only on a node that is down; see toystore status"

#endif
