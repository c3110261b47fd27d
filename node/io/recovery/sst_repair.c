/* sst_repair: see sst_repair.h.
 *
 * A footer of format 5 has 53 bytes: the checksum type; the offset and size of the metaindex block
 * and of the index block, as varints padded to 40 bytes; the format version; the magic number. The
 * metaindex block, with a trailer of 5 bytes, directly precedes the footer. */
#include "io/recovery/sst_repair.h"

#include "base/byte_order.h"
#include "io/recovery/database_files.h"
#include "io/store/rocks.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    FOOTER_SIZE = 53,
    END_SIZE = 12, /* bytes of the version and magic number that end a table */
    VERSION_AT = FOOTER_SIZE - END_SIZE,
    VERSION_SIZE = 4,
    BLOCK_TRAILER_SIZE = 5,
    WRONG_MAX = 4,            /* more wrong bytes than this, and it is not the end of a table */
    FORMAT_OLDEST = 2,        /* formats from here to TABLE_FORMAT are read alike */
    FORMAT_PLAUSIBLE_MAX = 15 /* a higher number in a footer of our layout is corruption */
};

static const uint8_t table_end[END_SIZE] = {TABLE_FORMAT, 0,    0,    0,    0xf7, 0xcf,
                                            0xf4,         0x85, 0xb7, 0x41, 0xe2, 0x88};

struct footer {
    enum {
        FOOTER_OTHER,      /* intact, or beyond repair: left to RocksDB */
        FOOTER_REPAIRABLE, /* the table has TABLE_FORMAT, and a corrupt end */
        FOOTER_NEWER,      /* the table has a later format */
    } kind;
    uint32_t version;
    off_t end_at;
};

/* Decodes a varint from `bytes` into *ret. Returns the number of bytes used, at most 10. */
static size_t get_varint(const uint8_t *bytes, uint64_t *ret)
{
    size_t used = 0;
    *ret = 0;
    do
        *ret |= (uint64_t)(bytes[used] & 0x7f) << 7 * used;
    while (bytes[used++] >= 0x80 && used < 10);
    return used;
}

static bool has_our_layout(const uint8_t bytes[FOOTER_SIZE], uint64_t file_size)
{
    uint64_t offset, size;
    get_varint(bytes + 1 + get_varint(bytes + 1, &offset), &size);
    return offset < file_size && size < file_size &&
           offset + size + BLOCK_TRAILER_SIZE + FOOTER_SIZE == file_size;
}

static struct footer parse_footer(const uint8_t bytes[FOOTER_SIZE], off_t file_size)
{
    struct footer footer = {.kind = FOOTER_OTHER, .end_at = file_size - END_SIZE};
    const uint8_t *end = bytes + VERSION_AT;
    size_t wrong = 0;
    footer.version = (uint32_t)load_le(end, VERSION_SIZE);
    for (size_t i = 0; i < END_SIZE; i++)
        wrong += end[i] != table_end[i];
    bool ours = has_our_layout(bytes, (uint64_t)file_size);
    bool has_magic =
        memcmp(end + VERSION_SIZE, table_end + VERSION_SIZE, END_SIZE - VERSION_SIZE) == 0;
    if (has_magic && footer.version >= FORMAT_OLDEST && footer.version <= TABLE_FORMAT)
        return footer;
    if (has_magic && footer.version > TABLE_FORMAT &&
        (footer.version <= FORMAT_PLAUSIBLE_MAX || !ours))
        footer.kind = FOOTER_NEWER;
    else if (ours && wrong <= WRONG_MAX)
        footer.kind = FOOTER_REPAIRABLE;
    return footer;
}

/* Reads and classifies the footer of the table file `name`. A file that is not a table, or cannot
 * be read, is FOOTER_OTHER. */
static struct footer read_footer(int folder, const char *name)
{
    struct stat st;
    uint8_t bytes[FOOTER_SIZE];
    const char *suffix = strrchr(name, '.');
    bool is_table = suffix != NULL && strcmp(suffix, ".sst") == 0;
    int fd = is_table ? openat(folder, name, O_RDONLY | O_CLOEXEC) : -1;
    if (fd < 0)
        return (struct footer){.kind = FOOTER_OTHER};
    bool read = fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_size > FOOTER_SIZE &&
                pread(fd, bytes, FOOTER_SIZE, st.st_size - FOOTER_SIZE) == FOOTER_SIZE;
    close(fd);
    return read ? parse_footer(bytes, st.st_size) : (struct footer){.kind = FOOTER_OTHER};
}

int sst_check_formats(const char *database, uint32_t *ret_latest, char *error, size_t error_size)
{
    *ret_latest = TABLE_FORMAT;
    int status = 0;
    DIR *folder = opendir(database);
    if (folder == NULL)
        return 0; /* a new database, or an error that opening it will report */
    for (struct dirent *item; status == 0 && (item = readdir(folder)) != NULL;) {
        struct footer footer = read_footer(dirfd(folder), item->d_name);
        if (footer.kind != FOOTER_NEWER || footer.version <= *ret_latest)
            continue;
        if (footer.version <= FORMAT_PLAUSIBLE_MAX && rocks_reads_table_format(footer.version)) {
            *ret_latest = footer.version;
            continue;
        }
        snprintf(error, error_size, "db/%s has table format %u" ROCKS_TOO_NEW, item->d_name,
                 footer.version);
        status = -EPROTO;
    }
    closedir(folder);
    return status;
}

static int repair_footer(int folder, const char *name, off_t at)
{
    static const char draft[] = "table.mended";
    int status = database_copy_file(folder, name, folder, draft);
    int fd = status == 0 ? openat(folder, draft, O_WRONLY | O_CLOEXEC) : -1;
    if (status == 0 && (fd < 0 || pwrite(fd, table_end, END_SIZE, at) != END_SIZE))
        status = -EIO;
    if (fd >= 0)
        close(fd);
    if (status == 0 && renameat(folder, draft, folder, name) < 0)
        status = -errno;
    return status;
}

int sst_repair(const char *database)
{
    int status = 0;
    DIR *folder = opendir(database);
    if (folder == NULL)
        return -errno;
    for (struct dirent *item; status == 0 && (item = readdir(folder)) != NULL;) {
        struct footer footer = read_footer(dirfd(folder), item->d_name);
        if (footer.kind == FOOTER_REPAIRABLE)
            status = repair_footer(dirfd(folder), item->d_name, footer.end_at);
    }
    closedir(folder);
    return status;
}
