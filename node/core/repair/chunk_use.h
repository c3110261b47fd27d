/* chunk_use: finds out whether a file, or one of its snapshots, uses any of some chunks or pages.
 * It reads the file record and the pages that may refer to them, first as they are now, and then in
 * each snapshot. */
#ifndef TOYSTORE_CORE_REPAIR_CHUNK_USE_H
#define TOYSTORE_CORE_REPAIR_CHUNK_USE_H

#include "core/state/state.h"

enum chunk_user {
    USER_UNKNOWN, /* too few replicas answered */
    USER_NONE,
    USER_NO_FILE, /* like USER_NONE, and the file has no record now; a mount may have it open */
    USER_FILE,    /* also if a corrupt record or page leaves that open */
    USER_SNAPSHOT,
    USER_SERVED /* like USER_FILE, but all the keys have become readable */
};

/* One search of each kind may run at a time. */
enum chunk_search { SEARCH_OF_LOSSES, SEARCH_OF_ORPHANS, CHUNK_SEARCHES };

/* A writer may store and publish a chunk between a failed read and the search. Only a read that
 * fails after the search proves a loss. */
enum chunk_reread { REREAD_NEVER, REREAD_IF_USED };

/* `name` is a key of the file's names, or else of its record. It is borrowed. */
typedef void chunk_use_done_fn(struct core *core, enum chunk_user user, struct slice name);

struct chunk_use *chunk_uses_new(void);
void chunk_uses_free(struct chunk_use *uses);
/* The keys belong to one file, are sorted, and must last until `done` is called, which is never
 * before this returns. */
void chunk_use_find(struct core *core, enum chunk_search search, struct blob *const *keys,
                    size_t count, enum chunk_reread reread, chunk_use_done_fn *done);
/* Returns the number of pages that the searches of this kind have read. */
uint64_t chunk_use_pages_read(const struct core *core, enum chunk_search search);

#endif
