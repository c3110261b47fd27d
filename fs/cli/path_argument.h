/* Turns the path argument of a command into a normalized key before the command runs, so that no
 * command has rules of its own. toystore(1), PATHS, states the rules.
 *
 * Every function that returns false has printed the cause and set cli->client.exit_status. */
#ifndef TOYSTORE_CLI_PATH_ARGUMENT_H
#define TOYSTORE_CLI_PATH_ARGUMENT_H

#include "cli/command.h"
#include "cli/local_path.h"

/* A command's path argument, resolved to a key. It owns all pointers except `typed`, and struct cli
 * borrows from them. */
struct path_argument {
    const char *typed; /* the argument as the user typed it; NULL if the command has no path */
    char *key;
    char *snapshot; /* the snapshot's NAME if the path is below .toystore/at/NAME; otherwise NULL */

    /* The resolved local path, if it leads into a toystore mount; `identity` then has that mount's
     * cluster and node. */
    struct local_path local;
    struct mount_identity identity;
    bool selects_node; /* true if the mount's node is used, because --node was not given */

    /* Key of the subdirectory that the mount shows, or NULL. path_argument_check_store() checks
     * that it is still that directory. */
    char *mounted_key;
    /* First component of an absolute path if it exists on this machine, or NULL.
     * path_argument_check_store() then requires it to exist in the store too. */
    char *first;
    /* True if path_argument_check_store() must find a directory at the path. */
    bool must_be_directory;
};

/* Replaces the command's path argument in `cli` by its key, without contacting a node. For a path
 * in a mount it may also set cli->client.node, cli->secret_file and cli->client.at. The caller
 * frees *ret whatever the result. */
bool path_argument_resolve(struct cli *cli, const struct command *command,
                           struct path_argument *ret);
/* Replaces the command's second path argument in `cli` by its key, like path_argument_resolve(),
 * which must have run for `first`. A path in a mount selects the node if `first` has not. */
bool path_argument_resolve_target(struct cli *cli, const struct command *command,
                                  const struct path_argument *first, struct path_argument *ret);
/* For a command whose path is in no mount: selects the node and secret file of this machine's mount
 * (default_mount.h), as if the path led into it. Changes nothing if there is no mount. Fails if a
 * mount does not answer within `timeout_ms`, and then prints `alternative`, which says how to run
 * the command without a mount. */
bool path_argument_use_default_mount(struct cli *cli, const char *alternative, unsigned timeout_ms,
                                     struct path_argument *path);
/* Returns true if checking the path needs a connection to a node, even for a command that otherwise
 * needs none. */
bool path_argument_needs_node(const struct path_argument *path);
/* Checks that the connected node belongs to the cluster of the mount that the path lies in. Passes
 * if the path is in no mount. */
bool path_argument_check_cluster(struct cli *cli, const struct path_argument *path);
/* Checks the path against the store: the subdirectory that the mount shows has not moved, an
 * absolute path's first component exists there if it exists locally, and a path that must be a
 * directory is one. Call it after switching to the snapshot, if any. */
bool path_argument_check_store(struct cli *cli, const struct path_argument *path);
void path_argument_free(struct path_argument *path);

#endif
