/* The message of a fetch that every node has answered, none of them with a readable copy. Clients
 * use it to distinguish a lost chunk from an outage, because both have the status IO. */
#ifndef TOYSTORE_RULES_LOST_CHUNK_H
#define TOYSTORE_RULES_LOST_CHUNK_H

#define LOST_CHUNK_MESSAGE "no node can read a chunk of this file; see toystore status"
/* The message, also with the status IO, if the only node that may have a copy is down. */
#define DOWN_CHUNK_MESSAGE                                                                         \
    "a chunk of this file is only on a node that is down; see toystore status"

#endif
