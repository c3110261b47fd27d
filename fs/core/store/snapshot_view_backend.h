/* snapshot_view_backend: a read-only backend for the file layer that shows the store at a snapshot.
 */
#ifndef TOYSTORE_FS_CORE_STORE_SNAPSHOT_VIEW_BACKEND_H
#define TOYSTORE_FS_CORE_STORE_SNAPSHOT_VIEW_BACKEND_H

#include "fs/core/store/store_interface.h"

/* Converts `request` to read the snapshot at `at_us`. Returns false if a snapshot cannot serve it:
 * a write or a usage request. */
bool backend_snapshot_convert(struct toystore_request *request, uint64_t at_us);

struct backend_snapshot {
    struct store_face now;
    uint64_t at_us;
};
/* Returns a read-only backend that reads the snapshot at snapshot->at_us through snapshot->now, and
 * refuses writes with -EROFS. It keeps the pointer `snapshot`. */
struct store_face backend_snapshot(struct backend_snapshot *snapshot);

#endif
