/* Staged and edited files (vfs_file_install.h). Both keep their changes back until they are
 * committed or installed; the file layer's log replays an edit on top of concurrent ones. */
#include "fs/core/chunks/firm.h"
#include "fs/core/store/xattr_list.h"
#include "vfs/vfs_priv.h"

void vfs_hold_back(struct vfs_file *file)
{
    struct handle *handle = handle_get(file->vfs->fs, file->handle);
    file->name = base_string(slice_of(NULL, 0));
    file->allowance = UINT64_MAX; /* quotas apply when the file is installed */
    file->marks = file->vfs->marks;
    handle->written = true;
    content_hold(handle->content, (struct toystore_op){0});
}

static void stage_on_opened(void *arg, const struct fs_answer *answer)
{
    *(struct fs_answer *)arg = *answer;
}

struct vfs_file *vfs_stage(struct vfs *vfs)
{
    struct fs_answer answer = {.error = -EINPROGRESS};
    fs_tmpfile(vfs->fs, FS_ROOT, 0600, O_WRONLY, vfs_caller, stage_on_opened, &answer);
    assert(answer.error == 0); /* it needs no request */
    struct vfs_node *node = vfs_node_new(&vfs->root, answer.node);
    struct vfs_file *file = vfs_file_new(node, answer.handle);
    vfs_node_unref(node);
    vfs_hold_back(file);
    return file;
}

/* ---- opening ---- */

static void edit_on_opened(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    if (answer->error == 0) {
        struct vfs_file *file = call->result.file = vfs_file_new(call->node, answer->handle);
        vfs_hold_back(file);
        vfs_describe(call, call->node);
        vfs_describe_xattrs(call, blob_slice(vfs_content(file)->view.xattrs));
        file->version = call->result.version;
    }
    vfs_finish(call, answer->error);
}

static void edit_on_walked(struct vfs_call *call)
{
    if (vfs_kind(call->node) == S_IFREG && vfs_inode(call->node)->seen.kind == TOYSTORE_REFERENCE)
        fs_open(call->vfs->fs, call->node->id, O_RDWR | FS_OPEN_WHOLE, vfs_caller, edit_on_opened,
                call);
    else
        vfs_finish(call, -EINVAL);
}

void vfs_edit(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg)
{
    vfs_call_start_at_path(vfs_call_new(vfs, path, done, arg), edit_on_walked, true);
}

/* ---- changing ---- */

uint64_t vfs_stored(const struct vfs_file *file)
{
    return vfs_content(file)->view.extents.bytes;
}

/* Turns a range of the file into a hole. Unlike content_punch(), this also covers data that another
 * client publishes beyond the end. */
void vfs_punch(struct vfs_file *file, struct vfs_range range)
{
    content_change(
        vfs_content(file),
        (struct change){.type = CHANGE_PUNCH, .offset = range.offset, .length = range.size});
}

void vfs_gather(struct vfs_file *file, const struct vfs_range *ranges, size_t count)
{
    struct content *content = vfs_content(file);
    struct extent_map before = {0};
    struct extent piece;
    uint64_t size = 0;
    content_hold(content, file->version);
    extent_map_copy(&before, &content->view.extents);
    bool is_durable = extent_map_is_durable(&before);
    enum find_result result = FIND_NOTHING;
    content_truncate(content, 0, false);
    for (size_t i = 0; i < count && result != FIND_UNKNOWN; i++) {
        struct file_range rest = {ranges[i].offset, ranges[i].offset + ranges[i].size};
        for (; (result = extent_map_find(&before, rest, NULL, &piece)) == FIND_FOUND;
             rest.offset = piece.offset + piece.size) {
            piece.segment->synced = piece.segment->synced || is_durable;
            content_change(content,
                           (struct change){.type = CHANGE_WRITE,
                                           .offset = size + piece.offset - ranges[i].offset,
                                           .size = piece.size,
                                           .start = piece.start,
                                           .segment = segment_ref(piece.segment)});
        }
        size += ranges[i].size;
    }
    content_change(content, (struct change){.type = CHANGE_GROW, .offset = size});
    extent_map_free(&before);
    vfs_file_reaches(file, size);
    /* A lookup may have loaded a newer version. */
    if (result == FIND_UNKNOWN || !op_equal(&file->version, content_op(content)))
        file->error = -EAGAIN;
}

/* ---- committing ---- */

struct edit_commit_call {
    struct vfs_call call;
    struct vfs_file *file;
    const char *mark;
    uint64_t started_ns;
};

static struct edit_commit_call *commit_of(struct vfs_call *call)
{
    return container_of(call, struct edit_commit_call, call);
}

static void commit_on_synced(void *arg, const struct fs_answer *answer)
{
    vfs_finish(arg, answer->error < 0 ? -ETIMEDOUT : 0);
}

/* Finishes a commit once the edit is published, with -ECANCELED if the file was removed. Calls
 * fsync first only if syncs have failed or were paused meanwhile; otherwise the publication has
 * synced the new chunks. An fsync every time would name all chunks of the file again. */
static void commit_on_published(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    const struct edit_commit_call *commit = commit_of(call);
    struct fs *fs = call->vfs->fs;
    if (content_is_unlinked(vfs_content(commit->file)) || answer->error == -ESTALE)
        vfs_finish(call, -ECANCELED);
    else if (answer->error == 0 && fs->chunks->sync_again_ns >= commit->started_ns)
        fs_fsync(fs, commit->file->handle, commit_on_synced, call);
    else
        vfs_finish(call, answer->error);
}

static void commit_on_loaded(void *arg, int error)
{
    struct vfs_call *call = arg;
    const struct edit_commit_call *commit = commit_of(call);
    struct content *content = vfs_content(commit->file);
    content_require_xattr(content, commit->mark);
    if (error < 0)
        vfs_finish(call, error == -ENOENT || error == -ESTALE ? -ECANCELED : error);
    else if (!xattr_has(blob_slice(content->view.xattrs), commit->mark))
        vfs_finish(call, -ECANCELED);
    else
        fs_flush(call->vfs->fs, commit->file->handle, commit_on_published, call);
}

static void commit_on_read(void *arg, int error, const struct seen *seen)
{
    struct vfs_call *call = arg;
    if (error < 0)
        commit_on_loaded(call, error);
    else
        content_revalidate(vfs_content(commit_of(call)->file), seen, false, commit_on_loaded, call);
}

/* Starts a commit by reading the file's current version, or fails it if a write has failed. After a
 * long edit the file has usually changed. Reading it first saves a put that would conflict, and
 * whose chunks could then not be deleted before this node's session ends. */
static void commit_start(struct vfs_call *call)
{
    const struct edit_commit_call *commit = commit_of(call);
    if (commit->file->error < 0)
        vfs_finish(call, commit->file->error);
    else
        inode_revalidate(vfs_inode(commit->file->node), commit_on_read, call);
}

static int commit_finish(struct vfs_call *call, int error)
{
    vfs_close(commit_of(call)->file);
    return error;
}

void vfs_edit_commit(struct vfs_file *file, const char *mark, vfs_done_fn *done, void *arg)
{
    static const struct vfs_call_kind kind = {.finish = commit_finish};
    assert(file->vfs->config.durable);
    struct edit_commit_call *commit = base_alloc(sizeof *commit);
    vfs_file_call_init(&commit->call, &kind, file, done, arg);
    commit->file = file;
    commit->mark = mark;
    commit->started_ns = fs_now_ns(file->vfs->fs);
    vfs_call_start(&commit->call, commit_start);
}
