/* The part of check and repair that concerns object versions. The nodes check each data file like
 * any other file; this compares the data files with the version lists that name them. */
#ifndef TOYSTORE_CLI_CMD_CHECK_VERSIONS_H
#define TOYSTORE_CLI_CMD_CHECK_VERSIONS_H

#include "cli/cli.h"
#include "client/health/consistency_check_rpc.h"

enum versions_mode { VERSIONS_CHECK, VERSIONS_REPAIR };

struct versions_outcome {
    size_t leftovers; /* number of leftovers from interrupted changes of object versions */
    size_t relisted;
};

/* Adds the results for S3 object versions to the `report` of a check of `path`: lost versions, and
 * those missing from their version list. Gives findings in data files the paths of their versions,
 * and drops findings that are only leftovers of interrupted changes. With VERSIONS_REPAIR it lists
 * the unlisted versions again, removes the leftovers, and counts only those that remain. */
struct versions_outcome check_versions(struct cli *cli, const char *path, enum versions_mode mode,
                                       struct check_report *report);

#endif
