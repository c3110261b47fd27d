/* Any bytes as a stored summary, and as each of its sections. What is loaded can be saved again. */
#include "fuzz.h"

#include "core/core.h"
#include "core/replica/grave.h"
#include "core/replica/snapshot_only_data.h"
#include "core/replica/tree.h"
#include "core/shutdown_summary.h"
#include "core/view/view_priv.h"

enum { PARTITIONS = 2 };

static struct core *open_core(void)
{
    struct core *core = core_new(&(struct core_config){.storing = true, .slow_recount_ms = 1});
    view_size_partitions(core, PARTITIONS);
    core->views->newest = 1; /* without a live partition */
    core->nonces = base_alloc(sizeof *core->nonces);
    core->nonce_count = 1;
    return core;
}

static void close_core(struct core *core)
{
    core->views->newest = 0;
    core_free(core);
}

static void on_first_page(struct core *core)
{
    (void)core;
}

static void load(struct core *core, struct slice stored)
{
    struct summary summary;
    summary_open(core, stored, &summary);
    summary_load(core, &summary, on_first_page);
}

void fuzz_one(struct slice bytes)
{
    struct batch batch = {0};
    struct core *core = open_core();
    load(core, bytes);
    close_core(core);

    core = open_core();
    trees_load(core, bytes);
    graves_load(core, bytes);
    retained_load(core, bytes);
    uint32_t unknown = trees_unknown_count(core);
    summary_put(core, &(struct core_event){0}, &batch);
    close_core(core);

    core = open_core();
    load(core, blob_slice(batch.writes[0].value));
    assert(batch.count > 1 || trees_unknown_count(core) == unknown);
    batch_free(&batch);
    close_core(core);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    struct core *core = open_core();
    struct batch batch = {0};
    for (uint64_t count = prng_below(prng, 20); count > 0; count--) {
        struct hash128 token, mark;
        prng_bytes(prng, token.bytes, sizeof token.bytes);
        mark = token_damaged(core, &token);
        tree_update(core, slice_str("key"), &token, NULL, count % 4 == 0 ? &mark : &token);
    }
    switch (prng_below(prng, 4)) {
    case 0:
        trees_save(core, out);
        break;
    case 1:
        graves_save(core, out);
        break;
    case 2:
        for (unsigned i = 0; i <= 12; i++)
            wire_put_U64(out, i == 0 ? 2 : prng_below(prng, 3));
        break;
    default:
        summary_put(core, &(struct core_event){0}, &batch);
        buf_append(out, batch.writes[0].value->data, batch.writes[0].value->size);
    }
    batch_free(&batch);
    close_core(core);
}
