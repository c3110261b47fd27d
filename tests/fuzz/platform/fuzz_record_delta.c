/* Deltas between records: any bytes can be applied safely, and a delta gives its value back. */
#include "fuzz.h"

#include "base/record_delta.h"

void fuzz_one(struct slice bytes)
{
    if (bytes.size < 2 || bytes.size > RECORD_DELTA_VALUE_MAX)
        return;
    struct slice first = slice_of(bytes.data, bytes.size / 2);
    struct slice second = slice_of(bytes.data + first.size, bytes.size - first.size);
    struct buf delta = {0}, result = {0};
    record_delta_apply(&result, second, bytes);
    assert(result.size <= RECORD_DELTA_VALUE_MAX);
    result.size = 0;
    record_delta_make(&delta, first, second);
    assert(record_delta_apply(&result, first, buf_slice(&delta)));
    assert(slice_equal(buf_slice(&result), second));
    buf_free(&delta);
    buf_free(&result);
}

/* A valid delta, then the value that its literals come from. */
void fuzz_example(struct prng *prng, struct buf *out)
{
    uint8_t bytes[400];
    prng_bytes(prng, bytes, sizeof bytes);
    size_t skipped = prng_below(prng, sizeof bytes / 2);
    record_delta_make(out, slice_of(bytes + skipped, sizeof bytes / 2),
                      slice_of(bytes, sizeof bytes));
    buf_append(out, bytes, sizeof bytes);
}
