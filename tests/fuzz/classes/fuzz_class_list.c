/* The list of storage classes: whatever decodes has known settings, and survives encoding. */
#include "fuzz.h"

#include "fs/core/classes/storage_class_list.h"

void fuzz_one(struct slice bytes)
{
    struct class_list list;
    struct class_list again;
    struct buf encoded = {0};
    if (!class_list_decode(bytes, &list))
        return;
    class_list_encode(&encoded, &list);
    bool valid = class_list_decode(buf_slice(&encoded), &again);
    assert(valid && again.count == list.count);
    for (size_t i = 0; i < list.count; i++) {
        const struct class_item *a = &list.items[i];
        const struct class_item *b = &again.items[i];
        assert(op_id_equal(&a->file, &b->file) && slice_equal(a->prefix, b->prefix) &&
               slice_equal(a->path, b->path));
        for (size_t setting = 0; setting < CLASS_SETTINGS; setting++)
            assert(a->settings[setting] == b->settings[setting] && a->settings[setting] <= 2);
    }
    class_list_free(&again);
    class_list_free(&list);
    buf_free(&encoded);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const paths[] = {"", "archive", "a/b"};
    struct class_item items[4] = {0};
    struct class_list list = {items, prng_below(prng, ARRAY_COUNT(items) + 1)};
    for (size_t i = 0; i < list.count; i++) {
        items[i].file.sequence = prng_next(prng);
        items[i].prefix = items[i].path = slice_str(paths[prng_below(prng, ARRAY_COUNT(paths))]);
        for (size_t setting = 0; setting < CLASS_SETTINGS; setting++)
            items[i].settings[setting] = (uint8_t)prng_below(prng, 3);
    }
    class_list_encode(out, &list);
}
