/* The facts of a bug report. Collectors run as jobs (cli/child_process_jobs.h), and send each fact
 * to the command as soon as they have it, so one that hangs loses only the rest of its work. */
#ifndef TOYSTORE_FS_CLI_REPORT_BUG_REPORT_FACTS_H
#define TOYSTORE_FS_CLI_REPORT_BUG_REPORT_FACTS_H

#include "cli/child_process_jobs.h"

enum fact_kind {
    FACT_PART = 'A', /* a file of the archive: `name` is its path, and `value` its content */
    FACT_MISSING, /* an item that could not be collected: `name` is the item, `value` the cause */
    FACT_SECRET,  /* `name` is a secret that must be redacted from the report */
    FACT_PROCESS, /* a local node or mount process: `name` is its pid, and `value` its program */
    FACT_MOUNT,   /* `name` is the mount point of a local toystore mount */
    /* A local member: `name` is its address, and `value` its secret file (see use_contact() in
     * cluster.c). */
    FACT_CONTACT,
    FACT_SEED,  /* a seed node: `name` is its address, and `value` the secret file to use */
    FACT_SYSLOG /* a process that logs to the journal or syslog: its pid and its program */
};

struct fact {
    enum fact_kind kind;
    char *name, *value;
};

/* The items collected for a bug report. They never move in memory, so a job may borrow them. */
struct facts {
    struct fact **items;
    size_t count;
};

/* ---- in a collector ---- */
void fact_send(enum fact_kind kind, const char *name, const char *value);
/* Sends the collector's standard output since the previous call as one named file of the report. */
__attribute__((format(printf, 1, 2))) void part_send(const char *name_format, ...);

/* ---- in the command ---- */
/* Copies an item into the bug report. Skips empty files (FACT_PART) and duplicate non-files. */
void facts_add(struct facts *facts, enum fact_kind kind, const char *name, const char *value);
/* Runs and frees collector jobs. Adds their results to `facts`, and FACT_MISSING for failures. */
void facts_collect(struct facts *facts, struct jobs *jobs, unsigned timeout_ms);
void facts_free(struct facts *facts);

#endif
