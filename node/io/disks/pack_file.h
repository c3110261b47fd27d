/* pack_file: blocking I/O on the pack files of one disk, DISK/packs/NUMBER. Any thread may call
 * these functions. They return 0 or a negative errno. */
#ifndef TOYSTORE_IO_DISKS_PACK_FILE_H
#define TOYSTORE_IO_DISKS_PACK_FILE_H

#include "io/disks/pack_format.h"

/* Identifies one pack file. With `dir` -1 it is opened through `path`, which is safe only for
 * reading. */
struct pack_name {
    int dir;
    const char *path;
    uint64_t owner;
    uint32_t number;
    bool in_data; /* true if the pack is in the data directory, on which the event loop may block */
};

struct pack_range {
    uint32_t offset, size;
};

/* Identifies one state of a pack file. No program can set the ctime, so a copy or an older version
 * of the file has another stamp. All zero: there is no such file, or it cannot be examined. */
struct pack_stamp {
    uint64_t inode, size, ctime_ns;
};

static inline bool pack_stamp_equal(const struct pack_stamp *a, const struct pack_stamp *b)
{
    return a->inode == b->inode && a->size == b->size && a->ctime_ns == b->ctime_ns;
}

/* Whether appends and hole punches alone can have changed a pack file from the state `known` to
 * `now`. An inode of 0 is unknown. */
static inline bool pack_stamp_continues(const struct pack_stamp *known,
                                        const struct pack_stamp *now)
{
    return (known->inode == 0 || known->inode == now->inode) && now->size >= known->size;
}

#define PACKS "packs" /* the directory of the pack files, on each disk */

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
/* Fsyncs a pack file that is not open. Succeeds if the file is missing or unreadable, since its
 * bodies then are too. */
int pack_sync_by_name(const struct pack_name *name);

struct pack_stamp pack_stamp_of(int fd);
struct pack_stamp pack_stamp_at(const struct pack_name *name);
/* Stores the pack file's inode, size and ctime in *ret, or returns an error instead of waiting for
 * the disk. */
int pack_stamp_cached(const struct pack_name *name, struct pack_stamp *ret);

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
/* These fill `part` with a pack file's bytes from the offset `at` on, and verify nothing. Otherwise
 * they are like pack_read_body() and pack_read_cached(). */
int pack_read_part(int fd, off_t at, struct blob *part);
int pack_read_part_cached(const struct pack_name *name, off_t at, struct blob *part);
/* Whether pack_read_cached() is certain not to block on the file system of this file. */
bool pack_can_read_cached(int fd);

/* Frees a range of the file by punching a hole, or overwrites the range with zeros if the file
 * system cannot punch holes. */
int pack_punch(int fd, struct pack_range range);
/* Whether the file reaches to the end of the range, and has no hole in it. */
bool pack_has_data(int fd, struct pack_range range);
/* Tests whether the file system can punch holes, by trying it on the empty file `fd`. */
bool pack_can_punch(int fd);
/* Starts the writeback of a body that was just written, so that it shares no extent with the next.
 * Btrfs frees an extent only when all of it is punched, and would merge up to 128 MiB of bodies
 * into one. May block. Returns 0 or a negative errno. */
int pack_end_extent(int fd, uint32_t offset, uint32_t span);
/* Starts to write 4 MiB of the pack to the disk if this write has completed them, so that the disk
 * works while more arrive, and an fsync finds little to do. */
void pack_start_writeback(int fd, uint32_t offset, uint32_t span);

/* Scans a range of the pack file, and calls `found` for each intact body that starts in it. */
void pack_search(const struct pack_name *name, int fd, struct pack_range range,
                 void (*found)(void *arg, uint32_t offset, const struct pack_header *header),
                 void *arg);
/* Calls `found` with the number of each pack of the disk. */
int pack_list(int dir, void (*found)(void *arg, uint32_t number), void *arg);

int disk_measure(int fd, struct disk_space *ret);

#endif
