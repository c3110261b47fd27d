/* rpc_delta: see rpc_delta.h. */
#include "core/rpc/rpc_delta.h"

#include "base/record_delta.h"
#include "core/members/protocol_version.h"

bool rpc_delta_fits(const struct core *core, size_t size)
{
    size_t least = core->config.all_deltas ? 1 : RECORD_DELTA_VALUE_MIN;
    return size >= least && size <= RECORD_DELTA_VALUE_MAX &&
           protocol_allows(core, PROTOCOL_DELTAS);
}

struct blob *rpc_delta_pack(const struct core *core, enum wire_method method,
                            const struct blob *params, const struct delta_base *base)
{
    struct buf steps = {0};
    struct blob *delta = NULL;
    struct slice whole = slice_of(params->data, params->size);
    if (!rpc_delta_fits(core, base->bytes.size) || !rpc_delta_fits(core, whole.size))
        return NULL;
    record_delta_make(&steps, base->bytes, whole);
    if (steps.size <= whole.size / 4 * 3 || core->config.all_deltas)
        delta = RPC_PARAMS(delta_request, {.method = slice_str(wire_method_name(method)),
                                           .base_key = base->key,
                                           .of_value = base->of_value,
                                           .steps = buf_slice(&steps),
                                           .checksum = hash64(whole)});
    buf_free(&steps);
    return delta;
}
