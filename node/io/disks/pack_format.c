/* pack_format: see pack_format.h. */
#include "io/disks/pack_format.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/byte_order.h"
#include "base/hash.h"

enum { HEADER_VERSION = 1, LABEL_VERSION = 1, CHECKSUM_AT = 20 };
static const uint8_t magic[4] = {'T', 'S', 'B', 'Y'};

void pack_header_encode(uint8_t *out, const struct pack_header *header, uint64_t seed)
{
    assert(header->key.size > 0 && header->key.size <= TOYSTORE_KEY_SIZE_MAX);
    memcpy(out, magic, sizeof magic);
    store_be(out + 4, HEADER_VERSION, 2);
    store_be(out + 6, header->key.size, 2);
    store_be(out + 8, header->size, 4);
    store_be(out + 12, header->checksum, 8);
    store_be(out + CHECKSUM_AT, hash64_of_two(slice_of(out, CHECKSUM_AT), header->key, seed), 8);
    memcpy(out + PACK_HEADER_FIXED, header->key.data, header->key.size);
}

bool pack_header_decode(struct slice bytes, uint64_t seed, struct pack_header *ret)
{
    const uint8_t *at = bytes.data;
    if (bytes.size < PACK_HEADER_FIXED || memcmp(at, magic, sizeof magic) != 0 ||
        load_be(at + 4, 2) != HEADER_VERSION)
        return false;
    *ret = (struct pack_header){slice_of(at + PACK_HEADER_FIXED, load_be(at + 6, 2)),
                                (uint32_t)load_be(at + 8, 4), load_be(at + 12, 8)};
    return ret->key.size > 0 && ret->key.size <= TOYSTORE_KEY_SIZE_MAX &&
           ret->key.size <= bytes.size - PACK_HEADER_FIXED && ret->size <= PACK_BODY_MAX &&
           load_be(at + CHECKSUM_AT, 8) == hash64_of_two(slice_of(at, CHECKSUM_AT), ret->key, seed);
}

static void copy_printable(char to[65], const char *from, size_t size)
{
    size = min_size(size, 64);
    for (size_t i = 0; i < size; i++) {
        to[i] = from[i];
        if ((unsigned char)from[i] < ' ')
            to[i] = '?';
    }
    to[size] = '\0';
}

void disk_label_encode(char out[DISK_LABEL_MAX], const struct disk_label *label)
{
    char cluster[65], node[65];
    copy_printable(cluster, label->cluster, strlen(label->cluster));
    copy_printable(node, label->node, strlen(label->node));
    snprintf(out, DISK_LABEL_MAX,
             "toystore disk %d\nid %016" PRIx64 "-%08" PRIx32 "\ncluster %s\nnode %s\n",
             LABEL_VERSION, label->owner, label->number, cluster, node);
}

/* Parses the line at *at, which must begin with `prefix`: copies the rest of it to `ret_value`, and
 * advances *at to the next line. Returns false if there is no such line. */
static bool take_line(const char **at, const char *prefix, char ret_value[65])
{
    const char *end = strchr(*at, '\n');
    size_t size = strlen(prefix);
    if (end == NULL || strncmp(*at, prefix, size) != 0)
        return false;
    copy_printable(ret_value, *at + size, (size_t)(end - *at) - size);
    *at = end + 1;
    return true;
}

int disk_label_decode(struct slice bytes, struct disk_label *ret)
{
    static const char hex[] = "0123456789abcdef";
    char text[DISK_LABEL_MAX + 1] = "", version[65] = "", id[65] = "";
    const char *at = text;
    if (bytes.size > 0)
        memcpy(text, bytes.data, min_size(bytes.size, DISK_LABEL_MAX));
    if (!take_line(&at, "toystore disk ", version) ||
        strspn(version, "0123456789") != strlen(version) || strtoul(version, NULL, 10) == 0)
        return -EBADMSG;
    if (strtoul(version, NULL, 10) > LABEL_VERSION)
        return -EPROTO;
    if (!take_line(&at, "id ", id) || strlen(id) != 25 || strspn(id, hex) != 16 || id[16] != '-' ||
        strspn(id + 17, hex) != 8 || !take_line(&at, "cluster ", ret->cluster) ||
        !take_line(&at, "node ", ret->node))
        return -EBADMSG;
    ret->owner = strtoull(id, NULL, 16);
    ret->number = (uint32_t)strtoul(id + 17, NULL, 16);
    return ret->owner != 0 && ret->number > 1 ? 0 : -EBADMSG;
}

void disk_serial_encode(uint8_t out[DISK_SERIAL_SIZE], uint64_t serial, uint64_t owner,
                        uint32_t disk)
{
    store_be(out, serial, 8);
    store_be(out + 8, hash64_of_two(slice_of(out, 8), slice_str("serial"), owner ^ disk), 8);
}

uint64_t disk_serial_decode(struct slice bytes, uint64_t owner, uint32_t disk)
{
    uint8_t expected[DISK_SERIAL_SIZE];
    if (bytes.size < DISK_SERIAL_SIZE)
        return 0;
    uint64_t serial = load_be(bytes.data, 8);
    disk_serial_encode(expected, serial, owner, disk);
    return memcmp(expected, bytes.data, sizeof expected) == 0 ? serial : 0;
}
