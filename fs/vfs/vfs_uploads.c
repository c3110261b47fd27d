/* Support for unfinished uploads; see vfs_uploads.h. */
#include "vfs/vfs_uploads.h"

#include "fs/core/quotas/quotas.h"
#include "vfs/vfs_priv.h"

struct names_call {
    struct vfs_call call;
    uint64_t after;
};

static void names_on_listed(void *arg, const struct toystore_result *result)
{
    struct vfs_call *call = arg;
    size_t count = result->status == TOYSTORE_OK ? result->entry_count : 0;
    struct vfs_entry *entries = arena_alloc(&call->arena, (count + 1) * sizeof *entries);
    for (size_t i = 0; i < count; i++)
        entries[i] =
            (struct vfs_entry){.name = vfs_text(call, slice_from(result->entries[i].name))};
    call->result.entries = entries;
    call->result.count = count;
    call->result.next = count > 0 && result->more ? result->entries[count - 1].cookie : 0;
    vfs_finish(call, result->status == TOYSTORE_NOT_FOUND ? 0 : error_of(result));
}

static void names_start(struct vfs_call *call)
{
    struct file_key hidden_root;
    dirs_key(&hidden_root, &(struct toystore_op){0});
    struct toystore_request request = {.type = TOYSTORE_LIST,
                                       .key = bytes_of(file_key_slice(&hidden_root)),
                                       .after = container_of(call, struct names_call, call)->after};
    fs_submit(call->vfs->fs, &request, names_on_listed, call);
}

void vfs_hidden_names(struct vfs *vfs, uint64_t after, vfs_done_fn *done, void *arg)
{
    struct names_call *names = base_alloc(sizeof *names);
    vfs_call_init(&names->call, NULL, vfs, (struct vfs_path){0}, done, arg);
    names->after = after;
    vfs_call_start(&names->call, names_start);
}

/* Returns a file's last chunk that is being sent, or NULL. Earlier ones mostly arrive before it. */
static struct segment *find_unsent(struct fs *fs)
{
    LIST_ITEMS (struct content, content, &fs->contents->all, link) {
        const struct extents *top = &content->view.extents.top;
        for (size_t i = top->count; i-- > 0;)
            if (top->items[i].segment && top->items[i].segment->state == SEGMENT_SENDING)
                return top->items[i].segment;
    }
    return NULL;
}

static void await_on_chunk(void *arg, int error)
{
    struct vfs_call *call = arg;
    struct segment *unsent = error < 0 ? NULL : find_unsent(call->vfs->fs);
    if (unsent)
        segment_wait(unsent, await_on_chunk, call);
    else
        vfs_finish(call, error);
}

static void await_start(struct vfs_call *call)
{
    LIST_ITEMS (struct content, content, &call->vfs->fs->contents->all, link)
        content_send_tail(content);
    await_on_chunk(call, 0);
}

void vfs_await_chunks(struct vfs *vfs, vfs_done_fn *done, void *arg)
{
    struct vfs_call *call = vfs_call_new(vfs, (struct vfs_path){0}, done, arg);
    call->writes = true;
    vfs_call_start(call, await_start);
}

void vfs_copy_again(struct vfs_file *file)
{
    if (file->error == -ESTALE)
        file->error = 0;
}

void vfs_discount(struct vfs_node *directory, unsigned files, uint64_t bytes)
{
    quotas_discount(directory->vfs->fs, vfs_node_prefix(directory), files, bytes);
}

void vfs_discount_end(struct vfs *vfs, bool freed)
{
    quotas_discount_end(vfs->fs, freed);
}
