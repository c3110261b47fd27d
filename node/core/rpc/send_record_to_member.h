/* send_record_to_member: helpers for sending one record to a member and reading the result. */
#ifndef TOYSTORE_CORE_RPC_SEND_RECORD_TO_MEMBER_H
#define TOYSTORE_CORE_RPC_SEND_RECORD_TO_MEMBER_H

#include "core/rpc/rpc.h"

/* Encodes the Transfer request `head` without its records. The caller must append exactly one. */
void transfer_pack_head(struct buf *out, struct transfer_request head);
/* Returns the parameters of a Transfer of one record. */
struct blob *transfer_pack(struct transfer_request head, const struct transfer_item *item);

/* Decodes the reply to a Transfer of one record, with the record's result as the status. Returns
 * false if the reply is malformed. */
bool transfer_result(struct slice result, struct replica_reply *ret);
/* Returns the status of a Transfer of one record: that of the RPC if it failed, and otherwise the
 * record's result, or TOYSTORE_INVALID for a malformed reply. */
enum toystore_status transfer_status(const struct rpc_answer *answer);

#endif
