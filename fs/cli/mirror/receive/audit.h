/* Matches the receiver's directory with a plan, and finds local changes.
 *
 * The audit recognizes an object by its FILEID: either the base snapshot has it, or the journal
 * says that the receiver has staged it. An object whose version is still the known one is not read.
 * Since the audit depends on no record of progress, it works wherever an earlier run was killed.
 *
 * The times of directories and access times are no local changes; apply.h corrects them. */
#ifndef TOYSTORE_CLI_MIRROR_RECEIVE_AUDIT_H
#define TOYSTORE_CLI_MIRROR_RECEIVE_AUDIT_H

#include "cli/mirror/format/entry_ids.h"
#include "cli/mirror/format/journal.h"
#include "cli/mirror/scanned_tree.h"

enum { AUDIT_NAMED_MAX = 20 };

enum audit_mode {
    AUDIT_COMPLETE, /* the directory must be the plan's tree */
    AUDIT_UNDER_WAY /* it may be anywhere between the base and the plan's tree */
};

/* What the directory should become. */
struct goal {
    struct scanned_tree *base; /* its top has no node if the receiver has no cut yet */
    struct plan plan;
    struct journal journal;
};

/* What the audit has learned about an entry of the directory. */
struct audit_of_found {
    struct plan_id object; /* the primary whose contents it has, or none */
    struct plan_id place;  /* the name of `object` that it has already, or none */
};

/* What the audit has learned about an entry of the plan. */
struct audit_of_plan {
    struct found_id instance; /* of a primary: an entry with its contents, or none */
    bool altered;             /* of a primary: its attributes were changed locally */
    bool present;             /* some entry of the directory is in this place */
};

struct audit {
    const struct goal *goal;
    struct scanned_tree *found;
    enum audit_mode mode;
    struct found_id staging; /* the staging directory, or none */
    struct audit_of_found *of_found;
    struct audit_of_plan *of_plan;

    bool times_differ;
    size_t change_count;
    char *changes[AUDIT_NAMED_MAX]; /* messages */
};

/* Compares the scanned tree `found` with the goal. The caller frees *ret. */
void audit_run(const struct goal *goal, struct scanned_tree *found, enum audit_mode mode,
               struct audit *ret);
/* Prints the local changes. */
void audit_print(const struct audit *audit);
void audit_free(struct audit *audit);

static inline struct audit_of_found *audit_of_found(const struct audit *audit,
                                                    struct found_id entry)
{
    return &audit->of_found[found_row((struct found_tree){&audit->found->tree}, entry)];
}

static inline struct audit_of_plan *audit_of_plan(const struct audit *audit, struct plan_id entry)
{
    return &audit->of_plan[plan_row(plan_tree_of(&audit->goal->plan), entry)];
}

/* Returns the plan's primary whose contents an entry of the directory has, or plan_none(). */
static inline struct plan_id audit_object(const struct audit *audit, struct found_id entry)
{
    return audit_of_found(audit, entry)->object;
}

/* Returns an entry of the directory with the contents of the plan's `entry`, or found_none(). */
static inline struct found_id audit_instance(const struct audit *audit, struct plan_id entry)
{
    return audit_of_plan(audit, plan_primary(plan_tree_of(&audit->goal->plan), entry))->instance;
}

#endif
