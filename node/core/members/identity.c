/* identity: which member this data directory is (protocol/versions.md#older-processes):
 * "identity" of TOYSTORE_META.
 *
 * Its format number is the lowest protocol version that this node lets in: what has been stored
 * since then may be more than an older toystore understands, and that one reads no newer format.
 *
 * Enters from boot, and from swim where others know better; leaves to the disk. */
#include "core/members/identity.h"
#include "core/members/protocol_version.h"

#include <stdlib.h>

#include "wire/cursor.h"
#include "wire/pack.h"

/* LEAST: what the first version writes. A witness adds its role. */
enum { IDENTITY_LEAST = 5, IDENTITY_FIELDS = 6, IDENTITY_WITNESS_FIELDS = 7 };

#define WITNESS_IDS (UINT64_C(0xffff) << 48)

void identity_draw(struct core *core)
{
    do
        core->id = prng_next(&core->prng);
    while (core->id == 0 || core->id >= WITNESS_IDS);
    core->self.witness = core->config.witness;
    if (core->self.witness)
        core->id |= WITNESS_IDS;
}

static bool peek(struct slice value, uint64_t *ret_id, uint64_t *ret_incarnation)
{
    struct cursor cursor = cursor_of(value);
    uint32_t count;
    uint64_t format;
    return cursor_array(&cursor, &count) && cursor_u64(&cursor, &format) &&
           cursor_u64(&cursor, ret_id) && cursor_u64(&cursor, ret_incarnation);
}

int64_t identity_compare(struct slice kept, struct slice stored)
{
    uint64_t id, incarnation, stored_id, stored_incarnation;
    if (!peek(kept, &id, &incarnation))
        return INT64_MIN;
    if (!peek(stored, &stored_id, &stored_incarnation))
        return INT64_MAX;
    return id == stored_id ? (int64_t)(incarnation - stored_incarnation) : INT64_MIN;
}

uint64_t identity_newer_protocol(const struct core *core, struct slice value)
{
    struct cursor cursor = cursor_of(value);
    uint32_t count;
    uint64_t format;
    /* Only the first field keeps its meaning in later formats. */
    if (!cursor_array(&cursor, &count) || count == 0 || !cursor_u64(&cursor, &format))
        return 0;
    return format > core->protocol.speaks ? format : 0;
}

bool identity_restore(struct core *core, struct slice value)
{
    struct cursor cursor = cursor_of(value);
    uint32_t count, nonce_count;
    uint64_t format, id, incarnation, agreed = 1;
    struct slice cluster;
    if (!cursor_array(&cursor, &count) || count < IDENTITY_LEAST || !cursor_u64(&cursor, &format) ||
        format == 0 || format > core->protocol.speaks || !cursor_u64(&cursor, &id) || id == 0 ||
        !cursor_u64(&cursor, &incarnation) || !cursor_bytes(&cursor, &cluster) ||
        cluster.size != CLUSTER_ID_SIZE || !cursor_array(&cursor, &nonce_count) ||
        nonce_count > NONCES_MAX)
        return false;
    core->nonces = base_realloc(core->nonces, (nonce_count + 1) * sizeof *core->nonces);
    for (core->nonce_count = 0; core->nonce_count < nonce_count; core->nonce_count++)
        if (!cursor_u64(&cursor, &core->nonces[core->nonce_count]))
            return false;
    if (count > IDENTITY_LEAST && (!cursor_u64(&cursor, &agreed) || agreed > format))
        return false;
    core->self.witness = false;
    if (count >= IDENTITY_WITNESS_FIELDS && !cursor_bool(&cursor, &core->self.witness))
        return false;
    protocol_restore(core, (uint32_t)format, (uint32_t)agreed);
    core->id = id;
    core->self.incarnation = incarnation;
    memcpy(core->self.cluster, cluster.data, CLUSTER_ID_SIZE);
    return true;
}

void identity_put(const struct core *core, struct batch *batch)
{
    struct buf out = {0};
    bool witness = core->self.witness, agreed = witness || core->protocol.agreed_coming > 1;
    pack_array(&out, witness ? IDENTITY_WITNESS_FIELDS : agreed ? IDENTITY_FIELDS : IDENTITY_LEAST);
    pack_u64(&out, core->protocol.lets_in);
    pack_u64(&out, core->id);
    pack_u64(&out, core->self.incarnation);
    pack_bytes(&out, slice_of(core->self.cluster, CLUSTER_ID_SIZE));
    pack_array(&out, (uint32_t)core->nonce_count);
    for (size_t i = 0; i < core->nonce_count; i++)
        pack_u64(&out, core->nonces[i]);
    if (agreed)
        pack_u64(&out, core->protocol.agreed_coming);
    if (witness)
        pack_bool(&out, true);
    batch_put_blob(batch, TOYSTORE_META, slice_str(META_IDENTITY), buf_take(&out));
}

static void insert(struct core *core, size_t at, uint64_t nonce)
{
    core->nonces = base_realloc(core->nonces, (core->nonce_count + 1) * sizeof *core->nonces);
    if (core->nonce_count == NONCES_MAX)
        core->nonce_count--;
    memmove(core->nonces + at + 1, core->nonces + at,
            (core->nonce_count - at) * sizeof *core->nonces);
    core->nonces[at] = nonce;
    core->nonce_count++;
}

void identity_add_start(struct core *core, uint64_t nonce)
{
    insert(core, 1, nonce); /* behind the present one */
}

/* Every start appends one, so that copies of a directory can be told from each other. */
void identity_new_start(struct core *core)
{
    insert(core, 0, prng_next(&core->prng));
    core->self.nonces[0] = core->nonces[0];
    core->self.nonces[1] = core->nonce_count > 1 ? core->nonces[1] : 0;
}

void identity_inherit(struct core *core, node_id id, uint64_t incarnation)
{
    assert(!core->config.storing && !core->started);
    core->id = id;
    core->self.incarnation = incarnation;
}

void identity_save(struct core *core)
{
    struct batch batch = {0};
    identity_put(core, &batch);
    disk_commit(core, &batch, false, (struct resume){0});
}

void identity_stop_duplicate(struct core *core, const struct address *other)
{
    core_stop(core, -ESTALE,
              "this node already runs at %s:%u, from another copy of this data directory",
              other->host, other->port);
}
