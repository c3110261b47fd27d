/* report: what this node knows, as JSON, from its memory alone; and "stat KEY", which asks. */
#ifndef TOYSTORE_CORE_REPORT_H
#define TOYSTORE_CORE_REPORT_H

#include "base/pool.h"
#include "core/report/lost_file_publication.h"
#include "core/rpc/rpc.h"
#include "rules/secret_ids.h"
#include "wire/reports.h"

struct reports;
struct corrupt_files;
struct paths;
struct health_checks;
struct reports {
    struct corrupt_files *damage;
    struct paths *paths; /* one for each enum paths_user */
    struct lost_data *lost;
    struct lost_sharing sharing;
    struct gap_log *gaps;
    struct health_checks *troubles;
    struct workload *workload;
    struct pool stats, plans, samples; /* of report_stat.c, report_plan.c, report_look.c */
    struct pool drains;                /* of struct rpc_origin (report_disks.c) */
    struct pool surveys;               /* likewise (report_fault_tolerance.c) */
    struct pool collections;           /* of report_cluster.c */
    struct pool version_queries;       /* of member_versions.c */
    struct pool tops;                  /* of report_top.c */
    struct secret_ids secrets;
    void (*locks)(void *arg, struct slice from, struct buf *out); /* NULL: this is no mount */
    void *locks_arg;
    bool (*kept_bytes)(void *arg, uint64_t *ret); /* NULL: this process has no garbage collector */
    void *kept_bytes_arg;
};
struct reports *reports_new(void);
void reports_free(struct reports *reports);
extern const size_t report_stat_size, report_plan_size, report_sample_size;
void report_stat_clear(void *stat); /* may be NULL */
void report_plan_clear(void *plan);
void report_sample_clear(void *sample);
/* JSON, as toystore_report; false: no such report. */
bool report_make(struct core *core, struct slice what, struct slice argument, struct buf *out);
/* Lets a mount supply the report "locks". `write` must not call into the node. */
void report_set_locks(struct core *core,
                      void (*write)(void *arg, struct slice from, struct buf *out), void *arg);
/* Lets the garbage collector supply the bytes that only open files keep, for the report "status".
 * `read` returns false if they are unknown, and must not call into the node. */
void report_set_kept_bytes(struct core *core, bool (*read)(void *arg, uint64_t *ret), void *arg);
/* REPORT. */
void report_handle(struct core *core, const struct rpc_request *request);
/* "stat": asks every owner of the key what it keeps, answers when all have, or their time is up. */
void report_stat(struct core *core, const struct rpc_request *request, struct slice key);
/* Answers with the report "disks", after a new measurement. */
void report_reply_disks(struct core *core, const struct rpc_origin *origin);
void report_drain_handle(struct core *core, const struct rpc_request *request);

/* "plan": what a change of the layout would move, when all have said what they have. */
void report_plan(struct core *core, const struct rpc_request *request, struct slice change);
/* LOOK and SIZES: what others ask for these two. */
void report_look_handle(struct core *core, const struct rpc_request *request);
void report_sizes_handle(struct core *core, const struct rpc_request *request);

/* Answers a Report request with `*value`, a struct T of reports.def. */
#define REPORT_REPLY(T, core, origin, value)                                                       \
    report_send(&T##_type, core, origin, (const struct T *){value})
void report_send(const struct report_type *type, struct core *core, const struct rpc_origin *origin,
                 const void *value);

struct layout;
const char *report_cluster_id(struct arena *arena, const uint8_t *id);
/* Fill the reports "members" and "ring". The results refer only to `arena`, and not to the core. */
void report_members(const struct core *core, struct arena *arena, struct member_info_list *ret);
void report_ring(const struct core *core, struct arena *arena, struct ring_report *ret);
/* Returns "data", "witness" or "standby". */
const char *report_role(const struct layout *layout, const struct layout_member *member);
/* Adds a sentence to `why` for each weakness of the layout, such as too few zones. */
void report_why(const struct core *core, struct arena *arena, struct text_list *why,
                const struct layout *layout);
/* Fill the fields of "status" about nodes that do not answer, and about a rebalance. */
void report_absent(const struct core *core, struct arena *arena, struct status_report *status);
void report_movements(struct core *core, struct arena *arena, struct status_report *status);
/* Answers with "status", which has the fields of a survey's result unless that is NULL. */
struct survey_result;
void report_reply_status(struct core *core, const struct rpc_origin *origin,
                         const struct survey_result *result);
/* report_fault_tolerance.c: makes a survey and then calls report_reply_status(); and those fields.
 */
void report_tolerance(struct core *core, const struct rpc_origin *origin);
void report_tolerance_fields(const struct core *core, struct survey_info *ret,
                             const struct survey_result *result);
/* Fills the fields that the reports "disks" and "status" share. */
void report_disk_fields(const struct core *core, struct arena *arena, struct storage_info *ret);

#endif
