/* pack_file: blocking I/O on the pack files of one disk, DISK/packs/NUMBER. Any thread may call
 * these functions. They return 0 or a negative errno. */
#ifndef TOYSTORE_IO_DISKS_PACK_FILE_H
#define TOYSTORE_IO_DISKS_PACK_FILE_H

#include "io/disks/pack_format.h"

/* Names one pack. With `dir` -1 it is opened through `path`, which is safe only for reading. */
struct pack_name {
    int dir;
    const char *path;
    uint64_t owner;
    uint32_t number;
};

struct pack_range {
    uint32_t offset, size;
};

struct disk_space {
    uint64_t used, available;
};

int pack_open(const struct pack_name *name, int flags); /* returns the descriptor */
int pack_create(const struct pack_name *name);          /* the same; -EEXIST */
int pack_unlink(const struct pack_name *name);
/* Fsyncs the file, and with `is_new` its directories. -ENOENT if it has been deleted. */
int pack_sync(const struct pack_name *name, int fd, bool is_new);

int pack_write_body(const struct pack_name *name, int fd, uint32_t offset, struct slice key,
                    struct slice body);
/* Fills `body`, which has the expected size. -EBADMSG if the key or a checksum is wrong. */
int pack_read_body(const struct pack_name *name, int fd, uint32_t offset, struct slice key,
                   struct blob *body);
/* Opens and reads without waiting for the disk. Any error means only that this was not possible. */
int pack_read_cached(const struct pack_name *name, uint32_t offset, struct slice key,
                     struct blob *body);
/* Whether pack_read_cached() is certain not to block on the file system of this file. */
/* Like those two, but fill `part` with the bytes from `at` on, and verify nothing. */
int pack_read_part(int fd, off_t at, struct blob *part);
int pack_read_part_cached(const struct pack_name *name, off_t at, struct blob *part);
bool pack_can_read_cached(int fd);

/* Frees the range, or overwrites it with zeros if the file system cannot punch holes. */
int pack_punch(int fd, struct pack_range range);
bool pack_can_punch(int fd); /* `fd` is an empty file */

/* Calls `found` for each intact body that starts in the range. */
void pack_search(const struct pack_name *name, int fd, struct pack_range range,
                 void (*found)(void *arg, uint32_t offset, const struct pack_header *header),
                 void *arg);
/* Calls `found` with the number of each pack of the disk. */
int pack_list(int dir, void (*found)(void *arg, uint32_t number), void *arg);

int disk_measure(int fd, struct disk_space *ret);

#endif
