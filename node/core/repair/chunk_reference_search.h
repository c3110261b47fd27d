/* chunk_reference_search: finds out whether a file, or one of its snapshots, uses any of some
 * chunks or pages. It reads the file record and the pages that may refer to them, first as they are
 * now, and then in each snapshot. */
#ifndef TOYSTORE_CORE_REPAIR_CHUNK_REFERENCE_SEARCH_H
#define TOYSTORE_CORE_REPAIR_CHUNK_REFERENCE_SEARCH_H

#include "core/state/state.h"

enum chunk_user {
    USER_UNKNOWN, /* too few replicas answered to tell whether the chunks are used */
    USER_NONE,
    USER_NO_FILE, /* unused, and the file has no record now; a mount may still have it open */
    USER_FILE,    /* the live file uses a chunk, or may, if its record or a page is corrupt */
    USER_SNAPSHOT,
    USER_SERVED /* the live file uses a chunk, but all the chunks have become readable */
};

/* The callers of chunk_use_find(). Each may run one search at a time. */
enum chunk_search { SEARCH_OF_LOSSES, SEARCH_OF_ORPHANS, CHUNK_SEARCHES };

/* Whether to read the chunks again if they are in use. A writer may store and publish a chunk
 * between a failed read and the search, so only a read that fails after the search proves a
 * loss. */
enum chunk_reread { REREAD_NEVER, REREAD_IF_USED };

/* Receives the result of chunk_use_find(). `name`, which is borrowed, is the key of one of the
 * file's names, or else of its record. */
typedef void chunk_use_done_fn(struct core *core, enum chunk_user user, struct slice name);

struct chunk_use *chunk_uses_new(void);
void chunk_uses_free(struct chunk_use *uses);
/* Finds out whether the live file or a snapshot uses any of the chunks or pages in `keys`. The keys
 * must belong to one file, be sorted, and last until `done` is called, which is never before this
 * returns. */
void chunk_use_find(struct core *core, enum chunk_search search, struct blob *const *keys,
                    size_t count, enum chunk_reread reread, chunk_use_done_fn *done);
/* Returns the number of extent pages that the searches of this kind have read. */
uint64_t chunk_use_pages_read(const struct core *core, enum chunk_search search);

#endif
