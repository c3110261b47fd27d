/* attributes: getattr, setattr and readlink. */
#include "fs/core/inodes/inode.h"
#include "fs/core/requests/fs.h"

#include <stdlib.h>

enum { ROOT_PATIENCE_MS = 1000 };

/* A getattr, setattr or readlink in progress. */
struct attr_op {
    struct inode *inode; /* held */
    uint64_t asked_ns;   /* when a getattr arrived */
    fs_done_fn *done;
    void *arg;
};

static struct attr_op *attr_op_new(struct inode *inode, fs_done_fn *done, void *arg)
{
    struct attr_op *op = base_alloc(sizeof *op);
    *op = (struct attr_op){.inode = inode, .done = done, .arg = arg};
    inode_hold(inode);
    return op;
}

static void attr_op_end(struct attr_op *op, const struct fs_answer *answer)
{
    op->done(op->arg, answer);
    inode_release(op->inode);
    free(op);
}

/* ---- getattr ---- */

static void get_end(struct attr_op *op, int error)
{
    struct fs_answer answer = {.error = error, .node = op->inode->id};
    if (error == 0)
        inode_reply_attr_since(op->inode, op->asked_ns, &answer.attr);
    attr_op_end(op, &answer);
}

static void attr_followed(void *arg, int error)
{
    (void)error; /* the handles stay with what they have */
    get_end(arg, 0);
}

static void get_seen(void *arg, int error, const struct seen *seen)
{
    struct attr_op *op = arg;
    struct inode *inode = op->inode;
    if (inode == inode->fs->root) {
        /* Every path begins at the root, so its cached attributes are used if its replicas do not
         * answer in time. Only a snapshot reports the error. */
        bool in_snapshot = inode->fs->config.past;
        if (error == 0)
            inode_cache_reply(inode, seen);
        else if (in_snapshot && error == -ENOENT) /* never changed: the defaults apply */
            inode->seen.at_ns = op->asked_ns;
        get_end(op, in_snapshot && error != -ENOENT ? error : 0);
        return;
    }
    if (error < 0) {
        bool gone = error == -ENOENT || error == -ESTALE;
        if (gone && inode->fs->config.exports) /* as if the kernel had forgotten the handle */
            error = -ESTALE;
        get_end(op, gone && (inode->content || inode->removed) ? 0 : error); /* it is open */
        return;
    }
    inode_cache_reply(inode, seen);
    inode_switch_version(inode, seen, attr_followed, op);
}

uint64_t fs_progress_ns(struct fs *fs, uint64_t node)
{
    const struct inode *inode = inode_get(fs, node);
    return inode && inode->content ? chunks_progress_ns(fs, &inode->content->file) : 0;
}

void fs_node_path(struct fs *fs, uint64_t node, struct buf *out)
{
    enum { NAMES_MAX = 64 }; /* outdated inodes can form a cycle */
    struct slice names[NAMES_MAX];
    size_t count = 0;
    const struct inode *inode = inode_get(fs, node);
    struct slice key = inode ? inode_key(inode) : slice_of(NULL, 0);
    while (key.size > 0) {
        struct slice prefix = key_parent_of(key);
        inode = prefix.size > 0 && count + 1 < NAMES_MAX ? directory_at(fs, prefix) : NULL;
        size_t skipped = inode ? prefix.size + 1 : 0;
        names[count++] = slice_of(key.data + skipped, key.size - skipped);
        key = inode ? inode_key(inode) : slice_of(NULL, 0);
    }
    while (count-- > 0) {
        buf_append(out, names[count].data, names[count].size);
        if (count > 0)
            buf_append(out, "/", 1);
    }
}

uint64_t fs_inode_number(struct fs *fs, uint64_t node)
{
    const struct inode *inode = inode_get(fs, node);
    struct stat attr = {0};
    if (inode)
        inode_stat(inode, &attr);
    return attr.st_ino;
}

void fs_getattr(struct fs *fs, uint64_t id, uint64_t handle_id, fs_done_fn *done, void *arg)
{
    struct inode *inode = inode_get(fs, id);
    (void)handle_id; /* all handles show the same */
    if (inode == NULL) {
        answer_error(-ESTALE, done, arg);
        return;
    }
    struct attr_op *op = attr_op_new(inode, done, arg);
    op->asked_ns = fs_now_ns(fs);
    path_prefetch_start(inode);
    bool nowhere = inode_is_unlinked(inode) && !inode_needs_search(inode);
    bool root = inode == fs->root, final = root && fs->config.past && inode->seen.at_ns != 0;
    if (inode->control || final || nowhere || inode_has_local_state(inode) || inode_fresh(inode))
        get_end(op, 0);
    else
        inode_revalidate_attr(inode, root && !fs->config.past ? ROOT_PATIENCE_MS : 0, get_seen, op);
}

/* ---- setattr ---- */

static void set_end(void *arg, int error)
{
    struct attr_op *op = arg;
    struct fs_answer answer = {.error = error};
    if (error == 0)
        inode_reply_attr(op->inode, &answer.attr);
    attr_op_end(op, &answer);
}

/* Converts a time to nanoseconds, clamped to the years 1677 to 2262. */
static int64_t ns_of(struct timespec time)
{
    enum { NS = 1000000000 };
    if (time.tv_sec >= INT64_MAX / NS)
        return INT64_MAX / NS * NS;
    if (time.tv_sec <= INT64_MIN / NS)
        return INT64_MIN / NS * NS;
    return (int64_t)time.tv_sec * NS + time.tv_nsec;
}

static struct change change_of(struct fs *fs, const struct stat *attr, unsigned set,
                               struct fs_caller caller)
{
    struct change change = {.type = CHANGE_SET};
    int64_t now_ns = fs_wall_ns(fs);
    if (set & FS_SET_MODE)
        change.set |= SET_MODE | (fs->config.hides_acls ? MODE_IS_REDUCED : 0);
    if (set & FS_SET_UID)
        change.set |= SET_UID;
    if (set & FS_SET_GID)
        change.set |= SET_GID;
    if (caller.kills_set_id)
        change.set |= CLEAR_SET_ID;
    if (set & (FS_SET_ATIME | FS_SET_ATIME_NOW))
        change.set |= SET_ATIME;
    if (set & (FS_SET_MTIME | FS_SET_MTIME_NOW))
        change.set |= SET_MTIME;
    if ((set & FS_SET_ATIME_NOW) && (set & FS_SET_MTIME_NOW)) /* touch(1): all three times agree */
        change.time_ns = now_ns;
    change.attributes = (struct toystore_attributes){
        .mode = attr->st_mode,
        .uid = attr->st_uid,
        .gid = attr->st_gid,
        .atime_ns = (set & FS_SET_ATIME_NOW) ? now_ns : ns_of(attr->st_atim),
        .mtime_ns = (set & FS_SET_MTIME_NOW) ? now_ns : ns_of(attr->st_mtim),
    };
    return change;
}

void fs_setattr(struct fs *fs, uint64_t id, uint64_t handle_id, const struct stat *attr,
                unsigned set, struct fs_caller caller, fs_done_fn *done, void *arg)
{
    struct inode *inode = inode_get(fs, id);
    bool truncates = (set & FS_SET_SIZE) != 0;
    if (inode == NULL || (truncates && (uint64_t)attr->st_size > FILE_SIZE_MAX)) {
        answer_error(inode ? -EFBIG : -ESTALE, done, arg);
        return;
    }
    struct attr_op *op = attr_op_new(inode, done, arg);
    struct handle *handle = handle_id ? handle_get(fs, handle_id) : NULL;
    if (handle && handle->content && truncates)
        handle->written = handle->unconfirmed = true;
    struct change changes[2] = {{.type = CHANGE_TRUNCATE, .offset = (uint64_t)attr->st_size},
                                change_of(fs, attr, set, caller)};
    /* Nothing to set is a change, too: chown(path, -1, -1), seen in st_ctime and by set-id bits. */
    if (set == 0 && inode->seen.kind != TOYSTORE_DIRECTORY)
        changes[1].set = CLEAR_SET_ID;
    size_t count = truncates && changes[1].set ? 2 : 1;
    inode_change(inode, truncates ? changes : changes + 1, count, handle != NULL, caller.pid,
                 set_end, op);
}

/* ---- readlink ---- */

/* Returns a symlink's target. A symlink with hard links keeps it in its file record, as the only
 * patch. */
static struct slice text_of(const struct seen *seen)
{
    struct file_pieces pieces;
    struct slice value = blob_slice(seen->value);
    if (seen->kind != TOYSTORE_REFERENCE)
        return value;
    return file_pieces_open(value, &pieces) == 0 ? pieces.patches : slice_of(NULL, 0);
}

static void link_seen(void *arg, int error, const struct seen *seen)
{
    struct attr_op *op = arg;
    if (error == 0 && !S_ISLNK(seen->attributes.mode))
        error = -ESTALE;
    struct fs_answer answer = {.error = error};
    char *text = error == 0 ? base_string(text_of(seen)) : NULL;
    answer.text = text;
    attr_op_end(op, &answer);
    free(text);
}

void fs_readlink(struct fs *fs, uint64_t id, fs_done_fn *done, void *arg)
{
    struct inode *inode = inode_get(fs, id);
    if (inode == NULL) {
        answer_error(-ESTALE, done, arg);
        return;
    }
    struct attr_op *op = attr_op_new(inode, done, arg);
    if (S_ISLNK(inode->seen.attributes.mode) && inode->seen.value && inode_fresh(inode))
        link_seen(op, 0, &inode->seen);
    else
        inode_revalidate(inode, link_seen, op);
}
