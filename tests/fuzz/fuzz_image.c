/* Any bytes as the image of a scratch space and a sorter: a load stays within them, and a whole
 * image is saved as it was. */
#include "fuzz.h"

#include "base/struct_serializer.h"
#include "base/external_sorter.h"

static void both_image(struct image *image, struct scratch *scratch, struct sorter *sorter)
{
    scratch_image(image, scratch);
    sorter_image(image, sorter);
}

void fuzz_one(struct slice bytes)
{
    struct scratch scratch;
    struct sorter sorter;
    struct buf saved = {0};
    struct image loaded = {.in = bytes};
    scratch_init(&scratch, SCRATCH_BUFFER_SIZE_MIN);
    sorter_init(&sorter, &scratch);
    both_image(&loaded, &scratch, &sorter);
    both_image(&(struct image){.out = &saved}, &scratch, &sorter);
    assert(loaded.is_short ||
           slice_equal(buf_slice(&saved), slice_of(bytes.data, bytes.size - loaded.in.size)));
    buf_free(&saved);
    sorter_clear(&sorter);
    scratch_free(&scratch);
}

static int ignore_write(struct scratch_file *file, uint64_t offset, const void *data, size_t size)
{
    (void)file, (void)offset, (void)data, (void)size;
    return 0;
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    struct scratch_file file = {.write_at = ignore_write};
    struct scratch scratch;
    struct sorter sorter;
    scratch_init(&scratch, SCRATCH_BUFFER_SIZE_MIN);
    scratch.file = &file;
    sorter_init(&sorter, &scratch);
    for (uint64_t count = prng_below(prng, 16); count > 0; count--) { /* they fit into the cache */
        uint64_t key = prng_next(prng);
        sorter_add(&sorter, BYTES_OF(key), NULL, 0);
    }
    both_image(&(struct image){.out = out}, &scratch, &sorter);
    sorter_clear(&sorter);
    scratch_free(&scratch);
}
