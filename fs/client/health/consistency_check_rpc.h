/* Runs a consistency check (protocol/checks.md#invariants) at the connected node, and waits for its
 * result. */
#ifndef TOYSTORE_FS_CLIENT_HEALTH_CONSISTENCY_CHECK_RPC_H
#define TOYSTORE_FS_CLIENT_HEALTH_CONSISTENCY_CHECK_RPC_H

#include "client/connection/remote.h"
#include "wire/messages.h"

struct check_report {
    struct arena arena;
    /* The check's totals; summary.problem also says why a check gave no result. */
    struct check_summary summary;
    struct check_finding *findings;
    size_t finding_count;
    /* Files without a name, to which an unresponsive mount may still give one. They are not among
     * the findings. */
    struct {
        size_t files;
        /* Time left for unresponsive mounts to name these files, before repair may put them into
         * lost+found. */
        uint64_t seconds;
        struct slice mount; /* name of one of the unresponsive mounts; may be empty */
    } grace;
};

/* Runs a consistency check of the directory at `path`, whose entries have the key prefix `prefix`,
 * or with "" the whole store. With `continues`, it goes on with the work of an interrupted command,
 * and says so on standard error. Draws a progress bar on a terminal. The caller frees *ret. Returns
 * NULL, or if `remote` was lost meanwhile, a new connection, which the caller closes. */
struct remote *check_call(struct remote *remote, const char *path, const char *prefix,
                          bool continues, struct check_report *ret);
/* Sets report->summary.problem to a message that the connection was lost, with cause and remedy. */
void check_report_lost(struct check_report *report, const struct remote *remote);
void check_report_free(struct check_report *report);

#endif
