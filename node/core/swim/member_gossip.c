/* member_gossip: decodes gossip about a member. It needs no core, so a command can use it too. */
#include "core/swim/member_gossip.h"

#include "wire/messages.h"

/* Decodes a string for logs and reports. Returns false if it is too long or has control bytes. */
static bool read_text(struct cursor *cursor, char *ret, size_t ret_size)
{
    struct slice text;
    if (!cursor_bytes(cursor, &text) || text.size >= ret_size)
        return false;
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] < 0x20 || text.data[i] == 0x7f)
            return false;
    if (text.size > 0)
        memcpy(ret, text.data, text.size);
    ret[text.size] = 0;
    return true;
}

static bool read_address(struct cursor *cursor, struct address *ret)
{
    uint64_t port;
    if (!read_text(cursor, ret->host, sizeof ret->host) || ret->host[0] == 0 ||
        !cursor_u64(cursor, &port) || port == 0 || port > UINT16_MAX)
        return false;
    ret->port = (uint16_t)port;
    return true;
}

static bool read_attributes(struct cursor *cursor, struct member *member)
{
    struct slice cluster;
    if (!read_address(cursor, &member->rpc) || !read_address(cursor, &member->gossip) ||
        !read_text(cursor, member->name, sizeof member->name) ||
        !read_text(cursor, member->zone, sizeof member->zone) ||
        !wire_get_U32(cursor, &member->weight) || !cursor_u64(cursor, &member->nonces[0]) ||
        !cursor_u64(cursor, &member->nonces[1]) || !cursor_bytes(cursor, &cluster) ||
        cluster.size != CLUSTER_ID_SIZE || !wire_get_U32(cursor, &member->layout_newest))
        return false;
    memcpy(member->cluster, cluster.data, CLUSTER_ID_SIZE);
    return true;
}

bool news_read(struct cursor *cursor, struct news *ret)
{
    struct member *member = &ret->member;
    uint32_t count;
    uint64_t state, flags;
    *ret = (struct news){.from = 0};
    if (!cursor_array(cursor, &count) || count < NEWS_FIELDS || !cursor_u64(cursor, &member->id) ||
        member->id == 0 || !cursor_u64(cursor, &member->incarnation) ||
        !cursor_u64(cursor, &state) || state > TOYSTORE_LEFT || !cursor_u64(cursor, &ret->from) ||
        !wire_get_SESSION(cursor, &member->session) || !cursor_bool(cursor, &member->storing) ||
        !read_attributes(cursor, member) || !cursor_u64(cursor, &flags))
        return false;
    member->state = (enum toystore_member_state)state;
    member->keeps = (flags & NEWS_KEEPS) != 0;
    member->witness = (flags & NEWS_WITNESS) != 0;
    member->emptied = (flags & NEWS_EMPTIED) != 0;
    member->clean = (flags & NEWS_CLEAN) != 0;
    member->far = flags >> NEWS_FAR_SHIFT & FAR_MAX;
    for (uint32_t i = NEWS_FIELDS; i < count; i++)
        if (!cursor_skip(cursor, NULL))
            return false;
    return true;
}
