/* The part of check and repair that concerns object versions. The nodes check each data file like
 * any other file; this compares the data files with the version lists that name them. */
#ifndef TOYSTORE_CLI_CMD_CHECK_VERSIONS_H
#define TOYSTORE_CLI_CMD_CHECK_VERSIONS_H

#include "cli/cli.h"
#include "client/health/consistency_check_rpc.h"

enum versions_mode { VERSIONS_CHECK, VERSIONS_REPAIR };

struct versions_outcome {
    /* Number of data files and version lists left over from interrupted changes of S3 objects. */
    size_t leftovers;
    size_t relisted;
};

/* Adds the results for S3 object versions to the `report` of a check of `path`: lost versions, and
 * those missing from their version list. Labels each finding in a version's data file with that
 * version's path, and drops findings that are only leftovers of interrupted changes. With
 * VERSIONS_REPAIR it adds the missing versions back to their lists, removes the leftovers, and
 * counts only the leftovers that remain. */
struct versions_outcome check_versions(struct cli *cli, const char *path, enum versions_mode mode,
                                       struct check_report *report);

#endif
