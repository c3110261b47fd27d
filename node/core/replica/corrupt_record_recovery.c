/* corrupt_record_recovery: recovers a corrupt record that has no other replica. The listing index
 * still has its kind, attributes and version, so the key can be deleted, replaced or renamed onto.
 * A record that needs no value, typically a directory, is restored completely. The operation then
 * continues in lease_recall_wait.c. */
#include "core/replica/replica_priv.h"
#include "core/view/view.h"
#include "rules/key.h"
#include "rules/version.h"

bool replica_sole_owner(const struct core *core, struct slice key)
{
    struct electorate electorate;
    view_electorate_key(core, key, 0, 0, &electorate);
    return electorate.layout_count == 1 && electorate.layouts[0].n == 1;
}

/* ---- restoring the record ---- */

static void repair_work(struct core *core, struct replica_work *work)
{
    (void)core;
    work->write = replica_op_of(work)->restored;
}

static void repair_on_done(struct core *core, struct replica_work *work)
{
    (void)core, (void)work; /* if the write failed, the next read tries again */
}

/* Whether the index entry describes the whole record. A directory with its own prefix, or a rename
 * intent record, also needs its value. */
static bool has_no_value(const struct listing *listing)
{
    const uint32_t moved = TOYSTORE_FLAG_PREFIX | TOYSTORE_FLAG_MOVING;
    return listing->plain &&
           (listing->kind == TOYSTORE_TOMBSTONE ||
            (listing->kind == TOYSTORE_DIRECTORY && (listing->attributes.flags & moved) == 0));
}

static void restore_from_listing(struct core *core, struct replica_op *op,
                                 const struct listing *listing)
{
    struct replica_work *work = &op->work;
    struct record record = {.has_register = true, .reg.ballot = listing->ballot};
    struct version *version = &record.reg.version;
    struct buf bytes = {0};
    record.reg.born = listing->ballot.era;
    version->op = listing->op;
    version->kind = listing->kind;
    version->attributes = listing->attributes;
    version->node = core->id;
    version->checksum = version_checksum(version);
    record_encode(&bytes, &record);
    work->listed = arena_copy(&work->arena, buf_slice(&bytes));
    buf_free(&bytes);
    if (!has_no_value(listing))
        return;
    op->restored = true;
    work->damaged = false;
    work->record = record;
    work->entry = (struct entry){.settled = true, .record = work->listed};
    if (op->work_fn != repair_work)
        replica_run(core, work->key, repair_work, repair_on_done, 0, 0);
}

/* ---- reading the index ---- */

static void index_load(struct core *core, const struct replica_op *op, enum listing_range range);

static void index_on_loaded(struct core *core, const struct core_event *event, struct resume resume)
{
    struct replica_op *op = pool_get(&core->replica->ops, resume.handle);
    struct listing listing;
    struct buf index = {0};
    if (event->status == -ENOENT && resume.index == LISTING_MAIN) {
        index_load(core, op, LISTING_DELETED);
        return;
    }
    listing_row_of_key(&index, LISTING_MAIN, op->work.key);
    if (event->status == 0 &&
        listing_decode(buf_slice(&index), blob_slice(event->bytes), &listing) && !listing.sloppy &&
        !ballot_none(&listing.ballot))
        restore_from_listing(core, op, &listing);
    buf_free(&index);
    replica_tell(core, op);
}

static void index_load(struct core *core, const struct replica_op *op, enum listing_range range)
{
    struct buf index = {0};
    listing_row_of_key(&index, range, op->work.key);
    disk_load(core, TOYSTORE_LISTING, buf_slice(&index),
              resume_to(index_on_loaded, op->handle, range));
    buf_free(&index);
}

bool replica_ask_index(struct core *core, struct replica_op *op)
{
    struct slice key = op->work.key;
    if (!listing_wanted(key) || key_has_prefix(key, KEY_LAYOUTS) || !replica_sole_owner(core, key))
        return false;
    index_load(core, op, LISTING_MAIN);
    return true;
}
