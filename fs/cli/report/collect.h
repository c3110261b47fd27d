/* The collectors of a bug report (facts.h). They read only the sources that they name: never the
 * environment, a certificate, the settings of a mirror, or a file of the store. */
#ifndef TOYSTORE_CLI_REPORT_COLLECT_H
#define TOYSTORE_CLI_REPORT_COLLECT_H

#include "cli/cli.h"
#include "cli/report/facts.h"

#define CONTACT_WITHOUT_SECRET "-"

/* The comments name the argument, if there is one. */

/* ---- machine.c ---- */
job_fn collect_system, collect_process_list, collect_mount_list;
job_fn collect_process_state; /* a FACT_PROCESS */
job_fn collect_mount;         /* a FACT_MOUNT */

/* ---- settings.c ---- */
job_fn collect_service_settings, collect_fstab;
job_fn collect_secrets;          /* the path of a secret file */
job_fn collect_process_settings; /* a FACT_PROCESS */

/* ---- logs.c ---- */
job_fn collect_journal, collect_syslog;
job_fn collect_process_log; /* a FACT_PROCESS */
/* Adds a FACT_MISSING for each log of a node or mount that was expected but not found. */
void logs_note_missing(struct facts *facts);

/* ---- cluster.c ---- */
/* Finds a member that answers within `search_ms`. Then collects the reports of its cluster and of
 * all members within `collect_ms`, together with the jobs in `others`. */
void collect_cluster(const struct cli *cli, struct facts *facts, struct jobs *others,
                     unsigned search_ms, unsigned collect_ms);

#endif
