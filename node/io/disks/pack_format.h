/* pack_format: the formats on a disk of bodies: the header before each body, DISK and SERIAL.
 *
 * A body starts on a PACK_BLOCK boundary of its pack file, with this header, in big-endian order:
 *   "TSBY", version (2 bytes), key size (2), body size (4), body checksum (8), header checksum (8),
 *   the key.
 * The header checksum covers the other fields, and is seeded with the body's position, so the
 * content of a body cannot be mistaken for a header. */
#ifndef TOYSTORE_IO_DISKS_PACK_FORMAT_H
#define TOYSTORE_IO_DISKS_PACK_FORMAT_H

#include <toystore/toystore.h>

#include "base/buf.h"

enum {
    DATA_DISK = 1, /* disk number of the packs that are stored in the data directory */
    PACK_BLOCK = 4096,
    PACK_SIZE_MAX = 1 << 30,
    PACK_BODY_MAX = 1100 << 10,
    PACK_HEADER_FIXED = 28,
    PACK_HEADER_MAX = PACK_HEADER_FIXED + TOYSTORE_KEY_SIZE_MAX,
    DISK_LABEL_MAX = 256,
    DISK_SERIAL_SIZE = 16,
};

struct pack_header {
    struct slice key;
    uint32_t size;
    uint64_t checksum; /* hash64() of the body */
};

/* Encodes a body's header into `out`: PACK_HEADER_FIXED + key.size bytes. `seed` seeds the header
 * checksum. */
void pack_header_encode(uint8_t *out, const struct pack_header *header, uint64_t seed);
/* Decodes the body header at the start of `bytes`. Returns false if it is malformed or its checksum
 * is wrong. The decoded key points into `bytes`. */
bool pack_header_decode(struct slice bytes, uint64_t seed, struct pack_header *ret);

/* Returns the bytes that a body and its header take in a pack, rounded up to whole blocks. */
static inline uint32_t pack_span(size_t key_size, size_t body_size)
{
    return (uint32_t)((PACK_HEADER_FIXED + key_size + body_size + PACK_BLOCK - 1) / PACK_BLOCK *
                      PACK_BLOCK);
}

/* The content of the DISK file, which identifies a disk in four lines of text. The cluster and node
 * names are only for messages. */
struct disk_label {
    char cluster[65], node[65];
    uint64_t owner; /* id that the owning node had when it claimed its first disk */
    uint32_t number;
};

void disk_label_encode(char out[DISK_LABEL_MAX], const struct disk_label *label);
/* Decodes a disk's label. Returns 0, -EPROTO for a later format, or -EBADMSG. */
int disk_label_decode(struct slice bytes, struct disk_label *ret);

/* Encodes a disk's SERIAL file: the serial (8 bytes), and a checksum (8) that is seeded with the
 * disk's id. */
void disk_serial_encode(uint8_t out[DISK_SERIAL_SIZE], uint64_t serial, uint64_t owner,
                        uint32_t disk);
/* Decodes a SERIAL file. Returns the serial, or 0 if the bytes are corrupt or from another disk. */
uint64_t disk_serial_decode(struct slice bytes, uint64_t owner, uint32_t disk);

#endif
