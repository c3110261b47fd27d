/* The facts of a bug report. Collectors run as jobs (cli/jobs.h), and send each fact to the command
 * as soon as they have it, so one that hangs loses only the rest of its work. */
#ifndef TOYSTORE_CLI_REPORT_FACTS_H
#define TOYSTORE_CLI_REPORT_FACTS_H

#include "cli/jobs.h"

enum fact_kind {
    /* name; value */
    FACT_PART = 'A', /* a file of the archive; its content */
    FACT_MISSING,    /* what is missing; why */
    FACT_SECRET,     /* a text that must not appear */
    FACT_PROCESS,    /* the id of a local node's or mount's process; its program */
    FACT_MOUNT,      /* a local mount point */
    FACT_CONTACT,    /* the address of a local member; see use_contact() in cluster.c */
    FACT_SEED,       /* like FACT_CONTACT, for a seed */
    FACT_SYSLOG      /* a process that logs to the journal or to syslog */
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
