/* Setting attributes: size, then removal of unwanted extended attributes, then owner, mode and
 * times, then the wanted extended attributes. In that order no step undoes an earlier one: a
 * truncation sets mtime, chown drops capabilities, and chmod changes the mask of an ACL.
 *
 * A mode without its ACL, or with another one, can give more access than either the old or the new
 * attributes. Where an access ACL is involved, it is therefore set together with owner and mode. */
#include "fs/core/store/acl.h"
#include "vfs/vfs_priv.h"

void vfs_attributes_copy(struct vfs_call *call, const struct vfs_attributes *attributes)
{
    if (attributes == NULL)
        return;
    bool below = attributes->set & VFS_SET_XATTRS_BELOW;
    unsigned set = attributes->set | (below ? VFS_SET_XATTRS : 0);
    size_t count = (set & VFS_SET_XATTRS) ? attributes->xattr_count : 0;
    struct vfs_xattr *xattrs = arena_alloc(&call->arena, (count + 1) * sizeof *xattrs);
    for (size_t i = 0; i < count; i++)
        xattrs[i] = (struct vfs_xattr){vfs_text(call, slice_str(attributes->xattrs[i].name)),
                                       arena_copy(&call->arena, attributes->xattrs[i].value)};
    const char *prefix = below ? vfs_text(call, slice_str(attributes->xattr_prefix)) : "";
    call->attributes = (struct vfs_attributes){set, attributes->attr, xattrs, count, prefix};
}

bool vfs_attributes_replace(const struct vfs_attributes *attributes, const char *name)
{
    return (attributes->set & VFS_SET_XATTRS) &&
           strncmp(name, attributes->xattr_prefix, strlen(attributes->xattr_prefix)) == 0;
}

static void apply_end(struct vfs_call *call, int error)
{
    call->result.error = error;
    call->next(call);
}

static uint64_t handle_of(const struct vfs_call *call)
{
    return call->file ? call->file->handle : 0;
}

/* ---- the wanted extended attributes ---- */

static void apply_xattrs(struct vfs_call *call);

static bool can_skip(const struct vfs_call *call, const char *name, int error)
{
    bool unfit = error == -EOPNOTSUPP || error == -ERANGE || error == -E2BIG || error == -EINVAL ||
                 error == -ENOSPC;
    return unfit && vfs_cause(call, error) == TOYSTORE_OK && strcmp(name, ACL_ACCESS) != 0 &&
           strcmp(name, ACL_DEFAULT) != 0;
}

static void apply_on_xattr_set(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    const char *name = call->attributes.xattrs[call->index++].name;
    if (answer->error < 0 && !can_skip(call, name, answer->error)) {
        call->context = name;
        apply_end(call, answer->error);
        return;
    }
    if (answer->error < 0 && call->result.xattr_skipped == NULL) {
        call->result.xattr_skipped = name;
        call->result.xattr_error = answer->error;
    }
    vfs_trampoline(call, apply_xattrs);
}

static void apply_xattrs(struct vfs_call *call)
{
    if (call->index == call->attributes.xattr_count) {
        apply_end(call, 0);
        return;
    }
    const struct vfs_xattr *xattr = &call->attributes.xattrs[call->index];
    if (strcmp(xattr->name, ACL_DEFAULT) == 0 && vfs_kind(call->made) != S_IFDIR)
        apply_on_xattr_set(call, &(struct fs_answer){.error = -EACCES}); /* as the kernel says */
    else
        fs_setxattr(call->vfs->fs, call->made->id, xattr->name, xattr->value, 0, apply_on_xattr_set,
                    call);
}

/* ---- owner, mode and times ---- */

static void apply_on_setattr(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    call->index = 0;
    if (answer->error < 0)
        apply_end(call, answer->error);
    else
        apply_xattrs(call);
}

static void apply_setattr(struct vfs_call *call)
{
    static const unsigned bits[][2] = {{VFS_SET_MODE, FS_SET_MODE},
                                       {VFS_SET_UID, FS_SET_UID},
                                       {VFS_SET_GID, FS_SET_GID},
                                       {VFS_SET_ATIME, FS_SET_ATIME},
                                       {VFS_SET_MTIME, FS_SET_MTIME}};
    unsigned set = 0;
    for (size_t i = 0; i < ARRAY_COUNT(bits); i++)
        set |= (call->attributes.set & bits[i][0]) ? bits[i][1] : 0;
    mode_t kind = vfs_kind(call->made);
    if (kind == S_IFLNK)
        set &= ~(unsigned)FS_SET_MODE;
    struct fs_caller caller = vfs_caller;
    caller.kills_set_id =
        kind != S_IFDIR && (set & (FS_SET_UID | FS_SET_GID)) && !(set & FS_SET_MODE);
    if (set == 0)
        apply_on_setattr(call, &(struct fs_answer){0});
    else
        fs_setattr(call->vfs->fs, call->made->id, handle_of(call), &call->attributes.attr, set,
                   caller, apply_on_setattr, call);
}

/* ---- owner, mode and access ACL in one change ---- */

static const struct slice *wanted_value(const struct vfs_call *call, const char *name)
{
    for (size_t i = 0; i < call->attributes.xattr_count; i++)
        if (strcmp(call->attributes.xattrs[i].name, name) == 0)
            return &call->attributes.xattrs[i].value;
    return NULL;
}

/* An open file needs no such step, because all of its changes are published together. */
static bool sets_access_at_once(const struct vfs_call *call)
{
    return call->file == NULL && (call->attributes.set & VFS_SET_MODE) &&
           vfs_attributes_replace(&call->attributes, ACL_ACCESS) &&
           vfs_kind(call->made) != S_IFLNK && fs_allows(call->vfs->fs, PROTOCOL_XATTRS);
}

static void apply_on_access_set(void *arg, int error)
{
    struct vfs_call *call = arg;
    if (error < 0) {
        call->context = ACL_ACCESS;
        apply_end(call, error);
    } else {
        apply_setattr(call);
    }
}

static void apply_access(struct vfs_call *call)
{
    struct stat *attr = &call->attributes.attr;
    const struct slice *acl = wanted_value(call, ACL_ACCESS);
    unsigned set = call->attributes.set;
    if (!sets_access_at_once(call) || (acl == NULL && !call->had_acl)) {
        apply_setattr(call);
        return;
    }
    if (acl && acl_set_access(*acl, &attr->st_mode) < 0) {
        apply_on_access_set(call, -EINVAL);
        return;
    }
    struct change changes[] = {
        {.type = CHANGE_XATTR,
         .name = blob_copy(slice_str(ACL_ACCESS)),
         .value = acl ? blob_copy(*acl) : NULL},
        {.type = CHANGE_SET,
         .set =
             SET_MODE | ((set & VFS_SET_UID) ? SET_UID : 0) | ((set & VFS_SET_GID) ? SET_GID : 0),
         .attributes = {.mode = attr->st_mode, .uid = attr->st_uid, .gid = attr->st_gid}}};
    inode_change(vfs_inode(call->made), changes, ARRAY_COUNT(changes), false, 0,
                 apply_on_access_set, call);
}

/* ---- unwanted extended attributes ---- */

static void apply_removals(struct vfs_call *call);

static void apply_on_xattr_removed(void *arg, const struct fs_answer *answer)
{
    if (answer->error < 0 && answer->error != -ENODATA)
        apply_end(arg, answer->error);
    else
        vfs_trampoline(arg, apply_removals);
}

static void apply_removals(struct vfs_call *call)
{
    while (call->names.size > 0) {
        const char *name = vfs_names_pop(&call->names);
        if (strcmp(name, ACL_ACCESS) == 0 && sets_access_at_once(call)) {
            call->had_acl = true;
        } else if (vfs_attributes_replace(&call->attributes, name) && !wanted_value(call, name)) {
            fs_removexattr(call->vfs->fs, call->made->id, name, apply_on_xattr_removed, call);
            return;
        }
    }
    apply_access(call);
}

static void apply_on_xattrs_listed(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    if (answer->error < 0) {
        apply_end(call, answer->error);
        return;
    }
    call->names = arena_copy(&call->arena, answer->bytes);
    apply_removals(call);
}

/* ---- size ---- */

static void apply_on_size(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    if (answer->error < 0)
        apply_end(call, answer->error);
    else if (call->attributes.set & VFS_SET_XATTRS)
        fs_listxattr(call->vfs->fs, call->made->id, apply_on_xattrs_listed, call);
    else
        apply_setattr(call);
}

void vfs_attributes_apply(struct vfs_call *call, vfs_step_fn *next)
{
    const struct stat *attr = &call->attributes.attr;
    call->next = next;
    if (call->file && (call->attributes.set & VFS_SET_SIZE) &&
        (uint64_t)attr->st_size != vfs_content(call->file)->view.attributes.size)
        fs_setattr(call->vfs->fs, call->made->id, handle_of(call), attr, FS_SET_SIZE, vfs_caller,
                   apply_on_size, call);
    else
        apply_on_size(call, &(struct fs_answer){0});
}

/* ---- vfs_set() ---- */

static void set_on_applied(struct vfs_call *call)
{
    vfs_describe(call, call->made);
    vfs_finish(call, call->result.error);
}

static void set_on_walked(struct vfs_call *call)
{
    vfs_node_set(&call->made, vfs_node_ref(call->node));
    vfs_attributes_apply(call, set_on_applied);
}

static void set_start(struct vfs_call *call)
{
    vfs_walk(call, VFS_WALK_EXISTS, set_on_walked);
}

void vfs_set(struct vfs *vfs, struct vfs_path path, const struct vfs_attributes *attributes,
             vfs_done_fn *done, void *arg)
{
    struct vfs_call *call = vfs_call_new(vfs, path, done, arg);
    vfs_attributes_copy(call, attributes);
    vfs_call_start_restartable(call, set_start, true);
}

/* ---- vfs_set_default_access() ---- */

void vfs_attributes_default(struct vfs_call *call, const struct vfs_node *dir, mode_t mode)
{
    struct blob *xattrs = NULL;
    struct toystore_attributes fresh = fresh_attributes(vfs_inode(dir), mode, vfs_caller, &xattrs);
    vfs_describe_xattrs(call, blob_slice(xattrs));
    blob_unref(&xattrs);
    vfs_attributes_copy(
        call, &(struct vfs_attributes){
                  .set = VFS_SET_MODE | VFS_SET_UID | VFS_SET_GID | VFS_SET_XATTRS_BELOW,
                  .attr = {.st_mode = fresh.mode, .st_uid = fresh.uid, .st_gid = fresh.gid},
                  .xattrs = call->result.xattrs,
                  .xattr_count = call->result.count,
                  .xattr_prefix = "system.posix_acl_"});
}

static void default_on_prepared(struct vfs_call *call)
{
    vfs_attributes_default(call, call->dir, S_IFDIR | 0777);
    set_on_walked(call);
}

static void default_on_walked(struct vfs_call *call)
{
    if (call->dir == NULL || vfs_kind(call->node) != S_IFDIR)
        vfs_finish(call, -ENOTDIR);
    else
        vfs_prepare_directory(call, default_on_prepared);
}

static void default_start(struct vfs_call *call)
{
    vfs_walk(call, VFS_WALK_EXISTS, default_on_walked);
}

void vfs_set_default_access(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg)
{
    vfs_call_start_restartable(vfs_call_new(vfs, path, done, arg), default_start, true);
}
