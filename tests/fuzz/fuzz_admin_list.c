/* Any bytes as a list of administrative changes: what is decoded can be added to another list, and
 * encoded again. */
#include "fuzz.h"

#include "rules/admin_change_log.h"
#include "wire/messages.h"

void fuzz_one(struct slice bytes)
{
    char text[ADMIN_TEXT_MAX + 1];
    struct admin_list list, other = {0};
    struct buf out = {0};
    admin_text_shorten(bytes, text);
    bool is_sound = admin_list_decode(bytes, &list);
    assert(is_sound || list.count == 0);
    for (size_t i = 0; i < list.count; i++)
        admin_list_add(&other, &list.entries[i]);
    admin_list_encode(&other, &out);
    admin_list_free(&list);
    assert(admin_list_decode(buf_slice(&out), &list) && list.count == other.count);
    admin_list_free(&list);
    admin_list_free(&other);
    buf_free(&out);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    struct admin_list list = {0};
    for (uint64_t count = prng_below(prng, 40); count > 0; count--) {
        struct admin_entry entry = {.id = prng_below(prng, 30),
                                    .revision = prng_below(prng, 3),
                                    .layout = (uint32_t)prng_below(prng, 3),
                                    .text = slice_of("set copies", prng_below(prng, 11))};
        admin_list_add(&list, &entry);
    }
    admin_list_encode(&list, out);
    admin_list_free(&list);
}
