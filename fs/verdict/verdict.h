/* verdict: judges the health of the whole cluster (PROTOCOL 20). Pure.
 *
 * This is the only place that does so. `toystore status`, the route .toystore/cluster and the
 * metrics toystore_cluster_* collect the same evidence, and show the result. Evidence that is
 * missing gives "unknown" and a warning, never "well". */
#ifndef TOYSTORE_FS_VERDICT_VERDICT_H
#define TOYSTORE_FS_VERDICT_VERDICT_H

#include "fs/core/store/report_decode.h"
#include "verdict/records.h"
#include "verdict/verdict.def"

VERDICT_STRUCTS(REPORT_DECLARE)

struct loss_list;

struct verdict_evidence {
    const struct cluster_report *cluster;
    const struct verdict_records *records;
    const struct loss_list *undelivered; /* losses that wait on the caller's machine; may be NULL */
};

struct verdict {
    struct verdict_report
        *report;        /* decoded, so report_source() works; NULL: there is no verdict */
    struct arena arena; /* of the two lists */
    struct text_list
        conditions; /* the lines of the warnings about absent members and ongoing work */
    struct text_list
        departed;          /* the ids of decommissioned nodes that have no data and do not answer */
    char brief[300];       /* "summary" without the fault tolerance */
    char down[100];        /* a member of the ring that is down; empty if none is */
    size_t copies;         /* that the newest layout wants; 0: unknown */
    bool healthy;          /* all warnings are advisory */
    bool has_routine_work; /* its warnings are advisory, but `status --wait` waits for it */
    bool may_recover;      /* waiting can end a warning, and no other warning blocks that */
    bool moves;            /* data is moving, and does not just wait for a member that is down */
    bool lacks_chunks;     /* a node has yet to fetch some */
    bool is_awaited; /* the collector has left the ring, and some node still counts on its data */
};

void verdict_make(const struct verdict_evidence *evidence, struct verdict *ret);
void verdict_clear(struct verdict *verdict);

/* Returns the field "health" for a status report: a copy of the verdict's JSON, or null for NULL.
 * It lacks the members and snapshots, because scripts search the report for keys that those have
 * too. */
struct json_t *verdict_for_status(struct verdict_report *verdict);

/* Returns the evidence that one node's own reports give, for a caller that cannot get the report
 * "cluster". Frees the three texts, each of which may be NULL. The caller may append to `reports`,
 * and frees the result with report_free(). */
struct cluster_report *verdict_local_evidence(char *status, char *members, char *ring,
                                              int64_t now_s);

/* Return the parts of a verdict that depend only on the records. The results belong to `arena`. */
struct backup_info verdict_backup(struct arena *arena, const struct verdict_records *records,
                                  int64_t now_s);
struct mirror_info_list verdict_mirrors(struct arena *arena, const struct verdict_records *records,
                                        int64_t now_s);

/* The wall clock of a member that has answered, compared with the cluster's time. */
struct member_clock {
    const struct member_info *member; /* in the report */
    int64_t offset_ms;                /* negative if the clock is behind */
    int64_t error_ms;                 /* of that measurement, at most */
    bool is_wrong;
};
struct member_clock_list {
    struct member_clock *items;
    size_t count;
    bool is_known;
};
/* Returns the clocks in the order of the members' names. The list belongs to `arena`. */
struct member_clock_list verdict_clocks(struct arena *arena, const struct cluster_report *cluster);
enum { CLOCK_OFFSET_TEXT_SIZE = 60 };
/* Formats an offset as "3 h 5 min ahead" or "0.2 s behind", and returns `ret`. */
const char *verdict_format_offset(int64_t offset_ms, char ret[CLOCK_OFFSET_TEXT_SIZE]);

/* Returns true if, according to the report "members", too few nodes run to admit a new one. */
bool verdict_ring_lacks_majority(const struct member_info_list *members);
/* Returns true if the node is fetching chunks, and is not just waiting for a dead node or space. */
bool verdict_node_fetches_chunks(const struct status_report *status);
/* Return " (it waits for KEY ...)" if one key delays the node's fetching of chunks, or its handing
 * over of keys, and otherwise "". The results last like those of quote.h. */
enum { VERDICT_WAIT_SIZE = 1100 }; /* bounds them */
const char *verdict_fetch_wait(const struct status_report *status);
const char *verdict_give_wait(const struct status_report *status);

#endif
