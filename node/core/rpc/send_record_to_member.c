/* send_record_to_member: encoding and decoding for Transfer requests of one record; see
 * send_record_to_member.h. */
#include "core/rpc/send_record_to_member.h"

#include "wire/pack.h"

/* Encodes a Transfer request up to its one record, which the caller appends. The records are the
 * last field, and an empty list takes one byte. Replacing that byte with the header of a one-item
 * list lets the caller encode the item in place. */
void transfer_pack_head(struct buf *out, struct transfer_request head)
{
    head.records = (struct wire_list){0};
    transfer_request_encode(out, &head);
    out->size--;
    pack_array(out, 1);
}

struct blob *transfer_pack(struct transfer_request head, const struct transfer_item *item)
{
    struct buf out = {0};
    buf_reserve(&out, item->record.size + item->key.size + 256);
    transfer_pack_head(&out, head);
    transfer_item_encode(&out, item);
    return buf_take(&out);
}

bool transfer_result(struct slice result, struct replica_reply *ret)
{
    struct transfer_reply reply;
    if (!transfer_reply_decode(result, &reply))
        return false;
    ret->status = reply.status;
    ret->view = reply.view;
    struct cursor cursor = cursor_of(reply.results.items);
    return reply.status != TOYSTORE_OK ||
           (reply.results.count == 1 && wire_get_U32(&cursor, &ret->status));
}

enum toystore_status transfer_status(const struct rpc_answer *answer)
{
    struct replica_reply reply;
    if (answer->status != TOYSTORE_OK)
        return answer->status;
    return transfer_result(answer->result, &reply) ? (enum toystore_status)reply.status
                                                   : TOYSTORE_INVALID;
}
