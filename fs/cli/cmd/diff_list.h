/* Computes the lines of `toystore diff`: turns the paired files of two trees
 * (tree/tree_entry_matching.h) into a sorted list of added, removed, renamed and changed paths. */
#ifndef TOYSTORE_CLI_CMD_DIFF_LIST_H
#define TOYSTORE_CLI_CMD_DIFF_LIST_H

#include "base/external_sorter.h"
#include "client/scan/scanned_tree.h"

struct diff_side {
    struct scanned_tree files;
    const char *title; /* the snapshot as the user named it, or "the present"; for messages */
    /* False if the snapshot lacks the path; `files` then has only a placeholder root. */
    bool exists;
    /* True if the snapshot includes even the files of directories that have snapshots off. */
    bool is_complete;
};

enum diff_kind {
    DIFF_REMOVED,
    DIFF_MISSING, /* the path was either removed or lost */
    DIFF_RENAMED,
    DIFF_ADDED,
    DIFF_CHANGED
};

enum diff_aspect {
    DIFF_CONTENTS,
    DIFF_MODE,
    DIFF_OWNER,
    DIFF_GROUP,
    DIFF_MTIME,
    DIFF_XATTRS,
    DIFF_ASPECT_COUNT
};

struct diff_line {
    enum diff_kind kind;
    const char *path; /* the path in the new tree, or in the old tree if it was removed */
    const char *from; /* the old path of a renamed file; otherwise NULL */
    uint32_t mode;
    bool differs[DIFF_ASPECT_COUNT];
};

struct diff_list {
    struct sorter lines;
    struct scratch_buf removed; /* the paths of all DIFF_REMOVED lines */
    bool may_be_lost;           /* set by the caller to report removed paths as DIFF_MISSING */
};

/* Returns true if the snapshot may omit files of `directory` because they were created while
 * snapshots were off there. `directory` may be TREE_NONE. */
bool diff_side_may_omit(const struct diff_side *side, uint32_t directory);

void diff_list_init(struct diff_list *list);
/* Compares two trees that have been scanned, and adds the differences to `list`. A file that one
 * snapshot may have omitted is not listed. Exits the process if something cannot be read. */
void diff_list_add(struct diff_side *old, struct diff_side *new, struct diff_list *list);
/* Sets *ret to the next difference in path order, valid until the next call. Returns false at the
 * end. No line can be added after the first call. */
bool diff_list_next(struct diff_list *list, struct diff_line *ret);
void diff_list_free(struct diff_list *list);

/* Prints the differences to standard output as text; see toystore-snapshots(7). */
void diff_print_text(struct diff_list *list);
/* Prints the differences to standard output as JSON. */
void diff_print_json(struct diff_list *list);

#endif
