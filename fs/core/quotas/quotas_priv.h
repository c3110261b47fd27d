/* Types and functions shared by the files of the quotas module. */
#ifndef TOYSTORE_FS_QUOTAS_QUOTAS_PRIV_H
#define TOYSTORE_FS_QUOTAS_QUOTAS_PRIV_H

#include "fs/core/quotas/quotas.h"

enum { NESTED_MAX = 16 }; /* limit on the nested quotas that apply to one directory */
/* A quota's usage is polled with empty reports until this long after its last check. */
#define IN_USE_NS (10 * 1000000000ull)

struct quota {
    struct toystore_op file; /* the directory's FILEID */
    struct blob *prefix;
    uint64_t limits[QUOTA_KINDS];
    bool listed; /* while the list of quotas is reloaded: true if the new list has this quota */
    bool asking, known;
    /* number of usage reports that quotas_flush() may still send without a delay */
    unsigned flush_reports;
    /* when a usage report was last answered, and the quota last used; 0: never */
    uint64_t answered_ns, used_ns;
    /* when replies began to say that the first usage count is still running; or 0 */
    uint64_t counting_ns;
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
    bool flushes;         /* true if quotas_flush() waits for the list of quotas */
    uint64_t looked_ns;   /* when the list of quotas was last read; 0: never */
    int list_error;       /* negative errno of the last read of the list of quotas, or 0 */
    struct waitq waiting; /* callers that wait for the list of quotas to be read */
    /* Usage changes for quotas that the next read of the list of quotas may reveal: key prefix ->
     * struct quota_report, for each directory above a change that was made while the list was
     * outdated. For other changes, `unlisted_us` keeps only the time. */
    struct map unlisted;
    uint64_t unlisted_us;
    /* number of moved trees whose measurement a rename waits for (rename_across_quotas.c) */
    unsigned measuring;
    struct waitq measured;
    uint64_t timer;
    /* key prefix of the directory in which quota checks disregard some usage (quotas_discount()),
     * or NULL */
    struct blob *discounted;
    uint64_t discount[QUOTA_KINDS];
    /* key prefix of the directory for which a private tree is being built (quotas_hold()), or
     * NULL */
    struct blob *held_for;
    /* usage changes of the private tree that is being built, which are not reported */
    struct quota_report held;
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
/* Reads the list of quotas in the background, unless a read is in flight. Its end wakes
 * quotas->waiting. */
void quotas_read_list(struct fs *fs);
/* Rereads the list of quotas in the background if it is outdated. */
void quotas_refresh_list(struct fs *fs);
/* Accounts for a usage change in the quotas on and above `directory`, including quotas that this
 * mount has not read yet. Leaves out those that also cover `other`, unless that is NULL. */
void quotas_account(struct fs *fs, struct slice directory, const struct slice *other,
                    struct quota_report change);
void quotas_free_list(struct quotas *quotas);

/* ---- quota_reports.c ---- */

/* Sends this mount's usage changes to the quota's counter, unless a report is in flight. The reply
 * updates the cached usage and wakes quota->waiting. */
void quotas_ask_use(struct fs *fs, struct quota *quota);
/* Schedules a report of the pending usage changes within 2 s. */
void quotas_report_soon(struct fs *fs);
/* Marks the quota as recently used, which starts or prolongs its periodic usage reports. */
void quotas_in_use(struct fs *fs, struct quota *quota);

#endif
