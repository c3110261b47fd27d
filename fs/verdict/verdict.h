/* verdict: judges the health of the whole cluster (protocol/health.md#the-verdict). Pure.
 *
 * This is the only place that does so. `toystore status`, the route .toystore/cluster and the
 * metrics toystore_cluster_* collect the same evidence, and show the result. Evidence that is
 * missing gives "unknown" and a warning, never "well". */
#ifndef TOYSTORE_FS_VERDICT_VERDICT_H
#define TOYSTORE_FS_VERDICT_VERDICT_H

#include "fs/core/store/json_report_decode.h"
#include "verdict/stored_health_records.h"
#include "verdict/verdict.def"

VERDICT_STRUCTS(REPORT_DECLARE)

struct loss_list;

struct verdict_evidence {
    const struct cluster_report *cluster;
    const struct verdict_records *records;
    /* Reports of lost data on the caller's machine that have not reached the cluster yet; may be
     * NULL. */
    const struct loss_list *undelivered;
};

struct verdict {
    /* The cluster's health report, or NULL if the health has not been assessed. It is decoded from
     * JSON, so report_source() works on it. */
    struct verdict_report *report;
    struct arena arena; /* owns `conditions` and `departed` */
    /* The text of each warning about an absent member or work in progress. */
    struct text_list conditions;
    /* The ids of decommissioned nodes that have no data and do not answer. */
    struct text_list departed;
    char brief[300]; /* the one-line health summary, without the fault tolerance */
    char down[100];  /* name of one member of the ring that is down; empty if none is */
    size_t copies;   /* replication factor of the newest ring layout; 0 if unknown */
    /* True if any warnings are advisory, and no planned rebalance is running as routine work. */
    bool healthy;
    /* True if routine background work is running: its warnings are advisory, but `status --wait`
     * waits for it. */
    bool has_routine_work;
    /* True if a reported problem may end by itself, and no other problem prevents that. */
    bool may_recover;
    /* True if data is being rebalanced, and not just waiting for a member that is down. */
    bool moves;
    bool lacks_chunks; /* true if some node still has chunks to fetch */
    /* True if the node that collected the reports has left the ring, but another node still needs
     * its data. */
    bool is_awaited;
};

void verdict_make(const struct verdict_evidence *evidence, struct verdict *ret);
void verdict_clear(struct verdict *verdict);

/* Returns the field "health" for a status report: a copy of the health report `verdict` as JSON, or
 * null for NULL. The copy omits "members" and "snapshots", whose keys would confuse scripts that
 * search the status report for the same keys. */
struct json_t *verdict_for_status(struct verdict_report *verdict);

/* Builds a cluster report from one node's own reports, for a caller that cannot get the report
 * "cluster". Frees the three JSON reports, each of which may be NULL. The caller may append to the
 * result's `reports`, and frees the result with report_free(). */
struct cluster_report *verdict_local_evidence(char *status, char *members, char *ring,
                                              int64_t now_s);

/* Returns the state of the backups, from the stored records alone. It belongs to `arena`. */
struct backup_info verdict_backup(struct arena *arena, const struct verdict_records *records,
                                  int64_t now_s);
/* Returns the state of each mirror, from the stored records alone. The list belongs to `arena`. */
struct mirror_info_list verdict_mirrors(struct arena *arena, const struct verdict_records *records,
                                        int64_t now_s);

/* The wall clock of a member that has answered, compared with the cluster's time. */
struct member_clock {
    const struct member_info *member; /* the member's entry in the cluster report */
    int64_t offset_ms; /* the member's clock minus the cluster's time; negative if it is behind */
    int64_t error_ms;  /* upper bound of the measurement error of `offset_ms` */
    bool is_wrong;
};
struct member_clock_list {
    struct member_clock *items;
    size_t count;
    bool is_known;
};
/* Returns each member's clock offset from the cluster's time, sorted by member name. The list
 * belongs to `arena`. */
struct member_clock_list verdict_clocks(struct arena *arena, const struct cluster_report *cluster);
enum { CLOCK_OFFSET_TEXT_SIZE = 60 };
/* Formats a clock offset as "3 h 5 min ahead" or "0.2 s behind", and returns `ret`. */
const char *verdict_format_offset(int64_t offset_ms, char ret[CLOCK_OFFSET_TEXT_SIZE]);

/* Returns true if, according to the report "members", too few nodes run to admit a new one. */
bool verdict_ring_lacks_majority(const struct member_info_list *members);
/* Returns true if the node is fetching chunks, and is not just waiting for a dead node or space. */
bool verdict_node_fetches_chunks(const struct status_report *status);
/* Return " (it waits for KEY ...)" if one key delays the node's fetching of chunks, or its handing
 * over of keys, and otherwise "". The results are temporary strings (name_quoting.h). */
enum { VERDICT_WAIT_SIZE = 1100 }; /* size limit of the "it waits for KEY" texts */
const char *verdict_fetch_wait(const struct status_report *status);
const char *verdict_give_wait(const struct status_report *status);

#endif
