/* See top_access.h. */
#include "mirror/send/top_access.h"

#include "base/hash.h"
#include "client/access/parents.h"
#include "mirror/format/plan.h"

#include <stdlib.h>

struct slice top_access_narrow(struct scanned_tree *cut)
{
    struct barriers barriers = {0};
    struct reply call = {0};
    struct buf acl = {0};
    struct slice encoded = {0};
    struct tree_attributes *top = &cut->tree.entries[TREE_TOP].attr;
    int error = parents_visit(&cut->io, cut->run->directory, barriers_add, &barriers, &call);
    if (error == 0 && barriers.count > 0)
        error = access_inspect(&cut->io, cut->run->directory, &call);
    if (error < 0)
        scanned_tree_wait(cut, &call, &cut->tree, TREE_TOP);
    if (barriers.count > 0 &&
        barriers_narrow(&barriers, &call.attr, access_acl_among(call.xattrs, call.count), &acl)) {
        size_t count = call.count;
        struct vfs_xattr *xattrs = access_acl_replace(call.xattrs, &count, buf_slice(&acl));
        encoded = plan_xattrs_encode(&cut->tree.names, xattrs, count);
        top->mode = call.attr.st_mode;
        top->uid = call.attr.st_uid;
        top->gid = call.attr.st_gid;
        free(xattrs);
    }
    buf_free(&acl);
    reply_clear(&call);
    return encoded;
}

uint64_t top_access_digest(const struct tree *tree, struct slice narrowed_xattrs)
{
    const struct tree_attributes *top = &tree->entries[TREE_TOP].attr;
    const uint32_t numbers[] = {htole32(top->mode), htole32(top->uid), htole32(top->gid)};
    uint64_t digest = tree_version_digest(tree);
    if (narrowed_xattrs.data == NULL)
        return digest;
    return hash64_seeded(narrowed_xattrs, hash64_seeded(slice_of(numbers, sizeof numbers), digest));
}
