/* The lines of `toystore diff`. The mirror's comparison (mirror/send/diff.h) pairs files; this
 * module turns those pairs into statements about names. */
#ifndef TOYSTORE_CLI_CMD_DIFF_LIST_H
#define TOYSTORE_CLI_CMD_DIFF_LIST_H

#include "mirror/scanned_tree.h"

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
    char *path; /* in the new tree, or in the old one if it was removed */
    char *from; /* the old path if it was renamed; otherwise NULL */
    uint32_t mode;
    bool differs[DIFF_ASPECT_COUNT];
};

struct diff_list {
    struct diff_line *lines; /* sorted by path */
    size_t count, capacity;
};

/* Returns true if the snapshot may omit transient files of this entry, which may be TREE_NONE. */
bool diff_side_may_omit(const struct diff_side *side, uint32_t directory);

/* Compares two trees that have been scanned, and adds the differences to `list`, which begins all
 * zero. A file that one snapshot may have omitted is not listed. Stops the run (run.h) if something
 * cannot be read. */
void diff_list_add(struct diff_side *old, struct diff_side *new, struct diff_list *list);
void diff_list_free(struct diff_list *list);

/* Both print the list to standard output, in the formats of toystore-snapshots(7). */
void diff_print_text(const struct diff_list *list);
void diff_print_json(const struct diff_list *list);

#endif
