/* Matches the receiver's directory with a plan, and finds local changes.
 *
 * The comparison recognizes an object by its FILEID: either the base snapshot has it, or the
 * journal says that the receiver has staged it. An object whose version is still the known one is
 * not read. Since the comparison depends on no record of progress, it works wherever an earlier run
 * was killed.
 *
 * The times of directories and access times are no local changes; apply_plan.h corrects them. */
#ifndef TOYSTORE_FS_MIRROR_RECEIVE_LOCAL_CHANGE_CHECK_H
#define TOYSTORE_FS_MIRROR_RECEIVE_LOCAL_CHANGE_CHECK_H

#include "mirror/format/entry_ids.h"
#include "client/overlay/mirror_journal.h"
#include "mirror/receive/locked_buckets.h"

enum { COMPARISON_NAMED_MAX = 20 };

enum comparison_mode {
    COMPARISON_COMPLETE, /* the directory must equal the planned tree */
    COMPARISON_UNDER_WAY /* the directory may be partly updated to the planned tree */
};

/* The state that the receiver's directory is to reach. */
struct goal {
    /* The last received snapshot; base->top is NULL if there is none yet. */
    struct scanned_tree *base;
    struct plan plan;
    struct journal journal;
    /* S3 buckets that the source has removed, but that object locks keep on the receiver; they may
     * exist in addition to the planned tree. */
    const struct kept_buckets *kept;
};

/* The comparison's result for one entry of the receiver's directory. */
struct comparison_of_found {
    /* The file of the desired tree (its first hard link) whose contents this entry of the
     * receiver's directory has, or none. */
    struct plan_id object;
    /* The desired tree's name for this file, if the receiver's entry already has that name; or
     * none. */
    struct plan_id place;
};

/* The comparison's result for one entry of the planned tree. */
struct comparison_of_plan {
    /* An entry of the receiver's directory that has the desired contents, or none; set only for a
     * file's first hard link. */
    struct found_id instance;
    /* True if the attributes were changed on the receiver; set only for a file's first hard
     * link. */
    bool altered;
    bool present; /* true if an entry of the receiver's directory is at this planned name */
};

struct comparison {
    const struct goal *goal;
    struct scanned_tree *found;
    enum comparison_mode mode;
    /* The staging directory's entry in the receiver's scanned tree `found`, or none. */
    struct found_id staging;
    struct scratch_rows of_found, of_plan;

    bool times_differ;
    size_t change_count;
    char *changes[COMPARISON_NAMED_MAX]; /* a message for each of the first local changes */
};

/* Matches a mirror's target directory, scanned as `found`, with the desired tree in `goal`, and
 * finds the changes that were made on the receiver's side. The caller frees *ret. */
void comparison_run(const struct goal *goal, struct scanned_tree *found, enum comparison_mode mode,
                    struct comparison *ret);
/* Prints the changes made to a mirror on the receiver's side, up to COMPARISON_NAMED_MAX. */
void comparison_print(const struct comparison *comparison);
void comparison_free(struct comparison *comparison);

struct comparison_of_found comparison_of_found(const struct comparison *comparison,
                                               struct found_id entry);
struct comparison_of_plan comparison_of_plan(const struct comparison *comparison,
                                             struct plan_id entry);

/* Maps the receiver's `entry` to the desired tree's entry with its contents, or to plan_none(). */
static inline struct plan_id comparison_object(const struct comparison *comparison,
                                               struct found_id entry)
{
    return comparison_of_found(comparison, entry).object;
}

/* Returns true if `entry` is an S3 bucket that the source deleted but object locks keep here. */
static inline bool comparison_keeps(const struct comparison *comparison, struct found_id entry)
{
    return !plan_exists(comparison_object(comparison, entry)) &&
           kept_buckets_have(comparison->goal->kept, &comparison->found->tree, entry.at);
}

/* Returns a file on the receiver that has the contents planned for `entry`, or found_none(). */
static inline struct found_id comparison_instance(const struct comparison *comparison,
                                                  struct plan_id entry)
{
    return comparison_of_plan(comparison,
                              plan_primary(plan_tree_of(&comparison->goal->plan), entry))
        .instance;
}

#endif
