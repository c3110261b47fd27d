/* The mount that stands in for a node; see default_mount.h. A command must never reach the wrong
 * cluster, so mounts of two clusters are refused, and so is a mount that does not name its own. */
#include "cli/default_mount.h"

#include <fcntl.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static const char remedy[] = "run the command inside a mount, or name a node with --node";

/* Opens the toystore mount points of /etc/fstab, which mounts those with x-systemd.automount. */
static void trigger_automounts(void)
{
    FILE *fstab = setmntent("/etc/fstab", "re");
    for (const struct mntent *line; fstab != NULL && (line = getmntent(fstab)) != NULL;) {
        bool is_ours =
            strcmp(line->mnt_type, "toystore") == 0 || strcmp(line->mnt_type, "fuse.toystore") == 0;
        int fd = is_ours ? open(line->mnt_dir, O_PATH | O_DIRECTORY | O_CLOEXEC) : -1;
        if (fd >= 0)
            close(fd);
    }
    if (fstab != NULL)
        endmntent(fstab);
}

static int refuse_unknown(const struct mount_entry *mount, int error)
{
    fprintf(stderr, "toystore: %s: cannot ask this mount for its cluster: %s\n", mount->point,
            error == -ENOTCONN || error == -ECONNABORTED ? "its process has ended; mount it again"
            : error == -EOPNOTSUPP                       ? "it is too old; name a node with --node"
                                                         : strerror(-error));
    return -1;
}

static int find_only_cluster(struct local_path *path, struct mount_identity *ret)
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
        int error = local_path_identify(path, &other);
        if (error == 0 && chosen == NULL) {
            chosen = mount;
            *ret = other;
            result = 1;
            continue;
        }
        if (error == 0 && strcmp(other.cluster, ret->cluster) != 0) {
            fprintf(stderr, "toystore: the mounts at %s and %s belong to different clusters; %s\n",
                    chosen->point, mount->point, remedy);
            result = -1;
        } else if (error < 0 && error != -EACCES) { /* EACCES: it is another user's */
            result = refuse_unknown(mount, error);
        }
        mount_identity_free(&other);
    }
    path->mount = chosen;
    return result;
}

int default_mount_find(bool only_here, struct local_path *ret_path,
                       struct mount_identity *ret_identity)
{
    if (!only_here)
        trigger_automounts();
    local_path_free(ret_path);
    mount_identity_free(ret_identity);
    *ret_identity = (struct mount_identity){0};
    /* Only the directory's name is needed, and that is known even if the cluster is down. */
    char *directory = getcwd(NULL, 0);
    int error = local_path_resolve("/", false, ret_path);
    const struct mount_entry *here =
        directory != NULL ? mount_table_find(&ret_path->mounts, directory) : NULL;
    free(directory);
    if (error < 0 || here == NULL || !mount_entry_is_toystore(here))
        return only_here ? 0 : find_only_cluster(ret_path, ret_identity);
    ret_path->mount = here;
    error = local_path_identify(ret_path, ret_identity);
    return error < 0 ? refuse_unknown(here, error) : 1;
}
