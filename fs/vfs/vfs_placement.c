/* What an installation (vfs_install.h) decides before it puts an entry: the new file's attributes,
 * and whether quotas admit it. Also the installation of a directory. */
#include "fs/core/quotas/quotas.h"
#include "fs/core/store/acl.h"
#include "fs/core/store/xattr_list.h"
#include "vfs/vfs_priv.h"

#include "base/hash.h"
#include "rules/listing.h"

#include <endian.h>

struct vfs_call *vfs_placement_call(struct vfs *vfs, struct vfs_path path,
                                    const struct vfs_placement *placement, vfs_done_fn *done,
                                    void *arg)
{
    assert(vfs->config.durable && vfs->config.strict > 0 && path.flags == 0);
    assert((placement->attributes.set & ~(unsigned)(VFS_SET_MTIME | VFS_SET_XATTRS_BELOW)) == 0);
    struct vfs_call *call = vfs_call_new(vfs, path, done, arg);
    vfs_attributes_copy(call, &placement->attributes);
    call->mark = placement->mark;
    call->existing = placement->exclusive ? VFS_EXCLUSIVE : VFS_REPLACE;
    call->condition.if_version = placement->if_version;
    quotas_expire(vfs->fs);
    return call;
}

/* ---- attributes ---- */

static void change_xattr(struct content *content, const char *name, const struct slice *value)
{
    content_change(content, (struct change){.type = CHANGE_XATTR,
                                            .name = blob_copy(slice_str(name)),
                                            .value = value ? blob_copy(*value) : NULL});
}

/* Sets an extended attribute in `content`. Returns false if the attribute does not fit. */
static bool set_xattr(struct content *content, const char *name, struct slice value)
{
    change_xattr(content, name, &value);
    return xattr_has(blob_slice(content->view.xattrs), name) || strcmp(name, ACL_ACCESS) == 0;
}

/* Gives call->file the owner and mode of `base`, the extended attributes in `kept` that the call
 * does not replace, and the call's own mtime and extended attributes. First removes all extended
 * attributes, since an earlier attempt may have set others. Returns 0, -E2BIG if they do not fit,
 * or -EOPNOTSUPP if the cluster does not support them. */
static int set_attributes(struct vfs_call *call, struct toystore_attributes base, struct slice kept)
{
    struct content *content = vfs_content(call->file);
    const struct vfs_attributes *wanted = &call->attributes;
    struct blob *all = xattr_names(blob_slice(content->view.xattrs));
    for (struct slice names = blob_slice(all); names.size > 0;)
        change_xattr(content, vfs_names_pop(&names), NULL);
    blob_unref(&all);

    unsigned set = SET_MODE | SET_UID | SET_GID | CLEAR_SET_ID;
    base.mtime_ns =
        wanted->attr.st_mtim.tv_sec * INT64_C(1000000000) + wanted->attr.st_mtim.tv_nsec;
    base.atime_ns = base.mtime_ns;
    set |= (wanted->set & VFS_SET_MTIME) ? SET_MTIME | SET_ATIME : 0;
    content_change(content, (struct change){.type = CHANGE_SET, .set = set, .attributes = base});

    bool fits = true;
    all = xattr_names(kept);
    for (struct slice names = blob_slice(all); names.size > 0;) {
        const char *name = vfs_names_pop(&names);
        struct slice value;
        if (!vfs_attributes_replace(wanted, name) && xattr_get(kept, slice_str(name), &value) == 0)
            fits = set_xattr(content, name, value) && fits;
    }
    blob_unref(&all);
    content_lose_privileges(content, false);
    for (size_t i = 0; i < wanted->xattr_count; i++)
        fits = set_xattr(content, wanted->xattrs[i].name, wanted->xattrs[i].value) && fits;
    if (blob_slice(content->view.xattrs).size > 0 && !fs_allows(call->vfs->fs, PROTOCOL_XATTRS))
        return -EOPNOTSUPP;
    return fits ? 0 : -E2BIG;
}

/* An upload may be completed by another node, so each permission that an original withholds is
 * noted in a hidden extended attribute of the file. Its value is a hash of the original's ACL. */
static const struct {
    mode_t bit;
    const char *name;
} withheld[] = {{S_IRGRP, "toystore.withheld.gr"},
                {S_IWGRP, "toystore.withheld.gw"},
                {S_IROTH, "toystore.withheld.or"},
                {S_IWOTH, "toystore.withheld.ow"}};

void vfs_limit_access(struct vfs_file *file, const struct vfs_result *original)
{
    const struct slice *found = vfs_xattr_find(original, ACL_ACCESS);
    struct slice acl = found ? *found : slice_of(NULL, 0);
    uint64_t hash = htole64(hash64(acl));
    struct slice value = slice_of(&hash, found ? sizeof hash : 0);
    uint32_t mode = acl_as_mode(acl, original->attr.st_mode);
    for (size_t i = 0; i < ARRAY_COUNT(withheld); i++)
        if ((mode & withheld[i].bit) == 0)
            change_xattr(vfs_content(file), withheld[i].name, &value);
}

/* Moves the notes from the file's contents to file->withheld, where further attempts find them. */
static void take_withheld(struct vfs_file *file)
{
    struct content *content = vfs_content(file);
    for (size_t i = 0; i < ARRAY_COUNT(withheld); i++) {
        if (!xattr_has(blob_slice(content->view.xattrs), withheld[i].name))
            continue;
        if (file->withheld == NULL)
            file->withheld = blob_copy(blob_slice(content->view.xattrs));
        change_xattr(content, withheld[i].name, NULL);
    }
}

/* Removes the withheld permissions from a new file. An original with the very ACL that the file
 * has inherited withholds nothing. */
static void withhold(struct vfs_file *file)
{
    struct content *content = vfs_content(file);
    struct toystore_attributes limited = content->view.attributes;
    struct slice acl = {0}, note;
    xattr_get(blob_slice(content->view.xattrs), slice_str(ACL_ACCESS), &acl);
    uint64_t hash = htole64(hash64(acl));
    for (size_t i = 0; i < ARRAY_COUNT(withheld); i++)
        if (xattr_get(blob_slice(file->withheld), slice_str(withheld[i].name), &note) == 0 &&
            !slice_equal(note, slice_of(&hash, sizeof hash)))
            limited.mode &= ~withheld[i].bit;
    if (limited.mode == content->view.attributes.mode)
        return;
    if ((limited.mode & S_IRWXG) == 0) /* Linux then ignores the entries that deny */
        limited.mode &= acl_as_mode(acl, content->view.attributes.mode);
    content_change(content,
                   (struct change){.type = CHANGE_SET, .set = SET_MODE, .attributes = limited});
}

int vfs_take_attributes(struct vfs_call *call, const struct seen *target)
{
    mode_t kind = target->attributes.mode & S_IFMT;
    take_withheld(call->file);
    if (kind_is_file(target->kind) && (kind == S_IFREG || kind == 0))
        return set_attributes(call, target->attributes, vfs_xattrs_of(target));
    struct blob *inherited = NULL;
    struct toystore_attributes attributes = vfs_inherit(call, S_IFREG, &inherited);
    int error = set_attributes(call, attributes, blob_slice(inherited));
    blob_unref(&inherited);
    withhold(call->file);
    return error;
}

/* ---- quotas ---- */

uint64_t vfs_stored_by(const struct seen *seen)
{
    return seen->kind == TOYSTORE_REFERENCE ? seen->stored : seen->attributes.size;
}

/* Returns 0 if quotas allow a file of `size` bytes to replace `target` in call->dir, or else
 * -EDQUOT. As on a mount, a file may become as large as the one that it replaces. */
int vfs_quota_admits(const struct vfs_call *call, const struct seen *target, uint64_t size)
{
    bool absent = target->kind == TOYSTORE_TOMBSTONE;
    uint64_t had = absent || target->links > 1 ? 0 : vfs_stored_by(target);
    if (!absent && size <= stored_blocks(had))
        return 0;
    return size > vfs_quota_allowance(call, had)
               ? -EDQUOT
               : quotas_check(call->vfs->fs, vfs_node_prefix(call->dir));
}

static void quota_on_prepared(struct vfs_call *call)
{
    const struct seen absent = {.kind = TOYSTORE_TOMBSTONE};
    vfs_finish(call, vfs_quota_admits(call, call->node ? &vfs_inode(call->node)->seen : &absent,
                                      call->offset));
}

static void quota_on_walked(struct vfs_call *call)
{
    if (call->dir == NULL)
        vfs_finish(call, -EISDIR);
    else
        vfs_prepare_directory(call, quota_on_prepared);
}

static void quota_walk(struct vfs_call *call)
{
    vfs_walk(call, VFS_WALK_PARTIAL, quota_on_walked);
}

void vfs_check_quota(struct vfs *vfs, struct vfs_path path, uint64_t size, vfs_done_fn *done,
                     void *arg)
{
    struct vfs_call *call = vfs_call_new(vfs, path, done, arg);
    call->offset = size;
    quotas_expire(vfs->fs);
    vfs_call_start_restartable(call, quota_walk, false);
}

/* ---- vfs_install_directory() ----
 *
 * The directory is created with the mark, and loses it only once it is known to be reachable. */

static void directory_on_confirmed_again(struct vfs_call *call)
{
    if (call->dead)
        vfs_leave_dead(call, call->node);
    else
        vfs_finish(call, call->result.xattr_skipped ? -E2BIG : 0);
}

static void directory_on_applied(struct vfs_call *call)
{
    int error = call->result.error;
    if (error == -ENOENT || error == -ESTALE)
        vfs_race_lost(call);
    else if (error < 0)
        vfs_finish(call, error);
    else
        vfs_confirm(call, call->node, directory_on_confirmed_again);
}

static void directory_on_unmarked(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    call->result.error = answer->error;
    if (answer->error == -ENODATA)
        call->result.error = call->existing == VFS_EXCLUSIVE ? -EEXIST : 0;
    vfs_node_set(&call->made, vfs_node_ref(call->node));
    if (call->result.error < 0)
        directory_on_applied(call);
    else
        vfs_attributes_apply(call, directory_on_applied);
}

static void directory_on_confirmed(struct vfs_call *call)
{
    if (call->dead) {
        vfs_leave_dead(call, call->node);
        return;
    }
    vfs_confirmed_changed(call, call->node);
    fs_removexattr(call->vfs->fs, call->node->id, call->mark, directory_on_unmarked, call);
}

static void directory_on_walked(struct vfs_call *call)
{
    if (call->node == NULL)
        vfs_make_marked(call);
    else if (vfs_kind(call->node) != S_IFDIR)
        vfs_finish(call, -ENOTDIR);
    else
        vfs_confirm(call, call->node, directory_on_confirmed);
}

static void directory_walk(struct vfs_call *call)
{
    vfs_node_set(&call->made, NULL);
    vfs_walk(call, VFS_WALK_PARTIAL, directory_on_walked);
}

void vfs_install_directory(struct vfs *vfs, struct vfs_path path,
                           const struct vfs_placement *placement, vfs_done_fn *done, void *arg)
{
    assert(op_none(&placement->if_version));
    vfs_call_start_restartable(vfs_placement_call(vfs, path, placement, done, arg), directory_walk,
                               true);
}
