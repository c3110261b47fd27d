/* A bare name such as docs/a is a key from the root of the store, but in a mount it looks like a
 * relative path. This module keeps the user from confusing the two; see toystore(1), PATHS.
 *
 * The working directory is located through the mount table, and its mount is asked only for its
 * cluster, with a short timeout. A dead or stalled mount therefore blocks no command. */
#ifndef TOYSTORE_CLI_WORKING_DIRECTORY_H
#define TOYSTORE_CLI_WORKING_DIRECTORY_H

#include "cli/path_argument.h"

struct working_directory {
    /* The resolved directory; local.mount is NULL outside all toystore mounts. */
    struct local_path local;
    bool is_deleted;
    bool has_node_option; /* true if --node was given, which overrides the cluster of ./NAME */
    /* Whether the working directory's mount belongs to the same cluster as the connected node. */
    enum { CLUSTER_UNKNOWN, CLUSTER_SAME, CLUSTER_OTHER } cluster;
};

/* Locates the working directory, and sets cli->client.types_in_mount. Call it before a path selects
 * the node. The caller frees *ret. */
void working_directory_find(struct cli *cli, struct working_directory *ret);
/* Sets here->cluster, and prints a warning if the working directory's mount belongs to another
 * cluster than the connected node. Call it once `path` and `target` have passed
 * path_argument_check_cluster(). */
void working_directory_compare_cluster(struct cli *cli, struct working_directory *here,
                                       const struct path_argument *path,
                                       const struct path_argument *target);
/* On a terminal, refuses a modifying command whose path, such as docs/a, means one file from the
 * store's root and another from the working directory. Returns false after printing both spellings
 * of each such path, and sets cli->client.exit_status. */
bool working_directory_check_names(struct cli *cli, const struct working_directory *here,
                                   const struct command *command, const struct path_argument *path,
                                   const struct path_argument *target);
/* Suggests ./NAME on standard error for a bare name (one without a leading "/" or "./"), if the
 * store lacks `path` in the snapshot `at_us` (0: now), or the directory of `target`. Makes no
 * request for other paths. */
void working_directory_suggest(struct cli *cli, const struct working_directory *here,
                               const struct command *command, const struct path_argument *path,
                               const struct path_argument *target, uint64_t at_us);
void working_directory_free(struct working_directory *here);

#endif
