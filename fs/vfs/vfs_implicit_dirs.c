/* Implicit and hidden directories (vfs_file_install.h): creating, confirming and pruning them.
 *
 * rmdir seals a directory, lists it, and deletes it if the seal is still there
 * (entries/rmdir_empty_check.c). A client that reads the directory without a seal after it has seen
 * an entry therefore knows that no rmdir can miss that entry. A mount that finds the directory gone
 * recreates it, if necessary under another name. That would change an object's key, so an
 * installation removes what it has put and resolves its path again. It confirms every ancestor,
 * because another installation may have created one of them in a removed directory. */
#include "fs/core/chunks/firm.h"
#include "fs/core/entries/dir_key_prefix.h"
#include "fs/core/entries/rmdir_empty_check.h"
#include "fs/core/quotas/quotas.h"
#include "fs/core/requests/conditional_rmdir.h"
#include "fs/core/store/s3_bucket_xattr.h"
#include "fs/core/store/xattr_list.h"
#include "vfs/vfs_empty_dir_pruning.h"
#include "vfs/vfs_file_install_priv.h"

#include "base/hash.h"

enum { RACES_MAX = 200, RACES_WITHOUT_PAUSE = 2, PAUSE_MAX_MS = 100 };

bool vfs_pause_after_race(struct vfs_install_call *install, void (*resume)(void *arg), void *arg)
{
    const struct store_face *face = &install->call.vfs->config.face;
    struct toystore_op random = face->op_new(face->arg);
    uint64_t hash = hash64_seeded(slice_of(random.session, sizeof random.session), random.sequence);
    if (++install->races >= RACES_MAX)
        return false;
    uint64_t longest_ms = min_u64((uint64_t)install->races * install->races, PAUSE_MAX_MS);
    unsigned pause_ms = install->races <= RACES_WITHOUT_PAUSE ? 0 : (unsigned)(hash % longest_ms);
    face->after(face->arg, pause_ms, resume, arg);
    return true;
}

/* ---- creating ---- */

struct toystore_attributes vfs_inherit(const struct vfs_node *dir, mode_t kind,
                                       struct blob **ret_xattrs)
{
    return fresh_attributes(vfs_inode(dir), kind | (kind == S_IFDIR ? 01777 : 0666),
                            (struct fs_caller){.creator = FS_CREATOR_PARENT}, ret_xattrs);
}

static void make_on_put(void *arg, const struct toystore_result *result)
{
    struct vfs_install_call *install = arg;
    struct vfs_call *call = &install->call;
    if (result->status == TOYSTORE_OK) {
        quotas_count(call->vfs->fs, vfs_node_prefix(call->dir), 1, 0);
        if (install->changed == NULL)
            install->changed = vfs_node_ref(call->dir);
    }
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_CONFLICT)
        install->made(call, error_of(result));
    else
        install->made(call, ++install->mkdir_races >= CONFLICTS_MAX ? -EAGAIN : 0);
}

static void make_put(struct vfs_call *call)
{
    struct vfs_install_call *install = vfs_install_call_of(call);
    struct fs *fs = call->vfs->fs;
    struct blob *inherited = NULL, *xattrs = NULL;
    struct toystore_attributes attributes = vfs_inherit(call->dir, S_IFDIR, &inherited);
    attributes.flags = FLAG_INSTALLED;
    int error = fs_allows(fs, PROTOCOL_XATTRS) ? vfs_find_key(call) : -EOPNOTSUPP;
    if (error == 0)
        error = quotas_check(fs, vfs_node_prefix(call->dir));
    if (error == 0 && xattr_set(blob_slice(inherited), slice_str(install->placement.mark),
                                slice_str(VFS_MARK_PLAIN), 0, &xattrs) < 0)
        error = -E2BIG;
    blob_unref(&inherited);
    if (error < 0) {
        install->made(call, error);
        return;
    }
    struct blob *extra = xattr_to_extra(blob_slice(xattrs));
    struct toystore_request request = put_over(call->key, TOYSTORE_DIRECTORY, NULL);
    request.attributes = attributes;
    request.extra = bytes_of(blob_slice(extra));
    fs_submit(fs, &request, make_on_put, install);
    blob_unref(&extra);
    blob_unref(&xattrs);
}

void vfs_make_marked(struct vfs_install_call *install, vfs_report_fn *done)
{
    struct vfs_call *call = &install->call;
    assert(call->dir != NULL && call->node == NULL);
    install->made = done;
    if (vfs_inode(call->dir)->removed)
        vfs_leave_dead(install, call->dir, call->dir, done);
    else
        vfs_prepare_directory(call, make_put);
}

/* Updates the times of the directories in which this call has created a directory, from `dir` up to
 * install->changed, the highest of them. This must follow the confirmation, because a changed
 * directory no longer counts as unacknowledged (FLAG_INSTALLED). */
void vfs_confirmed_changed(struct vfs_install_call *install, struct vfs_node *dir)
{
    struct fs *fs = install->call.vfs->fs;
    const struct vfs_node *highest = install->changed;
    for (; highest && dir != highest && dir != install->call.path.at; dir = dir->parent)
        parent_changed(fs, inode_key(vfs_inode(dir)), fs_wall_ns(fs));
}

/* ---- confirming ---- */

struct confirmation {
    struct vfs_call *call;
    struct vfs_node *first, *at;
    unsigned conflicts;
    vfs_confirmed_fn *done;
};

/* Returns the slot for `dir` in the cache of directories whose entries are known to be durable, and
 * in *ret_id the value that marks `dir` there. An entry that has been durable stays so, whatever
 * happens to its attributes. */
static uint64_t *synced_slot(const struct vfs_node *dir, uint64_t *ret_id)
{
    const struct inode *inode = vfs_inode(dir);
    *ret_id = hash64_seeded(inode_key(inode), ino_of(&inode->seen.file)) | 1;
    return &dir->vfs->synced[(*ret_id >> 1) % VFS_SYNCED_MAX];
}

static void confirm_on_synced(void *arg, int error)
{
    struct confirmation *confirmation = arg;
    for (struct vfs_node *dir = confirmation->first; error == 0 && dir->parent; dir = dir->parent) {
        uint64_t id, *slot = synced_slot(dir, &id);
        *slot = id;
    }
    confirmation->done(confirmation->call, error < 0 ? -ETIMEDOUT : 0, NULL);
}

static void confirm_sync(struct confirmation *confirmation)
{
    struct firm *batch = firm_new(confirmation->call->vfs->fs);
    for (struct vfs_node *dir = confirmation->first; dir->parent; dir = dir->parent) {
        uint64_t id;
        const uint64_t *slot = synced_slot(dir, &id);
        if (*slot != id)
            firm_name(batch, inode_key(vfs_inode(dir)), (struct toystore_op){0});
    }
    firm_sync(batch, confirm_on_synced, confirmation);
}

static void confirm_read(struct confirmation *confirmation);

static void confirm_on_unsealed(void *arg, const struct toystore_result *result)
{
    struct confirmation *confirmation = arg;
    bool conflict = result->status == TOYSTORE_CONFLICT;
    if (result->status == TOYSTORE_OK)
        confirmation->at = confirmation->at->parent;
    if (result->status == TOYSTORE_OK || (conflict && ++confirmation->conflicts < CONFLICTS_MAX))
        confirm_read(confirmation);
    else
        confirmation->done(confirmation->call, conflict ? -ETIMEDOUT : error_of(result), NULL);
}

/* A bucket must get no version once it has left the top level (rename/directory.c). */
static bool has_left_top_level(const struct vfs_node *dir, const struct seen *seen)
{
    return dir->parent->parent == NULL && seen_has_bucket_mark(seen) &&
           key_parent_of(inode_key(vfs_inode(dir))).size > 0;
}

static void confirm_on_read(void *arg, int error, const struct seen *seen)
{
    struct confirmation *confirmation = arg;
    struct vfs_call *call = confirmation->call;
    enum parent_verdict verdict = dir_seal_judge(error, seen);
    if (verdict == PARENT_GONE || verdict == PARENT_REPLACED ||
        (error == 0 && has_left_top_level(confirmation->at, seen))) {
        confirmation->done(call, 0, confirmation->at);
    } else if (verdict == PARENT_UNKNOWN) {
        confirmation->done(call, error, NULL);
    } else if (verdict == PARENT_SEALED) {
        dir_seal_remove(call->vfs->fs, inode_key(vfs_inode(confirmation->at)), seen,
                        confirm_on_unsealed, confirmation);
    } else {
        confirmation->at = confirmation->at->parent;
        confirm_read(confirmation);
    }
}

static void confirm_read(struct confirmation *confirmation)
{
    if (confirmation->at->parent)
        inode_revalidate_attr(vfs_inode(confirmation->at), 0, confirm_on_read, confirmation);
    else
        confirm_sync(confirmation);
}

void vfs_confirm(struct vfs_call *call, struct vfs_node *dir, vfs_confirmed_fn *done)
{
    struct confirmation *confirmation = arena_alloc(&call->arena, sizeof *confirmation);
    *confirmation = (struct confirmation){.call = call, .first = dir, .at = dir, .done = done};
    confirm_read(confirmation);
}

/* ---- pruning ---- */

enum prune_scope { PRUNE_MARKED, PRUNE_EXPENDABLE };

struct pruning {
    struct vfs_call *call;
    const char *mark;
    struct vfs_node *at, *stop;
    void (*end)(const struct pruning *pruning, int error);
    vfs_report_fn *done; /* callback of vfs_leave_dead(), or NULL */
    enum prune_scope scope;
};

static void prune_next(struct pruning *pruning);

static void prune_on_removed(void *arg, const struct fs_answer *answer)
{
    struct pruning *pruning = arg;
    int error = answer->error;
    if (error == 0 || error == -ENOENT) {
        pruning->at = pruning->at->parent;
        prune_next(pruning);
        return;
    }
    /* With ESTALE and ENOTDIR, something else has the name now, and keeps the parent. */
    bool stays =
        error == -ENOTEMPTY || error == -ECANCELED || error == -ESTALE || error == -ENOTDIR;
    pruning->end(pruning, stays ? 0 : error);
}

static bool prune_accepts(void *arg, const struct seen *seen)
{
    const struct pruning *pruning = arg;
    return xattr_has(vfs_xattrs_of(seen), pruning->mark) &&
           (pruning->scope == PRUNE_MARKED || vfs_is_expendable(pruning->at, seen, pruning->mark));
}

static void prune_next(struct pruning *pruning)
{
    struct vfs_call *call = pruning->call;
    const struct inode *inode = vfs_inode(pruning->at);
    if (pruning->at == pruning->stop || !xattr_has(vfs_xattrs_of(&inode->seen), pruning->mark) ||
        quotas_is_set(call->vfs->fs, inode_prefix(inode)))
        pruning->end(pruning, 0);
    else
        fs_rmdir_if(call->vfs->fs, pruning->at->parent->id,
                    vfs_text(call, key_last_of(inode_key(inode))), prune_accepts, prune_on_removed,
                    pruning);
}

static void prune_start(struct pruning pruning)
{
    struct pruning *copy = arena_alloc(&pruning.call->arena, sizeof *copy);
    *copy = pruning;
    prune_next(copy);
}

static bool is_at_or_below(const struct vfs_node *dir, const struct vfs_node *ancestor)
{
    while (dir && dir != ancestor)
        dir = dir->parent;
    return dir != NULL;
}

static void leave_on_pruned(const struct pruning *pruning, int error)
{
    struct vfs_call *call = pruning->call;
    (void)error; /* what remains is unreachable and empty */
    pruning->done(call, is_at_or_below(call->path.at, pruning->stop) ? -ENOENT : VFS_AGAIN);
}

void vfs_leave_dead(struct vfs_install_call *install, struct vfs_node *dir, struct vfs_node *dead,
                    vfs_report_fn *done)
{
    assert(is_at_or_below(dir, dead));
    prune_start((struct pruning){&install->call, install->placement.mark, dir, dead,
                                 leave_on_pruned, done, PRUNE_MARKED});
}

struct prune_call {
    struct vfs_call call;
    const char *mark;
    unsigned keep;
    enum prune_scope scope;
};

static void prune_on_pruned(const struct pruning *pruning, int error)
{
    vfs_finish(pruning->call, error);
}

static void prune_on_walked(struct vfs_call *call)
{
    const struct prune_call *prune = container_of(call, struct prune_call, call);
    struct vfs_node *deepest = call->node, *stop;
    if (deepest == NULL || vfs_kind(deepest) != S_IFDIR)
        deepest = call->dir ? call->dir : call->path.at;
    size_t depth = 0;
    for (stop = deepest; stop != call->path.at; stop = stop->parent)
        depth++;
    for (stop = deepest; depth > prune->keep; depth--)
        stop = stop->parent;
    prune_start(
        (struct pruning){call, prune->mark, deepest, stop, prune_on_pruned, NULL, prune->scope});
}

static void prune_walk(void *arg, int error)
{
    (void)error; /* the previous list of quotas stays in force */
    vfs_walk(arg, VFS_WALK_PARTIAL, prune_on_walked);
}

static void prune_read_quotas(struct vfs_call *call)
{
    quotas_expire(call->vfs->fs);
    if (!quotas_wait_for_list(call->vfs->fs, prune_walk, call))
        prune_walk(call, 0);
}

/* A corrupt list keeps the directories, but must not fail every deletion of an object. */
static void prune_on_lists(struct vfs_call *call, int error)
{
    if (error == 0)
        prune_walk(call, 0);
    else
        vfs_finish(call, error == -EBADMSG || vfs_cause(call, error) == TOYSTORE_IO ? 0 : error);
}

static void prune_read_lists(struct vfs_call *call)
{
    vfs_read_directory_lists(call, prune_on_lists);
}

static void prune_path(struct vfs *vfs, struct vfs_path path, const char *mark, unsigned keep,
                       enum prune_scope scope, vfs_done_fn *done, void *arg)
{
    assert(path.flags == 0);
    struct prune_call *prune = base_alloc(sizeof *prune);
    vfs_call_init(&prune->call, NULL, vfs, path, done, arg);
    prune->mark = mark;
    prune->keep = keep;
    prune->scope = scope;
    vfs_call_start_restartable(&prune->call,
                               scope == PRUNE_MARKED ? prune_read_quotas : prune_read_lists, true);
}

void vfs_prune(struct vfs *vfs, struct vfs_path path, const char *mark, unsigned keep,
               vfs_done_fn *done, void *arg)
{
    prune_path(vfs, path, mark, keep, PRUNE_MARKED, done, arg);
}

void vfs_prune_expendable(struct vfs *vfs, struct vfs_path path, const char *mark, unsigned keep,
                          vfs_done_fn *done, void *arg)
{
    prune_path(vfs, path, mark, keep, PRUNE_EXPENDABLE, done, arg);
}

/* ---- hidden directories ----
 *
 * They are the entries of a directory whose FILEID is all zeroes, and which has no entry itself. To
 * the nodes, they and their files are like any others. */

struct hidden_call {
    struct vfs_call call;
    enum vfs_missing missing;
};

static void hidden_read(struct vfs_call *call);

static void hidden_on_put(void *arg, const struct toystore_result *result)
{
    struct vfs_call *call = arg;
    container_of(call, struct hidden_call, call)->missing = VFS_MISSING_FAILS;
    if (result->status == TOYSTORE_OK || result->status == TOYSTORE_CONFLICT)
        hidden_read(call);
    else
        vfs_finish(call, error_of(result));
}

static void hidden_on_read(void *arg, int error, const struct seen *seen)
{
    struct vfs_call *call = arg;
    struct fs *fs = call->vfs->fs;
    const struct hidden_call *hidden = container_of(call, struct hidden_call, call);
    if (error == -ENOENT && hidden->missing == VFS_MISSING_IS_MADE) {
        struct toystore_request request = put_over(call->key, TOYSTORE_DIRECTORY, NULL);
        int64_t now_ns = fs_wall_ns(fs);
        request.attributes = (struct toystore_attributes){.mode = S_IFDIR | 0700,
                                                          .atime_ns = now_ns,
                                                          .mtime_ns = now_ns,
                                                          .ctime_ns = now_ns,
                                                          .file = fs->face.op_new(fs->face.arg)};
        if (dir_renames_supported(fs))
            fs_submit(fs, &request, hidden_on_put, call);
        else
            vfs_finish(call, -EOPNOTSUPP);
        return;
    }
    if (error == 0) {
        struct inode *inode = inode_for(fs, 0, call->key, seen);
        inode_count_lookup(inode);
        call->node = vfs_node_new(&call->vfs->root, inode->id);
        inode_release(inode);
        vfs_describe(call, call->node);
    }
    vfs_finish(call, error);
}

static void hidden_read(struct vfs_call *call)
{
    dentry_stat(call->vfs->fs, call->key, 0, hidden_on_read, call);
}

void vfs_hidden(struct vfs *vfs, const char *name, enum vfs_missing missing, vfs_done_fn *done,
                void *arg)
{
    struct hidden_call *hidden = base_alloc(sizeof *hidden);
    struct vfs_call *call = &hidden->call;
    vfs_call_init(call, NULL, vfs, (struct vfs_path){0}, done, arg);
    struct file_key prefix;
    struct slice key;
    dirs_key(&prefix, &(struct toystore_op){0});
    int error = name_join(file_key_slice(&prefix), slice_str(name), &key);
    assert(error == 0);
    call->key = arena_copy(&call->arena, key);
    slice_free(key);
    hidden->missing = missing;
    vfs_call_start(call, hidden_read);
}
