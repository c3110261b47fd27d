/* rpc_delta: packs a request as a Delta against a record that its receiver probably has
 * (protocol/exclusive-put.md#deltas). A wrong guess costs a round trip and nothing else: see
 * rpc_call_delta(). */
#ifndef TOYSTORE_CORE_RPC_DELTA_H
#define TOYSTORE_CORE_RPC_DELTA_H

#include "core/rpc/rpc.h"

struct delta_base {
    struct slice key;
    struct slice bytes; /* the bytes that the receiver is expected to have under `key` */
    bool of_value;      /* true if `bytes` is only the key's value, not its encoded record */
};

/* Returns true if a value or request of this size can be the base or the result of a Delta now. */
bool rpc_delta_fits(const struct core *core, size_t size);
/* Returns the parameters of a Delta that stands for `method` with `params`, or NULL if it would not
 * be much smaller. The caller owns the result. */
struct blob *rpc_delta_pack(const struct core *core, enum wire_method method,
                            const struct blob *params, const struct delta_base *base);

#endif
