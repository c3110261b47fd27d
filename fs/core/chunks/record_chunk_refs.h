/* record_chunk_refs: finds all chunks and pages that one version of a file record refers to. Both
 * functions need their arguments only until they return, and may call `done` before that. */
#ifndef TOYSTORE_FS_CORE_CHUNKS_RECORD_CHUNK_REFS_H
#define TOYSTORE_FS_CORE_CHUNKS_RECORD_CHUNK_REFS_H

#include "fs/core/chunks/chunk_id_list.h"

/* Appends all chunks and pages of the file record `value` to `ret`, which must live until `done`.
 * Errors leave a partial list: -EBADMSG if `value` is malformed; those of page_hold_fetch(). */
void record_list_pieces(struct fs *fs, const struct toystore_op *file, struct slice value,
                        struct piece_list *ret, waitq_fn *done, void *arg);

enum { RECORD_USES_PIECE = 1 };
/* Calls `done` with RECORD_USES_PIECE if the file record `value` refers to a chunk or page in
 * `wanted`, with 0 if not, or with an error of record_list_pieces(). */
void record_uses_pieces(struct fs *fs, const struct toystore_op *file, struct slice value,
                        const struct piece_list *wanted, waitq_fn *done, void *arg);

#endif
