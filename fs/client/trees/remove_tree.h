/* toystore rm -r: takes a snapshot for an undo, moves a tree into the trash, and frees it. */
#ifndef TOYSTORE_FS_CLIENT_TREES_REMOVE_TREE_H
#define TOYSTORE_FS_CLIENT_TREES_REMOVE_TREE_H

#include "client/client.h"
#include "rules/snapshot_settings.h"

struct tree_removal {
    const char *path; /* the tree to remove, as a normalized key */
    bool takes_snapshot, waits;

    /* Output, like the fields below: true once the path no longer exists. */
    bool is_removed;
    char undo[SNAPSHOT_TEXT_SIZE]; /* time of the snapshot that can undo the removal, or empty */
    uint64_t freed;                /* number of names that this process has deleted */
};

/* Removes the tree at removal->path. Prints failures and how to undo it. Returns an exit status. */
int remove_tree(struct store_client *client, struct tree_removal *removal);

#endif
