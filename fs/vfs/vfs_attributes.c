/* Setting attributes: size, then removal of unwanted extended attributes, then owner, mode and
 * times, then the wanted extended attributes. In that order no step undoes an earlier one: a
 * truncation sets mtime, chown drops capabilities, and chmod changes the mask of an ACL.
 *
 * A mode without its ACL, or with another one, can give more access than either the old or the new
 * attributes. Where an access ACL is involved, it is therefore set together with owner and mode. */
#include "fs/core/store/acl.h"
#include "vfs/vfs_priv.h"

struct vfs_attributes vfs_attributes_copy(struct vfs_call *call,
                                          const struct vfs_attributes *attributes)
{
    if (attributes == NULL)
        return (struct vfs_attributes){0};
    bool below = attributes->set & VFS_SET_XATTRS_BELOW;
    unsigned set = attributes->set | (below ? VFS_SET_XATTRS : 0);
    size_t count = (set & VFS_SET_XATTRS) ? attributes->xattr_count : 0;
    struct vfs_xattr *xattrs = arena_alloc(&call->arena, (count + 1) * sizeof *xattrs);
    for (size_t i = 0; i < count; i++)
        xattrs[i] = (struct vfs_xattr){vfs_text(call, slice_str(attributes->xattrs[i].name)),
                                       arena_copy(&call->arena, attributes->xattrs[i].value)};
    const char *prefix = below ? vfs_text(call, slice_str(attributes->xattr_prefix)) : "";
    return (struct vfs_attributes){set, attributes->attr, xattrs, count, prefix};
}

bool vfs_attributes_replace(const struct vfs_attributes *attributes, const char *name)
{
    return (attributes->set & VFS_SET_XATTRS) &&
           strncmp(name, attributes->xattr_prefix, strlen(attributes->xattr_prefix)) == 0;
}

/* One run of vfs_attributes_apply(), in the arena of its call. */
struct applying {
    struct vfs_call *call;
    struct fs *fs;
    struct vfs_node *node;
    struct vfs_file *file; /* open file of `node`, or NULL */
    struct vfs_attributes attributes;
    struct slice names; /* names of existing extended attributes yet to be checked for removal */
    bool had_acl;       /* true if the file had an access ACL */
    size_t index;       /* index of the next extended attribute to set */
    vfs_report_fn *done;
};

static void apply_end(struct applying *apply, int error)
{
    apply->done(apply->call, error);
}

static uint64_t handle_of(const struct applying *apply)
{
    return apply->file ? apply->file->handle : 0;
}

/* ---- the wanted extended attributes ---- */

static void apply_xattrs(void *arg);

static bool can_skip(const struct applying *apply, const char *name, int error)
{
    bool unfit = error == -EOPNOTSUPP || error == -ERANGE || error == -E2BIG || error == -EINVAL ||
                 error == -ENOSPC;
    return unfit && vfs_cause(apply->call, error) == TOYSTORE_OK && strcmp(name, ACL_ACCESS) != 0 &&
           strcmp(name, ACL_DEFAULT) != 0;
}

static void apply_on_xattr_set(void *arg, const struct fs_answer *answer)
{
    struct applying *apply = arg;
    const char *name = apply->attributes.xattrs[apply->index++].name;
    if (answer->error < 0 && !can_skip(apply, name, answer->error)) {
        apply->call->context = name;
        apply_end(apply, answer->error);
        return;
    }
    if (answer->error < 0 && apply->call->result.xattr_skipped == NULL) {
        apply->call->result.xattr_skipped = name;
        apply->call->result.xattr_error = answer->error;
    }
    vfs_trampoline(apply->call, apply_xattrs, apply);
}

static void apply_xattrs(void *arg)
{
    struct applying *apply = arg;
    if (apply->index == apply->attributes.xattr_count) {
        apply_end(apply, 0);
        return;
    }
    const struct vfs_xattr *xattr = &apply->attributes.xattrs[apply->index];
    if (strcmp(xattr->name, ACL_DEFAULT) == 0 && vfs_kind(apply->node) != S_IFDIR)
        apply_on_xattr_set(apply, &(struct fs_answer){.error = -EACCES}); /* as the kernel says */
    else
        fs_setxattr(apply->fs, apply->node->id, xattr->name, xattr->value, 0, apply_on_xattr_set,
                    apply);
}

/* ---- owner, mode and times ---- */

static void apply_on_setattr(void *arg, const struct fs_answer *answer)
{
    struct applying *apply = arg;
    if (answer->error < 0)
        apply_end(apply, answer->error);
    else
        apply_xattrs(apply);
}

static void apply_setattr(struct applying *apply)
{
    static const unsigned bits[][2] = {{VFS_SET_MODE, FS_SET_MODE},
                                       {VFS_SET_UID, FS_SET_UID},
                                       {VFS_SET_GID, FS_SET_GID},
                                       {VFS_SET_ATIME, FS_SET_ATIME},
                                       {VFS_SET_MTIME, FS_SET_MTIME}};
    unsigned set = 0;
    for (size_t i = 0; i < ARRAY_COUNT(bits); i++)
        set |= (apply->attributes.set & bits[i][0]) ? bits[i][1] : 0;
    mode_t kind = vfs_kind(apply->node);
    if (kind == S_IFLNK)
        set &= ~(unsigned)FS_SET_MODE;
    struct fs_caller caller = vfs_caller;
    caller.kills_set_id =
        kind != S_IFDIR && (set & (FS_SET_UID | FS_SET_GID)) && !(set & FS_SET_MODE);
    if (set == 0)
        apply_on_setattr(apply, &(struct fs_answer){0});
    else
        fs_setattr(apply->fs, apply->node->id, handle_of(apply), &apply->attributes.attr, set,
                   caller, apply_on_setattr, apply);
}

/* ---- owner, mode and access ACL in one change ---- */

static const struct slice *wanted_value(const struct applying *apply, const char *name)
{
    for (size_t i = 0; i < apply->attributes.xattr_count; i++)
        if (strcmp(apply->attributes.xattrs[i].name, name) == 0)
            return &apply->attributes.xattrs[i].value;
    return NULL;
}

/* An open file needs no such step, because all of its changes are published together. */
static bool sets_access_at_once(const struct applying *apply)
{
    return apply->file == NULL && (apply->attributes.set & VFS_SET_MODE) &&
           vfs_attributes_replace(&apply->attributes, ACL_ACCESS) &&
           vfs_kind(apply->node) != S_IFLNK && fs_allows(apply->fs, PROTOCOL_XATTRS);
}

static void apply_on_access_set(void *arg, int error)
{
    struct applying *apply = arg;
    if (error < 0) {
        apply->call->context = ACL_ACCESS;
        apply_end(apply, error);
    } else {
        apply_setattr(apply);
    }
}

static void apply_access(struct applying *apply)
{
    struct stat *attr = &apply->attributes.attr;
    const struct slice *acl = wanted_value(apply, ACL_ACCESS);
    unsigned set = apply->attributes.set;
    if (!sets_access_at_once(apply) || (acl == NULL && !apply->had_acl)) {
        apply_setattr(apply);
        return;
    }
    if (acl && acl_set_access(*acl, &attr->st_mode) < 0) {
        apply_on_access_set(apply, -EINVAL);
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
    inode_change(vfs_inode(apply->node), changes, ARRAY_COUNT(changes), false, 0,
                 apply_on_access_set, apply);
}

/* ---- unwanted extended attributes ---- */

static void apply_removals(void *arg);

static void apply_on_xattr_removed(void *arg, const struct fs_answer *answer)
{
    struct applying *apply = arg;
    if (answer->error < 0 && answer->error != -ENODATA)
        apply_end(apply, answer->error);
    else
        vfs_trampoline(apply->call, apply_removals, apply);
}

static void apply_removals(void *arg)
{
    struct applying *apply = arg;
    while (apply->names.size > 0) {
        const char *name = vfs_names_pop(&apply->names);
        if (strcmp(name, ACL_ACCESS) == 0 && sets_access_at_once(apply)) {
            apply->had_acl = true;
        } else if (vfs_attributes_replace(&apply->attributes, name) && !wanted_value(apply, name)) {
            fs_removexattr(apply->fs, apply->node->id, name, apply_on_xattr_removed, apply);
            return;
        }
    }
    apply_access(apply);
}

static void apply_on_xattrs_listed(void *arg, const struct fs_answer *answer)
{
    struct applying *apply = arg;
    if (answer->error < 0) {
        apply_end(apply, answer->error);
        return;
    }
    apply->names = arena_copy(&apply->call->arena, answer->bytes);
    apply_removals(apply);
}

/* ---- size ---- */

static void apply_on_size(void *arg, const struct fs_answer *answer)
{
    struct applying *apply = arg;
    if (answer->error < 0)
        apply_end(apply, answer->error);
    else if (apply->attributes.set & VFS_SET_XATTRS)
        fs_listxattr(apply->fs, apply->node->id, apply_on_xattrs_listed, apply);
    else
        apply_setattr(apply);
}

void vfs_attributes_apply(struct vfs_call *call, struct vfs_node *node, struct vfs_file *file,
                          const struct vfs_attributes *attributes, vfs_report_fn *done)
{
    assert(file == NULL || file->node == node);
    struct applying *apply = arena_alloc(&call->arena, sizeof *apply);
    *apply = (struct applying){.call = call,
                               .fs = call->vfs->fs,
                               .node = node,
                               .file = file,
                               .attributes = *attributes,
                               .done = done};
    const struct stat *attr = &apply->attributes.attr;
    if (file && (attributes->set & VFS_SET_SIZE) &&
        (uint64_t)attr->st_size != vfs_content(file)->view.attributes.size)
        fs_setattr(apply->fs, node->id, file->handle, attr, FS_SET_SIZE, vfs_caller, apply_on_size,
                   apply);
    else
        apply_on_size(apply, &(struct fs_answer){0});
}

/* ---- vfs_set() ---- */

struct set_call {
    struct vfs_call call;
    struct vfs_attributes attributes;
};

static void set_on_applied(struct vfs_call *call, int error)
{
    vfs_describe(call, call->node);
    vfs_finish(call, error);
}

static void set_on_walked(struct vfs_call *call)
{
    const struct set_call *set = container_of(call, struct set_call, call);
    vfs_attributes_apply(call, call->node, NULL, &set->attributes, set_on_applied);
}

void vfs_set(struct vfs *vfs, struct vfs_path path, const struct vfs_attributes *attributes,
             vfs_done_fn *done, void *arg)
{
    struct set_call *set = base_alloc(sizeof *set);
    vfs_call_init(&set->call, NULL, vfs, path, done, arg);
    set->attributes = vfs_attributes_copy(&set->call, attributes);
    vfs_call_start_at_path(&set->call, set_on_walked, true);
}

/* ---- vfs_set_default_access() ---- */

struct vfs_attributes vfs_attributes_default(struct vfs_call *call, const struct vfs_node *dir,
                                             mode_t mode)
{
    struct blob *xattrs = NULL;
    struct toystore_attributes fresh = fresh_attributes(vfs_inode(dir), mode, vfs_caller, &xattrs);
    vfs_describe_xattrs(call, blob_slice(xattrs));
    blob_unref(&xattrs);
    return vfs_attributes_copy(
        call, &(struct vfs_attributes){
                  .set = VFS_SET_MODE | VFS_SET_UID | VFS_SET_GID | VFS_SET_XATTRS_BELOW,
                  .attr = {.st_mode = fresh.mode, .st_uid = fresh.uid, .st_gid = fresh.gid},
                  .xattrs = call->result.xattrs,
                  .xattr_count = call->result.count,
                  .xattr_prefix = "system.posix_acl_"});
}

static void default_on_prepared(struct vfs_call *call)
{
    struct vfs_attributes attributes = vfs_attributes_default(call, call->dir, S_IFDIR | 0777);
    vfs_attributes_apply(call, call->node, NULL, &attributes, set_on_applied);
}

static void default_on_walked(struct vfs_call *call)
{
    if (call->dir == NULL || vfs_kind(call->node) != S_IFDIR)
        vfs_finish(call, -ENOTDIR);
    else
        vfs_prepare_directory(call, default_on_prepared);
}

void vfs_set_default_access(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg)
{
    vfs_call_start_at_path(vfs_call_new(vfs, path, done, arg), default_on_walked, true);
}
