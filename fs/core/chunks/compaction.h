/* compaction: limits the space that a file under random overwrites takes. A chunk is kept while any
 * of its bytes is *live*, that is, part of the file. When the chunks of a file take more than 1.7
 * times its data, a publication copies the live bytes of some chunks that are less than half live
 * into new chunks, so that its version no longer uses the old ones.
 *
 * The copies are made after the version's own data and pages are stored, and are used only once
 * they are durable. After any failure the version is published as it was. */
#ifndef TOYSTORE_FS_CHUNKS_COMPACTION_H
#define TOYSTORE_FS_CHUNKS_COMPACTION_H

#include "fs/core/chunks/chunk_refs.h"
#include "fs/core/store/fs_priv.h"

/* The copies made for one publication. They are reused if it is repeated after a conflict. */
struct compaction;

struct compaction_input {
    struct toystore_op file;
    const struct extent_map *base; /* the published version */
    struct chunk_refs *refs;       /* of `base`; restored before compaction_run() returns */
    struct extent_map *target;     /* the next version, all stored; must live until `done` */
    const struct segments *chunks; /* of `target`; includes all that `base` lacks */
};

/* Compacts a file version: copies the live bytes of sparse chunks into new chunks, and replaces
 * input->target with a map that uses the copies. Creates `*compaction` if it is NULL and needed.
 * Returns false if there is nothing to do. Otherwise calls `done`, possibly before returning: with
 * 0 if the target was replaced, or with an error if it is unchanged. */
bool compaction_run(struct compaction **compaction, struct fs *fs,
                    const struct compaction_input *input, waitq_fn *done, void *arg);
/* Frees the compaction (may be NULL), as soon as its requests have ended. `error` is the result of
 * its publication; a failure pauses this mount's compactions. */
void compaction_release(struct compaction *compaction, int error);

#endif
