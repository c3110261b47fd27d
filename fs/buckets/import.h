/* Gives a bucket the settings and versions of another one, for restore and for a mirror's receiver.
 *
 * Whatever an archive or a sender says, no version that is locked here is deleted or replaced, and
 * no lock is shortened; only lost data is filled in. The version store enforces that, because no
 * call bypasses governance; this module notes each such attempt as a *refusal*
 * (object_lock_refusals.h). Nothing here changes the contents of a visible file.
 *
 * Every step can be repeated. Failures are printed and counted, and the import goes on. */
#ifndef TOYSTORE_FS_BUCKETS_IMPORT_H
#define TOYSTORE_FS_BUCKETS_IMPORT_H

#include "buckets/object_lock_refusals.h"

struct import_outcome {
    unsigned failures;
    bool has_outage; /* true if one of the failures was an outage of the cluster */
    struct refusals refusals;
};

struct import {
    struct bucket bucket; /* the target bucket; its vfs uses strict quorums and durable writes */
    struct import_outcome *outcome;
    bool knows_time;
    /* The cluster's time by which object locks expire; read when a lock is first checked. */
    int64_t now_ns;
    size_t queued_count; /* number of object versions queued by key_import_queue(), over all keys */
    uint64_t queued_bytes;
};

/* ---- settings (import_settings.c) ---- */

enum import_authority {
    IMPORT_FOLLOWS, /* the target bucket is a copy, so the source's settings replace its own */
    IMPORT_ADDS     /* the target bucket keeps its own settings; imported ones are only added */
};

/* Merges `wanted` into the S3 bucket's settings; returns true on success. Lifecycle rules are
 * stored paused, and replace existing ones only with IMPORT_FOLLOWS or `replaces_rules`. */
bool import_settings(struct import *import, const struct bucket_settings *wanted,
                     enum import_authority authority, bool replaces_rules);
/* Enables the bucket's paused lifecycle rules, and prints and logs that. False on failure. */
bool import_activate_rules(struct import *import);

/* ---- versions (import.c, import_current_object.c) ----
 *
 * Each step for a key takes several round trips, and most also disk syncs. So a step has one
 * function that starts it and another that waits, and a caller takes many keys through each step
 * together. The steps are, in this order:
 *
 *   starts                   waits
 *   key_import_begin()       key_import_read()       reads the bucket's own versions
 *   key_import_open_file()   key_import_from_file()  queues a copy of the visible file
 *   key_import_send()        key_import_wait()       stores the queued versions, as often as needed
 *   -                        key_import_complete()   updates locks and tags
 *   key_import_tie()         key_import_end()        makes the visible file the current version
 */

/* The import of one S3 object's versions. It must not move from key_import_begin() to
 * key_import_end(). */
struct key_import {
    struct import *import;
    const struct saved_key *wanted;
    enum { KEY_READING, KEY_READ, KEY_UNREADABLE } state;
    struct key_read read;
    struct saved_key own;
    struct map own_by_id; /* version ID -> struct saved_version, for the target bucket's versions */
    /* The open file that takes the data of the version being imported, until that is queued. */
    struct vfs_file *file;
    size_t staged;
    uint64_t staged_size;
    /* True from the request to open the object's file until its reply, `opened`, is awaited. */
    bool is_opening;
    struct reply opened;

    struct version_import *queue;
    size_t *queued_at; /* for each entry of `queue`, its index in wanted->versions */
    size_t queue_count, queue_capacity;
    /* The S3 delete markers from this index of wanted->versions on have been queued for import. */
    size_t markers_from;
    enum { CALL_NONE, CALL_SEND, CALL_TIE } call; /* the request that is in progress */
    struct reply reply;                           /* the reply to the request in progress */
    /* True if the object's file may have hard links when key_import_tie() records which version it
     * is a copy of. Set once no such request for another hard-linked file is in progress. */
    bool ties_alone;
};

/* Begins to import the versions of the S3 object wanted->key. `wanted` must stay valid until
 * key_import_end(). */
void key_import_begin(struct key_import *ret, struct import *import,
                      const struct saved_key *wanted);
/* Returns true if key_import_read() would read a long list of versions. To bound the memory, take
 * such a key through all steps on its own. */
bool key_import_is_long(struct key_import *key);
/* Waits until the versions that the target bucket already has are read into key->own. Returns false
 * after a failure; the later steps of the key's import then do nothing. Each of them calls this
 * function itself. */
bool key_import_read(struct key_import *key);
/* Returns true if the target bucket lacks the data of the source's object version
 * key->wanted->versions[at], and can import it. */
bool key_import_needs(struct key_import *key, size_t at);
/* Returns true if the target bucket may lack the data of key->wanted->versions[at]. Unlike
 * key_import_needs(), it returns true without waiting for the bucket's list if the data is
 * small. */
bool key_import_may_need(struct key_import *key, size_t at);

/* Starts to open the file at the S3 object's path, if the target bucket needs the data of the
 * newest version, and that file can supply it. */
void key_import_open_file(struct key_import *key);
/* Queues an S3 object's newest version as a copy of the file that key_import_open_file() opened.
 * Returns false, without counting a failure, if no file was opened, or its size or mtime differs
 * from key->wanted. */
bool key_import_from_file(struct key_import *key);

/* Begins to import the data of wanted->versions[at]. Continue with any number of key_import_write()
 * and one key_import_queue(); after a failure, these do nothing. Give the oldest version first. */
void key_import_stage(struct key_import *key, size_t at);
void key_import_write(struct key_import *key, uint64_t offset, struct slice data);
void key_import_queue(struct key_import *key);
void key_import_discard(struct key_import *key);
/* Queues the object's remaining S3 delete markers for import. Call it after the data of all its
 * versions has been queued. */
void key_import_queue_markers(struct key_import *key);

/* Returns true if the queued object versions of all keys must be sent before more are queued. */
bool import_queue_is_full(const struct import *import);
void key_import_send(struct key_import *key);
void key_import_wait(struct key_import *key);

/* Imports the object locks and tags of an object's versions. A version keeps its unexpired
 * retention unless the imported one is at least as strong in both mode and date. */
void key_import_complete(struct key_import *key);
/* Deletes key->own.versions[at] from the target S3 bucket, unless an object lock protects it. */
void key_import_remove(struct key_import *key, size_t at);
/* Starts to record in the target bucket which version the file at an S3 object's path is a copy of,
 * if the source bucket names one. The file must have been copied from that source. Returns false if
 * the target has a newer version. */
bool key_import_tie(struct key_import *key);
void key_import_end(struct key_import *key);

/* Deletes version `id` of `key`, unless it is locked. Returns true if the version is gone. */
bool import_remove(struct import *import, const char *key, const struct version_id *id);
bool import_remove_version(struct import *import, const char *key,
                           const struct object_version *version);

/* Counts a failure of the import, and prints "BUCKET/KEY: version ID: TEXT". */
void import_fail(struct import *import, const char *key, const struct version_id *id,
                 const char *text);

#endif
