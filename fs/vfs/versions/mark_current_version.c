/* versions_tie(): makes an existing visible file count as the copy of a stored version.
 * The list does not change. The file gets the stamp, and then its entry gets the twin number, so
 * that the two count once against quotas (rules/hidden_bucket_dirs.h). An inline file gets both at
 * once. */
#include "vfs/versions/object_key_call_state.h"

#include "fs/core/quotas/quotas.h"

struct tie {
    struct key_state state;
    struct version_id id;
    struct tied_file file;
    /* Identity of the stored version that the file is to be a copy of. */
    struct toystore_op identity;
};

static void tie_on_twinned(struct key_state *state, int error)
{
    const struct vfs_node *node = state->file_node;
    if (error == 0)
        quotas_count(node->vfs->fs, vfs_node_prefix(node->parent), -1,
                     inode_stored(vfs_inode(node)));
    vfs_finish(&state->call, error == -EALREADY ? 0 : error);
}

static void tie_on_checked(struct key_state *state, int error)
{
    struct tie *tie = container_of(state, struct tie, state);
    if (error < 0 || !op_equal(&state->file.identity, &tie->identity))
        vfs_finish(&state->call, error < 0 ? error : -ECANCELED);
    else
        key_state_twin(state, &tie->identity, tie_on_twinned);
}

static void tie_on_stamped(struct key_state *state, int error)
{
    if (error < 0)
        vfs_finish(&state->call, error);
    else
        key_state_read(state, tie_on_checked);
}

static void tie_on_promoted(struct key_state *state, int error)
{
    if (error == VFS_AGAIN)
        tie_on_stamped(state, 0);
    else
        tie_on_twinned(state, error);
}

static void tie_on_read(struct key_state *state, int error)
{
    struct tie *tie = container_of(state, struct tie, state);
    const struct visible_file *file = &state->file;
    if (error < 0 || file->kind != VISIBLE_FILE || file->size != tie->file.size ||
        state->file_attributes.mtime_ns != tie->file.mtime_ns) {
        vfs_finish(&state->call, error);
        return;
    }
    const struct list_entry *entry = version_list_stored(&state->list, &tie->id);
    if (entry == NULL || entry->version.is_marker || file->size != entry->version.size ||
        (file->has_other_names && !tie->file.may_have_links)) {
        vfs_finish(&state->call, -ECANCELED);
        return;
    }
    tie->identity = entry->version.identity;
    if (op_equal(&file->identity, &tie->identity))
        key_state_twin(state, &tie->identity, tie_on_twinned);
    else if (key_state_may_promote(state))
        key_state_promote(state, &entry->version, tie_on_promoted);
    else
        key_state_stamp(state, &entry->version, tie_on_stamped);
}

static void tie_start(struct vfs_call *call)
{
    key_state_read_once(container_of(call, struct key_state, call), tie_on_read);
}

void versions_tie(struct vfs_node *bucket, const char *key, const struct version_id *id,
                  struct tied_file file, vfs_done_fn *done, void *arg)
{
    static const struct vfs_call_kind kind = {.release = key_state_release};
    struct tie *tie = base_alloc(sizeof *tie);
    key_state_init(&tie->state, &kind, bucket, key, done, arg);
    tie->state.call.writes = true;
    tie->id = *id;
    tie->file = file;
    vfs_call_start(&tie->state.call, tie_start);
}
