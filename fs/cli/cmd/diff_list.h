/* The lines of `toystore diff`. This module turns the pairs of files (tree/pairing.h) into
 * statements about names. */
#ifndef TOYSTORE_CLI_CMD_DIFF_LIST_H
#define TOYSTORE_CLI_CMD_DIFF_LIST_H

#include "base/sorter.h"
#include "client/scan/scanned_tree.h"

struct diff_side {
    struct scanned_tree files;
    const char *title; /* for messages */
    bool exists;       /* otherwise the tree has only a placeholder for its top */
    bool is_complete;  /* the snapshot shows transient files */
};

enum diff_kind {
    DIFF_REMOVED,
    DIFF_MISSING, /* removed or lost */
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
    const char *path; /* in the new tree, or in the old one if it was removed */
    const char *from; /* the old path if it was renamed; otherwise NULL */
    uint32_t mode;
    bool differs[DIFF_ASPECT_COUNT];
};

struct diff_list {
    struct sorter lines;
    struct scratch_buf removed; /* a list of the paths of the lines that are DIFF_REMOVED */
    bool may_be_lost;           /* for the caller to set: those lines are DIFF_MISSING instead */
};

/* Returns true if the snapshot may omit transient files of this entry, which may be TREE_NONE. */
bool diff_side_may_omit(const struct diff_side *side, uint32_t directory);

void diff_list_init(struct diff_list *list);
/* Compares two trees that have been scanned, and adds the differences to `list`. A file that one
 * snapshot may have omitted is not listed. Stops the run if something cannot be read. */
void diff_list_add(struct diff_side *old, struct diff_side *new, struct diff_list *list);
/* Takes the next line in the order of paths, which is valid until the next call. Nothing can be
 * added afterwards. Returns false at the end. */
bool diff_list_next(struct diff_list *list, struct diff_line *ret);
void diff_list_free(struct diff_list *list);

/* Both print the list to standard output, in the formats of toystore-snapshots(7). */
void diff_print_text(struct diff_list *list);
void diff_print_json(struct diff_list *list);

#endif
