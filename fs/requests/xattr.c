/* xattr: extended attributes. A file's are in its file record, so that a small file gets one
 * with its first; all else has them in its own record. An older version of toystore would lose
 * them: they are refused until every member of the cluster speaks the present protocol.
 *
 * Enters from mount/ops.c; leaves to requests/change.c and entries/look.c. */
#include "inodes/inode.h"
#include "requests/fs.h"
#include "requests/sums.h"
#include "store/xattr_row.h"

#include <stdlib.h>

/* The rooms that Linux has for names, and that this has, too. */
static int check_name(const char *name)
{
    static const char *const rooms[] = {"user.", "trusted.", "security."};
    for (size_t i = 0; i < ARRAY_COUNT(rooms); i++) {
        size_t size = strlen(rooms[i]);
        if (strncmp(name, rooms[i], size) == 0)
            return name[size] ? 0 : -EINVAL;
    }
    return strncmp(name, "system.posix_acl_", 17) == 0 ? 0 : -EOPNOTSUPP;
}

/* ---- setting ---- */

struct setting {
    fs_done_fn *done;
    void *arg;
};

static void xattr_set_end(void *arg, int error)
{
    struct setting *setting = arg;
    struct fs_answer answer = {.error = error};
    setting->done(setting->arg, &answer);
    free(setting);
}

static void change(struct fs *fs, uint64_t id, const char *name, struct change change,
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
    struct setting *setting = base_alloc(sizeof *setting);
    *setting = (struct setting){done, arg};
    inode_change(inode, &change, 1, false, 0, xattr_set_end, setting);
}

void fs_setxattr(struct fs *fs, uint64_t id, const char *name, struct slice value, int flags,
                 fs_done_fn *done, void *arg)
{
    change(fs, id, name,
           (struct change){.type = CHANGE_XATTR,
                           .set = (flags & FS_XATTR_KILLS_SET_GID) ? CLEAR_SET_GID : 0,
                           .flags = flags & ~FS_XATTR_KILLS_SET_GID,

                           .name = blob_copy(slice_str(name)),
                           .value = blob_copy(value)},
           done, arg);
}

void fs_removexattr(struct fs *fs, uint64_t id, const char *name, fs_done_fn *done, void *arg)
{
    change(fs, id, name, (struct change){.type = CHANGE_XATTR, .name = blob_copy(slice_str(name))},
           done, arg);
}

/* ---- reading ---- */

struct getting {
    struct inode *inode; /* held */
    struct blob *name;   /* NULL: all names */
    fs_done_fn *done;
    void *arg;
};

static void xattr_answer(struct getting *getting, struct slice xattrs)
{
    struct fs_answer answer = {0};
    struct blob *names = NULL;
    if (getting->name) {
        answer.error = xattr_get(xattrs, blob_slice(getting->name), &answer.bytes);
    } else {
        names = xattr_names(xattrs);
        answer.bytes = blob_slice(names);
    }
    getting->done(getting->arg, &answer);
    blob_unref(&names);
    blob_unref(&getting->name);
    inode_release(getting->inode);
    free(getting);
}

static void xattr_seen(void *arg, int error, const struct seen *seen)
{
    struct getting *getting = arg;
    struct file_pieces pieces = {0};
    if ((error == -ENOENT || error == -ESTALE) && getting->inode->removed) { /* it is open */
        error = 0;
        seen = &getting->inode->seen;
    }
    if (error < 0 && !(error == -ENOENT && getting->inode == getting->inode->fs->root)) {
        answer_error(error, getting->done, getting->arg);
        blob_unref(&getting->name);
        inode_release(getting->inode);
        free(getting);
        return;
    }
    struct slice xattrs = {0};
    if (error == 0 && seen->kind == TOYSTORE_REFERENCE &&
        file_pieces_open(blob_slice(seen->value), &pieces) == 0)
        xattrs = pieces.xattrs;
    else if (error == 0 && !kind_is_file(seen->kind))
        xattrs = xattr_of_extra(blob_slice(seen->extra));
    xattr_answer(getting, xattrs);
}

static void get(struct fs *fs, uint64_t id, struct blob *name, fs_done_fn *done, void *arg)
{
    struct inode *inode = inode_get(fs, id);
    if (inode == NULL || inode->control) {
        int error = inode == NULL ? -ESTALE : name ? -ENODATA : 0;
        struct fs_answer nothing = {.error = error};
        blob_unref(&name);
        done(arg, &nothing);
        return;
    }
    struct getting *getting = base_alloc(sizeof *getting);
    *getting = (struct getting){inode, name, done, arg};
    inode_hold(inode);
    if (inode_ahead(inode))
        xattr_answer(getting, blob_slice(inode->content->view.xattrs));
    else if (inode_fresh(inode) &&
             (inode->seen.kind != TOYSTORE_REFERENCE || inode->seen.value != NULL))
        xattr_seen(getting, 0, &inode->seen);
    else
        inode_glance(inode, 0, xattr_seen, getting);
}

void fs_getxattr(struct fs *fs, uint64_t id, const char *name, fs_done_fn *done, void *arg)
{
    int error = check_name(name);
    if (sums_name(name))
        sums_get(fs, id, name, done, arg);
    else if (error < 0)
        answer_error(error, done, arg);
    else
        get(fs, id, blob_copy(slice_str(name)), done, arg);
}

void fs_listxattr(struct fs *fs, uint64_t id, fs_done_fn *done, void *arg)
{
    get(fs, id, NULL, done, arg);
}
