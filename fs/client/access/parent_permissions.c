/* The directories above a copied directory; see parent_permissions.h. */
#include "client/access/parent_permissions.h"

#include "client/client.h"
#include "client/overlay/mirror_overlay.h"
#include "fs/core/store/acl.h"
#include "vfs/vfs_snapshot_exclusion.h"

#include <stdio.h>
#include <stdlib.h>

int access_inspect(struct store_io *io, const char *path, struct reply *call)
{
    reply_clear(call);
    if (io->overlay == NULL) {
        vfs_inspect(io->vfs, (struct vfs_path){.text = path}, reply_store, call);
        return store_io_wait(io, call);
    }
    overlay_stat_path(io, path, call);
    int error = store_io_wait(io, call);
    if (error < 0)
        return error;
    struct vfs_node *node = vfs_node_ref(call->node);
    reply_clear(call);
    vfs_inspect(vfs_of(node), (struct vfs_path){.at = node}, reply_store, call);
    error = store_io_wait(io, call);
    vfs_node_unref(node);
    return error;
}

struct slice access_acl_among(const struct vfs_xattr *xattrs, size_t count)
{
    const struct vfs_xattr *acl = xattrs_find(xattrs, count, ACL_ACCESS);
    return acl != NULL ? acl->value : slice_of(NULL, 0);
}

static int compare_names(const void *left, const void *right)
{
    const struct vfs_xattr *a = left;
    const struct vfs_xattr *b = right;
    return strcmp(a->name, b->name);
}

struct vfs_xattr *access_acl_replace(const struct vfs_xattr *xattrs, size_t *count,
                                     struct slice acl)
{
    struct vfs_xattr *copy = base_alloc((*count + 1) * sizeof *copy);
    size_t kept = 0;
    for (size_t i = 0; i < *count; i++)
        if (strcmp(xattrs[i].name, ACL_ACCESS) != 0)
            copy[kept++] = xattrs[i];
    if (acl.size > 0)
        copy[kept++] = (struct vfs_xattr){ACL_ACCESS, acl};
    qsort(copy, kept, sizeof *copy, compare_names);
    *count = kept;
    return copy;
}

int parents_visit(struct store_io *io, const char *path, barriers_change_fn *change,
                  struct barriers *barriers, struct reply *call)
{
    int error = 0;
    for (size_t size = 0; error == 0 && path[size] != '\0'; size++) {
        if (size > 0 && path[size] != '/')
            continue;
        char *parent = base_string(slice_of(path, size));
        error = access_inspect(io, parent, call);
        if (error == 0)
            change(barriers, &call->attr, access_acl_among(call->xattrs, call->count));
        free(parent);
    }
    return error;
}

int parents_make_private(struct store_io *io, const char *path, const char *cause,
                         struct reply *call)
{
    struct vfs_attributes private = {.set =
                                         VFS_SET_MODE | VFS_SET_UID | VFS_SET_GID | VFS_SET_XATTRS,
                                     .attr.st_mode = S_IFDIR | S_IRWXU};
    char *parent = base_string(path_parent(path));
    int error = access_inspect(io, parent, call);
    if (error == 0) {
        client_say("%s: %s, so only the permissions of the directories above it here "
                   "protect it; check them",
                   *path != '\0' ? quote_name(path) : "/", cause);
    } else if (error == -ENOENT) {
        reply_clear(call);
        vfs_make(io->vfs, (struct vfs_path){.text = parent, .flags = VFS_MAKE_PARENTS}, &private,
                 NULL, VFS_EXCLUSIVE, reply_store, call);
        error = store_io_wait(io, call);
        if (error == 0)
            client_say("%s: created with mode 700, because %s; set its owner and mode",
                       quote_name(parent), cause);
    }
    free(parent);
    return error == -EEXIST ? 0 : error;
}

void parents_announce_narrowed(const char *path)
{
    report_path(path, "gets narrower permissions than its source, because a directory above the "
                      "source keeps some users out");
}
