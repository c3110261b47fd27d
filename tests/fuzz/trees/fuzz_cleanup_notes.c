/* A journal of cleanup notes: each note that decodes survives encoding. */
#include "fuzz.h"

#include "vfs/deletion_journal_entry.h"

void fuzz_one(struct slice bytes)
{
    struct cursor cursor = cursor_of(bytes);
    struct cleanup_note note, again;
    while (cleanup_note_next(&cursor, &note)) {
        struct buf encoded = {0};
        cleanup_note_encode(&note, &encoded);
        struct cursor copy = cursor_of(buf_slice(&encoded));
        bool is_valid = cleanup_note_next(&copy, &again);
        assert(is_valid && copy.at == copy.end && op_equal(&note.file, &again.file) &&
               slice_equal(note.key, again.key) && slice_equal(note.record, again.record) &&
               note.pieces.count == again.pieces.count);
        for (size_t i = 0; i < note.pieces.count; i++)
            assert(op_equal(&note.pieces.items[i].op, &again.pieces.items[i].op) &&
                   note.pieces.items[i].is_page == again.pieces.items[i].is_page);
        piece_list_free(&note.pieces);
        piece_list_free(&again.pieces);
        buf_free(&encoded);
    }
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    for (uint64_t notes = prng_below(prng, 3); notes > 0; notes--) {
        struct cleanup_note note = {.file.sequence = prng_next(prng), .key = slice_str("a/b")};
        for (uint64_t pieces = prng_below(prng, 3); pieces > 0; pieces--)
            piece_list_add(&note.pieces, (struct toystore_op){.sequence = pieces}, pieces == 2);
        cleanup_note_encode(&note, out);
        piece_list_free(&note.pieces);
    }
}
