/* The stored versions of one key of an S3 bucket, without their data, as backups and mirrors carry
 * them. Pure. */
#ifndef TOYSTORE_FS_BUCKETS_OBJECT_VERSION_LIST_H
#define TOYSTORE_FS_BUCKETS_OBJECT_VERSION_LIST_H

#include "base/arena.h"
#include "base/map.h"
#include "vfs/versions/versions.h"
#include "wire/cursor.h"

#define SAVED_XATTR_TAGS "user.s3.tags" /* the only xattr of an object version that can change */

/* Where the data of an object version is. The values are stored and sent: never renumber. */
enum saved_data {
    /* Data not included: a delete marker has none, an earlier archive has it, or a mirror's
     * receiver must request it. */
    SAVED_ELSEWHERE,
    SAVED_FOLLOWS,    /* the data follows the key's entry in the archive */
    SAVED_IN_FILE,    /* the data is that of the file at the key's path, which has been copied */
    SAVED_UNREADABLE, /* the version's data is lost, and so are its attributes */
    SAVED_DATA_KINDS
};

struct saved_version {
    /* The version's metadata. Its internal id (`identity`) and the directory of its data file
     * (`place`) are left out of backups and mirror messages. */
    struct object_version version;
    enum saved_data data;
    uint32_t mode, uid, gid;
    int64_t mtime_ns;
    struct vfs_xattr *xattrs;
    size_t xattr_count;
};

/* An S3 key with its versions. A zeroed struct has none, and can be freed. */
struct saved_key {
    const char *key;
    struct saved_version *versions; /* the object's versions, newest first */
    size_t count;
    bool is_shown;          /* true if the file at the key's path is a copy of the newest version */
    int64_t shown_mtime_ns; /* mtime of the file at the key's path, if is_shown */
    /* If not 0, the file at the key's path is a copy of the older version that was created at this
     * time, and has its mtime: a mount has moved or linked that version's file back to the key. */
    int64_t returned_ns;
    struct arena arena;
};

void saved_key_encode(const struct saved_key *saved, struct buf *out);
/* Decodes a key and its versions; false if malformed. The caller frees *ret in either case. */
bool saved_key_decode(struct cursor *cursor, struct saved_key *ret);
void saved_key_free(struct saved_key *saved);
/* Returns the index of the version that the file at the key's path is a copy of, or saved->count if
 * there is none. */
size_t saved_key_current(const struct saved_key *saved);
/* Indexes the object's versions in the map `ret`: bytes of a version ID -> struct saved_version. */
void saved_key_index(const struct saved_key *saved, struct map *ret);

/* Returns true if `path` is a valid S3 object key or, with `may_be_empty`, directory path. */
bool saved_path_is_valid(struct slice path, bool may_be_empty);
/* Returns true if `a` and `b` are the same object version, perhaps in different clusters. The ID
 * alone is not enough, because S3 reuses the ID "null". */
bool saved_version_is(const struct saved_version *a, const struct saved_version *b);
struct slice saved_version_tags(const struct saved_version *version);
/* Hashes a version's identity, locks, tags and readability, to detect that it has changed. */
uint64_t saved_version_digest(const struct saved_version *version);
uint64_t saved_key_digest(const struct saved_key *saved);

int64_t saved_time_ns(struct timespec time);

#endif
