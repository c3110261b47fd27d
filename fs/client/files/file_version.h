/* Looks up which version a path has in a snapshot, for `toystore history`. */
#ifndef TOYSTORE_FS_CLIENT_FILES_FILE_VERSION_H
#define TOYSTORE_FS_CLIENT_FILES_FILE_VERSION_H

#include "base/hash.h"
#include "client/client.h"
#include "client/files/lookup.h"
#include "wire/types.h"

struct file_version {
    enum {
        VERSION_PRESENT,
        VERSION_ABSENT,
        VERSION_LOST,   /* the snapshot exists, but this version of the file is lost */
        VERSION_EXPIRED /* the snapshot no longer exists */
    } state;
    enum toystore_kind kind;
    /* The file's attributes, from its file record if it has one. */
    struct toystore_attributes attributes;
    struct hash128
        fingerprint; /* hash that identifies the contents (vfs/vfs_content_fingerprint.h) */
    /* Version of the directory entry; in the current data, also of a deleted entry. */
    struct op_id name_op;
    struct op_id record_op; /* version of the file record; zero if the file has none */
    bool renamed;           /* true if the name is absent, and its tombstone records a rename */
    /* Id of the file's last page of extents, or else of its last chunk, by which
     * file_piece_exists() tests whether the data is still stored; zero: none. */
    struct op_id piece;
    bool piece_is_page;
    bool is_upload; /* true if the file is an unfinished S3 multipart upload */
};

/* Reads the version that `path` has in the snapshot at `time_us` (0: the present) into *ret.
 * Returns false if the answer is unknown, after printing the cause and setting client->exit_status.
 * Afterwards, the connection reads the current data. */
bool file_version_at(struct store_client *client, const char *path, uint64_t time_us,
                     struct file_version *ret);
/* Like file_version_at(), for the directory entry that is stored under `key`. */
bool file_entry_at(struct store_client *client, const char *key, uint64_t time_us,
                   struct file_version *ret);
/* Like file_version_at(), for the file record with the FILEID `file`. */
bool file_record_at(struct store_client *client, const struct op_id *file, uint64_t time_us,
                    struct file_version *ret);
/* Like file_version_at(), but finds only the stored key of `path`. ret->error is also set if its
 * directory or the snapshot does not exist. The caller frees *ret whatever the result. */
bool file_key_at(struct store_client *client, const char *path, uint64_t time_us,
                 struct lookup *ret);

/* Sets *ret_has_name to whether `file`, which has a file record, currently has any name. */
bool file_has_name(struct store_client *client, const struct op_id *file, bool *ret_has_name);
/* Sets *ret_exists to whether the page or chunk version->piece is still stored. */
bool file_piece_exists(struct store_client *client, const struct file_version *version,
                       bool *ret_exists);

#endif
