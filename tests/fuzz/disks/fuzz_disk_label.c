/* The DISK file. What is decoded must survive another round. */
#include "fuzz.h"

#include "io/disks/pack_format.h"

void fuzz_one(struct slice bytes)
{
    struct disk_label label, again;
    char text[DISK_LABEL_MAX];
    if (disk_label_decode(bytes, &label) != 0)
        return;
    disk_label_encode(text, &label);
    assert(disk_label_decode(slice_str(text), &again) == 0);
    assert(again.owner == label.owner && again.number == label.number);
    assert(strcmp(again.cluster, label.cluster) == 0 && strcmp(again.node, label.node) == 0);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    struct disk_label label = {.owner = prng_next(prng) | 1,
                               .number = (uint32_t)prng_next(prng) | 2};
    char text[DISK_LABEL_MAX];
    prng_bytes(prng, label.cluster, (size_t)prng_below(prng, sizeof label.cluster));
    prng_bytes(prng, label.node, (size_t)prng_below(prng, sizeof label.node));
    disk_label_encode(text, &label);
    assert(disk_label_decode(slice_str(text), &label) == 0);
    buf_append(out, text, strlen(text));
}
