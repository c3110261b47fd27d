/* Decides an installed file's attributes (vfs_file_install.h), and whether quotas admit it. Also
 * installs directories. */
#include "fs/core/quotas/quotas.h"
#include "fs/core/store/acl.h"
#include "fs/core/store/xattr_list.h"
#include "vfs/vfs_file_install_priv.h"

#include "base/hash.h"
#include "rules/listing.h"

#include <endian.h>

void vfs_install_call_init(struct vfs_install_call *install, const struct vfs_call_kind *kind,
                           struct vfs *vfs, struct vfs_path path,
                           const struct vfs_placement *placement, vfs_done_fn *done, void *arg)
{
    assert(vfs->config.durable && vfs->config.strict > 0 && path.flags == 0);
    assert((placement->attributes.set & ~(unsigned)(VFS_SET_MTIME | VFS_SET_XATTRS_BELOW)) == 0 ||
           placement->attributes.set == VFS_SET_EXACTLY);
    vfs_call_init(&install->call, kind, vfs, path, done, arg);
    install->placement = *placement;
    install->placement.attributes = vfs_attributes_copy(&install->call, &placement->attributes);
    quotas_expire(vfs->fs);
}

void vfs_install_call_release(struct vfs_call *call)
{
    vfs_node_unref(vfs_install_call_of(call)->changed);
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

/* Gives `file` the owner and mode of `base`, the extended attributes in `kept` that `wanted` does
 * not replace, and the wanted mtime and extended attributes. First removes all extended
 * attributes, since an earlier attempt may have set others. Returns 0, -E2BIG if they do not fit,
 * or -EOPNOTSUPP if the cluster does not support them. */
static int set_attributes(struct vfs_file *file, const struct vfs_attributes *wanted,
                          struct toystore_attributes base, struct slice kept)
{
    struct content *content = vfs_content(file);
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
    content_lose_privileges(content, 0);
    for (size_t i = 0; i < wanted->xattr_count; i++)
        fits = set_xattr(content, wanted->xattrs[i].name, wanted->xattrs[i].value) && fits;
    if (blob_slice(content->view.xattrs).size > 0 && !fs_allows(file->vfs->fs, PROTOCOL_XATTRS))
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

int vfs_take_attributes(const struct vfs_install_call *install, struct vfs_file *file,
                        const struct seen *target)
{
    const struct vfs_attributes *wanted = &install->placement.attributes;
    mode_t kind = target->attributes.mode & S_IFMT;
    take_withheld(file);
    if (wanted->set == VFS_SET_EXACTLY) {
        struct toystore_attributes given = {
            .mode = wanted->attr.st_mode, .uid = wanted->attr.st_uid, .gid = wanted->attr.st_gid};
        return set_attributes(file, wanted, given, slice_of(NULL, 0));
    }
    if (kind_is_file(target->kind) && (kind == S_IFREG || kind == 0))
        return set_attributes(file, wanted, target->attributes, vfs_xattrs_of(target));
    struct blob *inherited = NULL;
    struct toystore_attributes attributes = vfs_inherit(install->call.dir, S_IFREG, &inherited);
    int error = set_attributes(file, wanted, attributes, blob_slice(inherited));
    blob_unref(&inherited);
    withhold(file);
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

struct quota_call {
    struct vfs_call call;
    uint64_t size;
    enum vfs_charge charge;
};

static void quota_on_prepared(struct vfs_call *call)
{
    const struct quota_call *quota = container_of(call, struct quota_call, call);
    const struct seen absent = {.kind = TOYSTORE_TOMBSTONE};
    bool replaces = call->node && quota->charge == VFS_CHARGE_REPLACES;
    vfs_finish(call, vfs_quota_admits(call, replaces ? &vfs_inode(call->node)->seen : &absent,
                                      quota->size));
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

static void quota_start(struct quota_call wanted, struct vfs *vfs, struct vfs_path path,
                        vfs_done_fn *done, void *arg)
{
    struct quota_call *quota = base_copy(&wanted, sizeof wanted);
    vfs_call_init(&quota->call, NULL, vfs, path, done, arg);
    quotas_expire(vfs->fs);
    vfs_call_start_restartable(&quota->call, quota_walk, false);
}

void vfs_check_quota(struct vfs *vfs, struct vfs_path path, uint64_t size, vfs_done_fn *done,
                     void *arg)
{
    quota_start((struct quota_call){.size = size, .charge = VFS_CHARGE_REPLACES}, vfs, path, done,
                arg);
}

void vfs_check_quota_beside(struct vfs *vfs, struct vfs_path path, uint64_t size, vfs_done_fn *done,
                            void *arg)
{
    quota_start((struct quota_call){.size = size, .charge = VFS_CHARGE_ADDS}, vfs, path, done, arg);
}

/* ---- vfs_install_directory() ----
 *
 * The directory is created with the mark, and loses it only once it is known to be reachable. */

static void directory_on_walked(struct vfs_call *call);

static void directory_walk(struct vfs_call *call)
{
    vfs_node_set(&vfs_install_call_of(call)->changed, NULL);
    vfs_walk(call, VFS_WALK_PARTIAL, directory_on_walked);
}

static void directory_on_timer(void *arg)
{
    directory_walk(arg);
}

/* Ends the call, or starts it again after VFS_AGAIN. */
static void directory_end(struct vfs_call *call, int outcome)
{
    if (outcome != VFS_AGAIN)
        vfs_finish(call, outcome);
    else if (!vfs_pause_after_race(vfs_install_call_of(call), directory_on_timer, call))
        vfs_finish(call, -EAGAIN);
}

static void directory_on_confirmed_again(struct vfs_call *call, int error, struct vfs_node *dead)
{
    if (dead)
        vfs_leave_dead(vfs_install_call_of(call), call->node, dead, directory_end);
    else
        directory_end(call, error == 0 && call->result.xattr_skipped ? -E2BIG : error);
}

static void directory_on_applied(struct vfs_call *call, int error)
{
    if (error < 0)
        directory_end(call, error == -ENOENT || error == -ESTALE ? VFS_AGAIN : error);
    else
        vfs_confirm(call, call->node, directory_on_confirmed_again);
}

static void directory_on_unmarked(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    const struct vfs_placement *placement = &vfs_install_call_of(call)->placement;
    int error = answer->error;
    if (error == -ENODATA)
        error = placement->exclusive ? -EEXIST : 0;
    if (error < 0)
        directory_on_applied(call, error);
    else
        vfs_attributes_apply(call, call->node, NULL, &placement->attributes, directory_on_applied);
}

static void directory_on_confirmed(struct vfs_call *call, int error, struct vfs_node *dead)
{
    struct vfs_install_call *install = vfs_install_call_of(call);
    if (error < 0) {
        directory_end(call, error);
    } else if (dead) {
        vfs_leave_dead(install, call->node, dead, directory_end);
    } else {
        vfs_confirmed_changed(install, call->node);
        fs_removexattr(call->vfs->fs, call->node->id, install->placement.mark,
                       directory_on_unmarked, call);
    }
}

static void directory_on_made(struct vfs_call *call, int outcome)
{
    if (outcome == 0)
        vfs_walk_resume(call);
    else
        directory_end(call, outcome);
}

static void directory_on_walked(struct vfs_call *call)
{
    if (call->node == NULL)
        vfs_make_marked(vfs_install_call_of(call), directory_on_made);
    else if (vfs_kind(call->node) != S_IFDIR)
        directory_end(call, -ENOTDIR);
    else
        vfs_confirm(call, call->node, directory_on_confirmed);
}

void vfs_install_directory(struct vfs *vfs, struct vfs_path path,
                           const struct vfs_placement *placement, vfs_done_fn *done, void *arg)
{
    static const struct vfs_call_kind kind = {.release = vfs_install_call_release};
    assert(op_none(&placement->if_version));
    struct vfs_install_call *install = base_alloc(sizeof *install);
    vfs_install_call_init(install, &kind, vfs, path, placement, done, arg);
    vfs_call_start_restartable(&install->call, directory_walk, true);
}
