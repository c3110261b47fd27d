/* What the files of this module share. */
#ifndef TOYSTORE_FS_QUOTAS_QUOTAS_PRIV_H
#define TOYSTORE_FS_QUOTAS_QUOTAS_PRIV_H

#include "quotas/quotas.h"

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
    struct quota_change change, told; /* since the last answer: not told yet, and on its way */
    struct waitq waiting;
};

struct quotas {
    struct quota **all;
    size_t count;
    struct map by_prefix;
    bool looking;
    uint64_t looked_ns;   /* 0: the list is not known yet */
    struct waitq waiting; /* for it */
    uint64_t timer;
};

/* The quotas that apply to one directory. */
struct above {
    struct quota *quotas[NESTED_MAX];
    size_t count;
};

void quotas_find_above(struct fs *fs, struct slice directory, struct above *ret);
bool quotas_include(const struct above *above, const struct quota *quota);
/* The quota of the directory with this FILEID; NULL if it has ended. */
struct quota *quotas_find(const struct quotas *quotas, const struct toystore_op *file);
/* Reports our changes to the counter, unless a report is under way. The answer wakes
 * quota->waiting. */
void quotas_ask_use(struct fs *fs, struct quota *quota);
/* Keeps the periodic reports for this quota going. */
void quotas_in_use(struct fs *fs, struct quota *quota);

#endif
