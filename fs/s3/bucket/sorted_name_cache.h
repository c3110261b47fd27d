/* The sorted names of a directory, for listings that cannot use the index in name order.
 *
 * The store then returns entries in the order of a hash, so a listing must read a whole directory
 * before it knows the first name. A `struct s3_sorted` keeps the smallest names behind a starting
 * point. All of them belong to one pool, which bounds their memory by cutting the end off the
 * largest. The owner of names that were cut simply has to read the directory again sooner. */
#ifndef TOYSTORE_FS_S3_BUCKET_SORTED_NAME_CACHE_H
#define TOYSTORE_FS_S3_BUCKET_SORTED_NAME_CACHE_H

#include "fs/core/store/store_interface.h"

#include "base/base.h"

enum {
    S3_SORTED_COUNT_MAX = 250000, /* most names kept for one directory */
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
/* Removes those of the names in `batch` that the list has. Reorders `batch`. */
void s3_sorted_remove(struct s3_sorted *names, const char **batch, size_t count);
/* Drops the names that are not greater than `after`. */
void s3_sorted_advance(struct s3_sorted *names, const char *after);
/* Sets the position, in the storage nodes' logs of changed names, up to which the list is current
 * (directory_scan.c). */
void s3_sorted_set_position(struct s3_sorted *names, struct slice position);
/* Returns the list's position in the logs of changed names, or an empty slice if none was set. The
 * slice is valid until the position is set again. */
struct slice s3_sorted_position(const struct s3_sorted *names);
/* Frees a sorted list of names. Accepts NULL. */
void s3_sorted_free(struct s3_sorted *names);

enum s3_sorted_next {
    S3_SORTED_FOUND,
    S3_SORTED_END,
    S3_SORTED_UNKNOWN /* the next name is not in memory; read the directory again */
};
/* Finds the smallest name that is greater than `after`. The whole directory must have been added.
 * `*ret_name` is valid until names are added anywhere in the pool. */
enum s3_sorted_next s3_sorted_next(const struct s3_sorted *names, const char *after,
                                   const char **ret_name);

/* Hands `names` over to the pool, which caches them for later pages of the S3 listing with the ID
 * `listing` in `directory`. The pool frees them after S3_SORTED_KEEP_MS, or sooner if it has many.
 * If `listing` is empty, they are kept only if they have a change-log position
 * (s3_sorted_set_position()). */
void s3_sorted_keep(struct s3_sorted *names, struct slice directory, struct slice listing);
/* Takes out of the cache the sorted names of `directory` from which a listing can continue after
 * the name `after`; of several lists, the one that begins closest to it. The list must have been
 * cached for the ID `listing` or, if that is empty, have a change-log position
 * (s3_sorted_set_position()). Returns NULL if there is none. */
struct s3_sorted *s3_sorted_take(struct s3_name_pool *pool, struct slice directory,
                                 struct slice listing, const char *after);

#endif
