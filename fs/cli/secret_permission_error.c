/* Explains to a user who may not read the cluster secret what to do instead; see
 * secret_permission_error.h. */
#include "cli/secret_permission_error.h"

#include "cli/snapshot_time.h"
#include "secret/secrets.h"

#include <stdlib.h>
#include <unistd.h>

const char *secret_denied_file(const struct cli *cli)
{
    const char *file = cli->secret_file != NULL ? cli->secret_file : SECRET_FILE;
    for (size_t i = 0; i < cli->text_count; i++)
        if (cli->texts[i].option == CLI_OPTION_SECRET_FILE)
            return NULL;
    return !cli->without_secret && access(file, R_OK) != 0 && errno == EACCES ? file : NULL;
}

/* Returns the part of `key` below the directory that `mount` shows, or NULL if it is elsewhere. */
static const char *key_below(const struct mount_entry *mount, const char *key)
{
    const char *root = mount->root + 1;
    if (root[0] == '\0')
        return key;
    if (!starts_with(key, root))
        return NULL;
    const char *rest = key + strlen(root);
    if (rest[0] == '/')
        return rest + 1;
    return rest[0] == '\0' ? rest : NULL;
}

static void suggest_du(const char *point, const char *below)
{
    char *local = base_format("%s/%s", point, below);
    client_say("to measure your files without the secret: du -h -d 1 %s", quote_shell(local));
    free(local);
}

static void suggest_snapshots(const char *point, const char *key, bool restores)
{
    const char *quoted_key = key[0] != '\0' ? quote_shell(key) : "";
    client_say("to list the versions in snapshots without the secret: ls -ld %s/.toystore/at/*/%s",
               quote_shell(point), quoted_key);
    if (!restores || key[0] == '\0')
        return;
    const char *slash = strrchr(key, '/');
    char *parent = base_format("%s/%.*s", point, slash != NULL ? (int)(slash + 1 - key) : 0, key);
    client_say("to restore from one of them, overwriting nothing: "
               "cp -an %s/.toystore/at/SNAPSHOT/%s %s",
               quote_shell(point), quote_shell(key), quote_shell(parent));
    free(parent);
}

void secret_denied_explain(const struct cli *cli, const struct command *command, const char *file,
                           const struct path_argument *path, const struct mount_entry *here)
{
    const struct mount_entry *mount = path->local.mount != NULL ? path->local.mount : here;
    const char *key = path->key != NULL ? path->key : "";
    const char *below = mount != NULL ? key_below(mount, key) : NULL;
    bool has_snapshots = mount != NULL && strcmp(mount->root, "/") == 0;
    bool reads_snapshots = command->run == run_undelete || command->run == run_diff ||
                           (command->run == run_history && !cli->forget && !cli->acknowledge) ||
                           cli->client.at != NULL;
    client_say(
        "%s: permission denied; %s needs this secret of the cluster, so run it as a user who "
        "can read the file, such as root",
        quote_name(file), command->name);
    if (command->run == run_du)
        suggest_du(below != NULL ? mount->point : "MOUNT", below != NULL ? below : key);
    else if (reads_snapshots)
        suggest_snapshots(has_snapshots ? mount->point : "MOUNT", key,
                          command->run == run_undelete);
    if (command->run == run_du ? below == NULL : reads_snapshots && !has_snapshots)
        client_say("MOUNT is a mount point of the whole store");
}
