/* record_load: builds the extent map of a file record. */
#ifndef TOYSTORE_FS_CHUNKS_RECORD_LOAD_H
#define TOYSTORE_FS_CHUNKS_RECORD_LOAD_H

#include "fs/core/chunks/extent_map.h"
#include "fs/core/chunks/file_record.h"
#include "fs/core/store/fs_priv.h"

/* Fills the zeroed `map` with the extents and B-tree roots in the file record, without a request.
 * That is enough to list its chunks (chunks/extent_page_walk.h), but not to look up an offset. */
void record_outline(struct fs *fs, const struct toystore_op *file, const struct file_record *record,
                    struct extent_map *map);
/* Builds the extent map of a file record in the zeroed `map`. Fetches pages only if the record has
 * a flat page list instead of B-trees. `file` and `record` are borrowed until `done`, which may be
 * called before this returns. `known` (may be NULL) is the map of another version, whose cache is
 * shared. Errors: those of page_hold_fetch(). */
void record_load(struct fs *fs, const struct toystore_op *file, const struct file_record *record,
                 const struct extent_map *known, struct extent_map *map, waitq_fn *done, void *arg);

#endif
