/* The checksum of an archive; see checksum.h. */
#include "backup/format/checksum.h"

#include "base/hash.h"

#include <inttypes.h>
#include <stdio.h>

uint64_t checksum_of_block(uint64_t number, struct slice block)
{
    return hash64_seeded(block, number);
}

void checksum_add(struct checksum *checksum, struct slice bytes)
{
    while (bytes.size > 0) {
        size_t size = min_size(bytes.size, CHECKSUM_BLOCK - checksum->buffered);
        memcpy(checksum->block + checksum->buffered, bytes.data, size);
        checksum->buffered += size;
        bytes = slice_of(bytes.data + size, bytes.size - size);
        if (checksum->buffered == CHECKSUM_BLOCK) {
            checksum->sum = checksum_value(checksum);
            checksum->blocks++;
            checksum->buffered = 0;
        }
    }
}

uint64_t checksum_value(const struct checksum *checksum)
{
    return checksum->sum +
           checksum_of_block(checksum->blocks, slice_of(checksum->block, checksum->buffered));
}

void checksum_text(uint64_t value, char ret[CHECKSUM_TEXT_SIZE])
{
    snprintf(ret, CHECKSUM_TEXT_SIZE, CHECKSUM_PREFIX "%016" PRIx64, value);
}
