/* The one place where a path argument becomes a key. A path that could mean two files is refused,
 * and so is one that cannot be checked. */
#include "cli/path_argument.h"

#include "client/files/lookup.h"
#include "cli/default_mount.h"
#include "cli/parse/path.h"
#include "rules/key.h"
#include "secret/secrets.h"
#include "tree/paths.h"
#include "fs/core/store/json_report_decode.h"

#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

__attribute__((format(printf, 4, 5))) static bool
refuse(struct cli *cli, const struct path_argument *path, int status, const char *format, ...)
{
    va_list args;
    char *why = NULL;
    va_start(args, format);
    int size = vasprintf(&why, format, args);
    va_end(args);
    if (size < 0)
        base_out_of_memory(strlen(format));
    client_say("%s: %s", quote_name(path->typed), why);
    free(why);
    cli->client.exit_status = status;
    return false;
}

static bool take_key(struct cli *cli, struct path_argument *path, const char *text)
{
    const char *why = path_normalize(text, &path->key);
    return why == NULL || refuse(cli, path, EXIT_USAGE, "%s", why);
}

/* ---- paths of this machine ---- */

static bool refuse_unreadable(struct cli *cli, const struct path_argument *path, const char *object,
                              int error)
{
    if (error == -ENOTCONN || error == -ECONNABORTED)
        return refuse(cli, path, EXIT_NO_QUORUM,
                      "cannot read %s: the mount's process has ended; mount it again",
                      quote_name(object));
    if (error == -ETIME) {
        const struct mount_entry *mount = mount_table_find(&path->local.mounts, object);
        return refuse(cli, path, EXIT_NO_QUORUM,
                      "the mount at %s does not answer; resume or restart its process, or name "
                      "the file by its key and a node with --node",
                      quote_name(mount != NULL ? mount->point : object));
    }
    if (path->local.mount != NULL && (error == -EIO || error == -ETIMEDOUT))
        return refuse(cli, path, EXIT_NO_QUORUM,
                      "cannot read %s: the mount reports \"%s\"; see toystore status",
                      quote_name(object), strerror(-error));
    return refuse(cli, path, EXIT_USAGE,
                  "cannot resolve this path: %s: %s; you can name the file by its key, such as "
                  "docs/a",
                  quote_name(object),
                  error == -EOPNOTSUPP ? "this mount is too old to name its cluster"
                                       : strerror(-error));
}

/* Chooses the node and secret file to connect with, for a path in a mount. Without --node, the
 * mount selects the node and with it the secret. With --node, the mount's secret is only a
 * substitute for a missing default. */
static void select_cluster(struct cli *cli, struct path_argument *path)
{
    const char *secret_file = path->identity.secret_file;
    bool has_default = access(SECRET_FILE, R_OK) == 0;
    path->selects_node = cli->client.node == client_default_node;
    if (path->selects_node)
        cli->client.node = path->identity.node;
    if (cli->secret_file != NULL || secret_file == NULL)
        return;
    if (secret_file[0] == '\0')
        cli->without_secret = path->selects_node;
    else if (!has_default || (path->selects_node && access(secret_file, R_OK) == 0))
        cli->secret_file = secret_file;
}

static bool take_mounted_key(struct cli *cli, struct path_argument *path)
{
    const struct mount_entry *mount = path->local.mount;
    const char *rest = mount_entry_rest(mount, path->local.resolved);
    char *text = base_alloc(strlen(mount->root) + strlen(rest) + 1);
    stpcpy(stpcpy(text, mount->root), rest);
    bool valid = take_key(cli, path, text);
    free(text);
    return valid;
}

static bool take_mounted(struct cli *cli, enum path_role role, struct path_argument *path)
{
    const struct mount_entry *mount = path->local.mount;
    if (role == PATH_REMOVED && path->local.last_is_local_link)
        return refuse(cli, path, EXIT_USAGE,
                      "this is a symbolic link outside the store; to delete its target, name %s",
                      quote_shell(path->local.resolved));
    if (cli->no_follow && path->local.last_is_local_link)
        return refuse(cli, path, EXIT_USAGE,
                      "this is a symbolic link outside the store; omit --no-follow, or name %s",
                      quote_shell(path->local.resolved));
    if (strstr(mount->root, "//deleted") != NULL)
        return refuse(cli, path, EXIT_NO, "the directory mounted at %s was deleted",
                      quote_name(mount->point));
    int error = local_path_identify(&path->local, LOCAL_PATH_WAIT_FOR_CLUSTER, &path->identity);
    if (error < 0)
        return refuse_unreadable(cli, path, mount->point, error);
    select_cluster(cli, path);

    /* The root of the store cannot be renamed, and neither can a directory of a snapshot. */
    if (mount->root[1] != '\0' && !key_is_reserved(slice_str(mount->root + 1)))
        path->mounted_key = base_string(slice_str(mount->root + 1));
    return take_mounted_key(cli, path);
}

/* Takes an absolute path outside all mounts as a key. It may have been meant as a local file, so if
 * its first component exists on this machine, notes that in path->first for a later check against
 * the store. */
static bool take_rooted_key(struct cli *cli, struct path_argument *path)
{
    struct stat attr;
    if (!take_key(cli, path, path->typed))
        return false;
    size_t size = strcspn(path->key, "/");
    char *local = base_alloc(size + 2);
    local[0] = '/';
    memcpy(local + 1, path->key, size);
    if (size > 0 && (lstat(local, &attr) == 0 || errno != ENOENT))
        path->first = base_string(slice_of(path->key, size));
    free(local);
    return true;
}

static bool take_local(struct cli *cli, enum path_role role, struct path_argument *path)
{
    struct local_path *local = &path->local;
    bool follow_last = (role == PATH_FILE && !cli->no_follow) || role == PATH_DIRECTORY;
    int error = local_path_resolve(path->typed, follow_last, local);
    if (error < 0)
        return refuse_unreadable(cli, path, local->resolved, error);
    if (local->mount != NULL)
        return take_mounted(cli, role, path);
    if (local->entered)
        return refuse(cli, path, EXIT_USAGE, "this path leads out of the mount, to %s",
                      local->resolved[0] ? quote_name(local->resolved) : "/");
    if (path_form_of(path->typed) == PATH_RELATIVE)
        return refuse(cli, path, EXIT_USAGE,
                      "this path is not in a toystore mount; name a file in the store by its key, "
                      "such as docs/a");
    return take_rooted_key(cli, path);
}

/* ---- guards of rm -r ---- */

/* As in rm(1): "link/." would be the link's target, and "dir/.." a tree that the user has not
 * named. */
static bool check_last_component(struct cli *cli, const struct path_argument *path)
{
    size_t end = strlen(path->typed);
    while (end > 0 && path->typed[end - 1] == '/')
        end--;
    const char *slash = memrchr(path->typed, '/', end), *last = slash ? slash + 1 : path->typed;
    size_t size = (size_t)(path->typed + end - last);
    return size == 0 || size > 2 || strspn(last, ".") < size ||
           refuse(cli, path, EXIT_USAGE, "this path ends in . or ..; name the directory itself");
}

/* A key is relative to the root of the store, but in a mount it looks like a relative path. This is
 * the guard for scripts; working_directory.h has the stricter one for a terminal. */
static bool check_key_is_unambiguous(struct cli *cli, const struct path_argument *path)
{
    struct path_argument here = {.typed = path->typed};
    struct stat attr;
    char *relative = path_join(".", path->key);
    int error = local_path_resolve(relative, false, &here.local);
    const struct mount_entry *mount = here.local.mount;
    bool is_valid = true;
    if (error < 0 && here.local.entered) {
        is_valid = refuse_unreadable(cli, &here, here.local.resolved, error);
    } else if (error == 0 && mount != NULL && lstat(here.local.resolved, &attr) == 0) {
        is_valid =
            take_mounted_key(cli, &here) &&
            (strcmp(here.key, path->key) == 0 ||
             refuse(cli, path, EXIT_USAGE,
                    "this key starts at the root of the store, but the working directory has "
                    "the name too; write %s for that one, or put a slash before the key",
                    quote_shell(relative)));
    }
    path_argument_free(&here);
    free(relative);
    return is_valid;
}

/* ---- the key ---- */

static bool take_snapshot(struct cli *cli, const struct command *command,
                          struct path_argument *path)
{
    path->snapshot = path_take_snapshot(path->key);
    if (path->snapshot == NULL && path->local.mount != NULL &&
        key_is_reserved(slice_str(path->key)))
        return refuse(cli, path, EXIT_USAGE,
                      "only the mount has this file; read it with ordinary tools, such as cat");
    if (path->snapshot == NULL)
        return true;
    if (!command_accepts(command, CLI_OPTION_AT) && path->key[0] == '\0')
        return refuse(cli, path, EXIT_USAGE,
                      "%s does not work inside a snapshot; the key of the whole store is /",
                      command->name);
    if (!command_accepts(command, CLI_OPTION_AT))
        return refuse(cli, path, EXIT_USAGE,
                      "%s does not work inside a snapshot; the current file's key is \"%s\"",
                      command->name, quote_escaped(slice_str(path->key)));
    if (cli->live || (cli->client.at != NULL && strcmp(cli->client.at, path->snapshot) != 0))
        return refuse(cli, path, EXIT_USAGE, "this path already selects the snapshot %s; omit %s",
                      quote_name(path->snapshot), cli->live ? "--live" : "--at");
    cli->client.at = path->snapshot;
    return true;
}

bool path_argument_resolve(struct cli *cli, const struct command *command,
                           struct path_argument *ret)
{
    enum path_role role = command->path.role;
    int operand = command->path.operand;
    const char **option =
        command->path.option ? command_option_text(cli, command->path.option) : NULL;
    *ret = (struct path_argument){0};
    if (role != PATH_NONE)
        ret->typed = option ? *option : operand < cli->argc ? cli->argv[operand] : NULL;
    if (ret->typed == NULL)
        return true;

    bool ends_in_slash = ret->typed[0] != '\0' && ret->typed[strlen(ret->typed) - 1] == '/';
    bool removes_tree = role == PATH_REMOVED && cli->recursive;
    bool is_typed = cli->client.types_in_mount;
    bool is_key = path_form_of(ret->typed) == PATH_BARE ||
                  (is_typed && strncmp(ret->typed, "//", 2) == 0); /* see client_quote_key() */
    ret->must_be_directory = (role == PATH_REMOVED || role == PATH_COPIED) && ends_in_slash;
    if (role == PATH_COPIED && ret->typed[0] == '\0')
        return refuse(cli, ret, EXIT_USAGE, "the source is empty; the key of the whole store is /");
    if (removes_tree && !check_last_component(cli, ret))
        return false;
    if ((role == PATH_COMPARED || role == PATH_COPIED) && ends_in_slash)
        role = PATH_DIRECTORY;
    if (role == PATH_FILE && ends_in_slash)
        return refuse(cli, ret, EXIT_USAGE, "%s needs a file, but this path ends in a slash",
                      command->name);
    bool valid = is_key ? take_key(cli, ret, ret->typed) : take_local(cli, role, ret);
    if (!valid || !take_snapshot(cli, command, ret))
        return false;
    if (removes_tree && is_key && !is_typed && ret->key[0] != '\0' &&
        !check_key_is_unambiguous(cli, ret))
        return false;
    if (option != NULL)
        *option = ret->key;
    else
        cli->argv[operand] = ret->key;
    return true;
}

bool path_argument_resolve_target(struct cli *cli, const struct command *command,
                                  const struct path_argument *first, struct path_argument *ret)
{
    const struct command creating = {.name = "the target",
                                     .path = {PATH_ENTRY, .operand = command->target_operand}};
    *ret = (struct path_argument){0};
    if (command->target_operand == 0)
        return true;
    if (!path_argument_resolve(cli, &creating, ret))
        return false;
    assert(ret->key != NULL); /* the target is a required operand */
    if (!cli->recursive && ret->key[0] != '\0' && ret->typed[strlen(ret->typed) - 1] == '/')
        return refuse(cli, ret, EXIT_USAGE,
                      "the target is the name of the new file, but this path ends in a slash");
    if (first->local.mount == NULL || ret->local.mount == NULL ||
        strcmp(first->identity.cluster, ret->identity.cluster) == 0)
        return true;
    return refuse(
        cli, ret, EXIT_USAGE,
        "this path is in another cluster than %s; between clusters, use cp -a or toystore "
        "mirror",
        quote_name(first->typed));
}

bool path_argument_use_default_mount(struct cli *cli, const char *alternative, unsigned timeout_ms,
                                     struct path_argument *path)
{
    /* A script that waits for this machine's node must not get the answer of some mount. */
    int found = default_mount_find(client_machine_has_node(), alternative, timeout_ms, &path->local,
                                   &path->identity);
    if (found < 0)
        cli->client.exit_status = EXIT_NO_QUORUM;
    if (found > 0) {
        path->typed = path->typed ? path->typed : path->local.mount->point; /* for messages */
        cli->client.node = client_default_node;
        select_cluster(cli, path);
    }
    return found >= 0;
}

/* ---- checks that need a node ---- */

bool path_argument_needs_node(const struct path_argument *path)
{
    return path->first != NULL || path->mounted_key != NULL ||
           (path->local.mount != NULL && !path->selects_node);
}

/* Compares the cluster ids of the node and the mount. This is also needed if the mount selected the
 * node: from another network namespace, the same address may lead to another cluster. */
bool path_argument_check_cluster(struct cli *cli, const struct path_argument *path)
{
    if (path->local.mount == NULL)
        return true;
    struct status_report *report = CLIENT_FETCH(status_report, &cli->client, "status", "");
    if (report == NULL)
        return false;
    bool same = field_is(report->cluster, path->identity.cluster), ready = report->ready;
    report_free(report);
    if (!same && !ready)
        return refuse(cli, path, EXIT_NO_QUORUM, "the node %s is not in a cluster yet",
                      cli->client.node);
    return same ||
           refuse(cli, path, EXIT_USAGE, "the mount at %s belongs to another cluster than %s; %s",
                  quote_name(path->local.mount->point), cli->client.node,
                  path->selects_node ? "name a node of the mount's cluster with --node"
                                     : "omit --node to use the mount's cluster");
}

/* Returns 1 if the key exists, 0 if it does not, and -1 after printing why that is unknown. */
static int exists(struct cli *cli, const char *key, uint64_t at_us, struct stat *ret_attr)
{
    struct lookup found;
    uint64_t selected_us = remote_at_us(cli->client.remote);
    remote_be_at(cli->client.remote, at_us);
    lookup_run(&cli->client, LOOKUP_ENTRY, key, &found);
    remote_be_at(cli->client.remote, selected_us);
    int result = found.error == 0 ? 1 : lookup_is_absent(&found) ? 0 : -1;
    if (result < 0)
        lookup_fail(&cli->client, key, &found);
    *ret_attr = found.attr;
    lookup_free(&found);
    return result;
}

/* Checks that the key of the mounted subdirectory still refers to that directory. The kernel
 * remembers the name under which it was mounted, and does not learn of a rename on another
 * machine. */
static bool check_mounted_key(struct cli *cli, const struct path_argument *path)
{
    struct stat attr;
    int found = exists(cli, path->mounted_key, 0, &attr);
    if (found < 0 || (found > 0 && attr.st_ino == path->identity.ino))
        return found > 0;
    return refuse(cli, path, EXIT_NO,
                  "the directory mounted at %s is no longer \"%s\": it was renamed or deleted; "
                  "name the file by its key",
                  quote_name(path->local.mount->point),
                  quote_escaped(slice_str(path->mounted_key)));
}

static bool check_first(struct cli *cli, const struct path_argument *path)
{
    struct stat attr;
    int found = exists(cli, path->first, 0, &attr);
    if (found == 0 && remote_is_past(cli->client.remote))
        found = exists(cli, path->first, remote_at_us(cli->client.remote), &attr);
    if (found != 0)
        return found > 0;
    return refuse(cli, path, EXIT_USAGE,
                  "this is a local path outside any toystore mount, and the store has no \"%s\"; "
                  "if you mean the key, write %s",
                  quote_escaped(slice_str(path->first)), client_quote_key(&cli->client, path->key));
}

static bool check_directory(struct cli *cli, const struct path_argument *path)
{
    struct stat attr;
    int found = exists(cli, path->key, remote_at_us(cli->client.remote), &attr);
    if (found <= 0 || S_ISDIR(attr.st_mode))
        return found >= 0; /* the command reports a missing key */
    return refuse(cli, path, EXIT_USAGE, "not a directory, but the path ends in a slash");
}

bool path_argument_check_store(struct cli *cli, const struct path_argument *path)
{
    return (path->mounted_key == NULL || check_mounted_key(cli, path)) &&
           (path->first == NULL || check_first(cli, path)) &&
           (!path->must_be_directory || check_directory(cli, path));
}

void path_argument_free(struct path_argument *path)
{
    free(path->key);
    free(path->snapshot);
    free(path->mounted_key);
    free(path->first);
    local_path_free(&path->local);
    mount_identity_free(&path->identity);
}
