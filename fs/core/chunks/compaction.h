/* compaction: limits the space and the fragmentation of a file under random overwrites. As part of
 * a publication, it copies some of the file's data into new chunks, in file order:
 *
 * - A chunk is kept while any of its bytes is *live*, that is, part of the file. When the chunks of
 *   a file take more than 1.7 times its data, the live bytes of sparse chunks are copied. In a file
 *   with many extents, each run searches only a window, from the file's `compaction_offset` on.
 * - The ranges with the smallest adjoining extents are copied whole, which merges those extents.
 *
 * The copies are made after the version's own data and pages are stored, in rounds of bounded
 * memory, and are used only once they are durable. A round that fails leaves the version as it was.
 */
#ifndef TOYSTORE_FS_CHUNKS_COMPACTION_H
#define TOYSTORE_FS_CHUNKS_COMPACTION_H

#include "fs/core/chunks/extent_map_merge.h"

/* The copies made for one publication. They are reused if it is repeated after a conflict. */
struct compaction;

struct compaction_input {
    struct toystore_op file;
    /* extent map of the file's next version, all stored; must stay valid until `done` */
    struct extent_map *target;
    /* extent pages and chunks that were added to and dropped from the version `target`; valid until
     * `done` */
    struct map_changes *changes;
    uint64_t written_bytes; /* bytes in the chunks that are new in this version */
    uint64_t removed_bytes; /* bytes by which the file's data has shrunk in this version */
    size_t writes;          /* number of writes since the previous version */
};

/* Compacts a file version: replaces input->target with a map that uses new, densely packed chunks,
 * and records added and dropped chunks and pages in input->changes. Creates `*compaction` if it is
 * NULL and needed. Returns false if there is nothing to do. Otherwise calls `done`, possibly before
 * returning; its argument is 0 if the target has changed. */
bool compaction_run(struct compaction **compaction, struct fs *fs,
                    const struct compaction_input *input, waitq_fn *done, void *arg);
/* Frees the compaction (may be NULL), as soon as its requests have ended. `error` is the result of
 * its publication; a failure pauses this mount's compactions. */
void compaction_release(struct compaction *compaction, int error);

#endif
