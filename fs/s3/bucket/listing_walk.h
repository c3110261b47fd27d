/* One page of a listing: a depth-first walk that finds keys in bytewise order.
 *
 * The walk starts in the deepest directory that the prefix names, and never leaves it. A directory
 * sorts as its name followed by "/". Every object is looked up for its size and ETag, and left out
 * if it has vanished; common prefixes come from the names alone. Any other failure fails the page,
 * because a client would take a missing key for a deleted one. */
#ifndef TOYSTORE_FS_S3_BUCKET_LISTING_WALK_H
#define TOYSTORE_FS_S3_BUCKET_LISTING_WALK_H

#include "s3/object/object.h"
#include "s3/request.h"

/* The parameters of one page of an S3 listing. The texts must last as long as the request. */
struct s3_walk_query {
    const char *prefix, *delimiter; /* the S3 listing's prefix and delimiter; "": none */
    const char *marker; /* only keys and common prefixes that sort after this are listed */
    size_t limit;
    /* ID that the pages of one listing share. Later pages may lack keys that were added after the
     * first. If it is empty, the page has every key that was acknowledged before it began. */
    struct slice listing;
    bool with_metadata;
    /* True to list object versions too. An item then counts against the limit once for each
     * version, and has a `history` instead of `info`, unless it is a directory that has never had
     * an object lock. */
    bool with_versions;
};

struct s3_listed {
    char *key;
    bool is_prefix; /* true if the item is a common prefix, which has no `info` */
    struct s3_object_info info;
    struct s3_metadata *metadata; /* the file's S3 metadata, if the query asks for it; else NULL */
    struct version_history history;
    struct object_version version; /* the listed object version; set by s3_walk_versions() */
    /* The numbers from which the next page of versions resumes (s3_versions_marker()). `place` is
     * this version's sort key among its key's versions. `returned` is that of an old version which
     * a mount has made current again, or 0. */
    uint64_t place, returned;
    bool is_noncurrent;
};

struct s3_page {
    const struct s3_listed *items;
    size_t count;
    bool truncated; /* true if more items follow this page; never set for an empty page */
};

typedef void s3_page_fn(void *arg, const struct s3_page *page);

/* Lists one page of the request's bucket or, if it names none, of the buckets that its access key
 * may see. Either calls `done`, which ends the request, or ends the request with an error; possibly
 * before it returns. */
void s3_walk(struct s3_request *request, const struct s3_walk_query *query, s3_page_fn *done,
             void *arg);

#endif
