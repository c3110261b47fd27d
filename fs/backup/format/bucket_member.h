/* The members of an archive that hold the settings and versions of S3 buckets. Pure.
 *
 * Their names are BACKUP_BUCKETS, a word for the kind, "-" and a suffix that makes them unique.
 * Keys are in the contents and not in the names, so the versions of "a" and of "a/b" never collide.
 *
 *   kind       contents                               place
 *   settings   the bucket's path, its settings        anywhere after its directory
 *   key        the path, a struct saved_key           after the bucket's settings
 *   data       the data of one version                after its key, one for each SAVED_FOLLOWS
 *   void       nothing: the last data is incomplete   only in a pipe
 *   removed    the path, and pairs of key and ID      anywhere; it takes effect at the end
 *
 * The suffix of a data member ends with "." and the version's ID. */
#ifndef TOYSTORE_FS_BACKUP_FORMAT_BUCKET_MEMBER_H
#define TOYSTORE_FS_BACKUP_FORMAT_BUCKET_MEMBER_H

#include "buckets/object_version_list.h"

enum bucket_member_kind {
    BUCKET_MEMBER_SETTINGS,
    BUCKET_MEMBER_KEY,
    BUCKET_MEMBER_DATA,
    BUCKET_MEMBER_VOID,
    BUCKET_MEMBER_REMOVED,
    BUCKET_MEMBER_UNKNOWN
};

enum { BUCKET_MEMBER_NAME_SIZE = 96, BUCKET_MEMBER_SIZE_MAX = 1 << 30 };

struct removed_version {
    const char *key;
    struct version_id id;
};

/* A decoded archive member about an S3 bucket. A zeroed struct can be freed. */
struct bucket_member {
    enum bucket_member_kind kind;
    const char *path; /* the bucket's clean path in the archive */
    struct bucket_settings settings;
    struct saved_key saved;
    struct version_id id; /* for BUCKET_MEMBER_DATA: the object version that the data belongs to */
    struct removed_version *removed;
    size_t removed_count;
    struct arena arena;
};

/* Formats a member's name in the archive. `id` is the version of a data member, or else NULL. */
void bucket_member_name(enum bucket_member_kind kind, uint64_t number, const struct version_id *id,
                        char ret[BUCKET_MEMBER_NAME_SIZE]);
enum bucket_member_kind bucket_member_kind_of(const char *name);
/* Decodes the archive member `name`; a data member needs no `contents`. Returns false if it is
 * malformed or of an unknown kind. The caller frees *ret whatever the result. */
bool bucket_member_decode(const char *name, struct slice contents, struct bucket_member *ret);
/* Appends the encoding of a BUCKET_MEMBER_KEY or BUCKET_MEMBER_REMOVED member to `out`. */
void bucket_member_encode(const struct bucket_member *member, struct buf *out);
/* Decodes this process's own output of bucket_member_encode(), which must be valid. */
void bucket_member_decode_own(enum bucket_member_kind kind, struct slice contents,
                              struct bucket_member *ret);
void bucket_member_free(struct bucket_member *member);

#endif
