/* metadata_prefetch: metadata prefetch. Keys that a caller will soon need are requested in parallel
 * with its current request. The node caches the results for about 2 s, so it answers the later
 * request at once. */
#ifndef TOYSTORE_FS_CORE_STORE_METADATA_PREFETCH_H
#define TOYSTORE_FS_CORE_STORE_METADATA_PREFETCH_H

#include "fs/core/store/fs_priv.h"

/* How long the node may cache a result, provided that the key does not change. */
enum { REMEMBERED_MS = 1800 };

/* Prefetches `key` with a TOYSTORE_STAT, TOYSTORE_GET or TOYSTORE_LIST, unless a prefetch of it is
 * in flight. */
void prefetch_submit(struct fs *fs, enum toystore_request_type type, struct slice key);
void prefetch_file_record(struct fs *fs, const struct toystore_op *file);
void prefetch_dir_location(struct fs *fs, const struct toystore_op *directory);

/* If a prefetch in flight covers `request`, returns true and calls `go_on` with error 0 when the
 * prefetch completes or is overdue, but never before returning. Otherwise returns false. */
bool prefetch_wait(struct fs *fs, const struct toystore_request *request,
                   void (*go_on)(void *arg, int error), void *arg);

#endif
