/* garbage_pass: frees the garbage of one garbage list that no open file keeps, and then rewrites or
 * deletes the list (PROTOCOL 28). */
#ifndef TOYSTORE_FS_REQUESTS_GARBAGE_PASS_H
#define TOYSTORE_FS_REQUESTS_GARBAGE_PASS_H

#include "fs/core/open/census.h"
#include "fs/core/store/fs_priv.h"

/* An item that an open file keeps. */
struct kept_garbage {
    struct op_id file;
    struct replaced_versions versions;
    uint64_t bytes;
};

struct garbage_pass {
    /* Set by the caller, who zeroes the rest before the first pass. */
    struct fs *fs;
    const struct open_census *census;
    struct op_id id;
    /* After 0, the list has exactly the items in `kept`. Never called from garbage_pass_start(). */
    void (*done)(struct garbage_pass *pass, int error);

    struct kept_garbage *kept; /* as of the last read of the list */
    size_t kept_count;

    /* During a pass. */
    struct toystore_op version;
    struct blob *value;
    struct pass_item *items;
    size_t count, pending;
    int error;
};

/* Some earlier read of the census must have covered the list's garbage. */
void garbage_pass_start(struct garbage_pass *pass);
void garbage_pass_free(struct garbage_pass *pass);

#endif
