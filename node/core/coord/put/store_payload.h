/* store_payload: the requests that coord_store.c sends to the replicas of an immutable key: a
 * tombstone, a value, a different shard of the value to each, or a link to another chunk. */
#ifndef TOYSTORE_CORE_STORE_PAYLOAD_H
#define TOYSTORE_CORE_STORE_PAYLOAD_H

#include "core/coord/put/store_encode.h"

struct store_payload {
    enum { PAYLOAD_TOMBSTONE, PAYLOAD_VALUE, PAYLOAD_SHARDS, PAYLOAD_LINK } kind;
    struct op_id name;
    uint64_t time_us;    /* when it was made, or deleted */
    struct blob *packed; /* contains `record`; of a value, it is the Transfer */
    size_t item_offset;  /* in `packed`, behind the view */
    struct slice record; /* encoded; for shards, with the whole value; for a link, empty */
    struct blob *source; /* of a link: the key of the chunk that it shares */
    struct blob *head;   /* of a value with a body, for witnesses; NULL until one is sent it */
    struct blob *shards[ELECTORATE_MAX]; /* those of struct encoded_value */
};

/* Packs the request, whose value has been encoded. `call` has its key and partition. */
void payload_init(struct core *core, struct store_payload *payload, const struct quorum_call *call,
                  const struct toystore_request *request, struct op_id name,
                  const struct encoded_value *value);
void payload_free(struct store_payload *payload);
/* Frees the bytes early, and leaves `record` empty. The request cannot be sent any more. */
void payload_drop(struct store_payload *payload, struct quorum_call *call);

/* Begins the request of a new attempt of `call`. */
void payload_begin(struct store_payload *payload, struct quorum_call *call, rpc_done_fn *answered);
/* Sends it to those of `members` that have not been sent it. A witness gets only the head of a file
 * chunk. */
void payload_send(struct core *core, struct store_payload *payload, struct quorum_call *call,
                  uint32_t members);

/* Varies the sequence of `*name` until the chunk's key, `text`, lies in the partition of `source`,
 * and updates both. Returns false if no such name exists, which is all but impossible. */
bool payload_name_link(const struct core *core, struct slice source, struct op_id *name, char *text,
                       size_t size);

#endif
