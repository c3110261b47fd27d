/* Lists a page of a directory in name order, with one request; see vfs_list_sorted.h. A name that
 * is being renamed appears twice, as a file and as a directory. A lookup waits for the rename, and
 * decides which of the two entries stays. */
#include "vfs/vfs_list_sorted.h"

#include "fs/core/entries/dentry_read.h"
#include "vfs/vfs_priv.h"

struct sorted_call {
    struct vfs_call call;
    struct toystore_request request;
    struct vfs_entry *entries; /* listed entries; the result gets those before `at` that exist */
    bool *is_moving;           /* for each entry, true if it is being renamed */
    size_t count, at;
};

static mode_t kind_of(enum toystore_kind kind, mode_t mode)
{
    return kind == TOYSTORE_DIRECTORY ? S_IFDIR : (mode & S_IFMT) ? mode & S_IFMT : S_IFREG;
}

static void sorted_resolve(struct sorted_call *sorted);

static void sorted_on_lookup(void *arg, int error, const struct seen *seen)
{
    struct sorted_call *sorted = arg;
    if (error < 0 && error != -ENOENT) {
        vfs_finish(&sorted->call, error);
        return;
    }
    struct vfs_entry entry = sorted->entries[sorted->at++];
    if (error == 0 && (seen->kind == TOYSTORE_DIRECTORY) == S_ISDIR(entry.attr.st_mode)) {
        entry.attr.st_mode = kind_of(seen->kind, seen->attributes.mode);
        sorted->entries[sorted->call.result.count++] = entry;
    }
    sorted_resolve(sorted);
}

static void sorted_resolve(struct sorted_call *sorted)
{
    struct vfs_call *call = &sorted->call;
    while (sorted->at < sorted->count && !sorted->is_moving[sorted->at])
        sorted->entries[call->result.count++] = sorted->entries[sorted->at++];
    if (sorted->at == sorted->count) {
        vfs_finish(call, 0);
        return;
    }
    call->name = vfs_text(call, slice_str(sorted->entries[sorted->at].name));
    int error = vfs_find_key(call);
    if (error < 0)
        vfs_finish(call, error);
    else
        dentry_stat(call->vfs->fs, call->key, 0, sorted_on_lookup, sorted);
}

static void sorted_on_listed(void *arg, const struct toystore_result *result)
{
    struct sorted_call *sorted = arg;
    struct vfs_call *call = &sorted->call;
    if (result->status != TOYSTORE_OK) {
        vfs_finish(call, result->status == TOYSTORE_NO_METHOD ? -EOPNOTSUPP : error_of(result));
        return;
    }
    sorted->entries =
        arena_alloc(&call->arena, (result->entry_count + 1) * sizeof *sorted->entries);
    sorted->is_moving = arena_alloc(&call->arena, (result->entry_count + 1) * sizeof(bool));
    for (size_t i = 0; i < result->entry_count; i++) {
        const struct toystore_entry *from = &result->entries[i];
        if (name_check(slice_from(from->name)) < 0)
            continue;
        sorted->is_moving[sorted->count] = from->attributes.flags & TOYSTORE_FLAG_MOVING;
        sorted->entries[sorted->count++] =
            (struct vfs_entry){.name = vfs_text(call, slice_from(from->name)),
                               .attr.st_mode = kind_of(from->kind, from->attributes.mode)};
    }
    call->result.entries = sorted->entries;
    call->result.next = result->more;
    if (result->more)
        call->result.bytes = arena_copy(&call->arena, slice_from(result->versions[0].value));
    sorted_resolve(sorted);
}

static void sorted_start(struct vfs_call *call)
{
    struct sorted_call *sorted = container_of(call, struct sorted_call, call);
    vfs_node_set(&call->dir, vfs_node_ref(call->path.at));
    sorted->request.key = bytes_of(vfs_node_prefix(call->dir));
    if (call->vfs->config.snapshot)
        vfs_finish(call, -EOPNOTSUPP);
    else
        fs_submit(call->vfs->fs, &sorted->request, sorted_on_listed, sorted);
}

void vfs_list_sorted(struct vfs_node *directory, const struct vfs_sorted_range *range,
                     vfs_done_fn *done, void *arg)
{
    assert(range->limit > 0);
    struct sorted_call *sorted = base_alloc(sizeof *sorted);
    struct vfs_call *call = &sorted->call;
    vfs_call_init(call, NULL, directory->vfs, (struct vfs_path){.at = directory}, done, arg);
    sorted->request =
        (struct toystore_request){.type = TOYSTORE_LIST_SORTED,
                                  .value = bytes_of(arena_copy(&call->arena, range->from)),
                                  .extra = bytes_of(arena_copy(&call->arena, range->prefix)),
                                  .limit = (unsigned)min_size(range->limit, VFS_LIST_MAX)};
    vfs_call_start(call, sorted_start);
}

void vfs_allow_prefetch(struct vfs *vfs, bool is_allowed)
{
    vfs->skips_prefetch = !is_allowed;
}
