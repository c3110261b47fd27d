/* The message of a fetch that every node has answered, none of them with a readable copy. Clients
 * tell a lost chunk from an outage by it, because both have the status IO. */
#ifndef TOYSTORE_RULES_LOST_CHUNK_H
#define TOYSTORE_RULES_LOST_CHUNK_H

#define LOST_CHUNK_MESSAGE "no node can read a chunk of this file; see toystore status"

#endif
