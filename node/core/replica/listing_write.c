/* listing_write: adds the rows of the listing index to the batch of an operation on a key. */
#include "core/members/protocol_version.h"
#include "core/replica/replica_priv.h"
#include "core/replica/tree.h"
#include "rules/key.h"

static void add_to_batch(void *arg, struct slice row, struct buf *value)
{
    if (value != NULL)
        batch_put_blob(arg, TOYSTORE_LISTING, row, buf_take(value));
    else
        batch_remove(arg, TOYSTORE_LISTING, row);
}

void listing_before_work(struct replica_op *op)
{
    struct listing listing;
    if (op->depth != REPLICA_DECODED || op->was_damaged) {
        op->listed_before = (struct listing_state){.presence = LISTED_UNKNOWN};
    } else if (op->before.size == 0) {
        op->listed_before = listing_state_of(NULL);
    } else {
        listing_of(&op->work.record, &listing);
        op->listed_before = listing_state_of(&listing);
    }
}

/* Writes or removes only the key's LISTING_MAIN row, so that the node can still be downgraded. */
static void write_main_row(struct replica_work *work, const struct listing *listing)
{
    struct buf row = {0}, value = {0};
    listing_row_of_key(&row, LISTING_MAIN, work->key);
    if (listing != NULL)
        listing_encode(&value, listing);
    add_to_batch(&work->batch, buf_slice(&row), listing != NULL ? &value : NULL);
    buf_free(&row);
}

void listing_on_write(struct core *core, struct replica_op *op)
{
    struct replica_work *work = &op->work;
    struct listing listing;
    const struct listing *after = op->has ? &listing : NULL;
    if (!listing_wanted(work->key))
        return;
    if (op->has)
        listing_of(&work->record, &listing);
    if (!protocol_allows(core, PROTOCOL_SORTED_LISTINGS)) {
        write_main_row(work, after);
        return;
    }
    struct listing_state before = op->listed_before;
    if (tree_marked(core, &op->token_id))
        before.presence = LISTED_UNKNOWN;
    if (listing_state_of(after).presence == LISTED_LIVE &&
        (before.presence == LISTED_DELETED || before.presence == LISTED_UNKNOWN))
        listing_reads_on_revival(core, work->key);
    listing_write_rows(work->key, &before, after, add_to_batch, &work->batch);
}

void listing_complete_key(struct replica_op *op)
{
    static const struct listing_state unknown = {.presence = LISTED_UNKNOWN};
    struct replica_work *work = &op->work;
    /* A corrupt record is listed like one with siblings, so that a get decides. */
    struct listing listing = {.kind = TOYSTORE_FILE, .sloppy = true};
    struct record kept = {0};
    if (!work->damaged && work->entry.record.size == 0)
        return;
    if (!work->damaged)
        listing_of(&work->record, &listing);
    else if (work->listed.size > 0 && record_decode(&work->arena, work->listed, &kept) == 0)
        listing_of(&kept, &listing);
    struct listing_state state = listing_state_of(&listing);
    work->batch.need = BATCH_OPTIONAL;
    if (state.presence == LISTED_DELETED)
        listing_write_rows(work->key, &unknown, &listing, add_to_batch, &work->batch);
    else
        listing_write_sorted_rows(work->key, &unknown, &state, add_to_batch, &work->batch);
}
