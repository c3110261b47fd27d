/* Restricts the permissions that are sent for the mirrored directory; see root_permissions.h. */
#include "mirror/send/root_permissions.h"

#include "base/hash.h"
#include "client/access/parent_permissions.h"
#include "mirror/format/tree_diff_plan.h"

#include <stdlib.h>

void top_access_narrow(struct scanned_tree *cut, struct top_access *ret)
{
    struct barriers barriers = {0};
    struct reply call = {0};
    struct buf acl = {0};
    struct tree_attributes top = tree_get(&cut->tree, TREE_TOP).attr;
    *ret = (struct top_access){0};
    int error = parents_visit(&cut->io, run_of(cut)->directory, barriers_add, &barriers, &call);
    if (error == 0 && barriers.count > 0)
        error = access_inspect(&cut->io, run_of(cut)->directory, &call);
    if (error < 0)
        scanned_tree_wait(cut, &call, &cut->tree, TREE_TOP);
    if (barriers.count > 0 &&
        barriers_narrow(&barriers, &call.attr, access_acl_among(call.xattrs, call.count), &acl)) {
        size_t count = call.count;
        struct vfs_xattr *xattrs = access_acl_replace(call.xattrs, &count, buf_slice(&acl));
        ret->is_narrowed = true;
        plan_xattrs_encode(xattrs, count, &ret->xattrs);
        top.mode = call.attr.st_mode;
        top.uid = call.attr.st_uid;
        top.gid = call.attr.st_gid;
        tree_set_attributes(&cut->tree, TREE_TOP, top);
        free(xattrs);
    }
    buf_free(&acl);
    reply_clear(&call);
}

uint64_t top_access_digest(const struct tree *tree, const struct top_access *access)
{
    const struct tree_attributes top = tree_get(tree, TREE_TOP).attr;
    const uint32_t numbers[] = {htole32(top.mode), htole32(top.uid), htole32(top.gid)};
    uint64_t digest = tree_version_digest(tree);
    if (!access->is_narrowed)
        return digest;
    return hash64_seeded(buf_slice(&access->xattrs),
                         hash64_seeded(slice_of(numbers, sizeof numbers), digest));
}
