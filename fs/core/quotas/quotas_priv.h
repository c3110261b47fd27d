/* Types and functions shared by the files of the quotas module. */
#ifndef TOYSTORE_FS_QUOTAS_QUOTAS_PRIV_H
#define TOYSTORE_FS_QUOTAS_QUOTAS_PRIV_H

#include "fs/core/quotas/quotas.h"

enum { NESTED_MAX = 16 };              /* quotas above one directory that count */
#define IN_USE_NS (10 * 1000000000ull) /* empty reports stop this long after the last check */

struct quota {
    struct toystore_op file; /* the directory's FILEID */
    struct blob *prefix;
    uint64_t limits[QUOTA_KINDS];
    bool listed; /* while the list is being read */
    bool asking, known;
    unsigned flush_reports;        /* that may still be sent at once, for quotas_flush() */
    uint64_t answered_ns, used_ns; /* 0: never */
    uint64_t counting_ns; /* since when the replies have said that the first count runs; or 0 */
    uint64_t used[QUOTA_KINDS];
    struct quota_report change, told; /* usage changes: not sent yet; sent but unconfirmed */
    struct toystore_op told_id;
    struct waitq waiting;
};

struct quotas {
    struct quota **all;
    size_t count;
    struct map by_prefix;
    bool looking;
    bool flushes;         /* quotas_flush() waits for the list */
    uint64_t looked_ns;   /* 0: the list is not known yet */
    int list_error;       /* of its last read */
    struct waitq waiting; /* for the list */
    /* The next list may have new quotas. While the list is outdated, changes are kept for each
     * directory above them, as prefix -> struct quota_report. Of the others only the time is. */
    struct map unlisted;
    uint64_t unlisted_us;
    unsigned measuring; /* moved trees for which a rename waits (tree_moves.c) */
    struct waitq measured;
    uint64_t timer;
    struct blob *discounted; /* the directory of quotas_discount(), or NULL */
    uint64_t discount[QUOTA_KINDS];
    struct blob *held_for;    /* the directory of quotas_hold(), or NULL */
    struct quota_report held; /* the changes since then */
};

/* The quotas that apply to one directory. */
struct above {
    struct quota *quotas[NESTED_MAX];
    size_t count;
};

static inline bool quotas_are_enforced(const struct fs *fs)
{
    return fs->quotas != NULL && fs->config.quotas == FS_QUOTAS_ENFORCE;
}

/* ---- quota_list.c ---- */

void quotas_find_above(struct fs *fs, struct slice directory, struct above *ret);
bool quotas_include(const struct above *above, const struct quota *quota);
/* Returns the quota of the directory with this FILEID; NULL if it has none, or no longer has
 * one. */
struct quota *quotas_find(const struct quotas *quotas, const struct toystore_op *file);
/* Reads the list in the background, unless a read is in flight. Its end wakes quotas->waiting. */
void quotas_read_list(struct fs *fs);
/* Rereads the list in the background if it is outdated. */
void quotas_refresh_list(struct fs *fs);
/* Accounts for a change in the quotas on and above `directory`, known or not. Leaves out those that
 * also cover `other`, unless that is NULL. */
void quotas_account(struct fs *fs, struct slice directory, const struct slice *other,
                    struct quota_report change);
void quotas_free_list(struct quotas *quotas);

/* ---- quota_reports.c ---- */

/* Sends this mount's usage changes to the quota's counter, unless a report is in flight. The reply
 * updates the cached usage and wakes quota->waiting. */
void quotas_ask_use(struct fs *fs, struct quota *quota);
/* Has the pending changes reported within 2 s. */
void quotas_report_soon(struct fs *fs);
/* Marks the quota as recently used, which starts or prolongs its periodic usage reports. */
void quotas_in_use(struct fs *fs, struct quota *quota);

#endif
