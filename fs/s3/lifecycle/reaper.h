/* reaper: applies the lifecycle rules of all buckets once, one change at a time.
 *
 * For each bucket with active rules it takes three steps: current objects, versions, and uploads. A
 * listing only finds candidates. Each deletion then follows the same path:
 *
 *   1. reaper_confirm() reads the bucket, its rules and the trusted clock again;
 *   2. the object or version is judged by those;
 *   3. the deletion is conditional on what was read.
 *
 * A failure is counted, and the reaper goes on; an outage ends the bucket's turn. */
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

/* A version of the key that is being judged. */
struct reaper_version {
    size_t position;   /* in its history */
    size_t newer;      /* how many newer versions are noncurrent and have data */
    struct slice tags; /* in a batch; empty if they do not matter */
};

/* Expired versions of that key, which one change deletes. */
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

    char *key; /* that is being judged */
    struct walker *walker;
    reaper_step_fn *after_walker;         /* runs when its next call has ended; or NULL */
    unsigned depth;                       /* of `key` in the walk */
    bool has_deleted[S3_KEY_MAX / 2 + 2]; /* in each directory above `key`, by depth */
    struct versions_cursor *cursor;
    struct version_history history;
    struct reaper_version judged; /* the newer versions are still to be judged */
    struct reaper_batch batch;
    struct s3_scan *uploads;
    char upload_prefix[UPLOAD_PREFIX_SIZE];
};

/* Calls `done` once, later. `face` and `totals` must last until then. */
void reaper_start(struct reaper *reaper, struct vfs *vfs, const struct store_face *face,
                  uint64_t *totals, void (*done)(void *arg), void *arg);
/* Holds the reaper before its next deletion, or lets it go on. */
void reaper_pause(struct reaper *reaper, bool is_paused);
void reaper_abandon(struct reaper *reaper); /* after the node has stopped */

/* ---- for the steps ---- */

/* Each step ends with reaper_next_step(), unless one of the two functions below ends the bucket. */
void reaper_objects(struct reaper *reaper);
void reaper_versions(struct reaper *reaper);
void reaper_uploads(struct reaper *reaper);
void reaper_next_step(struct reaper *reaper);

/* Runs `next` if the bucket still has its name and its rules. Otherwise ends the bucket's turn. */
void reaper_confirm(struct reaper *reaper, reaper_step_fn *next);
/* Takes the result of a call about reaper->key, and runs `next`. Counts an error as a failure,
 * unless it means that the object has changed or gone. After an outage, ends the bucket's turn
 * instead. */
void reaper_continue(struct reaper *reaper, const struct vfs_result *result, reaper_step_fn *next);

void reaper_set_key(struct reaper *reaper, const char *directory, struct slice name);
/* Returns true if the subject has expired. Its `since_s` is a time stamp by any machine's clock. */
bool reaper_is_due(const struct reaper *reaper, struct lifecycle_subject subject);
/* Returns the stored tags in a result of vfs_inspect(); never NULL. */
const struct slice *reaper_tags_of(const struct vfs_result *found);
void reaper_batch_free(struct reaper_batch *batch);

#endif
