/* The mount that stands in for a node; see default_mount.h. A command must never reach the wrong
 * cluster, so mounts of two clusters are refused, and so is a mount that does not name its own or
 * does not answer. */
#include "cli/default_mount.h"

#include "cli/cli.h"

#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static int refuse_unknown(const char *point, int error, const char *alternative)
{
    const char *why = strerror(-error);
    bool offers_alternative = error == -EOPNOTSUPP || error == -ETIME;
    if (error == -ENOTCONN || error == -ECONNABORTED)
        why = "its process has ended; mount it again";
    else if (error == -EOPNOTSUPP)
        why = "it is too old; ";
    else if (error == -ETIME)
        why = "it does not answer; resume or restart its process, or ";
    client_say("%s: cannot ask this mount for its cluster: %s%s", quote_name(point), why,
               offers_alternative ? alternative : "");
    return -1;
}

/* Opens the toystore mount points of /etc/fstab, which mounts those with x-systemd.automount.
 * Returns 0, or -1 after naming one that does not answer. */
static int trigger_automounts(const char *alternative, unsigned timeout_ms)
{
    FILE *fstab = setmntent("/etc/fstab", "re");
    int result = 0;
    if (fstab == NULL)
        return 0;
    for (const struct mntent *line; result == 0 && (line = getmntent(fstab)) != NULL;) {
        bool is_ours =
            strcmp(line->mnt_type, "toystore") == 0 || strcmp(line->mnt_type, "fuse.toystore") == 0;
        if (is_ours && local_call(local_open_directory, line->mnt_dir, timeout_ms, NULL) == -ETIME)
            result = refuse_unknown(line->mnt_dir, -ETIME, alternative);
    }
    endmntent(fstab);
    return result;
}

static int find_only_cluster(struct local_path *path, const char *alternative, unsigned timeout_ms,
                             struct mount_identity *ret)
{
    const struct mount_entry *chosen = NULL;
    int result = 0;
    for (size_t i = 0; i < path->mounts.count && result >= 0; i++) {
        const struct mount_entry *mount = &path->mounts.entries[i];
        struct mount_identity other;
        if (!mount_entry_is_toystore(mount) ||
            mount_table_find(&path->mounts, mount->point) != mount)
            continue;
        path->mount = mount;
        int error = local_path_identify(path, timeout_ms, &other);
        if (error == 0 && chosen == NULL) {
            chosen = mount;
            *ret = other;
            result = 1;
            continue;
        }
        if (error == 0 && strcmp(other.cluster, ret->cluster) != 0) {
            client_say(
                "the mounts at %s and %s belong to different clusters; run the command inside "
                "a mount, or %s",
                quote_name(chosen->point), quote_name(mount->point), alternative);
            result = -1;
        } else if (error < 0 && error != -EACCES) { /* EACCES: it is another user's */
            result = refuse_unknown(mount->point, error, alternative);
        }
        mount_identity_free(&other);
    }
    path->mount = chosen;
    return result;
}

int default_mount_find(bool only_here, const char *alternative, unsigned timeout_ms,
                       struct local_path *ret_path, struct mount_identity *ret_identity)
{
    local_path_free(ret_path);
    mount_identity_free(ret_identity);
    *ret_identity = (struct mount_identity){0};
    if (local_path_locate_working_directory(ret_path) == 0 && ret_path->mount != NULL) {
        int error = local_path_identify(ret_path, timeout_ms, ret_identity);
        return error < 0 ? refuse_unknown(ret_path->mount->point, error, alternative) : 1;
    }
    ret_path->mount = NULL;
    if (only_here)
        return 0;
    if (trigger_automounts(alternative, timeout_ms) < 0)
        return -1;
    local_path_free(ret_path);
    local_path_resolve("/", false, ret_path); /* reads the mount table again */
    return find_only_cluster(ret_path, alternative, timeout_ms, ret_identity);
}
