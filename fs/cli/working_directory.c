/* Keeps a user in a mount from mistaking a key such as docs/a for a relative path; see
 * working_directory.h. */
#include "cli/working_directory.h"

#include "cli/parse/path.h"
#include "cli/snapshot_time.h"
#include "client/files/lookup.h"
#include "fs/core/store/json_report_decode.h"
#include "rules/key.h"

#include <stdlib.h>
#include <unistd.h>

/* How long the mount may take to name its cluster. A script gets only a warning from the answer. */
enum { TERMINAL_TIMEOUT_MS = 2000, SCRIPT_TIMEOUT_MS = 250 };

void working_directory_find(struct cli *cli, struct working_directory *ret)
{
    *ret = (struct working_directory){.has_node_option = cli->client.node != client_default_node};
    ret->is_deleted = local_path_locate_working_directory(&ret->local) == -ENOENT;
    /* Standard input proves nothing: a script inherits the terminal, and a user redirects the input
     * of put. A script that captures either output has the other one on the terminal. */
    cli->client.types_in_mount =
        ret->local.mount != NULL && isatty(STDOUT_FILENO) && isatty(STDERR_FILENO);
}

void working_directory_free(struct working_directory *here)
{
    local_path_free(&here->local);
}

/* ---- the cluster ---- */

static bool is_in_same_mount(const struct working_directory *here, const struct path_argument *path)
{
    return path->local.mount != NULL &&
           strcmp(path->local.mount->device, here->local.mount->device) == 0;
}

void working_directory_compare_cluster(struct cli *cli, struct working_directory *here,
                                       const struct path_argument *path,
                                       const struct path_argument *target)
{
    if (here->local.mount == NULL)
        return;
    if (is_in_same_mount(here, path) || is_in_same_mount(here, target)) {
        here->cluster = CLUSTER_SAME;
        return;
    }
    struct mount_identity mount;
    struct status_report *node = NULL;
    unsigned timeout_ms = cli->client.types_in_mount ? TERMINAL_TIMEOUT_MS : SCRIPT_TIMEOUT_MS;
    if (local_path_identify(&here->local, timeout_ms, &mount) == 0 && mount.cluster[0] != '\0')
        node = REMOTE_FETCH(status_report, cli->client.remote, "status", "");
    if (node != NULL && field_is(node->cluster, mount.cluster))
        here->cluster = CLUSTER_SAME;
    else if (node != NULL && node->ready)
        here->cluster = CLUSTER_OTHER;
    if (here->cluster == CLUSTER_OTHER)
        client_say("warning: %s answers, but the working directory is in %s, a mount of another "
                   "cluster; for that cluster, use --node %s",
                   cli->client.node, quote_name(here->local.mount->point), quote_shell(mount.node));
    report_free(node);
    mount_identity_free(&mount);
}

/* ---- the other meaning of a bare name ---- */

static bool is_bare_name(const struct path_argument *path)
{
    return path->key != NULL && path->typed[0] != '\0' && path_form_of(path->typed) == PATH_BARE;
}

/* Returns the key of ./NAME for the bare name `path`, malloc()ed, without following symbolic links.
 * Returns NULL if that is no key. */
static char *key_here(const struct working_directory *here, const struct path_argument *path)
{
    char *key = NULL;
    if (here->is_deleted)
        return NULL;
    const char *below = mount_entry_rest(here->local.mount, here->local.resolved);
    char *text = base_format("%s/%s/%s", here->local.mount->root, below, path->typed);
    path_normalize(text, &key);
    free(text);
    return key;
}

/* Returns true if NAME and ./NAME are the same key, for every NAME. */
static bool is_at_root(const struct working_directory *here)
{
    const struct mount_entry *mount = here->local.mount;
    return !here->is_deleted && strcmp(mount->root, "/") == 0 &&
           mount_entry_rest(mount, here->local.resolved)[0] == '\0';
}

/* Returns how to name the working directory's file instead of the key `path`, as a malloc()ed
 * phrase. Returns NULL if the command can use no such file. */
static char *spell_here(const struct cli *cli, const struct working_directory *here,
                        const struct path_argument *path, bool accepts_snapshot)
{
    char *key = key_here(here, path), *phrase = NULL;
    if (key == NULL)
        return NULL;
    char *snapshot = path_take_snapshot(key), *relative = base_format("./%s", path->typed);
    const char *at = cli->client.at;
    bool is_usable = snapshot == NULL ? !key_is_reserved(slice_str(key))
                                      : accepts_snapshot && !cli->live &&
                                            (at == NULL || strcmp(at, snapshot) == 0);
    if (is_usable) {
        phrase = base_format(
            "%s%s for the working directory", quote_shell(relative),
            here->cluster == CLUSTER_OTHER && here->has_node_option ? " without --node" : "");
    } else if (snapshot != NULL && strcmp(key, path->key) != 0) {
        phrase = base_format("%s for this directory outside the snapshot",
                             client_quote_key(&cli->client, key));
    }
    free(relative);
    free(snapshot);
    free(key);
    return phrase;
}

/* ---- the refusal ---- */

/* cp and mirror change no source, but they give its contents to another key. undelete --missing
 * counts even when it only lists, because it prints commands with the user's spelling. */
static bool changes_key(const struct cli *cli, const struct command *command)
{
    if (command->run == run_quota)
        return cli->argc > 2;
    if (command->run == run_class)
        return cli->argc > 2 || cli->compress != NULL || cli->snapshots != NULL || cli->rewrite;
    if (command->run == run_history)
        return cli->forget;
    return command->run == run_put || command->run == run_rm || command->run == run_cp ||
           command->run == run_undelete || command->run == run_restore ||
           command->run == run_mirror || command->run == run_receive;
}

static bool check_name(struct cli *cli, const struct working_directory *here,
                       const struct path_argument *path, bool accepts_snapshot)
{
    if (!is_bare_name(path))
        return true;
    const char *place = here->is_deleted                 ? "was deleted or moved"
                        : !is_at_root(here)              ? "is elsewhere in a mount"
                        : here->cluster == CLUSTER_OTHER ? "is in another cluster"
                                                         : "is in a mount of an unknown cluster";
    char *other = spell_here(cli, here, path, accepts_snapshot);
    client_say("%s: this key starts at the root of the store, but the working directory %s; write "
               "%s%s%s for the root",
               quote_name(path->typed), place, other ? other : "", other ? ", or " : "",
               client_quote_key(&cli->client, path->typed));
    free(other);
    cli->client.exit_status = EXIT_USAGE;
    return false;
}

bool working_directory_check_names(struct cli *cli, const struct working_directory *here,
                                   const struct command *command, const struct path_argument *path,
                                   const struct path_argument *target)
{
    if (!cli->client.types_in_mount || !changes_key(cli, command) ||
        (is_at_root(here) && here->cluster == CLUSTER_SAME))
        return true;
    bool is_clear = check_name(cli, here, path, command_accepts(command, CLI_OPTION_AT));
    return check_name(cli, here, target, false) && is_clear;
}

/* ---- the suggestion ---- */

static bool is_absent(struct store_client *client, const char *key, uint64_t at_us)
{
    struct lookup found;
    uint64_t selected_us = remote_at_us(client->remote);
    remote_be_at(client->remote, at_us);
    lookup_run(client, LOOKUP_ENTRY, key, &found);
    remote_be_at(client->remote, selected_us);
    bool absent = lookup_is_absent(&found);
    lookup_free(&found);
    return absent;
}

static void suggest(const struct cli *cli, const struct working_directory *here,
                    const struct path_argument *path, bool accepts_snapshot)
{
    char *other = spell_here(cli, here, path, accepts_snapshot);
    if (other != NULL)
        client_say("%s: this key starts at the root of the store; write %s",
                   quote_name(path->typed), other);
    free(other);
}

void working_directory_suggest(struct cli *cli, const struct working_directory *here,
                               const struct command *command, const struct path_argument *path,
                               const struct path_argument *target, uint64_t at_us)
{
    if (here->local.mount == NULL || (is_at_root(here) && here->cluster != CLUSTER_OTHER))
        return;
    /* history fails if the snapshots lack the key, even if it exists now. */
    if (is_bare_name(path) &&
        (command->run == run_history || is_absent(&cli->client, path->key, at_us)))
        suggest(cli, here, path, command_accepts(command, CLI_OPTION_AT));
    const char *slash = is_bare_name(target) ? strrchr(target->key, '/') : NULL;
    if (slash == NULL)
        return;
    char *parent = base_string(slice_of(target->key, (size_t)(slash - target->key)));
    if (is_absent(&cli->client, parent, 0))
        suggest(cli, here, target, false);
    free(parent);
}
