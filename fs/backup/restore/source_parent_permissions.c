/* Restricts the permissions of restored files; see source_parent_permissions.h. */
#include "backup/restore/source_parent_permissions.h"

#include "client/access/parent_permissions.h"
#include "client/client.h"
#include "fs/core/store/acl.h"

#include <stdlib.h>

static void announce(struct extraction *extraction, const char *path)
{
    if (!extraction->has_narrowed)
        parents_announce_narrowed(*path != '\0' ? path : extraction->top_path);
    extraction->has_narrowed = true;
}

/* Restricts an existing file, whose vfs_inspect() reply is `call`, to the users whom the parent
 * permissions `barriers` admit. Returns 0 or a negative errno. */
static int narrow_existing(struct extraction *extraction, const struct barriers *barriers,
                           const char *path, struct reply *call)
{
    struct buf acl = {0};
    struct vfs_attributes attributes = {.set = VFS_SET_MODE | VFS_SET_UID | VFS_SET_GID |
                                               VFS_SET_XATTRS_BELOW,
                                        .attr = call->attr,
                                        .xattr_prefix = ACL_ACCESS};
    if (S_ISLNK(call->attr.st_mode) ||
        !barriers_narrow(barriers, &attributes.attr, access_acl_among(call->xattrs, call->count),
                         &acl))
        return 0;
    struct vfs_xattr xattr = {ACL_ACCESS, buf_slice(&acl)};
    struct vfs_node *node = vfs_node_ref(call->node);
    attributes.xattrs = &xattr;
    attributes.xattr_count = acl.size > 0;
    announce(extraction, path);
    reply_clear(call);
    vfs_set(extraction->io->vfs, (struct vfs_path){.at = node}, &attributes, reply_store, call);
    int error = store_io_wait(extraction->io, call);
    vfs_node_unref(node);
    buf_free(&acl);
    return error;
}

/* Stores in `extraction` those access restrictions of the source's parents that the target's path
 * does not enforce. Returns 0 or a negative errno. */
static int compare_with_target(struct extraction *extraction, const struct label *label,
                               bool is_whole, struct reply *call)
{
    struct store_io *io = extraction->io;
    const char *path = extraction->top_path;
    struct barriers *above = &extraction->barriers_above;
    struct barriers *within = &extraction->barriers_within;
    *above = label->barriers_above;
    *within = label->barriers_within;
    int error = parents_visit(io, path, barriers_remove_implied, above, call);
    if (error == 0)
        error = parents_visit(io, path, barriers_remove_implied, within, call);
    if (error == 0)
        error = access_inspect(io, path, call);
    if (error < 0)
        return error == -ENOENT ? 0 : error;
    barriers_remove_implied(within, &call->attr, access_acl_among(call->xattrs, call->count));
    /* An incremental backup lacks "./" if only the directories above it have changed. */
    bool is_increment =
        label->link.chain != 0 && !chain_link_follows(&label->link, FOLLOWS_NOTHING);
    return is_increment && is_whole && *path != '\0' ? narrow_existing(extraction, above, "", call)
                                                     : 0;
}

int extract_access_begin(struct extraction *extraction, const struct label *label, bool is_whole)
{
    struct reply call = {0};
    const char *path = extraction->top_path;
    int error = 0;
    extraction->barriers_above.count = extraction->barriers_within.count = 0;
    if (label->barriers_within.count > 0)
        error = compare_with_target(extraction, label, is_whole, &call);
    else if (label->state == LABEL_VALID && !label->whole_store && !label->has_barriers &&
             extraction->top == NULL && access_inspect(extraction->io, path, &call) == -ENOENT)
        error = parents_make_private(
            extraction->io, path,
            "an archive from before 0.3.0 lacks the permissions of its source's parents", &call);
    if (error < 0)
        report_path(path, call.why != NULL ? call.why : strerror(-error));
    reply_clear(&call);
    return client_exit_of_errno(error);
}

/* Returns the restrictions of the source's parents that `path` must enforce itself, or NULL. */
static const struct barriers *barriers_of(struct extraction *extraction, const char *path)
{
    const struct barriers *barriers =
        extraction->keeps_top ? &extraction->barriers_within : &extraction->barriers_above;
    bool is_outermost =
        extraction->keeps_top
            ? *path != '\0' && !path_map_get(&extraction->directories, path_parent(path), NULL)
            : *path == '\0';
    return is_outermost && barriers->count > 0 ? barriers : NULL;
}

/* Restricts the permissions of a hard link's target, because the new name may be in a less
 * protected directory than the first. Prints the cause and returns false on failure. */
static bool narrow_link_target(struct extraction *extraction, const struct barriers *barriers,
                               const struct member *member)
{
    struct reply call = {0};
    vfs_inspect(extraction->io->vfs,
                (struct vfs_path){extraction->top, member->target, VFS_FOLLOW_PARENTS}, reply_store,
                &call);
    int error = store_io_wait(extraction->io, &call);
    if (error == 0)
        error = narrow_existing(extraction, barriers, member->path, &call);
    if (error < 0)
        report_path(member->path, call.why != NULL ? call.why : strerror(-error));
    reply_clear(&call);
    return error == 0;
}

const struct member *extract_access_limit(struct extraction *extraction,
                                          const struct member *member, struct narrowed_member *room)
{
    const struct barriers *barriers = barriers_of(extraction, member->path);
    if (barriers != NULL && member->kind == MEMBER_HARD_LINK)
        return narrow_link_target(extraction, barriers, member) ? member : NULL;
    struct stat attr = member->attr;
    if (barriers == NULL || S_ISLNK(attr.st_mode) ||
        !barriers_narrow(barriers, &attr, access_acl_among(member->xattrs, member->xattr_count),
                         &room->acl))
        return member;
    announce(extraction, member->path);
    room->member = *member;
    room->member.attr = attr;
    room->member.xattrs =
        access_acl_replace(member->xattrs, &room->member.xattr_count, buf_slice(&room->acl));
    return &room->member;
}

void narrowed_member_free(struct narrowed_member *room)
{
    free(room->member.xattrs);
    buf_free(&room->acl);
}
