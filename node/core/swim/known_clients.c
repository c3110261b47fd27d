/* known_clients: see known_clients.h. They have a key of their own, because an earlier release
 * would take an entry of "members" for a node that it must wait for. */
#include "core/swim/known_clients.h"

#include "core/members/members.h"
#include "wire/messages.h"

void known_clients_put(const struct core *core, struct batch *batch)
{
    struct buf value = {0};
    for (size_t i = 1; i < members_count(core); i++) {
        const struct member *member = members_at(core, i);
        /* One that counts as dead may only be cut off, and is usually forgotten in a minute. */
        if (member->storing || member->state == TOYSTORE_LEFT)
            continue;
        wire_put_BYTES(&value, slice_str(member->rpc.host));
        wire_put_U32(&value, member->rpc.port);
    }
    if (value.size > 0)
        batch_put_blob(batch, TOYSTORE_META, slice_str(META_CLIENTS), buf_take(&value));
    else
        batch_remove(batch, TOYSTORE_META, slice_str(META_CLIENTS));
}

bool known_clients_next(struct cursor *cursor, struct address *ret)
{
    struct slice host;
    uint32_t port;
    if (cursor->at == cursor->end || !wire_get_BYTES(cursor, &host) || host.size == 0 ||
        host.size >= sizeof ret->host || !wire_get_U32(cursor, &port) || port == 0 ||
        port > UINT16_MAX)
        return false;
    *ret = (struct address){.port = (uint16_t)port};
    memcpy(ret->host, host.data, host.size);
    return true;
}
