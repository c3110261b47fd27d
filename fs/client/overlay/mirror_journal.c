/* The receiver's journal; see mirror_journal.h. */
#include "client/overlay/mirror_journal.h"

#include "client/msgpack_readers.h"

enum { FORMAT = 1, ITEM_SIZE_MAX = 128 /* the head, or one staged object */ };

struct scratch_rows journal_new_staged(struct scratch *scratch)
{
    static const struct staged blank;
    return SCRATCH_ROWS_OF(scratch, blank);
}

struct staged journal_staged_at(const struct journal *journal, uint64_t index)
{
    struct staged staged;
    assert(index < journal->staged.count);
    scratch_rows_get(&journal->staged, index, &staged);
    return staged;
}

static void put_op(struct buf *out, const struct toystore_op *op)
{
    wire_put_BYTES(out, slice_of(op->session, sizeof op->session));
    wire_put_U64(out, op->sequence);
}

static struct toystore_op take_op(struct cursor *cursor)
{
    struct toystore_op op = {0};
    struct slice session = take_bytes(cursor);
    if (session.size == sizeof op.session)
        memcpy(op.session, session.data, session.size);
    else
        cursor->bad = true;
    op.sequence = take_number(cursor, UINT64_MAX);
    return op;
}

void journal_encode(const struct journal *journal, const struct scratch_buf *plan,
                    struct scratch_buf *out)
{
    struct buf record = {0};
    wire_put_U64(&record, FORMAT);
    wire_put_U64(&record, journal->mirror);
    wire_put_U64(&record, journal->base_cut);
    wire_put_U64(&record, journal->cut);
    wire_put_U64(&record, journal->staged.count);
    scratch_buf_drain(out, &record);
    for (uint64_t i = 0; i < journal->staged.count; i++) {
        struct staged staged = journal_staged_at(journal, i);
        wire_put_U64(&record, staged.entry);
        put_op(&record, &staged.file);
        put_op(&record, &staged.version);
        wire_put_U64(&record, staged.fingerprint);
        scratch_buf_drain(out, &record);
    }
    scratch_buf_copy(out, plan, 0);
    buf_free(&record);
}

static bool take_head(struct cursor *cursor, struct journal *ret)
{
    *ret = (struct journal){0};
    if (take_number(cursor, UINT64_MAX) != FORMAT)
        return false;
    ret->mirror = take_u32(cursor);
    ret->base_cut = take_u32(cursor);
    return !cursor->bad && ret->mirror != 0;
}

bool journal_decode_head(struct slice bytes, struct journal *ret)
{
    struct cursor cursor = cursor_of(bytes);
    return take_head(&cursor, ret);
}

bool journal_decode(const struct scratch_buf *bytes, struct journal *ret, uint64_t *ret_plan_at)
{
    struct scratch_reader reader = {.from = bytes};
    struct cursor *cursor = &reader.cursor;
    scratch_reader_fill(&reader, ITEM_SIZE_MAX);
    cursor->bad = !take_head(cursor, ret);
    ret->cut = take_u32(cursor);
    ret->staged = journal_new_staged(bytes->scratch);
    for (uint32_t count = take_u32(cursor); count > 0 && !cursor->bad; count--) {
        struct staged staged = {0};
        scratch_reader_fill(&reader, ITEM_SIZE_MAX);
        staged.entry = take_u32(cursor);
        staged.file = take_op(cursor);
        staged.version = take_op(cursor);
        staged.fingerprint = take_number(cursor, UINT64_MAX);
        scratch_rows_add(&ret->staged, &staged);
    }
    *ret_plan_at = scratch_reader_offset(&reader, cursor->at);
    buf_free(&reader.window);
    return !cursor->bad && ret->cut != 0;
}
