/* verdict: judges the health of the whole cluster (PROTOCOL 20). Pure.
 *
 * This is the only place that does so. `toystore status`, the route .toystore/cluster and the
 * metrics toystore_cluster_* collect the same evidence, and show the result. Evidence that is
 * missing gives "unknown" and a warning, never "well". */
#ifndef TOYSTORE_FS_VERDICT_VERDICT_H
#define TOYSTORE_FS_VERDICT_VERDICT_H

#include "verdict/records.h"

#include <jansson.h>

struct loss_list;

struct verdict_evidence {
    /* The report "cluster" of toystore-protocol(7). Its "reports" are JSON texts or objects. */
    json_t *cluster;
    const struct verdict_records *records;
    const struct loss_list *undelivered; /* losses that wait on the caller's machine; may be NULL */
};

struct verdict {
    json_t *json;       /* the route .toystore/cluster of toystore-http(7) */
    json_t *conditions; /* those of its warnings that are about members that are away or at work */
    json_t *departed;   /* the ids of decommissioned nodes that have no data and do not answer */
    char brief[300];    /* "summary" without the fault tolerance */
    char down[100];     /* a member of the ring that is down; empty if none is */
    size_t copies;      /* that the newest layout wants; 0: unknown */
    bool healthy;       /* all warnings are advisory */
    bool has_routine_work; /* its warnings are advisory, but `status --wait` waits for it */
    bool may_recover;      /* waiting can end a warning, and no other warning blocks that */
    bool moves;            /* data is moving, and does not just wait for a member that is down */
    bool lacks_chunks;     /* a node has yet to fetch some */
    bool is_awaited; /* the collector has left the ring, and some node still counts on its data */
};

void verdict_make(const struct verdict_evidence *evidence, struct verdict *ret);
void verdict_clear(struct verdict *verdict);

/* Returns the field "health" for a status report: a verdict's JSON, or null for NULL. It lacks the
 * members and snapshots, because scripts search the report for keys that those have too. */
json_t *verdict_for_status(const json_t *verdict);

/* Returns the evidence that one node's own reports give, for a caller that cannot get the report
 * "cluster". Borrows them; each may be NULL. The caller may add to its "reports", by member id. */
json_t *verdict_local_evidence(json_t *status, json_t *members, json_t *ring, int64_t now_s);

/* Returns the verdict's "backup" and "mirrors", which depend only on the records. */
json_t *verdict_backup(const struct verdict_records *records, int64_t now_s);
json_t *verdict_mirrors(const struct verdict_records *records, int64_t now_s);

/* Returns true if gossip takes this entry of the report "members" to be running. */
bool verdict_member_is_up(const json_t *member);
/* Returns true if, according to the report "members", too few nodes run to admit a new one. */
bool verdict_ring_lacks_majority(const json_t *members);
/* Returns the entry of this kind in the "troubles" of a status report, or NULL. */
const json_t *verdict_node_trouble(const json_t *status, const char *what);
/* Returns true if the node of this status report is fetching chunks, and is not just waiting for a
 * dead node or for space. */
bool verdict_node_fetches_chunks(const json_t *status);
/* Returns " (it waits for KEY ...)" if a key delays the work that the counter `field` of this
 * status report stands for, and otherwise an empty string. */
enum { VERDICT_WAIT_SIZE = 1100 };
const char *verdict_node_wait(const json_t *status, const char *field, char out[VERDICT_WAIT_SIZE]);

#endif
