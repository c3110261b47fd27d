/* Any bytes as the stored counters of a node: it starts from them, and stores them again. The
 * same bytes as its stored clients, resumption, sessions, sweep and scrub. */
#include "fuzz.h"

#include "core/core.h"
#include "core/members/members_priv.h"
#include "core/members/rollback_detection.h"
#include "core/repair/scrub_key_progress.h"
#include "core/retire/retire.h"
#include "core/retire/retire_priv.h"
#include "core/swim/known_clients.h"
#include "core/view/abandoned_history_peers.h"
#include "rules/key.h"
#include "wire/messages.h"
#include "wire/pack.h"

enum { PEER = 7 };

static void fuzz_scrub_keys(struct slice bytes)
{
    struct scrub_keys keys = {0};
    scrub_keys_decode(bytes, &keys);
    struct blob *before = blob_ref(keys.next);
    scrub_keys_skip(&keys);
    assert(keys.state == SCRUB_KEYS_NONE ||
           slice_compare(blob_slice(keys.next), blob_slice(before)) > 0);
    blob_unref(&before);
    scrub_keys_clear(&keys);
}

void fuzz_one(struct slice bytes)
{
    struct core *core = core_new(&(struct core_config){.storing = true});
    struct batch batch = {0};
    members_append(core, &core->self);
    members_add(core, &(struct member){.id = PEER, .storing = true});
    progress_restore(core, slice_str(META_PROGRESS), bytes);
    progress_restore(core, slice_str(META_STARTS), bytes);
    lineage_restore(core, bytes);
    session_restore(core, bytes);
    retire_sweep_restore(core, bytes);
    fuzz_scrub_keys(bytes);
    struct cursor clients = cursor_of(bytes);
    for (struct address address; known_clients_next(&clients, &address);)
        assert(address.port != 0 && strlen(address.host) < sizeof address.host);
    core->self.nonces[0] = 1;
    progress_new_start(core, false, &batch);
    assert(progress_hear_of_self(core, PEER, progress_own(core), 0));
    batch_free(&batch);
    core_free(core);
}

static void put_progress(struct prng *prng, struct buf *out)
{
    wire_put_PROGRESS(
        out, (struct node_progress){prng_next(prng), prng_below(prng, 99), prng_below(prng, 99)});
}

static void put_sessions(struct buf *out)
{
    pack_array(out, 1);
    wire_put_SESSION(out, (struct session){{PEER}});
}

static void put_sweep(struct prng *prng, struct buf *out)
{
    wire_put_U32(out, 1);
    pack_u64(out, prng_next(prng));
    pack_bytes(out, slice_str(KEY_CHUNKS "7"));
    pack_bool(out, false);
    pack_array(out, 1);
    wire_put_OPID(out, (struct op_id){.sequence = prng_next(prng)});
    pack_bool(out, true); /* the repair */
    for (unsigned times = 0; times < 3; times++)
        pack_u64(out, prng_next(prng));
    pack_bool(out, false);
    wire_put_OPID(out, (struct op_id){0});
    for (unsigned reason = 0; reason < KEPT_REASONS; reason++)
        pack_u64(out, reason);
    pack_bool(out, false);
    pack_array(out, 0);
    pack_bytes(out, slice_str(KEY_PAGES "7"));
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    if (prng_chance(prng, 1, 8)) {
        put_sessions(out);
        put_sessions(out);
        return;
    }
    if (prng_chance(prng, 1, 8)) {
        put_sweep(prng, out);
        return;
    }
    if (prng_chance(prng, 1, 8)) {
        struct scrub_keys keys = {.state = SCRUB_KEYS_READING};
        scrub_keys_advance(&keys, slice_str("a\xff"), prng_below(prng, 99));
        scrub_keys_encode(out, &keys);
        scrub_keys_clear(&keys);
        return;
    }
    if (prng_chance(prng, 1, 4)) {
        wire_put_BYTES(out, slice_str("127.0.0.1"));
        wire_put_U32(out, (uint32_t)prng_below(prng, 2ULL * UINT16_MAX));
        return;
    }
    bool is_starts = prng_chance(prng, 1, 2);
    if (is_starts)
        wire_put_U64(out, prng_below(prng, 99));
    put_progress(prng, out);
    for (uint64_t count = prng_below(prng, is_starts ? 200 : 4); count > 0; count--) {
        if (!is_starts)
            wire_put_NODE(out, prng_below(prng, PEER + 1));
        put_progress(prng, out);
    }
}
