/* Matches the receiver's directory with a plan, and finds local changes.
 *
 * The audit recognizes an object by its FILEID: either the base snapshot has it, or the journal
 * says that the receiver has staged it. An object whose version is still the known one is not read.
 * Since the audit depends on no record of progress, it works wherever an earlier run was killed.
 *
 * The times of directories and access times are no local changes; apply.h corrects them. */
#ifndef TOYSTORE_CLI_MIRROR_RECEIVE_AUDIT_H
#define TOYSTORE_CLI_MIRROR_RECEIVE_AUDIT_H

#include "cli/mirror/format/journal.h"
#include "cli/mirror/format/plan.h"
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

struct audit {
    const struct goal *goal;
    struct scanned_tree *found;
    enum audit_mode mode;
    uint32_t staging; /* the staging directory in `found`, or TREE_NONE */

    /* For each entry of `found`: */
    uint32_t *objects; /* the plan's primary whose contents it has, or TREE_NONE */
    uint32_t *places;  /* the plan's entry if it is that already, or TREE_NONE */
    /* For each entry of the plan: */
    uint32_t *instances; /* primaries: an entry of `found` with its contents, or TREE_NONE */
    bool *present;       /* some entry of `found` is in this place */
    bool *altered;       /* primaries: its attributes were changed locally */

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

#endif
