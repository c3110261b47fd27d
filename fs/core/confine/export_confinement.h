/* export_confinement: decides whether a node is inside one directory, the *top* of an export. File
 * handles name nodes without a path, so a bind mount alone does not confine a client.
 *
 * A directory is inside if a walk up its parents reaches the top. A file is inside if one of its
 * names is. No verdict is cached: each check reads the entries again, with a strict quorum, and the
 * node answers from its leases until one of them changes. */
#ifndef TOYSTORE_FS_CORE_CONFINE_EXPORT_CONFINEMENT_H
#define TOYSTORE_FS_CORE_CONFINE_EXPORT_CONFINEMENT_H

#include "fs/core/store/fs_types.h"

struct confinement;

/* Returns the node that the kernel has got for the directory `name` in `parent`, wherever other
 * mounts have moved it since. Returns 0 unless there is exactly one. Scans all inodes. */
uint64_t confine_find_directory(struct fs *fs, uint64_t parent, struct slice name);

/* Creates the state for confining requests to the directory `top`; NULL if it is no directory. */
struct confinement *confine_new(struct fs *fs, uint64_t top);
/* Frees the confinement. Call this before fs_free(), when no confine_check() is in progress. */
void confine_free(struct confinement *confinement);

/* Returns true if `node` is a regular file that is open in this file system. */
bool confine_is_open(const struct confinement *confinement, uint64_t node);

enum { CONFINE_PENDING = 1 };
typedef void confine_done_fn(void *arg, int error);

/* Checks that `node`, perhaps from a handle that this mount has never seen, is inside the export.
 * The result is 0 if it is, -ESTALE if it is not, and -EIO if the store cannot tell. A file without
 * any name gives 0, because the requests already refuse it unless it is open.
 *
 * Returns the result, or CONFINE_PENDING. Only in that case, calls `done` from the event loop. */
int confine_check(struct confinement *confinement, uint64_t node, confine_done_fn *done, void *arg);

#endif
