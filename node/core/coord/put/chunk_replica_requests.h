/* chunk_replica_requests: the requests that coord_store.c sends to the replicas of an immutable
 * key: a tombstone, a value, a different shard of the value to each, or a link to another chunk. */
#ifndef TOYSTORE_CORE_COORD_PUT_CHUNK_REPLICA_REQUESTS_H
#define TOYSTORE_CORE_COORD_PUT_CHUNK_REPLICA_REQUESTS_H

#include "core/coord/put/chunk_encoding.h"

struct store_payload {
    enum { PAYLOAD_TOMBSTONE, PAYLOAD_VALUE, PAYLOAD_SHARDS, PAYLOAD_LINK } kind;
    struct op_id name;
    uint64_t time_us;    /* time at which the chunk or page was created or deleted */
    struct blob *packed; /* buffer that contains `record`; for PAYLOAD_VALUE, the whole Transfer */
    /* Offset in the encoded Transfer (`packed`) of the item, which follows the cluster view. */
    size_t item_offset;
    struct slice record; /* encoded record: with the whole value for shards, and empty for a link */
    struct blob *source; /* for PAYLOAD_LINK, the key of the chunk whose data is shared */
    /* The chunk's metadata without its body, for witnesses; NULL until first needed. */
    struct blob *head;
    /* Erasure-coded shards, shared with struct encoded_value. */
    struct blob *shards[ELECTORATE_MAX];
};

/* Builds the message that stores `request` at the replicas, from its encoded `value`. `call`
 * supplies the key and partition. */
void payload_init(struct core *core, struct store_payload *payload, const struct quorum_call *call,
                  const struct toystore_request *request, struct op_id name,
                  const struct encoded_value *value);
void payload_free(struct store_payload *payload);
/* Frees the payload's buffers early, and leaves `record` empty. It cannot be sent afterwards. */
void payload_drop(struct store_payload *payload, struct quorum_call *call);

/* Makes the payload the current request of a new attempt of `call`, without sending it yet. */
void payload_begin(struct store_payload *payload, struct quorum_call *call, rpc_done_fn *answered);
/* Sends the payload to those of `members` that have not been sent it. A witness gets only the head
 * (metadata) of a file chunk. */
void payload_send(struct core *core, struct store_payload *payload, struct quorum_call *call,
                  uint32_t members);

/* Names a clone of the chunk `source`: varies the sequence number of `*name` until the chunk's key,
 * `text`, lies in the partition of `source`, and updates both. Returns false if no such name
 * exists, which is all but impossible. */
bool payload_name_link(const struct core *core, struct slice source, struct op_id *name, char *text,
                       size_t size);

#endif
