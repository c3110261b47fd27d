/* Extended attributes as they come from the store: a row, or an extra with one. */
#include "fuzz.h"

#include "../unit/xattr_check.h"
#include "fs/core/store/xattr_list.h"

#include <stdio.h>

/* A row that is whole stays whole, and is the same again once a new attribute is gone. */
static void change(struct slice row)
{
    struct slice name = slice_str("user.new name"), value;
    struct blob *with, *without;
    if (xattr_get(row, name, &value) == 0 || xattr_set(row, name, row, 0, &with) < 0)
        return;
    bool found = xattr_get(blob_slice(with), name, &value) == 0;
    assert(found && slice_equal(value, row));
    bool removed = xattr_remove(blob_slice(with), name, &without) == 0;
    assert(removed);
    if (xattr_check(row))
        assert(xattr_check(blob_slice(with)) && slice_equal(blob_slice(without), row));
    blob_unref(&with);
    blob_unref(&without);
}

void fuzz_one(struct slice bytes)
{
    struct blob *names = xattr_names(bytes);
    assert(names->size <= bytes.size);
    blob_unref(&names);
    change(bytes);
    change(xattr_of_extra(bytes));
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    struct blob *row = blob_new(0);
    for (uint64_t i = prng_below(prng, 10); i > 0; i--) {
        char name[32];
        uint8_t value[100];
        struct blob *more;
        prng_bytes(prng, value, sizeof value);
        snprintf(name, sizeof name, "user.%u", (unsigned)prng_below(prng, 1000));
        if (xattr_set(blob_slice(row), slice_str(name),
                      slice_of(value, prng_below(prng, sizeof value)), 0, &more) < 0)
            continue;
        blob_unref(&row);
        row = more;
    }
    struct blob *extra = prng_chance(prng, 1, 2) ? xattr_to_extra(blob_slice(row)) : NULL;
    struct slice bytes = blob_slice(extra ? extra : row);
    buf_append(out, bytes.data, bytes.size);
    blob_unref(&extra);
    blob_unref(&row);
}
