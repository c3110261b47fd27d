/* The sorted names of a directory, for listings.
 *
 * The store returns entries in the order of a hash, so a sorted listing must read a whole directory
 * before it knows the first name. A `struct s3_sorted` keeps the smallest names behind a starting
 * point. All of them belong to one pool, which bounds their memory by cutting the end off the
 * largest. The owner of names that were cut simply has to read the directory again sooner. */
#ifndef TOYSTORE_FS_S3_BUCKET_SORTED_H
#define TOYSTORE_FS_S3_BUCKET_SORTED_H

#include "fs/core/store/store_face.h"

#include "base/base.h"

enum {
    S3_SORTED_COUNT_MAX = 250000, /* for each directory */
    S3_SORTED_BYTES_MAX = 64 << 20,
    S3_SORTED_KEEP_MS = 60000
};

struct s3_name_pool;
struct s3_sorted;

/* Creates a pool that limits the memory of all its sorted name lists to `bytes_max`. Uses only the
 * clock and timers of `face`. */
struct s3_name_pool *s3_name_pool_new(const struct store_face *face, size_t bytes_max);
/* Frees the pool and all its name lists. The timers of its `face` must have stopped. */
void s3_name_pool_free(struct s3_name_pool *pool);
size_t s3_name_pool_bytes(const struct s3_name_pool *pool);

/* Creates an empty sorted list in `pool`, which collects only names greater than `after`. */
struct s3_sorted *s3_sorted_new(struct s3_name_pool *pool, const char *after);
/* Inserts copies of the names in `batch`, given in any order, into the sorted list. Reorders
 * `batch`. */
void s3_sorted_add(struct s3_sorted *names, const char **batch, size_t count);
void s3_sorted_free(struct s3_sorted *names); /* accepts NULL */

enum s3_sorted_next {
    S3_SORTED_FOUND,
    S3_SORTED_END,
    S3_SORTED_UNKNOWN /* read the directory again */
};
/* Finds the smallest name that is greater than `after`. The whole directory must have been added.
 * `*ret_name` is valid until names are added anywhere in the pool. */
enum s3_sorted_next s3_sorted_next(const struct s3_sorted *names, const char *after,
                                   const char **ret_name);

/* Hands `names` over to the pool, which caches those greater than `after` for the next page of a
 * listing, under the labels `listing` and `directory`. The pool frees them after S3_SORTED_KEEP_MS,
 * or sooner if it has many. */
void s3_sorted_keep(struct s3_sorted *names, const char *after, struct slice listing,
                    struct slice directory);
/* Removes from the cache, and returns, the list that s3_sorted_keep() stored under these labels.
 * Returns NULL if there is none. */
struct s3_sorted *s3_sorted_take(struct s3_name_pool *pool, struct slice listing,
                                 struct slice directory);
/* Frees every name list that s3_sorted_keep() has cached for `listing`. */
void s3_sorted_forget(struct s3_name_pool *pool, struct slice listing);

#endif
