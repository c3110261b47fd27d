/* store_byte: puts one byte into the kernel's page cache, which extends its size of the file. */
#ifndef TOYSTORE_FS_MOUNT_FUSE_STORE_BYTE_H
#define TOYSTORE_FS_MOUNT_FUSE_STORE_BYTE_H

#include "mount/fuse/invalidate.h"

struct fuse_session;

struct byte_store {
    struct fuse_session *fuse;
    uint64_t node, offset;
    uint8_t byte;
    void (*done)(void *arg);
    void *arg;
};

/* Stores the byte on the thread of `pages`, because the kernel locks the page, and posts `done`. */
void store_byte_queue(struct invalidate_queue *pages, struct byte_store store);

#endif
