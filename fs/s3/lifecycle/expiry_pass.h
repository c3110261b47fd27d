/* expiry_pass: applies the lifecycle rules of all buckets once, one change at a time.
 *
 * For each bucket with active rules it takes three steps: current objects, versions, and uploads. A
 * listing only finds candidates. Each deletion then follows the same path:
 *
 *   1. reaper_confirm() reads the bucket, its rules and the trusted clock again;
 *   2. the object or version is checked against those rules at that time;
 *   3. the deletion is conditional on the version that was checked.
 *
 * A failure is counted, and the reaper goes on; after an outage it skips the rest of the bucket. */
#ifndef TOYSTORE_FS_S3_LIFECYCLE_EXPIRY_PASS_H
#define TOYSTORE_FS_S3_LIFECYCLE_EXPIRY_PASS_H

#include "base/blob.h"
#include "s3/lifecycle/daily_run_record.h"
#include "s3/lifecycle/rules.h"
#include "s3/name_validation.h"
#include "tree/walker.h"
#include "vfs/trusted_expiry_clock.h"
#include "vfs/versions/versions.h"

#define NS_PER_SECOND INT64_C(1000000000)

enum { REAPER_FAILURE_SIZE = 180, UPLOAD_PREFIX_SIZE = 17 };

struct reaper;
typedef void reaper_step_fn(struct reaper *reaper);

/* The top directory of the store, whose entries are the buckets. */
struct reaper_top {
    /* Possible bucket names from the current page of the listing of the store's root, each ending
     * with a NUL. */
    struct buf names;
    size_t at;      /* offset of the next name in `names` */
    uint64_t next;  /* readdir cookie of the next page of the store's root directory */
    bool is_listed; /* true once the store's root directory has been listed to its end */
};

/* A version of reaper->key, to be checked against the rules. */
struct reaper_version {
    size_t position; /* index of the version in the object's history; 0 is the current version */
    size_t newer;    /* how many newer versions are noncurrent and have data */
    /* The version's S3 tags, set once it is queued for deletion; empty if they do not matter. */
    struct slice tags;
};

/* Expired versions of reaper->key, which one versions_change() deletes. */
struct reaper_batch {
    struct reaper_version *versions;
    /* For each entry of `versions`, the identity by which versions_change() deletes it. */
    struct pruned_version *pruned;
    size_t count, size;
    struct arena tags;
    /* True if the newest noncurrent version has expired by the listed times, but is kept because a
     * mount may have replaced it more recently (the history's `replaced_ns`). */
    bool is_postponed;
};

struct reaper {
    struct vfs *vfs;
    const struct store_face *face;
    uint64_t *totals;                  /* the run's counters, indexed by enum lifecycle_total */
    char failure[REAPER_FAILURE_SIZE]; /* description of the run's first failure */
    void (*done)(void *arg);
    void *arg;
    struct reaper_top top;

    /* The name of the bucket whose lifecycle rules are being applied. */
    const char *name;
    struct vfs_node *bucket;
    uint64_t inode_number;
    /* The XML text from which `rules` was parsed; NULL until the bucket's settings are read. */
    struct blob *document;
    struct lifecycle rules;
    enum bucket_versioning versioning;
    struct trusted_time time;
    size_t step;
    reaper_step_fn *confirmed;
    enum { REAPER_RUNS, REAPER_PAUSES, REAPER_IS_PAUSED } pause;

    char *key; /* the object key that is being checked against the rules */
    struct walker *walker;
    /* The step to run when the tree walker's next call has ended; NULL: none. */
    reaper_step_fn *after_walker;
    unsigned depth; /* directory depth of `key` in the walk */
    /* For each directory above `key`, by depth: true if an entry was deleted in it. */
    bool has_deleted[S3_KEY_MAX / 2 + 2];
    struct versions_cursor *cursor;
    struct version_history history;
    /* The version being checked against the rules; newer ones are checked after it. */
    struct reaper_version judged;
    struct reaper_batch batch;
    struct s3_scan *uploads;
    char upload_prefix[UPLOAD_PREFIX_SIZE];
};

/* Starts one pass that applies the lifecycle rules of all buckets, and adds its counts to `totals`.
 * Calls `done` once, never before returning. `face` and `totals` must last until then. */
void reaper_start(struct reaper *reaper, struct vfs *vfs, const struct store_face *face,
                  uint64_t *totals, void (*done)(void *arg), void *arg);
/* Pauses the expiry of objects before the next deletion, or resumes it. */
void reaper_pause(struct reaper *reaper, bool is_paused);
/* Frees the state of an unfinished pass over the buckets. Call it after the node has stopped. */
void reaper_abandon(struct reaper *reaper);

/* ---- for the steps ---- */

/* Deletes the expired current objects of one bucket. Ends with reaper_next_step(), unless
 * reaper_confirm() or reaper_continue() skips to the next bucket. */
void reaper_objects(struct reaper *reaper);
/* Like reaper_objects(), for the bucket's object versions. */
void reaper_versions(struct reaper *reaper);
/* Like reaper_objects(), for the bucket's multipart uploads. */
void reaper_uploads(struct reaper *reaper);
void reaper_next_step(struct reaper *reaper);

/* Reads the bucket, its rules and the trusted time again. Runs `next` if the bucket's name and
 * rules are unchanged, and otherwise skips to the next bucket. */
void reaper_confirm(struct reaper *reaper, reaper_step_fn *next);
/* Handles the result of a vfs call on the object reaper->key, and runs `next`. Counts an error as a
 * failure, unless it means that the object has changed or gone. After an outage, skips to the next
 * bucket instead. */
void reaper_continue(struct reaper *reaper, const struct vfs_result *result, reaper_step_fn *next);

void reaper_set_key(struct reaper *reaper, const char *directory, struct slice name);
/* Returns true if, by the cluster's trusted clock, the lifecycle rules have expired this object,
 * version or upload. `subject.since_s` may come from any machine's clock. */
bool reaper_is_due(const struct reaper *reaper, struct lifecycle_subject subject);
/* Returns the S3 object's encoded tags from a result of vfs_inspect(); empty, not NULL, if none. */
const struct slice *reaper_tags_of(const struct vfs_result *found);
void reaper_batch_free(struct reaper_batch *batch);

#endif
