/* The regular files whose contents the receiver lacks, each from an offset on. Pure. */
#ifndef TOYSTORE_FS_MIRROR_FORMAT_NEEDS_H
#define TOYSTORE_FS_MIRROR_FORMAT_NEEDS_H

#include "base/buf.h"
#include "mirror/format/tree.h"

struct needs {
    struct entry_list entries; /* ascending */
    uint64_t *offsets;
};

void needs_add(struct needs *needs, uint32_t entry, uint64_t offset);
void needs_free(struct needs *needs);
void needs_encode(const struct needs *needs, struct buf *out);
/* Returns false unless the bytes name regular files of `tree`, and offsets within them. The caller
 * frees *ret whatever the result. */
bool needs_decode(struct slice bytes, const struct tree *tree, struct needs *ret);

#endif
