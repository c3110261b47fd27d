/* Records of locks. */
#include "fuzz.h"

#include "fs/core/locks/table.h"

void fuzz_one(struct slice bytes)
{
    struct lock_record record;
    if (lock_record_decode(bytes, &record) != 0)
        return;
    struct buf out = {0};
    lock_record_encode(&out, &record);
    struct lock_record again;
    bool same = lock_record_decode(buf_slice(&out), &again) == 0;
    assert(same && again.count == record.count);
    for (size_t i = 0; i < record.count; i++) {
        assert(record.items[i].lock.first <= record.items[i].lock.last);
        assert(record.items[i].lock.owner == again.items[i].lock.owner);
    }
    lock_record_free(&record);
    lock_record_free(&again);
    buf_free(&out);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    struct lock_record record = {0};
    for (uint64_t i = prng_below(prng, 10); i > 0; i--) {
        struct lock_entry entry = {.what = (enum lock_entry_type)prng_below(prng, 3),
                                   .session = {(uint8_t)i}};
        entry.lock = (struct lock){.exclusive = prng_chance(prng, 1, 2), .owner = i};
        entry.lock.last = prng_below(prng, 1000);
        entry.lock.first = prng_below(prng, entry.lock.last + 1);
        lock_record_add(&record, &entry);
    }
    lock_record_encode(out, &record);
    lock_record_free(&record);
}
