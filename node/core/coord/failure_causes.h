/* failure_causes: records how each member has answered the requests of one operation, so that an
 * error message can name the members at fault.
 *
 * An operation records each request and each reply. A successful reply deletes the entry for its
 * member and method, so the remaining entries are the obstacles of all attempts. When the operation
 * fails, they become this node's *last failure*, which ask/failed_call_log.c logs. */
#ifndef TOYSTORE_CORE_COORD_FAILURE_CAUSES_H
#define TOYSTORE_CORE_COORD_FAILURE_CAUSES_H

#include "core/rpc/rpc.h"
#include "rules/electorate.h"

enum { CAUSES_TEXT_SIZE = 240, CAUSES_KEY_SIZE = 140 };

struct cause {
    node_id member;
    uint32_t since_ms; /* if `is_unanswered`, when the first unanswered request was sent */
    uint8_t method;    /* RPC method of the request; METHOD_NONE: this node's own commit */
    uint8_t status;    /* status of the last reply or lost connection; OK: there was neither */
    bool is_unanswered;
};

struct causes {
    struct cause items[ELECTORATE_MAX];
    unsigned count;
    node_id reporter; /* member that sent the error text `report`; may be this node */
    /* Error text from the member (`reporter`) whose step of this operation failed, or NULL. */
    struct blob *report;
    uint32_t report_ms; /* duration of the failed step that the error text `report` describes */
};

struct failure {
    uint64_t at_us; /* time of the failure; 0: nothing has failed yet */
    char key[CAUSES_KEY_SIZE];
    char text[CAUSES_TEXT_SIZE];
};

void causes_free(struct causes *causes);

void causes_on_request(const struct core *core, struct causes *causes, node_id member,
                       enum wire_method method);
/* Records a member's error reply for error messages. TOYSTORE_OK clears its entry for `method`. */
void causes_on_status(struct causes *causes, node_id member, enum wire_method method,
                      enum toystore_status status);
/* Records an RPC's outcome for error messages. `status` is from the reply, if the RPC succeeded. */
void causes_on_answer(struct causes *causes, enum wire_method method,
                      const struct rpc_answer *answer, enum toystore_status status);
/* Keeps the causes that a coordinator has sent with its failure, unless those of a longer attempt
 * are known: the last attempts before a deadline are too short to show anything. Call this before
 * causes_on_answer(). `text` is untrusted. */
void causes_on_report(const struct core *core, struct causes *causes, node_id member,
                      enum wire_method method, struct slice text);
/* Copies the reason why a nested operation failed into `causes`. Call this in the nested
 * operation's callback. */
void causes_inherit(const struct core *core, struct causes *causes);

/* Writes text that names the members at fault and their errors; it is empty if there are none. Adds
 * the replicas of `key` that were not asked because they are unreachable. `key` may be NULL. */
void causes_describe(const struct core *core, const struct causes *causes, const struct slice *key,
                     char ret[CAUSES_TEXT_SIZE]);
/* Writes text for an error message: the storage nodes that do not answer this node now, and why its
 * last failed request failed, if that was after `since_us`. The text is never empty. */
void causes_describe_node(const struct core *core, uint64_t since_us, char ret[CAUSES_TEXT_SIZE]);

/* Returns true if `status` is a failure that members cause: they are down, slow, busy or full. */
bool causes_apply_to(enum toystore_status status);
/* Stores `causes` and `key` as this node's last failure, for the log. Call it just before the
 * operation's callback. `has_replicas` is false for a listing, which asks other keys' replicas. */
void causes_publish(struct core *core, const struct causes *causes, struct slice key,
                    bool has_replicas);
const struct failure *causes_last_failure(const struct core *core);

/* Writes `key` quoted for a log line, without its middle if it is too long. */
void causes_quote_key(struct slice key, char ret[CAUSES_KEY_SIZE]);

#endif
