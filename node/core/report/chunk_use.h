/* chunk_use: finds out whether a file, or one of its snapshots, uses any of some chunks or extent
 * pages. It reads the file record and its pages, first as they are now, and then in each snapshot.
 */
#ifndef TOYSTORE_CORE_REPORT_CHUNK_USE_H
#define TOYSTORE_CORE_REPORT_CHUNK_USE_H

#include "core/report/report.h"

enum chunk_user {
    USER_UNKNOWN, /* too few replicas answered */
    USER_NONE,
    USER_FILE, /* also if a corrupt record or page leaves that open */
    USER_SNAPSHOT
};

/* `name` is a key of the file's names, or else of its record. It is borrowed. */
typedef void chunk_use_done_fn(struct core *core, enum chunk_user user, struct slice name);

struct chunk_use *chunk_use_new(void);
void chunk_use_free(struct chunk_use *use);
/* The keys belong to one file, are sorted, and must last until `done` is called, which is never
 * before this returns. Only one search may run at a time. */
void chunk_use_find(struct core *core, struct blob *const *keys, size_t count,
                    chunk_use_done_fn *done);

#endif
