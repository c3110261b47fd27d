/* non_member_client_sessions: the sessions of programs that write through `Call` without being
 * members, such as the command line. Such a session lasts as long as its connection.
 *
 * A retired session is remembered for weeks, so it is retired only if the connection ends while it
 * has unpublished chunks, or if this node ends first (protocol/sessions.md#commands). */
#ifndef TOYSTORE_CORE_RETIRE_NON_MEMBER_CLIENT_SESSIONS_H
#define TOYSTORE_CORE_RETIRE_NON_MEMBER_CLIENT_SESSIONS_H

#include "core/retire/retire.h"

/* A running request from a program that is not a member, such as the command line. */
struct command_request {
    struct session session;
    struct op_id file;
    bool is_store; /* true if the request stores a chunk or page */
    /* For the put of a file record, the number of chunks and pages that the session has stored
     * before it; otherwise 0. */
    uint64_t publishes;
};

/* Tracks the chunks that a non-member's request stores or publishes. Call it before the request
 * starts, and pass the result to commands_on_done(). */
struct command_request commands_on_request(struct core *core, const struct rpc_request *origin,
                                           const struct toystore_request *request);
void commands_on_done(struct core *core, const struct command_request *request,
                      enum toystore_status status);

/* Forgets the commands that have ended cleanly, and passes the others to `abandoned` until their
 * sessions are retired. A command has not ended while one of its stores is in progress. Returns
 * true if any command remains. */
bool commands_check(struct core *core,
                    void (*abandoned)(struct core *core, const struct session *session));

void commands_free(struct retire *retire);

#endif
