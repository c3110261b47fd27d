/* The regular files whose contents the receiver lacks, each from an offset on. Pure. */
#ifndef TOYSTORE_FS_MIRROR_FORMAT_NEEDED_FILES_H
#define TOYSTORE_FS_MIRROR_FORMAT_NEEDED_FILES_H

#include "tree/scratch_file_buffer.h"
#include "tree/directory_tree_table.h"

struct needs {
    struct entry_list entries; /* the files' indexes in the tree, in ascending order */
    struct scratch_rows offsets;
};

struct needs needs_new(struct scratch *scratch);
void needs_add(struct needs *needs, uint32_t entry, uint64_t offset);
uint64_t needs_offset_at(const struct needs *needs, size_t index);
void needs_free(struct needs *needs);
void needs_encode(const struct needs *needs, struct scratch_buf *out);
/* Decodes a NEEDS message. Returns false unless it names regular files of `tree`, and offsets
 * within them. The caller frees *ret whatever the result. */
bool needs_decode(const struct scratch_buf *bytes, const struct tree *tree, struct needs *ret);

#endif
