/* toystore cp -r: copies a tree from a snapshot to a new path (tree/copy.h). */
#ifndef TOYSTORE_FS_CLIENT_TREES_COPY_TREE_H
#define TOYSTORE_FS_CLIENT_TREES_COPY_TREE_H

#include "client/client.h"
#include "tree/clone.h"

struct tree_copy {
    const char *source, *target; /* the two paths in the store, as normalized keys */
    bool is_recursive;           /* false if a directory as the source is an error */
    struct clone_totals totals;  /* output: the totals of what was copied */
};

/* Copies a tree from the snapshot that client->remote has selected, or else from a new one; with
 * snapshots off, from the current files. Prints failures, and returns an exit status. */
int copy_tree(struct store_client *client, struct tree_copy *copy);

/* Has the nodes delete the partial copies of dead `cp` processes: those to `target`, or with NULL
 * all. Takes 20 s if there is such a copy. Returns an exit status. */
int copies_withdraw_abandoned(struct store_client *client, const char *target);

#endif
