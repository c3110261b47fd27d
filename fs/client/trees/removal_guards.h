/* The reasons for which `toystore rm -r` refuses a tree, wherever in it they lie. Each guard prints
 * its refusal for `shown`, the path as the user gave it, and returns an exit status. A guard that
 * cannot check refuses. */
#ifndef TOYSTORE_FS_CLIENT_TREES_REMOVAL_GUARDS_H
#define TOYSTORE_FS_CLIENT_TREES_REMOVAL_GUARDS_H

#include "client/files/blocking_store_io.h"

/* Refuses to remove a tree that contains a mirror's directory, or lies inside a mirror's target.
 * `path` has no symbolic links. */
int removal_check_mirrors(struct store_client *client, struct store_io *io, const char *path,
                          const char *shown);
/* Refuses to remove the tree `top` if a directory below it is an S3 bucket with object versions.
 * Reads the tree only if the store has bucket settings for a directory that is not at the top
 * level. */
int removal_check_buckets(struct store_io *io, struct vfs_node *top, const char *shown);

#endif
