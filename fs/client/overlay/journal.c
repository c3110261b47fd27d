/* The receiver's journal; see journal.h. */
#include "client/overlay/journal.h"

#include "client/codec.h"

enum { FORMAT = 1, STAGED_SIZE_MIN = 32 };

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

void journal_encode(const struct journal *journal, struct buf *out)
{
    wire_put_U64(out, FORMAT);
    wire_put_U64(out, journal->mirror);
    wire_put_U64(out, journal->base_cut);
    wire_put_U64(out, journal->cut);
    wire_put_U64(out, journal->staged_count);
    for (size_t i = 0; i < journal->staged_count; i++) {
        wire_put_U64(out, journal->staged[i].entry);
        put_op(out, &journal->staged[i].file);
        put_op(out, &journal->staged[i].version);
        wire_put_U64(out, journal->staged[i].fingerprint);
    }
    buf_append(out, journal->plan.data, journal->plan.size);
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

bool journal_decode(struct slice bytes, struct journal *ret)
{
    struct cursor cursor = cursor_of(bytes);
    if (!take_head(&cursor, ret))
        return false;
    ret->cut = take_u32(&cursor);
    ret->staged_count = take_number(&cursor, bytes.size / STAGED_SIZE_MIN);
    ret->staged = base_alloc((ret->staged_count + 1) * sizeof *ret->staged);
    for (size_t i = 0; i < ret->staged_count; i++) {
        ret->staged[i].entry = take_u32(&cursor);
        ret->staged[i].file = take_op(&cursor);
        ret->staged[i].version = take_op(&cursor);
        ret->staged[i].fingerprint = take_number(&cursor, UINT64_MAX);
    }
    ret->plan = slice_of(cursor.at, (size_t)(cursor.end - cursor.at));
    return !cursor.bad && ret->cut != 0;
}
