/* The trash list: the entries that decode, even before a malformed end, survive encoding. */
#include "fuzz.h"

#include "tree/trash_list.h"

void fuzz_one(struct slice bytes)
{
    static struct trash_list list, again;
    struct buf encoded = {0};
    trash_list_decode(bytes, &list);
    trash_list_encode(&list, &encoded);
    bool is_valid = trash_list_decode(list.count > 0 ? buf_slice(&encoded) : slice_str(""), &again);
    assert(is_valid && again.count == list.count);
    for (size_t i = 0; i < list.count; i++) {
        const struct trash_entry *a = &list.entries[i], *b = &again.entries[i];
        char name[TRASH_NAME_SIZE];
        trash_name_format(a->id, name);
        assert(a->id != 0 && trash_name_parse(name) == b->id);
        assert(a->kind == b->kind && a->owner == b->owner && a->beat == b->beat &&
               a->removed == b->removed && a->progress_s == b->progress_s &&
               slice_equal(a->path, b->path) && slice_equal(a->failure, b->failure));
    }
    buf_free(&encoded);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static struct trash_list list;
    list.count = 0;
    for (uint64_t left = prng_below(prng, 4); left > 0; left--)
        trash_list_add(&list, &(struct trash_entry){.id = prng_next(prng) | 1,
                                                    .kind = (enum trash_kind)prng_below(prng, 2),
                                                    .owner = prng_next(prng),
                                                    .removed = prng_below(prng, 1000),
                                                    .path = slice_str("builds/2025"),
                                                    .failure = slice_str("no quorum")});
    trash_list_encode(&list, out);
}
