/* recent_writes_journal: see recent_writes_journal.h. A row is named PREFIX, start, time, key. The
 * time is rounded down, so that a busy key gets few rows. Rows of earlier starts have no usable
 * time, and count as made at the first mark of this start. The value of a chunk's row has the
 * entry's `layout` and `is_copy`. It is empty for a register, whose ballot names its layout, and in
 * the rows of older releases. */
#include "core/replica/recent_writes_journal.h"

#include "base/byte_order.h"
#include "core/members/protocol_version.h"
#include "core/replica/replica_priv.h"
#include "core/view/view.h"
#include "rules/chunk.h"
#include "rules/key.h"
#include "wire/values.h"

#define PREFIX META_JOURNAL

enum {
    PREFIX_SIZE = sizeof PREFIX - 1,
    HEAD_SIZE = PREFIX_SIZE + 16,
    ROUNDING_MS = 10000,
    /* Age at which an entry's write is synced: covers the rounding of its time, the duration of a
     * put, and the longest delay of a sync. */
    OLD_MS = 60000,
    DROP_PAGE = 1024
};

static uint64_t this_start(const struct core *core)
{
    return core->nonce_count > 0 ? core->nonces[0] : 0;
}

static void append_head(struct buf *out, uint64_t start, uint64_t ms)
{
    buf_append(out, PREFIX, PREFIX_SIZE);
    append_be(out, start, 8);
    append_be(out, ms, 8);
}

static struct journal_mark head_of(struct slice row)
{
    return (struct journal_mark){.start = load_be(row.data + PREFIX_SIZE, 8),
                                 .ms = load_be(row.data + PREFIX_SIZE + 8, 8)};
}

/* The journal's clock begins at OLD_MS, so that an age can be subtracted. */
static uint64_t now_ms(const struct core *core)
{
    return core->now_us / 1000 + OLD_MS;
}

/* ---- writing ---- */

/* Returns true if the stamp may be later than what the last snapshot has made durable. */
static bool is_recent(const struct core *core, uint64_t stamp_us)
{
    uint64_t sealed_us = core->snapshot_clock.marks.fence_us;
    if (core->retention.known)
        sealed_us = min_u64(sealed_us, core->retention.closed_us);
    return stamp_us + OLD_MS * 1000ull > sealed_us;
}

static bool is_chunk(struct replica_work *work, struct slice bytes)
{
    const struct record *record = chunk_decode(&work->arena, bytes);
    return record != NULL && record->reg.version.kind != TOYSTORE_TOMBSTONE;
}

/* Returns true if a writer has sent the chunk itself, and not its deletion. */
static bool is_put(struct replica_work *work)
{
    return work->from_writer && is_chunk(work, work->incoming);
}

/* Returns true if the register is from a finished layout, or from an earlier one in which this node
 * is no replica. While a layout is live, a barrier waits for a node that has acknowledged the put.
 * It is finished only when a quorum of the next one has fsynced the register. */
static bool is_inherited(const struct core *core, const struct replica_work *work)
{
    const struct layout *oldest = view_oldest(core);
    uint32_t number = work->record.reg.ballot.era.layout;
    uint32_t partition = view_partition_of(core, work->key);
    if (oldest == NULL || number >= view_newest(core)->number)
        return false;
    return number < oldest->number || (partition < layout_partition_count(oldest) &&
                                       !layout_owns(oldest, partition, core->id));
}

/* A copy of older data, as in a rebalance, gets no entry. It is durable already, and the rules for
 * catch-ups and bodies keep it so. A recent copy gets one, because its source may stop. The
 * deletion of a stored chunk gets none: a snapshot needs only the chunk. */
static bool needs_entry(const struct core *core, struct replica_op *op)
{
    struct replica_work *work = &op->work;
    if (!work->from_writer && !(work->write && op->digest_changed && op->has))
        return false;
    if (key_is_immutable(work->key)) {
        const struct record *chunk = chunk_decode(&work->arena, work->entry.record);
        return chunk != NULL && chunk->reg.version.kind != TOYSTORE_TOMBSTONE &&
               (is_put(work) || (is_recent(core, chunk->reg.version.time_us) &&
                                 (op->was_damaged || !is_chunk(work, op->before))));
    }
    return snapshot_covers_key(work->key) &&
           (work->record.sloppy_count > 0 ||
            (is_recent(core, work->record.reg.since_us) && !is_inherited(core, work)));
}

/* A recovering replica may have acknowledged the chunk, and lost that entry. Its copy therefore
 * counts as a put. */
static void append_origin(const struct core *core, struct replica_work *work, struct buf *out)
{
    if (!key_is_immutable(work->key) || view_newest(core) == NULL)
        return;
    wire_put_U32(out, view_newest(core)->number);
    wire_put_BOOL(out, !is_put(work) && !view_mute(core, view_partition_of(core, work->key)));
}

void journal_note(struct core *core, struct replica_op *op)
{
    struct journal *journal = &core->replica->journal;
    if (!protocol_allows(core, PROTOCOL_DURABLE_SNAPSHOTS) || retention_is_off(&core->retention) ||
        !needs_entry(core, op))
        return;
    struct buf row = {0}, value = {0};
    journal->written_ms = max_u64(journal->floor_ms, now_ms(core) / ROUNDING_MS * ROUNDING_MS);
    append_head(&row, this_start(core), journal->written_ms);
    buf_append(&row, op->work.key.data, op->work.key.size);
    append_origin(core, &op->work, &value);
    batch_put(&op->work.batch, TOYSTORE_META, buf_slice(&row),
              value.size > 0 ? buf_slice(&value) : slice_str(""));
    buf_free(&row);
    buf_free(&value);
}

/* ---- reading ---- */

struct journal_mark journal_mark(struct core *core)
{
    struct journal *journal = &core->replica->journal;
    journal->floor_ms = max_u64(journal->floor_ms, now_ms(core)) + 1;
    if (journal->first_mark_ms == 0)
        journal->first_mark_ms = journal->floor_ms;
    return (struct journal_mark){this_start(core), journal->floor_ms};
}

/* Once the rows of earlier starts are gone, a scan skips the deleted ones, which a store may take
 * long to step over. */
void journal_scan(struct core *core, struct journal_mark mark, struct slice after, size_t limit,
                  struct resume resume)
{
    uint64_t dropped_ms = core->replica->journal.dropped_ms;
    struct buf from = {0}, to = {0};
    if (after.size > 0) {
        buf_append(&from, after.data, after.size);
        buf_append(&from, "", 1);
    } else {
        append_head(&from, dropped_ms != 0 ? mark.start : 0, min_u64(dropped_ms, mark.ms));
    }
    if (dropped_ms != 0)
        append_head(&to, mark.start, mark.ms);
    else
        append_head(&to, UINT64_MAX, UINT64_MAX);
    disk_scan(core, TOYSTORE_META, buf_slice(&from), buf_slice(&to), limit, resume);
    buf_free(&from);
    buf_free(&to);
}

bool journal_decode(const struct core *core, struct journal_mark mark, struct slice row,
                    struct slice value, struct journal_entry *ret_entry)
{
    if (row.size < HEAD_SIZE)
        return false;
    struct journal_mark head = head_of(row);
    uint64_t ms = head.start == mark.start ? head.ms : core->replica->journal.first_mark_ms - 1;
    *ret_entry = (struct journal_entry){.key = slice_of(row.data + HEAD_SIZE, row.size - HEAD_SIZE),
                                        .is_old = ms + OLD_MS < mark.ms};
    struct cursor cursor = cursor_of(value);
    if (!wire_get_U32(&cursor, &ret_entry->layout) || !wire_get_BOOL(&cursor, &ret_entry->is_copy))
        ret_entry->layout = 0;
    return ms < mark.ms;
}

/* ---- deleting ---- */

static void drop_on_page(struct core *core, const struct core_event *event, struct resume resume)
{
    struct journal *journal = &core->replica->journal;
    struct journal_mark mark = journal->dropping;
    struct batch batch = {0};
    (void)resume;
    for (size_t i = 0; i < event->pair_count; i++) {
        struct journal_entry entry;
        if (journal_decode(core, mark, event->pairs[i].key, event->pairs[i].value, &entry) &&
            entry.is_old)
            batch_remove(&batch, TOYSTORE_META, event->pairs[i].key);
    }
    /* If this fails, the next start deletes the rows. */
    if (batch.count > 0)
        disk_commit(core, &batch, false, (struct resume){0});
    if (event->status == 0 && event->more && event->pair_count > 0) {
        journal_scan(core, (struct journal_mark){mark.start, mark.ms - OLD_MS},
                     event->pairs[event->pair_count - 1].key, DROP_PAGE,
                     resume_to(drop_on_page, 0, 0));
        return;
    }
    if (event->status == 0)
        journal->dropped_ms = mark.ms - OLD_MS;
    journal->dropping.ms = 0;
}

void journal_release(struct core *core, struct journal_mark mark)
{
    struct journal *journal = &core->replica->journal;
    if (mark.start != this_start(core) || mark.ms > journal->floor_ms ||
        mark.ms <= journal->released.ms)
        return;
    journal->released = mark;
    if (journal->dropping.ms != 0 || mark.ms < journal->first_mark_ms + OLD_MS)
        return;
    journal->dropping = mark;
    journal_scan(core, (struct journal_mark){mark.start, mark.ms - OLD_MS}, slice_of(NULL, 0),
                 DROP_PAGE, resume_to(drop_on_page, 0, 0));
}

bool journal_was_released(const struct core *core)
{
    return core->replica->journal.released.ms != 0;
}

bool journal_has_entries(const struct core *core)
{
    const struct journal *journal = &core->replica->journal;
    return journal->written_ms >= journal->dropped_ms;
}
