/* Any bytes as the unfinished cleanups of a process: what is decoded can be encoded and decoded. */
#include "fuzz.h"

#include "fs/core/store/pending_file_cleanups.h"

void fuzz_one(struct slice bytes)
{
    struct leftovers first, second;
    struct buf encoded = {0}, again = {0};
    leftovers_init(&first);
    leftovers_init(&second);
    leftovers_decode(&first, bytes);
    leftovers_encode(&first, &encoded);
    assert(leftovers_decode(&second, buf_slice(&encoded)) == 0);
    assert(second.by_id.count == first.by_id.count && second.piece_count == first.piece_count);
    leftovers_encode(&second, &again);
    assert(again.size <= encoded.size);
    buf_free(&encoded);
    buf_free(&again);
    leftovers_destroy(&first);
    leftovers_destroy(&second);
}

static uint64_t no_time(void *arg)
{
    (void)arg;
    return 0;
}

static struct toystore_op some_op(void *prng)
{
    return (struct toystore_op){.session = {1}, .sequence = 1 + prng_below(prng, 5)};
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static struct fs fs;
    struct leftovers leftovers;
    leftovers_init(&leftovers);
    fs.face = (struct store_face){
        .arg = prng, .op_new = some_op, .now_ns = no_time, .leftovers = &leftovers};
    for (uint64_t count = prng_below(prng, 8); count > 0; count--) {
        struct toystore_op file = some_op(prng), other = some_op(prng);
        leftovers_note_name(&fs, &file, slice_of("dir/file", prng_below(prng, 2) * 8));
        leftovers_note_put(&fs, &other, slice_str("name"), &file);
        leftovers_note_piece(&fs, &file, (struct leftover_piece){other, count % 2 == 0});
        leftovers_note_session(&fs);
    }
    leftovers_encode(&leftovers, out);
    leftovers_destroy(&leftovers);
}
