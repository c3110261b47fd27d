/* Internals of directory_listing.c and its two sources of names, the index and the scan. The
 * functions of each source have the contracts of those in directory_listing.h. */
#ifndef TOYSTORE_FS_S3_BUCKET_DIRECTORY_LISTING_PRIV_H
#define TOYSTORE_FS_S3_BUCKET_DIRECTORY_LISTING_PRIV_H

#include "s3/bucket/directory_listing.h"

/* ---- directory_listing.c ---- */

/* Returns a directory entry's sort key for an S3 listing, in `arena`, or NULL if it is omitted. */
const char *s3_directory_text(const struct s3_directory *directory, struct arena *arena,
                              const char *name, mode_t mode);
void s3_directory_count_scanned(size_t entries);

/* ---- directory_index.c ---- */

enum s3_sorted_next s3_directory_index_next(struct s3_directory *directory, const char *after,
                                            const char **ret_name);
/* Like s3_directory_load(), from the storage nodes' sorted name index. If that cannot answer, sets
 * directory->index.is_unavailable and succeeds without names. */
void s3_directory_index_load(struct s3_directory *directory, const char *after, size_t wanted,
                             vfs_done_fn *done, void *arg);
void s3_directory_index_close(struct s3_directory *directory);

/* ---- directory_scan.c ---- */

enum s3_sorted_next s3_directory_scan_next(struct s3_directory *directory, const char *after,
                                           const char **ret_name);
void s3_directory_scan_load(struct s3_directory *directory, const char *after, vfs_done_fn *done,
                            void *arg);
void s3_directory_scan_close(struct s3_directory *directory, const char *after);

#endif
