/* The names of one directory, as one page of a listing needs them: sorted, and with every change
 * that was acknowledged before the listing began.
 *
 * They come from the storage nodes' index in name order, a few at a time (directory_index.c). Until
 * all members have built that index, the whole directory is read and sorted (directory_scan.c). */
#ifndef TOYSTORE_FS_S3_BUCKET_DIRECTORY_LISTING_H
#define TOYSTORE_FS_S3_BUCKET_DIRECTORY_LISTING_H

#include "base/arena.h"
#include "s3/bucket/sorted_name_cache.h"
#include "s3/request.h"

enum s3_directory_kind {
    /* A directory of objects; a subdirectory is listed as its name followed by "/". */
    S3_DIRECTORY_OBJECTS,
    /* A directory in the hidden tree of object version lists; its names are decoded, and listed
     * like objects. */
    S3_DIRECTORY_LISTS,
    S3_DIRECTORY_BUCKETS /* the store's root; only directories are listed, without "/" */
};

/* The latest batch of names read from the storage nodes' sorted name index. */
struct s3_index_batch {
    bool is_unavailable; /* true if the sorted name index cannot answer */
    bool is_last;
    struct arena arena;
    const char **texts; /* the batch's names, sorted */
    size_t count, passed;
    /* Where this batch ends in the sorted name index; the next batch begins there or later. */
    struct slice end;
    size_t taken; /* how many of `texts` were returned */
    /* Number of entries, in all batches, that are not S3 keys, such as symbolic links. */
    size_t unlisted;
    const char *last_taken;
};

/* The caller sets the members up to `listing`, which must last until s3_directory_close(). */
struct s3_directory {
    struct s3_request *request;
    enum s3_directory_kind kind;
    struct vfs_node *node; /* the directory to list; NULL: the store's root */
    const char *start;     /* only names with this prefix are listed */
    /* ID that the pages of one listing share through their continuation token; empty without
     * one. */
    struct slice listing;

    struct s3_index_batch index;
    struct s3_sorted *names; /* the names from a full scan of the directory; NULL: not loaded */
    bool is_large;
};

/* Finds the directory's first name greater than `after`, which must not decrease between calls.
 * While the result is S3_SORTED_UNKNOWN, call s3_directory_load() and try again. */
enum s3_sorted_next s3_directory_next(struct s3_directory *directory, const char *after,
                                      const char **ret_name);
/* Loads the directory's next names for an S3 listing: those greater than `after`, of which the
 * caller expects to use at most `wanted`. A directory that is gone has none. Calls `done` exactly
 * once, never before returning; only the result's `error` and `why` are set. */
void s3_directory_load(struct s3_directory *directory, const char *after, size_t wanted,
                       vfs_done_fn *done, void *arg);
/* Ends an S3 listing's read of a directory. If a large directory had to be read whole, its names
 * beyond `after` stay cached for the next page. */
void s3_directory_close(struct s3_directory *directory, const char *after);

/* Returns how many directory entries this process has read for S3 listings. */
uint64_t s3_directory_scanned_entries(void);

#endif
