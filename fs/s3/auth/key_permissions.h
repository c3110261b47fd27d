/* key_permissions: the permissions of an access key, and their encoding in the key's record.
 *
 * The record of a key has one directory and one flag, read-only. A grant that needs more is stored
 * as a read-only key for a directory that S3 cannot reach, whose path spells out the grant:
 *
 *   .upgrade-toystore/wa/b1/photos/b2/docs/2026/e2/photos/locks
 *
 * The second component has the flags: r or w, then a for append-only or g for bypassing governance.
 * Each directory follows as b (below) or e (except), the number of its components, and these.
 *
 * An older node therefore refuses every request of such a key, and keeps serving the other keys. An
 * older `toystore key` lists, keeps and revokes it. This version treats a grant that it cannot
 * parse in the same way. */
#ifndef TOYSTORE_FS_S3_AUTH_KEY_PERMISSIONS_H
#define TOYSTORE_FS_S3_AUTH_KEY_PERMISSIONS_H

#include "rules/credential_access_scope.h"

/* Paths of directories. Each is followed by a NUL, and an empty one ends the list. */
struct s3_directories {
    char text[ACCESS_SCOPE_KEY_MAX + 2];
};

#define S3_DIRECTORIES_EACH(path, directories)                                                     \
    for (const char *path = (directories)->text; *(path); (path) += strlen(path) + 1)

struct s3_grant {
    bool read_only;
    bool append_only; /* true if the key may create objects, but not change or delete any */
    /* True if the key may lift legal holds, and bypass GOVERNANCE retention. */
    bool bypass_governance;
    /* The directories that the key may access; empty: the whole store. */
    struct s3_directories below;
    struct s3_directories except; /* directories below which `append_only` does not apply */
};

/* Appends a path that is not empty. Returns false if the list is full. */
bool s3_directories_add(struct s3_directories *directories, struct slice path);

/* Encodes an S3 access key's permissions as its two stored fields: appends the directory to `out`,
 * and sets the read-only flag. Returns NULL, or an error message if they are invalid. */
const char *s3_grant_encode(const struct s3_grant *grant, struct buf *out, bool *ret_read_only);
/* Returns true if an S3 access key's directory field holds encoded permissions and not a path. */
bool s3_grant_is_extended(const char *below);
/* Decodes an access key's permissions from its two stored fields; the inverse of s3_grant_encode().
 * The key must have passed s3_access_key_check(). */
void s3_grant_decode(const char *below, bool read_only, struct s3_grant *ret);

/* Returns "read-only", "append-only" or "read-write". */
const char *s3_grant_access(const struct s3_grant *grant);
/* Appends the paths to `out`, separated by ", ". */
void s3_directories_format(const struct s3_directories *directories, struct buf *out);

#endif
