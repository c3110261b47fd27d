/* Compares the contents of two regular files of one store. Ranges that lie in the same chunk are
 * equal without being read. Other ranges are read and compared, because compaction and
 * `class --rewrite` move unchanged data into new chunks. */
#ifndef TOYSTORE_FS_CLIENT_SCAN_FILE_CONTENT_COMPARISON_H
#define TOYSTORE_FS_CLIENT_SCAN_FILE_CONTENT_COMPARISON_H

#include "client/scan/scanned_tree.h"

/* A file of a scanned tree, opened with vfs_inspect_open(). */
struct opened {
    struct scanned_tree *scanned;
    uint32_t entry;
    const struct reply *reply;
};

/* Receives a range of data. `bytes` is NULL if the old file has the same data there. Returns false
 * to end the walk. */
typedef bool range_fn(void *arg, uint64_t offset, uint64_t size, const uint8_t *bytes);
/* Calls `visit` for each range of data of `new` from `offset` on, in ascending order, and tells it
 * whether `old` has the same data there. Skips holes. old.reply may be NULL. Unreadable data of
 * `old` counts as different, except with DAMAGE_STOPS_COMPARISON. Returns false if `visit` did. */
bool ranges_walk(struct opened new, struct opened old, uint64_t offset, range_fn *visit, void *arg);
/* Returns true if the files have the same size, data and holes. */
bool ranges_are_equal(struct opened new, struct opened old);

/* Returns a hash of a file's contents, computed without reading a chunk. Renames and links do not
 * change the hash. It can be compared only with another fingerprint of the same file. */
uint64_t ranges_fingerprint(struct opened file);

#endif
