/* Types and functions shared by the files of the quota module. */
#ifndef TOYSTORE_CORE_QUOTA_COUNTER_PRIV_H
#define TOYSTORE_CORE_QUOTA_COUNTER_PRIV_H

#include "base/map.h"
#include "base/pool.h"
#include "core/ask/ask.h"
#include "core/coord/usage/usage.h"
#include "core/quota/counter.h"
#include "core/state/disk.h"
#include "core/state/state.h"

/* The inputs for scheduling a quota's next recount. They are stored, so times are cluster time. */
struct count_history {
    uint64_t counted_us; /* when the last count ended */
    uint64_t cost_us;    /* how long it took */
    uint64_t used_us;    /* of a writer's first report since then; 0: none */
    bool is_outdated;    /* a change is neither in that count nor in a report */
};

struct counter {
    pool_handle handle;
    struct blob *key, *prefix;
    uint64_t limits[QUOTA_KINDS];
    struct quota_use use;
    struct count_history history;
    uint64_t asked_us;   /* the last request */
    uint64_t changed_us; /* the last report with a change, or else the counter's creation */
    struct buf waiting;  /* requests that wait for a read of the record (counter.c) */

    struct {
        uint64_t handle;   /* of the running count */
        uint64_t began_us; /* that one, or else the last */
        uint64_t retry_us; /* after a failure */
        bool is_outdated;  /* a change that is in no report has followed its beginning */
        char problem[200]; /* why the last one failed, or "" */
    } count;

    struct {
        enum { RECORD_IDLE, RECORD_READING, RECORD_STORING } state;
        bool is_loaded;              /* a read has succeeded */
        bool is_corrupt;             /* so no put can match its version */
        bool has_new_count;          /* no put has tried to store the last count */
        struct toystore_op version;  /* zero: there is no record */
        struct quota_record value;   /* of that version */
        struct quota_record storing; /* in RECORD_STORING */
        uint64_t trusted_until_us;   /* from then on, another counter may have changed it */
        uint64_t store_us;           /* no put starts earlier */
    } record;
};

/* One pass over all quotas (quota_round.c). */
struct quota_round {
    struct timer timer;
    bool has_succeeded; /* since this node started */
    struct map records; /* the keys of stored usages that are in no quota so far */
    struct blob *list;  /* the quotas, of which `cursor` has the unvisited ones */
    struct cursor cursor;
    bool has_failures;
};

enum { APPLIED_REPORTS = 1024 };

struct counters {
    struct pool all, forgets;
    struct map by_key;
    struct timer tick;
    bool is_ticking;
    unsigned counting; /* the counters with a running count */
    struct quota_round round;
    struct op_id applied[APPLIED_REPORTS]; /* a ring of the ids of the last reports */
    size_t applied_next;
};

/* Returns the age of `cluster_us`. For a future time, from a wrong clock, returns its distance. */
static inline uint64_t counter_age_us(const struct core *core, uint64_t cluster_us)
{
    uint64_t now_us = core_cluster_us(core);
    return max_u64(now_us, cluster_us) - min_u64(now_us, cluster_us);
}

/* ---- counter.c ---- */
/* Serves the requests that waited for the quota's stored usage, or fails them if it is unknown. */
void counter_on_read(struct core *core, struct counter *counter);

/* ---- counter_record.c ---- */
void counter_read(struct core *core, struct counter *counter);
/* Stores the quota's usage if it has changed, unless the last put was too recent. */
void counter_store(struct core *core, struct counter *counter);
/* Deletes the stored quota usage with this key, and replies to `origin`. */
void counter_delete_record(struct core *core, struct slice key, const struct rpc_origin *origin);

/* ---- counter_schedule.c ---- */
void counter_count_if_due(struct core *core, struct counter *counter);
void counter_cancel_count(struct core *core, struct counter *counter);

/* ---- quota_round.c ---- */
void quota_round_free(struct quota_round *round);

#endif
