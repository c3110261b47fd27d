/* wal_repair: see wal_repair.h.
 *
 * A log consists of 32 KiB blocks. A record has a masked CRC-32C of its type and data, the size of
 * the data, the type, and the data. No record crosses a block boundary, and the last bytes of a
 * block may be too few for a record. */
#include "io/recovery/wal_repair.h"
#include "base/byte_order.h"
#include "io/store/rocks.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { BLOCK_SIZE = 32 << 10, HEADER_SIZE = 7, TYPE_AT = 6, TYPE_FULL = 1, TYPE_LAST = 4 };
/* Up to this size a record is too short to be a write batch. */
enum { EMPTY_SIZE_MAX = HEADER_SIZE + 11, LOG_NUMBER_SIZE = 4 };

/* ---- records ---- */

/* Computes the CRC-32C of the data, half a byte at a time. */
static uint32_t crc32c(const uint8_t *data, size_t size)
{
    static const uint32_t table[16] = {0x00000000, 0x105ec76f, 0x20bd8ede, 0x30e349b1,
                                       0x417b1dbc, 0x5125dad3, 0x61c69362, 0x7198540d,
                                       0x82f63b78, 0x92a8fc17, 0xa24bb5a6, 0xb21572c9,
                                       0xc38d26c4, 0xd3d3e1ab, 0xe330a81a, 0xf36e6f75};
    uint32_t crc = UINT32_MAX;
    for (size_t i = 0; i < size; i++) {
        crc = table[(crc ^ data[i]) & 15] ^ crc >> 4;
        crc = table[(crc ^ data[i] >> 4) & 15] ^ crc >> 4;
    }
    return ~crc;
}

static uint32_t checksum(const uint8_t *record, size_t size)
{
    uint32_t crc = crc32c(record + TYPE_AT, size - TYPE_AT);
    return (crc >> 15 | crc << 17) + 0xa282ead8;
}

/* Returns the record's total size according to its header. */
static size_t size_of(const uint8_t *record)
{
    return HEADER_SIZE + load_le(record + 4, 2);
}

static bool checksum_matches(const uint8_t *record, size_t size, size_t left)
{
    return size <= left && load_le(record, 4) == checksum(record, size);
}

static bool is_intact(const uint8_t *record, size_t left)
{
    uint8_t type = left < HEADER_SIZE ? 0 : record[TYPE_AT];
    return type >= TYPE_FULL && type <= TYPE_LAST &&
           checksum_matches(record, size_of(record), left);
}

/* Returns true if the record has a valid checksum but a type that we never write. In a recycled log
 * the header also has the log's number. */
static bool is_foreign(const uint8_t *record, size_t left)
{
    return record[TYPE_AT] > TYPE_LAST &&
           (checksum_matches(record, size_of(record), left) ||
            checksum_matches(record, size_of(record) + LOG_NUMBER_SIZE, left));
}

static void put_empty(uint8_t *record, size_t size)
{
    memset(record, 0, size);
    record[4] = (uint8_t)(size - HEADER_SIZE);
    record[TYPE_AT] = TYPE_FULL;
    store_le(record, checksum(record, size), 4);
}

static void replace_with_empty(uint8_t *record, size_t size)
{
    while (size > 0) {
        size_t part = size <= EMPTY_SIZE_MAX ? size : min_size(EMPTY_SIZE_MAX, size - HEADER_SIZE);
        put_empty(record, part);
        record += part;
        size -= part;
    }
}

/* ---- blocks ---- */

/* Replaces the corrupt records of a block, and returns true if there were any. A corrupt record's
 * size is trusted only if an intact record, or the end of the block, follows it. */
static bool repair_block(uint8_t *block, size_t size)
{
    bool changed = false;
    size_t at = 0;
    while (at + HEADER_SIZE <= size) {
        uint8_t *record = block + at;
        size_t length = size_of(record), left = size - at;
        bool intact = is_intact(record, left);
        bool ends = size == BLOCK_SIZE && length <= left && left - length < HEADER_SIZE;
        if (!intact && (length > left || !(ends || is_intact(record + length, left - length))))
            return changed;
        if (!intact)
            replace_with_empty(record, length);
        changed = changed || !intact;
        at += length;
    }
    return changed;
}

static int repair_file(int fd)
{
    uint8_t *block = base_alloc(BLOCK_SIZE);
    int status = 0;
    ssize_t size = BLOCK_SIZE;
    for (off_t at = 0; status == 0 && size == BLOCK_SIZE; at += size) {
        size = pread(fd, block, BLOCK_SIZE, at);
        if (size < 0 || (size > 0 && repair_block(block, (size_t)size) &&
                         pwrite(fd, block, (size_t)size, at) != size))
            status = errno ? -errno : -EIO;
    }
    free(block);
    return status;
}

/* Returns the offset of the first corrupt record, or UINT64_MAX if there is none. */
static uint64_t first_corrupt(int fd)
{
    uint8_t *block = base_alloc(BLOCK_SIZE);
    uint64_t found = UINT64_MAX;
    ssize_t size = BLOCK_SIZE;
    for (off_t at = 0; found == UINT64_MAX && size == BLOCK_SIZE; at += size) {
        size = pread(fd, block, BLOCK_SIZE, at);
        for (ssize_t in = 0; found == UINT64_MAX && in + HEADER_SIZE <= size;) {
            if (!is_intact(block + in, (size_t)(size - in)))
                found = (uint64_t)(at + in);
            in += (ssize_t)size_of(block + in);
        }
    }
    free(block);
    return found;
}

/* Scans a log file for an intact record of a type that we never write. Returns the first such type,
 * or 0. */
static unsigned first_foreign_type(int fd)
{
    uint8_t *block = base_alloc(BLOCK_SIZE);
    unsigned type = 0;
    ssize_t size = BLOCK_SIZE;
    for (off_t at = 0; type == 0 && size == BLOCK_SIZE; at += size) {
        size = pread(fd, block, BLOCK_SIZE, at);
        for (ssize_t in = 0; type == 0 && in + HEADER_SIZE <= size;) {
            if (is_foreign(block + in, (size_t)(size - in)))
                type = block[in + TYPE_AT];
            in += (ssize_t)size_of(block + in);
        }
    }
    free(block);
    return type;
}

int wal_check_formats(const char *database, char *error, size_t error_size)
{
    unsigned type = 0;
    DIR *folder = opendir(database);
    for (struct dirent *item; folder != NULL && type == 0 && (item = readdir(folder)) != NULL;) {
        const char *suffix = strrchr(item->d_name, '.');
        if (suffix == NULL || strcmp(suffix, ".log") != 0)
            continue;
        int fd = openat(dirfd(folder), item->d_name, O_RDONLY | O_CLOEXEC);
        if (fd < 0)
            continue; /* opening or repairing the database reports that */
        type = first_foreign_type(fd);
        close(fd);
        if (type != 0)
            snprintf(error, error_size, "db/%s has a record of type %u" ROCKS_TOO_NEW, item->d_name,
                     type);
    }
    if (folder != NULL)
        closedir(folder);
    return type == 0 ? 0 : -EPROTO;
}

bool wal_is_torn(const char *database, uint64_t number, uint64_t size)
{
    bool torn = false, synced_is_corrupt = false;
    DIR *folder = opendir(database);
    for (struct dirent *item; folder != NULL && (item = readdir(folder)) != NULL;) {
        char *end;
        uint64_t log_number = strtoull(item->d_name, &end, 10);
        if (end == item->d_name || strcmp(end, ".log") != 0)
            continue;
        int fd = openat(dirfd(folder), item->d_name, O_RDONLY | O_CLOEXEC);
        uint64_t synced = log_number < number ? UINT64_MAX - 1 : log_number == number ? size : 0;
        uint64_t corrupt_at = fd < 0 ? 0 : first_corrupt(fd);
        synced_is_corrupt = synced_is_corrupt || fd < 0 || corrupt_at < synced;
        torn = torn || corrupt_at != UINT64_MAX;
        if (fd >= 0)
            close(fd);
    }
    if (folder != NULL)
        closedir(folder);
    return torn && !synced_is_corrupt;
}

int wal_repair(const char *database)
{
    int status = 0;
    DIR *folder = opendir(database);
    if (folder == NULL)
        return -errno;
    for (struct dirent *item; status == 0 && (item = readdir(folder)) != NULL;) {
        const char *end = strrchr(item->d_name, '.');
        if (end == NULL || strcmp(end, ".log") != 0)
            continue;
        int fd = openat(dirfd(folder), item->d_name, O_RDWR | O_CLOEXEC);
        status = fd < 0 ? -errno : repair_file(fd);
        if (fd >= 0)
            close(fd);
    }
    closedir(folder);
    return status;
}
