/* Blocking reads of a directory that has S3 bucket settings and versions. A restore or a mirror may
 * have put it below the top level, where it waits to be moved into place, so every marked directory
 * counts as a bucket here.
 *
 * Functions return 0 or a negative errno, and then bucket->call has the cause. */
#ifndef TOYSTORE_FS_BUCKETS_BUCKET_H
#define TOYSTORE_FS_BUCKETS_BUCKET_H

#include "buckets/saved_key.h"
#include "client/files/store_io.h"

/* An open S3 bucket. Starts zeroed, except for `io`, `node` and `path`, which are borrowed. */
struct bucket {
    struct store_io *io;
    struct vfs_node *node;
    const char *path; /* for messages */
    bool reads_data; /* bucket_read_key() also finds versions that have lost a part of their data */
    struct reply call;
    struct versions_cursor *cursor;
    struct buf settings; /* encoded; see bucket_read_settings() */
};

void bucket_close(struct bucket *bucket);
struct reply *bucket_next_call(struct bucket *bucket);
int bucket_wait(struct bucket *bucket);
/* Like bucket_wait() for another call. Moves its reply to bucket->call, and leaves it zeroed. */
int bucket_wait_for(struct bucket *bucket, struct reply *reply);
/* Returns "BUCKET/KEY: version ID: TEXT", which the caller frees. `key` and `id` may be NULL. */
char *bucket_message(const struct bucket *bucket, const char *key, const struct version_id *id,
                     const char *text);
/* Prints "BUCKET/KEY: version ID: TEXT". `key` and `id` may be NULL. */
void bucket_report(const struct bucket *bucket, const char *key, const struct version_id *id,
                   const char *text);

/* Returns a new name for the directory `name`, which locked versions keep from being deleted, and
 * which must make way for another file. The caller frees it. */
char *bucket_name_aside(const struct store_io *io, const char *name);
/* Prints that the directory `path` was renamed to `new_path` because it has locked versions. */
void bucket_announce_aside(const char *path, const char *new_path);

/* Reads an S3 bucket's settings; *ret borrows bucket->settings. Returns 0 or a negative errno. */
int bucket_read_settings(struct bucket *bucket, struct bucket_settings *ret);
/* Returns true if the bucket is known to have no record of settings. That record is never deleted,
 * so it is lost, or about to be put for the first time. */
bool bucket_lacks_settings(struct bucket *bucket);
/* A bucket_settings_done_fn whose `arg` is the bucket; it completes bucket->call. */
bucket_settings_done_fn bucket_on_settings;

/* Sets *ret_key to the next key that has stored versions, or to NULL after the last one, and the
 * walk then starts over. The caller frees it. */
int bucket_next_key(struct bucket *bucket, char **ret_key);
/* Reads the version list of the S3 object `key`; returns 0 or a negative errno. Versions with lost
 * data are SAVED_UNREADABLE, the others SAVED_ELSEWHERE. *ret_file, unless NULL, gets the version
 * of the file at the key's path. The caller frees *ret whatever the result. */
int bucket_read_key(struct bucket *bucket, const char *key, struct saved_key *ret,
                    struct toystore_op *ret_file);

enum { KEY_READ_AHEAD = 8 };

/* bucket_read_key() in two halves, so that the requests for many keys overlap. Private. */
struct key_read {
    struct bucket *bucket;
    const char *key;
    struct version_history history;
    struct reply list;
    struct reply attributes[KEY_READ_AHEAD]; /* of the versions, in turn */
    size_t started;                          /* versions whose attributes were requested */
};

/* Starts to read `key`. It must last, and *ret must stay in place, until key_read_finish(). */
void key_read_start(struct key_read *ret, struct bucket *bucket, const char *key);
/* Returns true if the key has so many versions that only key_read_finish() will read them. */
bool key_read_is_long(struct key_read *read);
/* Waits for the rest, and gives the results of bucket_read_key(), except that *ret does not say of
 * which version the visible file is a copy. */
int key_read_finish(struct key_read *read, struct saved_key *ret);

/* Opens the data of a version, and leaves the file in bucket->call. -ENOENT: it has been deleted.
 */
int bucket_open_version(struct bucket *bucket, const char *key,
                        const struct saved_version *version);
/* Reads all data of a version, and makes it SAVED_UNREADABLE if a part of that is lost. */
int bucket_verify_version(struct bucket *bucket, const char *key, struct saved_version *version);
/* Returns true if bucket->call has failed because data is lost, although the cluster answers. */
bool bucket_call_found_loss(const struct bucket *bucket);

#endif
