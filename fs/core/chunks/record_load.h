/* record_load: builds the extent map of a file record. */
#ifndef TOYSTORE_FS_CHUNKS_RECORD_LOAD_H
#define TOYSTORE_FS_CHUNKS_RECORD_LOAD_H

#include "fs/core/chunks/extent_map.h"
#include "fs/core/chunks/file_record.h"
#include "fs/core/store/fs_priv.h"

/* Loads the extents of `record`, including its extent pages, into the zeroed `map`. All arguments
 * are borrowed until `done`, which may be called before this returns. `known` (may be NULL) is the
 * map of another version of the file, whose pages are reused. Errors: -EIO if a page cannot be
 * read; -ESTALE if it was deleted. */
void record_load(struct fs *fs, const struct toystore_op *file, const struct file_record *record,
                 const struct extent_map *known, struct extent_map *map,
                 void (*done)(void *arg, int error), void *arg);

#endif
