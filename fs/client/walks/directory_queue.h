/* A queue of directories for a search, in bounded memory. A short queue holds the directories
 * themselves. A long one keeps their paths in a temporary file, and looks them up again. */
#ifndef TOYSTORE_FS_CLIENT_WALKS_DIRECTORY_QUEUE_H
#define TOYSTORE_FS_CLIENT_WALKS_DIRECTORY_QUEUE_H

#include "base/fifo.h"
#include "client/files/blocking_store_io.h"
#include "io/temporary_file.h"

/* A FIFO of directories that overflows into a temporary file. It must not be moved. */
struct directory_queue {
    struct fifo held; /* the first directories, as struct vfs_node *; `paths` has the rest */
    struct temporary_file file;
    struct scratch scratch;
    struct scratch_array paths; /* paths of the overflowed directories, each preceded by its size */
    uint64_t next_path;
    char problem[300]; /* why a queued directory had to be skipped, or empty */
};

void directory_queue_init(struct directory_queue *queue);
void directory_queue_free(struct directory_queue *queue);
/* Appends `directory`, which must come from a lookup by path, to the queue. */
void directory_queue_push(struct directory_queue *queue, struct vfs_node *directory);
/* Returns a reference to the next directory, or NULL at the end or if `io` has failed. */
struct vfs_node *directory_queue_pop(struct directory_queue *queue, struct store_io *io);

#endif
