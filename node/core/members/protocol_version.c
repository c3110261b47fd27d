/* protocol_version: the lowest protocol version that this node accepts and the cluster's active
 * version. Both are kept in memory and stored with the node's identity. */
#include "core/members/protocol_version.h"
#include "core/members/identity.h"

void protocol_init(struct core *core)
{
    uint32_t wanted = core->config.protocol;
    core->protocol.speaks = wanted != 0 ? wanted : PROTOCOL_VERSION_HIGH;
    protocol_restore(core, 0, 0);
}

void protocol_restore(struct core *core, uint32_t lets_in, uint32_t agreed)
{
    struct protocol *protocol = &core->protocol;
    protocol->lets_in = protocol->lets_in_noted = (uint32_t)max_u64(lets_in, PROTOCOL_VERSION_LOW);
    protocol->agreed = protocol->agreed_coming = (uint32_t)max_u64(agreed, 1);
}

static void store_versions(struct core *core);

static void store_on_retry_timer(struct core *core, struct timer *timer)
{
    (void)timer;
    store_versions(core);
}

static void store_on_commit(struct core *core, const struct core_event *event, struct resume resume)
{
    struct protocol *protocol = &core->protocol;
    if (disk_again(core, event->status, &protocol->again, store_on_retry_timer))
        return;
    protocol->noting = false;
    if (event->status != 0)
        return; /* the node is stopping, and has not announced the versions */
    bool agreed = resume.index > protocol->agreed;
    protocol->lets_in_noted = (uint32_t)resume.handle;
    protocol->agreed = (uint32_t)resume.index;
    if (agreed)
        core_log(core, LOG_INFO, "cluster protocol version is now %u", protocol->agreed);
    if (protocol->lets_in != protocol->lets_in_noted || protocol->agreed_coming != protocol->agreed)
        store_versions(core);
}

static void store_versions(struct core *core)
{
    struct protocol *protocol = &core->protocol;
    struct batch batch = {0};
    protocol->noting = true;
    identity_put(core, &batch);
    disk_commit(core, &batch, true,
                resume_to(store_on_commit, protocol->lets_in, protocol->agreed_coming));
}

bool protocol_raise_minimum(struct core *core, uint32_t version)
{
    struct protocol *protocol = &core->protocol;
    if (version <= protocol->lets_in || version > protocol->speaks)
        return false;
    protocol->lets_in = version;
    if (!protocol->noting)
        store_versions(core);
    return true;
}

bool protocol_activate(struct core *core, uint32_t version)
{
    struct protocol *protocol = &core->protocol;
    if (version <= protocol->agreed_coming || version > protocol->speaks)
        return false;
    protocol->agreed_coming = version;
    if (!protocol_raise_minimum(core, version) && !protocol->noting)
        store_versions(core);
    return true;
}
