/* backend_snapshot: a read-only backend for the file layer that shows the store at a snapshot. */
#ifndef TOYSTORE_FS_STORE_BACKEND_SNAPSHOT_H
#define TOYSTORE_FS_STORE_BACKEND_SNAPSHOT_H

#include "store/store_face.h"

/* Converts `request` to read the snapshot at `at_us`. Returns false if a snapshot cannot serve it:
 * a write or a usage request. */
bool past_request(struct toystore_request *request, uint64_t at_us);

struct past_face {
    struct store_face now;
    uint64_t at_us;
};
/* Returns the backend, which keeps the pointer `past`. */
struct store_face past_face(struct past_face *past);

#endif
