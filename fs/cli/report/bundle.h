/* The archive of a bug report, and its file. */
#ifndef TOYSTORE_CLI_REPORT_BUNDLE_H
#define TOYSTORE_CLI_REPORT_BUNDLE_H

#include "cli/report/facts.h"

#define BUNDLE_NOTICE                                                                              \
    "The report has no secrets, keys or file contents. Its logs and reports may contain file "     \
    "names, user names and addresses, so read it before you publish it."

struct bundle {
    const char *path; /* "-": standard output */
    const char *top;  /* the directory in the archive */
    struct facts facts;
};

/* Returns `text` without any FACT_SECRET (redact_secrets()). The caller frees the result. */
char *bundle_redact(const struct bundle *bundle, const char *text);

/* Both take a bundle. The first checks that its file can be created. The second writes a tar.gz of
 * all parts, each through bundle_redact(), and of a README that lists what is missing. The file has
 * mode 600, appears complete or not at all, and never replaces another. */
job_fn bundle_check, bundle_write;

#endif
