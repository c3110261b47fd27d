/* versions_tie(): makes an existing visible file count as the copy of the newest stored version.
 * The list does not change. The file gets the stamp, and then its entry gets the twin number, so
 * that the two count once against quotas (rules/annex.h). */
#include "vfs/versions/key_state.h"

#include "fs/core/quotas/quotas.h"
#include "fs/core/store/xattr_list.h"
#include "rules/annex.h"

struct tie {
    struct key_state state;
    struct version_id id;
    struct toystore_op if_version;
    struct toystore_op identity; /* of the version */
    uint32_t content_version;    /* at which the caller knows the contents */
};

static void tie_on_twinned(void *arg, const struct toystore_result *result)
{
    struct tie *tie = arg;
    const struct vfs_node *node = tie->state.file_node;
    if (result->status == TOYSTORE_OK)
        quotas_count(node->vfs->fs, vfs_node_prefix(node->parent), -1,
                     inode_stored(vfs_inode(node)));
    vfs_finish(&tie->state.call,
               result->status == TOYSTORE_CONFLICT ? -ECANCELED : error_of(result));
}

static void tie_on_entry(void *arg, const struct toystore_result *result)
{
    struct tie *tie = arg;
    struct vfs_call *call = &tie->state.call;
    const struct inode *inode = vfs_inode(tie->state.file_node);
    const struct toystore_version *entry = result->versions;
    if (result->status != TOYSTORE_OK || result->version_count != 1 ||
        entry->kind != TOYSTORE_REFERENCE ||
        !op_equal(&entry->attributes.file, &inode->seen.file)) {
        vfs_finish(call, result->status == TOYSTORE_OK ? -ECANCELED : error_of(result));
        return;
    }
    uint64_t twin = version_twin(slice_str(call->path.text), op_from_public(tie->identity));
    if (entry->attributes.rdev == twin) {
        vfs_finish(call, 0);
        return;
    }
    struct match match;
    match_of(&match, &entry->op, NULL);
    struct toystore_request put = put_over(inode_key(inode), TOYSTORE_REFERENCE, &match);
    put.attributes = entry->attributes;
    put.attributes.flags |= FLAG_VERSIONED;
    put.attributes.rdev = twin;
    put.value = entry->value;
    put.extra = entry->extra;
    fs_submit(call->vfs->fs, &put, tie_on_twinned, tie);
}

static void tie_twin(struct tie *tie)
{
    struct toystore_request get = {.type = TOYSTORE_GET,
                                   .key = bytes_of(inode_key(vfs_inode(tie->state.file_node)))};
    fs_submit(tie->state.call.vfs->fs, &get, tie_on_entry, tie);
}

/* An empty value removes the stamp. */
static void set_stamp(struct tie *tie, struct slice value, void (*done)(void *arg, int error))
{
    struct change change = {.type = CHANGE_XATTR,
                            .name = blob_copy(slice_str(XATTR_VERSION)),
                            .value = value.size > 0 ? blob_copy(value) : NULL};
    inode_change(vfs_inode(tie->state.file_node), &change, 1, false, 0, done, tie);
}

static void tie_on_undone(void *arg, int error)
{
    vfs_finish(&((struct tie *)arg)->state.call,
               error < 0 && error != -ENODATA ? error : -ECANCELED);
}

/* Setting an attribute is not conditional, so another client may have written just before. */
static void tie_on_checked(struct key_state *state, int error)
{
    struct tie *tie = container_of(state, struct tie, state);
    if (error < 0 || !op_equal(&state->file.identity, &tie->identity))
        vfs_finish(&state->call, error < 0 ? error : -ECANCELED);
    else if (vfs_node_identity(state->file_node).content_version != tie->content_version)
        set_stamp(tie, slice_str(""), tie_on_undone);
    else
        tie_twin(tie);
}

static void tie_on_stamped(void *arg, int error)
{
    struct tie *tie = arg;
    if (error < 0)
        vfs_finish(&tie->state.call, error == -ESTALE ? -ECANCELED : error);
    else
        key_state_read(&tie->state, tie_on_checked);
}

static void tie_on_read(struct key_state *state, int error)
{
    struct tie *tie = container_of(state, struct tie, state);
    struct vfs_call *call = &state->call;
    const struct list_entry *newest = error < 0 ? NULL : version_list_stored(&state->list, NULL);
    if (newest == NULL || newest->version.is_marker ||
        !version_id_equal(&newest->version.id, &tie->id) || state->file.kind != VISIBLE_FILE ||
        state->file.size != newest->version.size ||
        !op_equal(&state->file.version, &tie->if_version)) {
        vfs_finish(call, error < 0 ? error : -ECANCELED);
        return;
    }
    tie->identity = newest->version.identity;
    tie->content_version = vfs_node_identity(state->file_node).content_version;
    if (op_equal(&state->file.identity, &tie->identity)) {
        tie_twin(tie);
        return;
    }
    struct buf stamp = {0};
    version_stamp_encode(&(struct version_stamp){tie->id, tie->identity, bucket_id(call->path.at),
                                                 slice_str(call->path.text)},
                         &stamp);
    set_stamp(tie, buf_slice(&stamp), tie_on_stamped);
    buf_free(&stamp);
}

static void tie_start(struct vfs_call *call)
{
    key_state_read(container_of(call, struct key_state, call), tie_on_read);
}

void versions_tie(struct vfs_node *bucket, const char *key, const struct version_id *id,
                  struct toystore_op if_version, vfs_done_fn *done, void *arg)
{
    static const struct vfs_call_kind kind = {.release = key_state_release};
    struct tie *tie = base_alloc(sizeof *tie);
    key_state_init(&tie->state, &kind, bucket, key, done, arg);
    tie->state.call.writes = true;
    tie->id = *id;
    tie->if_version = if_version;
    vfs_call_start(&tie->state.call, tie_start);
}
