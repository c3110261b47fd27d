/* attributes: getattr, setattr and readlink. */
#include "fs/core/inodes/inode.h"
#include "fs/core/requests/requests.h"

#include <stdlib.h>

/* How long a GETATTR waits for the store if it has an answer of its own to give instead. */
enum { PATIENCE_MS = 1000 };

/* A getattr, setattr or readlink in progress. */
struct attr_op {
    struct inode *inode; /* reference to the request's inode */
    uint64_t asked_ns;   /* when a getattr arrived */
    enum version_asker asker;
    unsigned set;     /* the FS_SET_ bits of a setattr */
    bool is_internal; /* true if the reply does not go to the kernel; see attributes_follow() */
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
    if (error == 0 && !op->is_internal)
        inode_reply_attr_since(op->inode, op->asked_ns, &answer.attr);
    attr_op_end(op, &answer);
}

static void get_on_refreshed(void *arg, int error)
{
    get_end(arg, error);
}

static void attr_followed(void *arg, int error)
{
    struct attr_op *op = arg;
    (void)error; /* the handles stay with what they have */
    if (op->is_internal)
        inode_wait_refreshed(op->inode, get_on_refreshed, op);
    else
        inode_refresh_for_attr(op->inode, get_on_refreshed, op);
}

static void get_seen(void *arg, int error, const struct seen *seen)
{
    struct attr_op *op = arg;
    struct inode *inode = op->inode;
    if (inode == inode->fs->root) {
        /* Every path begins at the root, so its cached attributes are used if its replicas do not
         * answer in time. Only a snapshot reports the error. */
        bool in_snapshot = inode->fs->config.is_snapshot;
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
    inode_switch_version(inode, seen, op->asker, attr_followed, op);
}

/* A writer goes on with its own version of the file if the store does not answer. */
static void get_on_base_read(void *arg, int error, const struct seen *seen)
{
    if (error < 0)
        attr_followed(arg, error);
    else
        get_seen(arg, 0, seen);
}

uint64_t fs_progress_ns(struct fs *fs, uint64_t node)
{
    const struct inode *inode = inode_get(fs, node);
    /* A request on a directory may wait for a listing that is passing deleted names. */
    return inode && inode->content ? chunks_progress_ns(fs, &inode->content->file)
                                   : fs->store.listed_ns;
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

static void get_begin(struct attr_op *op)
{
    struct inode *inode = op->inode;
    struct fs *fs = inode->fs;
    op->asked_ns = fs_now_ns(fs);
    bool nowhere = inode_is_unlinked(inode) && !inode_needs_search(inode);
    bool root = inode == fs->root, final = root && fs->config.is_snapshot && inode->seen.at_ns != 0;
    if (inode_may_rebase(inode) && !nowhere && !inode_is_leased(inode) && !store_is_silent(fs))
        inode_revalidate_attr(inode, PATIENCE_MS, get_on_base_read, op);
    else if (inode->control || final || nowhere || inode_has_local_state(inode) ||
             inode_is_current(inode))
        attr_followed(op, 0);
    else
        inode_revalidate_attr(inode, root && !fs->config.is_snapshot ? PATIENCE_MS : 0, get_seen,
                              op);
}

void fs_getattr(struct fs *fs, uint64_t id, uint64_t handle_id, fs_done_fn *done, void *arg)
{
    struct inode *inode = inode_get(fs, id);
    if (inode == NULL) {
        answer_error(-ESTALE, done, arg);
        return;
    }
    struct attr_op *op = attr_op_new(inode, done, arg);
    op->asker = handle_id != 0 ? ASKER_READS : ASKER_STATS;
    path_prefetch_start(inode);
    get_begin(op);
}

void attributes_follow(struct inode *inode, fs_done_fn *done, void *arg)
{
    struct attr_op *op = attr_op_new(inode, done, arg);
    op->asker = ASKER_READS;
    op->is_internal = true;
    get_begin(op);
}

/* ---- setattr ---- */

static void set_end(void *arg, int error)
{
    struct attr_op *op = arg;
    struct fs_answer answer = {.error = error};
    if (error == 0) { /* the kernel never discards this reply */
        if (op->set & (FS_SET_MODE | FS_SET_UID | FS_SET_GID))
            inode_reply_own_access(op->inode, &answer.attr);
        else
            inode_reply_attr(op->inode, &answer.attr);
        inode_note_resized(op->inode, (uint64_t)answer.attr.st_size);
    }
    attr_op_end(op, &answer);
}

/* The change may have loaded a newer version. */
static void set_on_changed(void *arg, int error)
{
    struct attr_op *op = arg;
    if (error == 0)
        inode_wait_refreshed(op->inode, set_end, op);
    else
        set_end(op, error);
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

static struct change change_of(const struct inode *inode, const struct stat *attr, unsigned set,
                               struct fs_caller caller)
{
    struct fs *fs = inode->fs;
    struct change change = {.type = CHANGE_SET};
    int64_t now_ns = fs_wall_ns(fs);
    if (set & FS_SET_MODE)
        change.set |= SET_MODE | (fs->config.hides_acls ? MODE_IS_REDUCED : 0);
    if (set & FS_SET_UID)
        change.set |= SET_UID;
    if (set & FS_SET_GID)
        change.set |= SET_GID;
    change.set |= inode_set_id_to_clear(inode, caller);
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
    op->set = set;
    struct handle *handle = handle_id ? handle_get(fs, handle_id) : NULL;
    if (handle && handle->content && truncates)
        handle->written = handle->unconfirmed = true;
    /* Nothing to set is a change, too: chown(path, -1, -1), seen in st_ctime and by set-id bits. */
    if (set == 0 && inode->seen.kind != TOYSTORE_DIRECTORY)
        caller.kills_set_id = true;
    struct change changes[2] = {{.type = CHANGE_TRUNCATE, .offset = (uint64_t)attr->st_size},
                                change_of(inode, attr, set, caller)};
    /* The kernel writes no page back during a truncation, so dirty ones cannot be dropped. */
    bool blocks_refresh = truncates && inode->mappers > 0;
    size_t count = truncates && changes[1].set ? 2 : 1;
    inode_change(inode, truncates ? changes : changes + 1, count, handle != NULL, caller.pid,
                 blocks_refresh ? set_end : set_on_changed, op);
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
