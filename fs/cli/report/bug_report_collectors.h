/* The collectors of a bug report (bug_report_facts.h). They read only the sources that they name:
 * never the environment, a certificate, the settings of a mirror, or a file of the store. */
#ifndef TOYSTORE_FS_CLI_REPORT_BUG_REPORT_COLLECTORS_H
#define TOYSTORE_FS_CLI_REPORT_BUG_REPORT_COLLECTORS_H

#include "cli/cli.h"
#include "cli/report/bug_report_facts.h"

#define CONTACT_WITHOUT_SECRET "-"

/* ---- machine.c ---- */
job_fn collect_system, collect_process_list, collect_mount_list;
job_fn collect_process_state; /* collects the state of one local process; `arg` is a FACT_PROCESS */
job_fn collect_mount;         /* collects the node address of one mount; `arg` is a FACT_MOUNT */

/* ---- settings.c ---- */
job_fn collect_service_settings, collect_fstab;
job_fn collect_secrets; /* collects the secrets to redact; `arg` is the path of a secret file */
job_fn collect_process_settings; /* collects the options of one process; `arg` is a FACT_PROCESS */

/* ---- logs.c ---- */
job_fn collect_journal, collect_syslog;
job_fn collect_process_log; /* collects the log of one local process; `arg` is a FACT_PROCESS */
/* Adds a FACT_MISSING for each log of a node or mount that was expected but not found. */
void logs_note_missing(struct facts *facts);

/* ---- cluster.c ---- */
/* Finds a member that answers within `search_ms`. Then collects the reports of its cluster and of
 * all members within `collect_ms`, together with the jobs in `others`. */
void collect_cluster(const struct cli *cli, struct facts *facts, struct jobs *others,
                     unsigned search_ms, unsigned collect_ms);

#endif
