/* The encoding of cleanup notes; see deletion_journal_entry.h. */
#include "vfs/deletion_journal_entry.h"

#include "wire/pack.h"

static void pack_op(struct buf *out, const struct toystore_op *op)
{
    pack_bytes(out, slice_of(op->session, sizeof op->session));
    pack_u64(out, op->sequence);
}

static bool read_op(struct cursor *cursor, struct toystore_op *ret)
{
    struct slice session;
    *ret = (struct toystore_op){0};
    if (!cursor_bytes(cursor, &session) || session.size != sizeof ret->session)
        return false;
    memcpy(ret->session, session.data, session.size);
    return cursor_u64(cursor, &ret->sequence);
}

void cleanup_note_encode(const struct cleanup_note *note, struct buf *out)
{
    pack_op(out, &note->file);
    pack_bytes(out, note->key);
    pack_bytes(out, note->record);
    pack_u64(out, note->pieces.count);
    for (size_t i = 0; i < note->pieces.count; i++) {
        pack_op(out, &note->pieces.items[i].op);
        pack_bool(out, note->pieces.items[i].is_page);
    }
}

bool cleanup_note_next(struct cursor *cursor, struct cleanup_note *ret)
{
    uint64_t count = 0;
    *ret = (struct cleanup_note){0};
    if (cursor->bad || cursor->at == cursor->end)
        return false;
    bool is_valid = read_op(cursor, &ret->file) && cursor_bytes(cursor, &ret->key) &&
                    ret->key.size <= TOYSTORE_KEY_SIZE_MAX && cursor_bytes(cursor, &ret->record) &&
                    cursor_u64(cursor, &count);
    while (is_valid && ret->pieces.count < count) {
        struct leftover_piece piece = {0};
        is_valid = read_op(cursor, &piece.op) && cursor_bool(cursor, &piece.is_page);
        piece_list_add(&ret->pieces, piece.op, piece.is_page);
    }
    if (!is_valid)
        piece_list_free(&ret->pieces);
    cursor->bad = !is_valid;
    return is_valid;
}
