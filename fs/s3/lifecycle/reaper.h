/* reaper: applies the lifecycle rules of all buckets once, one change at a time.
 *
 * For each bucket with active rules it takes three steps: current objects, versions, and uploads. A
 * listing only finds candidates. Each deletion then follows the same path:
 *
 *   1. reaper_confirm() reads the bucket, its rules and the trusted clock again;
 *   2. the object or version is checked against those rules at that time;
 *   3. the deletion is conditional on the version that was checked.
 *
 * A failure is counted, and the reaper goes on; after an outage it skips the rest of the bucket. */
#ifndef TOYSTORE_FS_S3_LIFECYCLE_REAPER_H
#define TOYSTORE_FS_S3_LIFECYCLE_REAPER_H

#include "base/blob.h"
#include "s3/lifecycle/daily_record.h"
#include "s3/lifecycle/rules.h"
#include "s3/names.h"
#include "tree/walker.h"
#include "vfs/trusted_clock.h"
#include "vfs/versions/versions.h"

#define NS_PER_SECOND INT64_C(1000000000)

enum { REAPER_FAILURE_SIZE = 180, UPLOAD_PREFIX_SIZE = 17 };

struct reaper;
typedef void reaper_step_fn(struct reaper *reaper);

/* The top directory of the store, whose entries are the buckets. */
struct reaper_top {
    struct buf names; /* the candidates of the current page, each with a NUL */
    size_t at;        /* in `names` */
    uint64_t next;    /* cookie of the next page */
    bool is_listed;   /* there is no next page */
};

/* A version of reaper->key, to be checked against the rules. */
struct reaper_version {
    size_t position;   /* in its history */
    size_t newer;      /* how many newer versions are noncurrent and have data */
    struct slice tags; /* in a batch; empty if they do not matter */
};

/* Expired versions of reaper->key, which one versions_change() deletes. */
struct reaper_batch {
    struct reaper_version *versions;
    struct pruned_version *pruned; /* in the same order */
    size_t count, size;
    struct arena tags;
    bool is_postponed; /* the newest noncurrent version stays only because of `replaced_ns` */
};

struct reaper {
    struct vfs *vfs;
    const struct store_face *face;
    uint64_t *totals;                  /* by enum lifecycle_total */
    char failure[REAPER_FAILURE_SIZE]; /* the first one */
    void (*done)(void *arg);
    void *arg;
    struct reaper_top top;

    /* The current bucket. */
    const char *name;
    struct vfs_node *bucket;
    uint64_t inode_number;
    struct blob *document; /* of `rules`; NULL until the settings have been read */
    struct lifecycle rules;
    enum bucket_versioning versioning;
    struct trusted_time time;
    size_t step;
    reaper_step_fn *confirmed;
    enum { REAPER_RUNS, REAPER_PAUSES, REAPER_IS_PAUSED } pause;

    char *key; /* the object key that is being checked against the rules */
    struct walker *walker;
    reaper_step_fn *after_walker;         /* runs when the walker's next call has ended; or NULL */
    unsigned depth;                       /* of `key` in the walk */
    bool has_deleted[S3_KEY_MAX / 2 + 2]; /* in each directory above `key`, by depth */
    struct versions_cursor *cursor;
    struct version_history history;
    struct reaper_version judged; /* the newer versions are still to be judged */
    struct reaper_batch batch;
    struct s3_scan *uploads;
    char upload_prefix[UPLOAD_PREFIX_SIZE];
};

/* Starts one pass over all buckets, which adds its counts to `totals`. Calls `done` once, never
 * before returning. `face` and `totals` must last until then. */
void reaper_start(struct reaper *reaper, struct vfs *vfs, const struct store_face *face,
                  uint64_t *totals, void (*done)(void *arg), void *arg);
/* Pauses the reaper before its next deletion, or resumes it. */
void reaper_pause(struct reaper *reaper, bool is_paused);
void reaper_abandon(struct reaper *reaper); /* after the node has stopped */

/* ---- for the steps ---- */

/* These expire the current objects, the versions and the uploads of one bucket. Each ends with
 * reaper_next_step(), unless reaper_confirm() or reaper_continue() skips to the next bucket. */
void reaper_objects(struct reaper *reaper);
void reaper_versions(struct reaper *reaper);
void reaper_uploads(struct reaper *reaper);
void reaper_next_step(struct reaper *reaper);

/* Reads the bucket, its rules and the trusted time again. Runs `next` if the bucket's name and
 * rules are unchanged, and otherwise skips to the next bucket. */
void reaper_confirm(struct reaper *reaper, reaper_step_fn *next);
/* Takes the result of a call about reaper->key, and runs `next`. Counts an error as a failure,
 * unless it means that the object has changed or gone. After an outage, skips to the next bucket
 * instead. */
void reaper_continue(struct reaper *reaper, const struct vfs_result *result, reaper_step_fn *next);

void reaper_set_key(struct reaper *reaper, const char *directory, struct slice name);
/* Returns true if the rules expire this object, version or upload by the trusted time. Its
 * `since_s` may come from any machine's clock. */
bool reaper_is_due(const struct reaper *reaper, struct lifecycle_subject subject);
/* Returns the S3 object's encoded tags from a result of vfs_inspect(); empty, not NULL, if none. */
const struct slice *reaper_tags_of(const struct vfs_result *found);
void reaper_batch_free(struct reaper_batch *batch);

#endif
