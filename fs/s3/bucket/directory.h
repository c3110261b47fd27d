/* The names of one directory, as one page of a listing needs them: sorted, and with every change
 * that was acknowledged before the listing began.
 *
 * A small directory is read for each page. The names of a large one stay in the node's pool
 * (sorted.h). The listing that has left them there takes them back as they are. Any other page
 * first looks up the names that the storage nodes have logged as changed since (PROTOCOL 13), and
 * reads the directory again if the logs do not reach back that far. */
#ifndef TOYSTORE_FS_S3_BUCKET_DIRECTORY_H
#define TOYSTORE_FS_S3_BUCKET_DIRECTORY_H

#include "s3/bucket/sorted.h"
#include "s3/request.h"

enum s3_directory_kind {
    S3_DIRECTORY_OBJECTS, /* a subdirectory appears as its name followed by "/" */
    S3_DIRECTORY_LISTS,   /* the same in the tree of version lists, with the names decoded */
    S3_DIRECTORY_BUCKETS  /* the root: only directories, without "/" */
};

/* The caller sets the members up to `listing`, which must last until s3_directory_close(). */
struct s3_directory {
    struct s3_request *request;
    enum s3_directory_kind kind;
    struct vfs_node *node; /* NULL: the root */
    const char *start;     /* only names that begin with this */
    struct slice listing;  /* identifies the listing, if its pages have a token; else empty */

    struct s3_sorted *names; /* NULL: not loaded */
    bool is_large;
};

/* Like s3_sorted_next(). After S3_SORTED_UNKNOWN, call s3_directory_load(). */
enum s3_sorted_next s3_directory_next(struct s3_directory *directory, const char *after,
                                      const char **ret_name);
/* Loads the names that are greater than `after`. A directory that is gone has none. Calls `done`
 * exactly once, never before it returns; only the result's `error` and `why` are set. */
void s3_directory_load(struct s3_directory *directory, const char *after, vfs_done_fn *done,
                       void *arg);
/* Releases the names. Those of a large directory that are greater than `after` stay in the pool. */
void s3_directory_close(struct s3_directory *directory, const char *after);

/* Returns how many entries all loads of this process have listed. */
uint64_t s3_directory_scanned_entries(void);

#endif
