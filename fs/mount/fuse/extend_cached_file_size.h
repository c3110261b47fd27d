/* Puts one byte into the kernel's page cache, which makes the kernel extend its cached size of the
 * file. */
#ifndef TOYSTORE_FS_MOUNT_FUSE_EXTEND_CACHED_FILE_SIZE_H
#define TOYSTORE_FS_MOUNT_FUSE_EXTEND_CACHED_FILE_SIZE_H

#include "mount/fuse/invalidate.h"

struct fuse_session;

struct byte_store {
    struct fuse_session *fuse;
    uint64_t node, offset;
    uint8_t byte;
    void (*done)(void *arg);
    void *arg;
};

/* Puts `store.byte` into the kernel's page cache, which extends the file's cached size to include
 * it, and then posts `store.done`. Runs on the worker thread of the queue `pages`, because the
 * kernel locks the page. */
void store_byte_queue(struct invalidate_queue *pages, struct byte_store store);

#endif
