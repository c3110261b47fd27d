/* Types and functions shared by the files of the quotas module. */
#ifndef TOYSTORE_FS_QUOTAS_QUOTAS_PRIV_H
#define TOYSTORE_FS_QUOTAS_QUOTAS_PRIV_H

#include "fs/core/quotas/quotas.h"

enum { NESTED_MAX = 16 }; /* quotas above one directory that count */

struct quota {
    struct toystore_op file; /* the directory's FILEID */
    struct blob *prefix;
    uint64_t limits[QUOTA_KINDS];
    bool listed; /* while the list is being read */
    bool asking, known, moved;
    unsigned measuring;            /* trees that have moved in or out, and are being summed up */
    uint64_t answered_ns, used_ns; /* 0: never */
    uint64_t used[QUOTA_KINDS];
    struct quota_change change, told; /* usage changes: not reported yet; being reported */
    struct waitq waiting;
};

struct quotas {
    struct quota **all;
    size_t count;
    struct map by_prefix;
    bool looking;
    uint64_t looked_ns;   /* 0: the list is not known yet */
    int list_error;       /* of its last read */
    struct waitq waiting; /* for the list */
    uint64_t timer;
    struct blob *discounted; /* the directory of quotas_discount(), or NULL */
    uint64_t discount[QUOTA_KINDS];
};

/* The quotas that apply to one directory. */
struct above {
    struct quota *quotas[NESTED_MAX];
    size_t count;
};

void quotas_find_above(struct fs *fs, struct slice directory, struct above *ret);
bool quotas_include(const struct above *above, const struct quota *quota);
/* Returns the quota of the directory with this FILEID; NULL if it has none, or no longer has
 * one. */
struct quota *quotas_find(const struct quotas *quotas, const struct toystore_op *file);
/* Sends this mount's usage changes to the node that counts the quota, unless a report is in flight
 * or a moved tree is being measured. The reply updates the cached usage and wakes
 * quota->waiting. */
void quotas_ask_use(struct fs *fs, struct quota *quota);
/* Marks the quota as recently used, which starts or prolongs its periodic usage reports. */
void quotas_in_use(struct fs *fs, struct quota *quota);

#endif
