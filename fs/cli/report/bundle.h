/* The archive of a bug report, and its file. */
#ifndef TOYSTORE_CLI_REPORT_BUNDLE_H
#define TOYSTORE_CLI_REPORT_BUNDLE_H

#include "cli/report/bug_report_facts.h"

#define BUNDLE_NOTICE                                                                              \
    "The report has no secrets, keys or file contents. Its logs and reports may contain file "     \
    "names, user names and addresses, so read it before you publish it."

struct bundle {
    const char *path; /* the archive file to write; "-" for standard output */
    const char *top;  /* name of the top-level directory inside the archive */
    struct facts facts;
};

/* Returns a copy of `text` with the collected secrets (FACT_SECRET) redacted. The caller frees
 * it. */
char *bundle_redact(const struct bundle *bundle, const char *text);

/* Jobs whose argument is a struct bundle. bundle_check() checks that the report's file can be
 * created. bundle_write() writes a tar.gz of all parts, each through bundle_redact(), and of a
 * README that lists what is missing. The file has mode 600, appears complete or not at all, and
 * never replaces another. */
job_fn bundle_check, bundle_write;

#endif
