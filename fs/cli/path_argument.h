/* Turns the path argument of a command into a normalized key before the command runs, so that no
 * command has rules of its own. toystore(1), PATHS, states the rules.
 *
 * Every function that returns false has printed the cause and set cli->client.exit_status. */
#ifndef TOYSTORE_CLI_PATH_ARGUMENT_H
#define TOYSTORE_CLI_PATH_ARGUMENT_H

#include "cli/command.h"
#include "cli/local_path.h"

/* All pointers except `typed` are owned, and `cli` borrows from them. */
struct path_argument {
    const char *typed; /* NULL if the command has no path */
    char *key;
    char *snapshot; /* NAME, of a path below .toystore/at/NAME */

    /* If the path leads into a mount: */
    struct local_path local;
    struct mount_identity identity;
    bool selects_node; /* there was no --node */

    /* Checks that need the store; NULL or false where there is none to make. */
    char *mounted_key; /* must still be the directory that the mount shows */
    char *first;       /* exists on this machine, so it must exist in the store too */
    bool must_be_directory;
};

/* Replaces the command's path argument in `cli` by its key, without contacting a node. For a path
 * in a mount it may also set cli->client.node, cli->secret_file and cli->client.at. The caller
 * frees *ret whatever the result. */
bool path_argument_resolve(struct cli *cli, const struct command *command,
                           struct path_argument *ret);
/* Likewise for the command's second path, after the first. It selects the node if `first` has not.
 */
bool path_argument_resolve_target(struct cli *cli, const struct command *command,
                                  const struct path_argument *first, struct path_argument *ret);
/* For a command whose path is in no mount: selects the node and secret file of this machine's mount
 * (default_mount.h), as if the path led into it. Changes nothing if there is no mount. Fails if a
 * mount does not answer within `timeout_ms`, and then offers `alternative`. */
bool path_argument_use_default_mount(struct cli *cli, const char *alternative, unsigned timeout_ms,
                                     struct path_argument *path);
/* Returns true if checking the path needs a connection to a node, even for a command that otherwise
 * needs none. */
bool path_argument_needs_node(const struct path_argument *path);
/* Checks that the connected node belongs to the cluster of the mount that the path lies in. Passes
 * if the path is in no mount. */
bool path_argument_check_cluster(struct cli *cli, const struct path_argument *path);
/* Checks the path against the store: a mounted subdirectory still has its key, an absolute path's
 * first component exists there if it exists locally, and a path that must be a directory is one.
 * Call it after switching to the snapshot, if any. */
bool path_argument_check_store(struct cli *cli, const struct path_argument *path);
void path_argument_free(struct path_argument *path);

#endif
