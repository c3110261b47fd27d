/* garbage_list_gc: frees the garbage of one garbage list that no open file keeps, and then rewrites
 * or deletes the list (protocol/open-files.md#collecting). */
#ifndef TOYSTORE_FS_CORE_REQUESTS_GARBAGE_LIST_GC_H
#define TOYSTORE_FS_CORE_REQUESTS_GARBAGE_LIST_GC_H

#include "fs/core/open/cluster_open_files.h"
#include "fs/core/store/fs_priv.h"

/* An item of a garbage list that cannot be deleted yet, because an open file needs it. */
struct kept_garbage {
    struct op_id file;
    struct replaced_versions versions;
    uint64_t bytes;
};

struct garbage_pass {
    /* The file system that sends the pass's requests. The caller sets it and the next three
     * members, and zeroes the rest before the first pass. */
    struct fs *fs;
    const struct open_census *census;
    struct op_id id;
    /* Completion callback; never called from garbage_pass_start(). After 0, the garbage list has
     * exactly the items in `kept`. */
    void (*done)(struct garbage_pass *pass, int error);

    /* the garbage that open files still need, as of the last read of the list */
    struct kept_garbage *kept;
    size_t kept_count;

    /* Version of the stored garbage list that the pass has read. This and the later members are
     * valid only during a pass. */
    struct toystore_op version;
    struct blob *value;
    struct pass_item *items;
    size_t count, pending;
    int error;
};

/* Starts deleting the unneeded garbage in the list pass->id. The last read of the cluster's open
 * files must be late enough to decide on that garbage (census_covers()). */
void garbage_pass_start(struct garbage_pass *pass);
void garbage_pass_free(struct garbage_pass *pass);

#endif
