/* Visits the object versions of the keys below a directory, with blocking calls. Versions are
 * outside the tree, so a command that must cover all data of a directory needs this beside a scan.
 */
#ifndef TOYSTORE_FS_CLIENT_WALKS_OBJECT_VERSION_WALK_H
#define TOYSTORE_FS_CLIENT_WALKS_OBJECT_VERSION_WALK_H

#include "client/files/blocking_store_io.h"
#include "vfs/versions/version_store_maintenance.h"

struct version_walk {
    struct store_io *io;
    /* Called for each key that has a version list. A failure to read it is in `reply`. */
    void (*on_key)(struct version_walk *walk, const struct reply *reply);
    /* Called before the keys of each bucket, as `after_bucket` is after them. Each may be NULL. */
    void (*before_bucket)(struct version_walk *walk);
    void (*after_bucket)(struct version_walk *walk);
    void *arg;

    /* The bucket that is being visited. This field and the next ones are for the callbacks to
     * read. */
    struct vfs_node *bucket;
    const char *bucket_name;
    const char *directory; /* the walk's root within the bucket; "" if it covers all keys */
    const char *key;
    struct version_history history;
    bool is_stopped; /* set by a callback to end the walk */
    unsigned errors; /* number of directories that could not be listed, each already printed */
};

/* Visits each versioned key below `top`, a directory looked up by path. Stops if walk->io fails. */
void version_walk_run(struct version_walk *walk, struct vfs_node *top);
/* Returns the next version of the current key that has a data file, or NULL. `*at` starts as 0. */
const struct object_version *version_walk_next_data(const struct version_walk *walk, size_t *at);
/* Returns BUCKET/KEY?versionId=ID, or BUCKET/KEY if `id` is NULL. The caller frees it. */
char *version_walk_path(const char *bucket, const char *key, const struct version_id *id);
/* Opens a version of the walk's current key, and waits for `reply`. Returns its error, which is
 * -ENOENT only if the version has been deleted since. */
int version_walk_open(const struct version_walk *walk, const struct object_version *version,
                      struct reply *reply);
#endif
