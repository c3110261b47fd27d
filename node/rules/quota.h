/* quota: computes the usage of a quota from its counts and the writers' reports
 * (protocol/quotas.md#the-usage).
 *
 * A count takes time, and may or may not include concurrent changes, so it gives only a lower and
 * an upper bound. The reports alone give an estimate. That is the usage while it lies within the
 * bounds. Otherwise a report is missing, and the lower bound applies.
 *
 * Times are microseconds of the caller's monotonic clock. */
#ifndef TOYSTORE_RULES_QUOTA_H
#define TOYSTORE_RULES_QUOTA_H

#include "rules/key.h"
#include "wire/messages.h"

enum quota_kind { QUOTA_BYTES, QUOTA_FILES, QUOTA_KINDS };

/* The values of use_aged_request.action, in a request about a quota's usage. */
enum use_action {
    USE_REPORT, /* a writer reports its changes */
    USE_SHOW,   /* returns the usage; starts the first count, but no early recount */
    USE_FORGET, /* deletes the stored usage */
    USE_GATHER  /* asks the command's node to make all members report now, for all quotas */
};

/* ---- reports ---- */

/* Changes below a directory. A zeroed report is empty. */
struct quota_report {
    uint64_t added[QUOTA_KINDS], removed[QUOTA_KINDS];
    uint64_t unsure[QUOTA_KINDS]; /* upper bound of further additions that may have happened */
    /* Upper bound of further removals that may have happened. */
    uint64_t unsure_removed[QUOTA_KINDS];
    uint64_t first_us; /* time of the oldest change in `added` and `removed` */
    /* Time of the writer's last change that no usage report includes; 0 if none. */
    uint64_t unreported_us;
    bool tree_left; /* true if a directory of unknown size may have moved out */
    /* True if the node that tracks the quota's usage (its counter) may already have applied some of
     * these changes. */
    bool is_repeated;
};

bool quota_report_is_empty(const struct quota_report *report);
void quota_report_merge(struct quota_report *to, const struct quota_report *from);
/* Prepares to resend a usage report that may or may not have arrived. Removals are repeated, or
 * writes would be refused below the limit. Additions move to `unsure`. The node that tracks the
 * usage ignores the repetition of a report that it has applied, and otherwise recounts the
 * directory. */
void quota_report_failed(struct quota_report *report);
struct use_aged_request quota_report_encode(const struct quota_report *report, uint64_t now_us);
struct quota_report quota_report_decode(const struct use_aged_request *request, uint64_t now_us);
/* Returns the TOYSTORE_USE that sends `request` to the node that tracks the usage of the quota in
 * `item`. It borrows `key`, and `value`, which must be empty. */
struct toystore_request quota_request(const struct quota_item *item,
                                      struct use_aged_request request, char key[PART_KEY_SIZE_MAX],
                                      struct buf *value);

/* ---- usage ---- */

/* Lower bound, estimate and upper bound of a usage. Each may be negative, if a removal is reported
 * before its addition. */
struct quota_bounds {
    int64_t low, estimate, high;
};

struct quota_use {
    /* True once a scan of the directory's usage has finished; until then, no write is refused. */
    bool known;
    enum {
        QUOTA_IDLE,
        QUOTA_COUNTING,
        QUOTA_SPOILT /* counting, but a directory of unknown size has moved out meanwhile */
    } count;
    struct quota_bounds bounds[QUOTA_KINDS];
    /* Times before which additions may already be in the bounds' `low` and `estimate`, so that
     * their reports must not be added again. */
    uint64_t low_since_us, estimate_since_us[QUOTA_KINDS];
    /* Changes that writers have reported during the current scan of the directory's usage. */
    uint64_t added_during[QUOTA_KINDS], removed_during[QUOTA_KINDS];
};

void quota_begin(struct quota_use *use);
/* Ends a scan of a quota's usage, and updates the usage's lower and upper bounds. `counted`, the
 * scan's totals, is NULL if the scan failed. */
void quota_end(struct quota_use *use, const uint64_t counted[QUOTA_KINDS], uint64_t now_us);
void quota_add_report(struct quota_use *use, const struct quota_report *report, uint64_t now_us);
/* Takes over the usage bounds `found`, which another node has stored after a scan that ended at
 * `counted_us`. This node's changes since the earlier bounds `stored` are kept where they raise the
 * upper bound, or reduce the lower bound or the estimate. */
void quota_adopt(struct quota_use *use, const struct quota_bounds stored[QUOTA_KINDS],
                 const struct quota_bounds found[QUOTA_KINDS], uint64_t counted_us);
void quota_record_bounds(const struct quota_record *record, struct quota_bounds ret[QUOTA_KINDS]);
uint64_t quota_used(const struct quota_use *use, enum quota_kind kind);
/* Returns the upper bound of the usage. It decides when to rescan the directory, never whether to
 * refuse a write. */
uint64_t quota_used_at_most(const struct quota_use *use, enum quota_kind kind);
/* Returns true if the usage's lower and upper bounds are equal, as after a scan without concurrent
 * changes. */
bool quota_is_exact(const struct quota_use *use);

/* Returns true if `used` is at least 1% over `limit`, so that writes must be refused; a limit of 0
 * means none. The margin is for inline files that were renamed during a usage scan, and counted
 * twice. */
static inline bool quota_is_full(uint64_t used, uint64_t limit)
{
    return limit != 0 && used >= limit && used - limit >= limit / 100;
}

#endif
