/* swim_wire: gossip as bytes. A datagram is one MessagePack array of its head, then pieces of news
 * up to its end; a payload of a full exchange is pieces of news alone. Whatever is read is bounded
 * and checked: anybody can send a datagram. */
#include "core/members/rollback_detection.h"
#include "core/members/quorum_setting.h"
#include "core/swim/swim_priv.h"

#include "wire/messages.h"
#include "wire/pack.h"

/* DATAGRAM_LEAST: what the first version sends. A storage node adds its counters and the
 * cluster's time to the rest. Once the quorum setting has a revision, every member adds that too. */
enum { DATAGRAM_FORMAT = 1, DATAGRAM_LEAST = 7, DATAGRAM_FIELDS = 11 };

static void put_text(struct buf *out, const char *text)
{
    pack_bytes(out, slice_str(text));
}

/* What a later version says besides, and an older one skips. */
static void put_tail(struct buf *out)
{
    for (int i = 0; i < PROTOCOL_TAIL; i++)
        pack_u64(out, UINT64_MAX);
}

void news_encode(struct buf *out, const struct member *member, node_id from)
{
    pack_array(out, NEWS_FIELDS + PROTOCOL_TAIL);
    pack_u64(out, member->id);
    pack_u64(out, member->incarnation);
    pack_u64(out, member->state);
    pack_u64(out, from);
    wire_put_SESSION(out, member->session);
    pack_bool(out, member->storing);
    put_text(out, member->rpc.host);
    pack_u64(out, member->rpc.port);
    put_text(out, member->gossip.host);
    pack_u64(out, member->gossip.port);
    put_text(out, member->name);
    put_text(out, member->zone);
    pack_u64(out, member->weight);
    pack_u64(out, member->nonces[0]);
    pack_u64(out, member->nonces[1]);
    pack_bytes(out, slice_of(member->cluster, CLUSTER_ID_SIZE));
    pack_u64(out, member->layout_newest);
    pack_u64(out, (member->keeps ? NEWS_KEEPS : 0) | (unsigned)member->far << NEWS_FAR_SHIFT |
                      (member->witness ? NEWS_WITNESS : 0) | (member->emptied ? NEWS_EMPTIED : 0) |
                      (member->clean ? NEWS_CLEAN : 0));
    put_tail(out);
}

void datagram_begin(struct buf *out, const struct core *core, enum datagram_type type, uint64_t seq,
                    node_id target)
{
    bool first_version = core->protocol.speaks == 1; /* it says no more than its clock */
    uint64_t quorum_revision = quorum_setting_revision(core);
    bool has_progress = !first_version && (core->config.storing || quorum_revision != 0);
    bool has_disk = has_progress || (!first_version && core->condition.disk_size != 0);
    int fields = first_version ? DATAGRAM_LEAST + 1
                 : has_progress ? DATAGRAM_FIELDS + 2 + (quorum_revision != 0)
                 : has_disk    ? DATAGRAM_FIELDS
                               : DATAGRAM_FIELDS - 2;
    pack_array(out, (uint32_t)fields + PROTOCOL_TAIL);
    pack_u64(out, DATAGRAM_FORMAT);
    put_text(out, core->config.cluster_name);
    pack_bytes(out, slice_of(core->self.cluster, CLUSTER_ID_SIZE));
    pack_u64(out, type);
    pack_u64(out, seq);
    pack_u64(out, core->id);
    pack_u64(out, target);
    pack_u64(out, core->wall_us > 0 ? (uint64_t)core->wall_us : 0);
    if (!first_version)
        pack_u64(out, core->protocol.speaks);
    if (has_disk) {
        pack_u64(out, core->condition.disk_size);
        pack_u64(out, core->condition.disk_free);
    }
    if (has_progress) {
        wire_put_PROGRESS(out, core->config.storing ? progress_own(core) : (struct node_progress){0});
        pack_u64(out, swim_clock_announced_us(core));
        if (quorum_revision != 0)
            pack_u64(out, quorum_revision);
    }
    put_tail(out);
}

bool datagram_decode(struct slice bytes, struct datagram *ret)
{
    struct cursor cursor = cursor_of(bytes);
    uint32_t count;
    uint64_t format, type;
    if (bytes.size > DATAGRAM_SIZE_MAX || !cursor_array(&cursor, &count) ||
        count < DATAGRAM_LEAST || !cursor_u64(&cursor, &format) || format != DATAGRAM_FORMAT ||
        !cursor_bytes(&cursor, &ret->cluster_name) || !cursor_bytes(&cursor, &ret->cluster_id) ||
        ret->cluster_id.size != CLUSTER_ID_SIZE || !cursor_u64(&cursor, &type) ||
        type >= SWIM_TYPES || !cursor_u64(&cursor, &ret->seq) || !cursor_u64(&cursor, &ret->from) ||
        !cursor_u64(&cursor, &ret->target))
        return false;
    ret->wall_us = 0;
    ret->speaks = 1;
    if (count > DATAGRAM_LEAST && !cursor_u64(&cursor, &ret->wall_us))
        return false;
    if (count > DATAGRAM_LEAST + 1 && !cursor_u64(&cursor, &ret->speaks))
        return false;
    ret->condition = (struct condition){0};
    if (count >= DATAGRAM_FIELDS && (!cursor_u64(&cursor, &ret->condition.disk_size) ||
                                     !cursor_u64(&cursor, &ret->condition.disk_free)))
        return false;
    struct cursor ahead = cursor;
    bool has_progress = count > DATAGRAM_FIELDS && wire_get_PROGRESS(&ahead, &ret->progress);
    if (!has_progress)
        ret->progress = (struct node_progress){0};
    if (!has_progress || count == DATAGRAM_FIELDS + 1 || !cursor_u64(&ahead, &ret->cluster_us))
        ret->cluster_us = 0;
    if (!has_progress || count <= DATAGRAM_FIELDS + 2 || !cursor_u64(&ahead, &ret->quorum_revision))
        ret->quorum_revision = 0;
    for (uint32_t i = DATAGRAM_FIELDS; i < count; i++)
        if (!cursor_skip(&cursor, NULL))
            return false;
    ret->type = (enum datagram_type)type;
    ret->news = cursor;
    return true;
}
