/* The checksum of an archive: the sum of the XXH3 hashes of its blocks, each seeded with its
 * number. It covers all bytes before the end marker, so the last block may be short. A sum lets the
 * writer take blocks back. format.h has its place in the archive. */
#ifndef TOYSTORE_FS_BACKUP_FORMAT_CHECKSUM_H
#define TOYSTORE_FS_BACKUP_FORMAT_CHECKSUM_H

#include "base/buf.h"

#define CHECKSUM_PREFIX "toystore-checksum "

enum { CHECKSUM_BLOCK = 20 * 512, CHECKSUM_TEXT_SIZE = sizeof CHECKSUM_PREFIX + 16 };

/* A running checksum of an archive that is read in pieces of any size. Starts zeroed. */
struct checksum {
    uint64_t sum, blocks;
    size_t buffered;
    uint8_t block[CHECKSUM_BLOCK];
};

uint64_t checksum_of_block(uint64_t number, struct slice block);
void checksum_add(struct checksum *checksum, struct slice bytes);
uint64_t checksum_value(const struct checksum *checksum);
/* Formats the checksum `value` as the pax comment that an archive stores. */
void checksum_text(uint64_t value, char ret[CHECKSUM_TEXT_SIZE]);

#endif
