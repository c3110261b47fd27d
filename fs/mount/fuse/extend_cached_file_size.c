/* Puts one byte into the kernel's page cache; see extend_cached_file_size.h. */
#include "mount/fuse/extend_cached_file_size.h"
#include "mount/fuse/ops.h"

#include <stdlib.h>

static void store_run(void *arg)
{
    struct byte_store *store = arg;
    struct fuse_bufvec data = FUSE_BUFVEC_INIT(1);
    data.buf[0].mem = &store->byte;
    fuse_lowlevel_notify_store(store->fuse, store->node, (off_t)store->offset, &data, 0);
}

static void store_on_done(void *arg)
{
    struct byte_store store = *(struct byte_store *)arg;
    free(arg);
    store.done(store.arg);
}

void store_byte_queue(struct invalidate_queue *pages, struct byte_store store)
{
    invalidate_call(pages, store_run, store_on_done, base_copy(&store, sizeof store));
}
