/* Any bytes as a list of losses: what is decoded can be merged, described and encoded again. */
#include "fuzz.h"

#include "rules/loss_list.h"

static struct loss_list list, other;

void fuzz_one(struct slice bytes)
{
    char text[LOSS_TEXT_SIZE];
    struct buf out = {0};
    bool is_sound = loss_list_decode(bytes, &list);
    assert(is_sound || list.count == 1);
    if (list.count > 0)
        loss_list_describe(&list, "a member", text);
    loss_list_merge(&other, &list);
    loss_list_encode(&other, &out);
    assert(loss_list_decode(buf_slice(&out), &list) && list.count == other.count);
    buf_free(&out);
    loss_list_clear(&list);
    loss_list_clear(&other);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    for (uint64_t count = prng_below(prng, 100); count > 0; count--) {
        struct loss like = {.id = prng_next(prng), .cause = "backlog", .member = "m"};
        like.reason[0] = (char)('A' + prng_below(prng, 50));
        loss_list_add(&list, &like, slice_of("dir/file", prng_below(prng, 9)));
    }
    loss_list_encode(&list, out);
    loss_list_clear(&list);
}
