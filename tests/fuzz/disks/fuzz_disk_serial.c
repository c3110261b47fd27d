/* The SERIAL file. What is decoded must encode to the same bytes, and fit no other disk. */
#include "fuzz.h"

#include "io/disks/pack_format.h"

enum { OWNER = 77, DISK = 5 };

void fuzz_one(struct slice bytes)
{
    uint8_t again[DISK_SERIAL_SIZE];
    uint64_t serial = disk_serial_decode(bytes, OWNER, DISK);
    if (serial == 0)
        return;
    disk_serial_encode(again, serial, OWNER, DISK);
    assert(memcmp(again, bytes.data, sizeof again) == 0);
    assert(disk_serial_decode(bytes, OWNER, DISK + 1) == 0);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    uint8_t bytes[DISK_SERIAL_SIZE];
    uint64_t serial = prng_next(prng);
    disk_serial_encode(bytes, serial, OWNER, DISK);
    assert(disk_serial_decode(slice_of(bytes, sizeof bytes), OWNER, DISK) == serial);
    buf_append(out, bytes, sizeof bytes);
}
