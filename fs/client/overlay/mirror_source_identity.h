/* The identity of a mirror's source, and the receiver's record of it. Pure. */
#ifndef TOYSTORE_FS_CLIENT_OVERLAY_MIRROR_SOURCE_IDENTITY_H
#define TOYSTORE_FS_CLIENT_OVERLAY_MIRROR_SOURCE_IDENTITY_H

#include "base/buf.h"

#include <toystore/toystore.h>

struct source {
    char cluster[65];
    uint64_t directory; /* hash of the source directory's FILEID; 0 if an older sender omitted it */
};

/* Returns a hash of a directory's FILEID, which is never 0. */
uint64_t source_directory_id(const struct toystore_op *file);
/* Returns a hash of a mirror source's cluster and directory, which is never 0. */
uint64_t source_digest(const struct source *source);
/* Returns true if `a` and `b` are known to be different mirror sources. */
bool source_differs(const struct source *a, const struct source *b);

/* Returns the confirmation code for `toystore mirror --overwrite` that lets `source` replace the
 * received snapshot with the id `cut`; never 0. It is not valid for another source, or once another
 * snapshot has been received. */
uint32_t overwrite_code(const struct source *source, uint32_t cut);
/* Parses the confirmation code given to `toystore mirror --overwrite`. Returns 0 if it is NULL or
 * malformed. */
uint32_t overwrite_code_parse(const char *text);

struct source_record {
    uint32_t mirror;
    struct source source;
    /* Id of the received snapshot that --overwrite lets this source replace; 0: none. */
    uint32_t overwritten_cut;
    /* Path of the mirror's target directory. The names of its snapshots contain only a hash of
     * it. */
    char directory[TOYSTORE_KEY_SIZE_MAX + 1];
};

enum { SOURCE_RECORD_SIZE_MAX = TOYSTORE_KEY_SIZE_MAX + 200 };

void source_record_encode(const struct source_record *record, struct buf *out);
/* Decodes a receiver's record of its mirror's source. Returns false if the bytes are malformed.
 * Ignores fields that a later version has appended. */
bool source_record_decode(struct slice bytes, struct source_record *ret);

#endif
