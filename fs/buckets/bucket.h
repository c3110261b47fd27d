/* Blocking reads of a directory that has S3 bucket settings and versions. A restore or a mirror may
 * have put it below the top level, where it waits to be moved into place, so every marked directory
 * counts as a bucket here.
 *
 * Functions return 0 or a negative errno, and then bucket->call has the cause. */
#ifndef TOYSTORE_FS_BUCKETS_BUCKET_H
#define TOYSTORE_FS_BUCKETS_BUCKET_H

#include "buckets/object_version_list.h"
#include "client/files/blocking_store_io.h"

/* An open S3 bucket. Starts zeroed, except for `io`, `node` and `path`, which are borrowed. */
struct bucket {
    struct store_io *io;
    struct vfs_node *node;
    const char *path; /* the bucket's path, for messages */
    /* If true, bucket_read_key() reads all data, to find versions that have lost some. */
    bool reads_data;
    struct reply call;
    struct versions_cursor *cursor;
    struct buf settings; /* the encoded settings that bucket_read_settings() last read */
};

void bucket_close(struct bucket *bucket);
struct reply *bucket_next_call(struct bucket *bucket);
int bucket_wait(struct bucket *bucket);
/* Waits for the call that completes `reply`, and returns 0 or a negative errno. Moves the reply to
 * bucket->call, and leaves `reply` zeroed. */
int bucket_wait_for(struct bucket *bucket, struct reply *reply);
/* Formats the message "BUCKET/KEY: version ID: TEXT", which the caller frees. `key` and `id` may be
 * NULL. */
char *bucket_message(const struct bucket *bucket, const char *key, const struct version_id *id,
                     const char *text);
/* Prints the message "BUCKET/KEY: version ID: TEXT". `key` and `id` may be NULL. */
void bucket_report(const struct bucket *bucket, const char *key, const struct version_id *id,
                   const char *text);

/* Returns a new name for the directory `name`, which must make way for another file, but cannot be
 * deleted because it has locked object versions. The caller frees the result. */
char *bucket_name_aside(const struct store_io *io, const char *name);
/* Prints that the directory `path` was renamed to `new_path` because it has locked versions. */
void bucket_announce_aside(const char *path, const char *new_path);

/* Reads an S3 bucket's settings; *ret borrows bucket->settings. Returns 0 or a negative errno. */
int bucket_read_settings(struct bucket *bucket, struct bucket_settings *ret);
/* Returns true if the bucket is known to have no record of settings. Such a record is never
 * deleted, so a missing one is either lost, or about to be written for the first time. */
bool bucket_lacks_settings(struct bucket *bucket);
/* Callback of a request for bucket settings: completes bucket->call. Its `arg` is the bucket. */
bucket_settings_done_fn bucket_on_settings;

/* Iterates over the object keys that have stored versions. Sets *ret_key to the next key, which the
 * caller frees, or to NULL after the last one; the iteration then starts over. */
int bucket_next_key(struct bucket *bucket, char **ret_key);
/* Reads the version list of the S3 object `key`; returns 0 or a negative errno. Versions with lost
 * data are SAVED_UNREADABLE, the others SAVED_ELSEWHERE. *ret_file, unless NULL, gets the store's
 * version (op id) of the file at the key's path. The caller frees *ret whatever the result. */
int bucket_read_key(struct bucket *bucket, const char *key, struct saved_key *ret,
                    struct toystore_op *ret_file);

enum { KEY_READ_AHEAD = 8 };

/* An asynchronous bucket_read_key(), so that the requests for many keys can overlap. The fields are
 * private. */
struct key_read {
    struct bucket *bucket;
    const char *key;
    struct version_history history;
    struct reply list;
    /* Ring buffer of replies with the attributes of the object's versions. */
    struct reply attributes[KEY_READ_AHEAD];
    size_t started; /* number of versions whose attributes have been requested */
};

/* Starts to read the version list of the S3 object `key`. `key` must stay valid, and *ret must not
 * move, until key_read_finish(). */
void key_read_start(struct key_read *ret, struct bucket *bucket, const char *key);
/* Waits for the first read of the S3 object's version list. Returns true if the list is too long
 * for that read, so that key_read_finish() must read it. */
bool key_read_is_long(struct key_read *read);
/* Waits until the object's version list is read, and fills *ret like bucket_read_key(), except that
 * *ret does not say which version the file at the key's path is a copy of. */
int key_read_finish(struct key_read *read, struct saved_key *ret);

/* Opens the data file of an object version, and leaves it in bucket->call. Returns -ENOENT if the
 * version has been deleted. */
int bucket_open_version(struct bucket *bucket, const char *key,
                        const struct saved_version *version);
/* Reads all data of an object version, and marks it SAVED_UNREADABLE if any part is lost. */
int bucket_verify_version(struct bucket *bucket, const char *key, struct saved_version *version);
/* Returns true if bucket->call has failed because data is lost, although the cluster answers. */
bool bucket_call_found_loss(const struct bucket *bucket);

#endif
