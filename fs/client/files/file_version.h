/* Looks up which version a path has in a snapshot, for `toystore history`. */
#ifndef TOYSTORE_FS_CLIENT_FILE_VERSION_H
#define TOYSTORE_FS_CLIENT_FILE_VERSION_H

#include "base/hash.h"
#include "client/client.h"
#include "client/files/lookup.h"
#include "wire/types.h"

struct file_version {
    enum {
        VERSION_PRESENT,
        VERSION_ABSENT,
        VERSION_LOST,   /* the snapshot exists, but has lost this version */
        VERSION_EXPIRED /* the snapshot is gone */
    } state;
    enum toystore_kind kind;
    struct toystore_attributes attributes; /* of the file record, if the file has one */
    struct hash128 fingerprint;            /* of the contents; see vfs/vfs_fingerprint.h */
    struct op_id name_op;   /* the version of the name; also of a deleted one, in the present */
    struct op_id record_op; /* the version of the file record; zero: the file has none */
    bool renamed;           /* absent now, and its tombstone says that the file has moved */
    struct op_id piece;     /* the last page of that record, or else its last chunk; zero: none */
    bool piece_is_page;
    bool is_upload; /* that record is of an unfinished multipart upload */
};

/* These read the version of a path, of the entry with a stored key, or of a file's record, in the
 * snapshot at `time_us` (0: the present) into *ret. Each returns false if the answer is unknown,
 * after printing the cause and setting client->exit_status. The remote shows the present
 * afterwards. */
bool file_version_at(struct store_client *client, const char *path, uint64_t time_us,
                     struct file_version *ret);
bool file_entry_at(struct store_client *client, const char *key, uint64_t time_us,
                   struct file_version *ret);
bool file_record_at(struct store_client *client, const struct op_id *file, uint64_t time_us,
                    struct file_version *ret);
/* Likewise finds the stored key of a path. ret->error is also set if its directory or the snapshot
 * does not exist. The caller frees *ret whatever the result. */
bool file_key_at(struct store_client *client, const char *path, uint64_t time_us,
                 struct lookup *ret);

/* Sets *ret_has_name to whether a name refers to the file, which has a file record, in the present.
 */
bool file_has_name(struct store_client *client, const struct op_id *file, bool *ret_has_name);
/* Sets *ret_exists to whether the store still has version->piece in the present. */
bool file_piece_exists(struct store_client *client, const struct file_version *version,
                       bool *ret_exists);

#endif
