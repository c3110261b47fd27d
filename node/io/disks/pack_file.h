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

/* Opens the pack file with the open(2) `flags`, and returns its descriptor. */
int pack_open(const struct pack_name *name, int flags);
/* Creates the pack file for writing, and returns its descriptor. -EEXIST if it exists. */
int pack_create(const struct pack_name *name);
int pack_unlink(const struct pack_name *name);
/* Fsyncs the file, and with `is_new` its directories. -ENOENT if it has been deleted. */
int pack_sync(const struct pack_name *name, int fd, bool is_new);

int pack_write_body(const struct pack_name *name, int fd, uint32_t offset, struct slice key,
                    struct slice body);
/* Reads the body at `offset` of the pack into `body`, which has the expected size, and verifies it.
 * -EBADMSG if the key or a checksum is wrong. */
int pack_read_body(const struct pack_name *name, int fd, uint32_t offset, struct slice key,
                   struct blob *body);
/* Opens the pack and reads the body at `offset` from the page cache, without waiting for the disk.
 * An error means only that this was not possible; pack_read_body() may still succeed. */
int pack_read_cached(const struct pack_name *name, uint32_t offset, struct slice key,
                     struct blob *body);
/* Whether pack_read_cached() is certain not to block on the file system of this file. */
/* Like those two, but fill `part` with the bytes from `at` on, and verify nothing. */
int pack_read_part(int fd, off_t at, struct blob *part);
int pack_read_part_cached(const struct pack_name *name, off_t at, struct blob *part);
bool pack_can_read_cached(int fd);

/* Frees a range of the file by punching a hole, or overwrites the range with zeros if the file
 * system cannot punch holes. */
int pack_punch(int fd, struct pack_range range);
/* Tests whether the file system can punch holes, by trying it on the empty file `fd`. */
bool pack_can_punch(int fd);

/* Scans a range of the pack file, and calls `found` for each intact body that starts in it. */
void pack_search(const struct pack_name *name, int fd, struct pack_range range,
                 void (*found)(void *arg, uint32_t offset, const struct pack_header *header),
                 void *arg);
/* Calls `found` with the number of each pack of the disk. */
int pack_list(int dir, void (*found)(void *arg, uint32_t number), void *arg);

int disk_measure(int fd, struct disk_space *ret);

#endif
