/* Types and functions shared by the files of the quota module. */
#ifndef TOYSTORE_CORE_QUOTA_COUNTER_PRIV_H
#define TOYSTORE_CORE_QUOTA_COUNTER_PRIV_H

#include "base/map.h"
#include "base/pool.h"
#include "core/ask/ask.h"
#include "core/coord/usage/directory_usage_and_quotas.h"
#include "core/quota/counter.h"
#include "core/state/disk.h"
#include "core/state/state.h"

/* The inputs for scheduling a quota's next recount. They are stored, so times are cluster time. */
struct count_history {
    uint64_t counted_us; /* when the last full count of the directory ended */
    uint64_t cost_us;    /* duration of the last full count */
    uint64_t used_us;    /* time of the first writer's report after the last count; 0: none */
    bool is_outdated;    /* true if usage has changed, unreported, since the last count began */
};

struct counter {
    pool_handle handle;
    struct blob *key, *prefix;
    uint64_t limits[QUOTA_KINDS];
    struct quota_use use;
    struct count_history history;
    uint64_t asked_us;   /* time of the last request for this quota */
    uint64_t changed_us; /* time of the last reported change, or else of the counter's creation */
    struct buf waiting;  /* requests that wait for the stored usage to be read (counter.c) */

    struct {
        uint64_t handle;   /* handle of the running recount of the directory */
        uint64_t began_us; /* start of the running recount, or else of the last one */
        uint64_t retry_us; /* earliest time for a recount after a failed one */
        bool is_outdated;  /* true if usage changed, unreported, after this recount began */
        char problem[200]; /* why the last recount failed, or "" */
    } count;

    struct {
        enum { RECORD_IDLE, RECORD_READING, RECORD_STORING } state;
        bool is_loaded; /* true once the stored usage has been read */
        /* True if the stored usage is unreadable or in conflict, so that no put can match its
         * version. */
        bool is_corrupt;
        bool has_new_count;          /* true if no put has yet tried to store the last recount */
        struct toystore_op version;  /* version of the stored usage; zero: none is stored */
        struct quota_record value;   /* the stored usage, as of `version` */
        struct quota_record storing; /* usage that is being written, in state RECORD_STORING */
        /* From this time, another node may have changed the stored usage. */
        uint64_t trusted_until_us;
        uint64_t store_us; /* earliest time for the next put of the usage */
    } record;
};

/* One pass over all quotas (periodic_quota_pass.c). */
struct quota_round {
    struct timer timer;
    bool has_succeeded; /* true if a round has succeeded since this node started */
    struct map records; /* keys of stored usages that match no quota so far, to be deleted */
    struct blob *list;  /* encoded list of quotas; `cursor` is at the first unvisited one */
    struct cursor cursor;
    bool has_failures;
};

enum { APPLIED_REPORTS = 1024 };

struct counters {
    struct pool all, forgets;
    struct map by_key;
    struct timer tick;
    bool is_ticking;
    unsigned counting; /* number of quotas with a running recount */
    struct quota_round round;
    /* Ring of the latest usage reports' ids, to detect duplicates. */
    struct op_id applied[APPLIED_REPORTS];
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

/* ---- periodic_quota_pass.c ---- */
void quota_round_free(struct quota_round *round);

#endif
