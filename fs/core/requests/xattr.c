/* xattr: extended attributes. A regular file keeps them in its file record, so the first one
 * promotes an inline file. Other kinds keep them in their directory entry. An older version of
 * toystore would lose them, so they are refused until every member of the cluster supports them. */
#include "fs/core/inodes/inode.h"
#include "fs/core/requests/fs.h"
#include "fs/core/requests/dir_usage.h"
#include "fs/core/store/acl.h"
#include "fs/core/store/xattr_list.h"

#include <stdlib.h>

/* Returns 0 if `name` is in a supported namespace, or a negative errno. */
static int check_name(const char *name)
{
    static const char *const namespaces[] = {"user.", "trusted.", "security."};
    for (size_t i = 0; i < ARRAY_COUNT(namespaces); i++) {
        size_t size = strlen(namespaces[i]);
        if (strncmp(name, namespaces[i], size) == 0)
            return name[size] ? 0 : -EINVAL;
    }
    return strncmp(name, "system.posix_acl_", 17) == 0 ? 0 : -EOPNOTSUPP;
}

/* ---- setting ---- */

struct xattr_set_op {
    fs_done_fn *done;
    void *arg;
};

static void xattr_set_end(void *arg, int error)
{
    struct xattr_set_op *op = arg;
    struct fs_answer answer = {.error = error};
    op->done(op->arg, &answer);
    free(op);
}

static void xattr_change(struct fs *fs, uint64_t id, const char *name, struct change change,
                         fs_done_fn *done, void *arg)
{
    struct inode *inode = inode_get(fs, id);
    int error = inode == NULL                    ? -ESTALE
                : fs_allows(fs, PROTOCOL_XATTRS) ? check_name(name)
                                                 : -EOPNOTSUPP;
    if (error < 0) {
        change_free(&change);
        answer_error(error, done, arg);
        return;
    }
    struct xattr_set_op *op = base_alloc(sizeof *op);
    *op = (struct xattr_set_op){done, arg};
    inode_change(inode, &change, 1, false, 0, xattr_set_end, op);
}

void fs_setxattr(struct fs *fs, uint64_t id, const char *name, struct slice value, int flags,
                 fs_done_fn *done, void *arg)
{
    xattr_change(fs, id, name,
                 (struct change){.type = CHANGE_XATTR,
                                 .set = (flags & FS_XATTR_KILLS_SET_GID) ? CLEAR_SET_GID : 0,
                                 .flags = flags & ~FS_XATTR_KILLS_SET_GID,

                                 .name = blob_copy(slice_str(name)),
                                 .value = blob_copy(value)},
                 done, arg);
}

void fs_removexattr(struct fs *fs, uint64_t id, const char *name, fs_done_fn *done, void *arg)
{
    xattr_change(fs, id, name,
                 (struct change){.type = CHANGE_XATTR, .name = blob_copy(slice_str(name))}, done,
                 arg);
}

/* ---- reading ---- */

struct xattr_get_op {
    struct inode *inode; /* reference to the inode whose attributes are read */
    struct blob *name;   /* name of the extended attribute to get; NULL: list all names */
    fs_done_fn *done;
    void *arg;
};

static void xattr_answer(struct xattr_get_op *op, int error, struct slice xattrs)
{
    struct fs_answer answer = {.error = error};
    struct blob *names = NULL;
    if (error == 0 && op->name) {
        answer.error = xattr_get(xattrs, blob_slice(op->name), &answer.bytes);
        if (slice_equal(blob_slice(op->name), slice_str(ACL_ACCESS)))
            inode_note_acl(op->inode, acl_access_in(xattrs));
    } else if (error == 0) {
        names = xattr_names(xattrs);
        answer.bytes = blob_slice(names);
    }
    op->done(op->arg, &answer);
    blob_unref(&names);
    blob_unref(&op->name);
    inode_release(op->inode);
    free(op);
}

static void xattr_on_read(void *arg, int error, const struct seen *seen)
{
    struct xattr_get_op *op = arg;
    struct file_pieces pieces = {0};
    if ((error == -ENOENT || error == -ESTALE) && op->inode->removed) { /* still open */
        error = 0;
        seen = &op->inode->seen;
    }
    bool is_default_root = error == -ENOENT && op->inode == op->inode->fs->root;
    struct slice xattrs = {0};
    if (error == 0 && seen->kind == TOYSTORE_REFERENCE &&
        file_pieces_open(blob_slice(seen->value), &pieces) == 0)
        xattrs = pieces.xattrs;
    else if (error == 0 && !kind_is_file(seen->kind))
        xattrs = xattr_of_extra(blob_slice(seen->extra));
    xattr_answer(op, is_default_root ? 0 : error, xattrs);
}

static void xattr_read(struct fs *fs, uint64_t id, struct blob *name, fs_done_fn *done, void *arg)
{
    struct inode *inode = inode_get(fs, id);
    if (inode == NULL || inode->control) {
        int error = inode == NULL ? -ESTALE : name ? -ENODATA : 0;
        struct fs_answer nothing = {.error = error};
        blob_unref(&name);
        done(arg, &nothing);
        return;
    }
    struct xattr_get_op *op = base_alloc(sizeof *op);
    *op = (struct xattr_get_op){inode, name, done, arg};
    inode_hold(inode);
    /* A mode is safe only with the ACL of the same version. */
    bool is_open_acl = slice_equal(blob_slice(name), slice_str(ACL_ACCESS)) && inode->content &&
                       inode->content->loaded && !inode_holds_old_version(inode);
    if (inode_has_local_state(inode) || is_open_acl)
        xattr_answer(op, 0, blob_slice(inode->content->view.xattrs));
    else if (inode_fresh(inode) &&
             (inode->seen.kind != TOYSTORE_REFERENCE || inode->seen.value != NULL))
        xattr_on_read(op, 0, &inode->seen);
    else
        inode_revalidate_attr(inode, 0, xattr_on_read, op);
}

void fs_getxattr(struct fs *fs, uint64_t id, const char *name, fs_done_fn *done, void *arg)
{
    int error = check_name(name);
    if (dir_usage_is_xattr(name))
        dir_usage_getxattr(fs, id, name, done, arg);
    else if (error < 0)
        answer_error(error, done, arg);
    else
        xattr_read(fs, id, blob_copy(slice_str(name)), done, arg);
}

void fs_listxattr(struct fs *fs, uint64_t id, fs_done_fn *done, void *arg)
{
    xattr_read(fs, id, NULL, done, arg);
}
