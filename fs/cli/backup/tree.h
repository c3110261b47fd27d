/* tree: the file layer on the command line's connection, for commands that walk through many files:
 * each call waits for its answer. */
#ifndef TOYSTORE_FS_TREE_H
#define TOYSTORE_FS_TREE_H

#include "cli/remote.h"
#include "requests/fs.h"

struct tree {
    struct remote *remote;
    struct fs *fs;
    bool answered;
    bool lost;               /* the connection is, or the quorum: no call has an answer any more */
    unsigned unanswered;     /* calls that no quorum answered, since the caller last set it to 0 */
    struct fs_answer answer; /* of the last call */
    uint8_t *bytes;          /* what it was a copy of: read, readlink, the attributes */
    size_t size;
};

void tree_open(struct tree *tree, struct remote *remote);
void tree_close(struct tree *tree); /* once all that was changed is published */
/* A function of requests/fs.h, with tree_keep and the tree as its last arguments, has been called:
 * 0, a negative errno, or -EPIPE: it is lost. */
int tree_wait(struct tree *tree);
fs_done_fn tree_keep;
/* The same of another call, whose own function sets these two. */
int tree_wait_for(struct tree *tree, const bool *finished, const int *error);
const char *tree_lost_why(const struct tree *tree);

int tree_lookup(struct tree *tree, uint64_t parent, const char *name);  /* answers the node */
int tree_walk(struct tree *tree, const char *path, uint64_t *ret_node); /* of a directory */
/* The same, and what is missing of the path is made. */
int tree_make(struct tree *tree, const char *path, uint64_t *ret_node);

/* What goes on, on a terminal: a line that is drawn over. */
struct tree_progress {
    const char *word;
    uint64_t done, all, files; /* bytes */
    uint64_t drawn_ns;
    bool drawn;
};
void tree_progress(struct tree_progress *progress, bool end);

extern const struct fs_caller tree_caller;

#endif
