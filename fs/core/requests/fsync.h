/* fsync: makes all parts of a file durable. */
#ifndef TOYSTORE_FS_REQUESTS_FSYNC_H
#define TOYSTORE_FS_REQUESTS_FSYNC_H

#include "fs/core/content/open_file_content.h"

/* Publishes the content, then makes its entry, ancestor directories, file record, extent pages and
 * chunks durable on their replicas. `done` may be called before the function returns. */
void content_sync(struct content *content, void (*done)(void *arg, int error), void *arg);

#endif
