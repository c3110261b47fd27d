/* commands: the sessions of programs that write through `Call` without being members, such as the
 * command line. Such a session lasts as long as its connection.
 *
 * A retired session is remembered for ever, so it is retired only if the connection ends while it
 * has unpublished chunks, or if this node ends first (PROTOCOL 8, "Session retirement"). */
#ifndef TOYSTORE_CORE_RETIRE_COMMANDS_H
#define TOYSTORE_CORE_RETIRE_COMMANDS_H

#include "core/retire/retire.h"

/* Identifies the put of a file record, and the chunks that the session had stored before it. */
struct command_publication {
    struct session session;
    struct op_id file;
    uint64_t stores; /* 0: the request publishes nothing */
};

/* Call this before a client's request starts, and pass the result to commands_on_published() if the
 * request succeeds. */
struct command_publication commands_on_request(struct core *core, const struct rpc_request *origin,
                                               const struct toystore_request *request);
void commands_on_published(struct core *core, const struct command_publication *publication);

/* Forgets the commands that have ended cleanly, and passes the others to `abandoned` until their
 * sessions are retired. Returns true if any command remains. */
bool commands_check(struct core *core,
                    void (*abandoned)(struct core *core, const struct session *session));

void commands_free(struct retire *retire);

#endif
