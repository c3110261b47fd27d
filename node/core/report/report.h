/* report: what this node knows, as JSON, from its memory alone; and "stat KEY", which asks. */
#ifndef TOYSTORE_CORE_REPORT_H
#define TOYSTORE_CORE_REPORT_H

#include "base/pool.h"
#include "core/report/lost_sharing.h"
#include "core/rpc/rpc.h"
#include "rules/secret_ids.h"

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
    struct pool surveys;               /* likewise (report_tolerance.c) */
    struct pool collections;           /* of report_cluster.c */
    struct pool version_queries;       /* of member_versions.c */
    struct pool tops;                  /* of report_top.c */
    struct secret_ids secrets;
    void (*locks)(void *arg, struct slice from, struct buf *out); /* NULL: this is no mount */
    void *locks_arg;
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

struct json;
struct layout;
void report_cluster(struct json *json, const char *name, const uint8_t *id);
/* The report "members"; with the key "version" unless `versions` is NULL. */
struct member_versions;
void report_members(const struct core *core, struct json *json,
                    const struct member_versions *versions);
/* The layouts that are live (report_ring.c). */
/* Returns "data", "witness" or "standby". */
const char *report_role(const struct layout *layout, const struct layout_member *member);
void report_ring(const struct core *core, struct json *json);
/* What keeps a layout from standing as it should: "why", a list of sentences. */
void report_why(const struct core *core, struct json *json, const struct layout *layout);
/* Parts of "status" (report_move.c): who does not answer; what moves, and who leaves. */
void report_absent(const struct core *core, struct json *json);
void report_movements(struct core *core, struct json *json);
/* Answers with "status", which has the fields of a survey's result unless that is NULL. */
struct survey_result;
void report_reply_status(struct core *core, const struct rpc_origin *origin,
                         const struct survey_result *result);
/* report_tolerance.c: makes a survey and then calls report_reply_status(); and those fields. */
void report_tolerance(struct core *core, const struct rpc_origin *origin);
void report_tolerance_fields(const struct core *core, struct json *json,
                             const struct survey_result *result);
/* The report "disks", and its fields without the node's name, for "status". */
void report_disks(const struct core *core, struct json *json);
void report_disk_fields(const struct core *core, struct json *json);

#endif
