/* Finds the stamp of a visible file, the extended attribute that names its version (list.h), and
 * stamps an existing file in place, so that programs which have it open keep it.
 *
 * The hard links of a file can be several keys. The first has XATTR_VERSION. Each other has a stamp
 * whose name depends on its key and on the first stamp, so it is valid only as long as that one is,
 * even if an older mount removes no more than the first. */
#include "vfs/versions/object_key_call_state.h"

#include "base/hash.h"
#include "fs/core/chunks/firm.h"
#include "fs/core/store/xattr_list.h"
#include "rules/hidden_bucket_dirs.h"

#include <inttypes.h>
#include <stdio.h>

enum { NAME_SIZE = sizeof XATTR_VERSION ".0123456789abcdef" };

static void name_further_stamp(struct toystore_op bucket, const char *key, struct slice first,
                               char ret[NAME_SIZE])
{
    uint64_t hash = hash64_seeded(slice_of(bucket.session, sizeof bucket.session), bucket.sequence);
    hash = hash64_seeded(first, hash64_seeded(slice_str(key), hash));
    snprintf(ret, NAME_SIZE, XATTR_VERSION ".%016" PRIx64, hash);
}

static bool decode_for(struct slice value, struct toystore_op bucket, const char *key,
                       struct version_stamp *ret)
{
    return version_stamp_decode(value, ret) && op_equal(&ret->bucket, &bucket) &&
           slice_equal(ret->key, slice_str(key));
}

struct version_stamp version_stamp_find(const struct vfs_node *bucket, const char *key,
                                        struct slice xattrs)
{
    struct version_stamp stamp;
    struct slice value;
    char name[NAME_SIZE];
    struct toystore_op id = bucket_id(bucket);
    if (xattr_get(xattrs, slice_str(XATTR_VERSION), &value) < 0)
        return (struct version_stamp){0};
    if (decode_for(value, id, key, &stamp))
        return stamp;
    name_further_stamp(id, key, value, name);
    bool is_found =
        xattr_get(xattrs, slice_str(name), &value) == 0 && decode_for(value, id, key, &stamp);
    return is_found ? stamp : (struct version_stamp){0};
}

struct toystore_op key_state_stamped(const struct key_state *state, struct slice xattrs)
{
    return version_stamp_find(state->call.path.at, state->call.path.text, xattrs).identity;
}

struct version_id versions_id_of_file(const struct vfs_node *bucket, const char *key,
                                      const struct vfs_node *file)
{
    const struct inode *inode = vfs_inode(file);
    bool is_open = inode->content && inode->content->loaded;
    return version_stamp_find(bucket, key,
                              is_open ? blob_slice(inode->content->view.xattrs)
                                      : vfs_xattrs_of(&inode->seen))
        .id;
}

/* ---- stamping ---- */

static void stamp_on_set(void *arg, int error)
{
    struct key_state *state = arg;
    state->stamped(state, error == -ESTALE || error == -ENOENT ? -ECANCELED : error);
}

static struct change stamp_change(const struct key_state *state,
                                  const struct object_version *version)
{
    const struct inode *inode = vfs_inode(state->file_node);
    const char *key = state->call.path.text;
    struct toystore_op bucket = bucket_id(state->call.path.at);
    char name[NAME_SIZE] = XATTR_VERSION;
    struct version_stamp other;
    struct slice first;
    struct buf value = {0};
    if (state->file.has_other_names &&
        xattr_get(vfs_xattrs_of(&inode->seen), slice_str(XATTR_VERSION), &first) == 0 &&
        !decode_for(first, bucket, key, &other))
        name_further_stamp(bucket, key, first, name);
    version_stamp_encode(
        &(struct version_stamp){version->id, version->identity, bucket, slice_str(key)}, &value);
    return (struct change){.type = CHANGE_XATTR,
                           .name = blob_copy(slice_str(name)),
                           .value = buf_take(&value),
                           .set = IF_UNWRITTEN,
                           .attributes = state->file_attributes};
}

void key_state_stamp(struct key_state *state, const struct object_version *version,
                     key_step_fn *done)
{
    struct change change = stamp_change(state, version);
    state->stamped = done;
    inode_change(vfs_inode(state->file_node), &change, 1, false, 0, stamp_on_set, state);
}

/* ---- the stamp and the twin number of an inline file ---- */

struct promotion {
    struct key_state *state;
    const struct object_version *version;
    struct content *content; /* reference to the content of the inline file being promoted */
    struct promotion_twin twin;
};

static void promote_end(void *arg, int outcome)
{
    struct promotion *promotion = arg;
    content_unref(promotion->content);
    stamp_on_set(promotion->state, outcome);
}

static void promote_on_synced(void *arg, int error)
{
    promote_end(arg, error < 0 ? -ETIMEDOUT : 0);
}

static void promote_on_published(void *arg, int error)
{
    struct promotion *promotion = arg;
    const struct content *content = promotion->content;
    const struct published *base = &content->base;
    if (error < 0 || content_is_unlinked(content)) {
        promote_end(promotion, error < 0 ? error : -ESTALE);
        return;
    }
    if (!promotion->twin.is_put) {
        promote_end(promotion, VFS_AGAIN);
        return;
    }
    struct firm *batch = firm_new(content->fs); /* it sends nothing if both puts were durable */
    firm_record(batch, &content->file, base->record_op);
    firm_name(batch, content->key, base->name_op);
    firm_sync(batch, promote_on_synced, promotion);
}

static void promote_on_loaded(void *arg, int error)
{
    struct promotion *promotion = arg;
    if (error < 0) {
        promote_end(promotion, error);
        return;
    }
    struct change change = stamp_change(promotion->state, promotion->version);
    struct publish_options options = {.majority = true, .durable = true, .twin = &promotion->twin};
    change.awaited = true;
    content_change(promotion->content, change);
    content_publish_with(promotion->content, options, promote_on_published, promotion);
}

bool key_state_may_promote(const struct key_state *state)
{
    const struct inode *inode = vfs_inode(state->file_node);
    return inode->seen.kind == TOYSTORE_FILE && inode->seen.value != NULL && !inode->seen.sibling &&
           inode->content == NULL;
}

void key_state_promote(struct key_state *state, const struct object_version *version,
                       key_step_fn *done)
{
    struct inode *inode = vfs_inode(state->file_node);
    struct promotion *promotion = arena_alloc(&state->call.arena, sizeof *promotion);
    assert(key_state_may_promote(state));
    uint64_t twin =
        version_twin(slice_str(state->call.path.text), op_from_public(version->identity));
    *promotion = (struct promotion){
        state, version, inode_content(inode), {.number = twin, .over = inode->seen.op}};
    state->stamped = done;
    content_revalidate(promotion->content, &inode->seen, false, promote_on_loaded, promotion);
}

/* ---- the twin number ---- */

static void twin_on_put(void *arg, const struct toystore_result *result)
{
    struct key_state *state = arg;
    state->stamped(state, result->status == TOYSTORE_CONFLICT ? -ECANCELED : error_of(result));
}

static void twin_on_entry(void *arg, const struct toystore_result *result)
{
    struct key_state *state = arg;
    const struct inode *inode = vfs_inode(state->file_node);
    const struct toystore_version *entry = result->versions;
    if (result->status != TOYSTORE_OK || result->version_count != 1 ||
        entry->kind != TOYSTORE_REFERENCE ||
        !op_equal(&entry->attributes.file, &inode->seen.file)) {
        state->stamped(state, result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND
                                  ? -ECANCELED
                                  : error_of(result));
        return;
    }
    if (entry->attributes.rdev == state->twin) {
        state->stamped(state, -EALREADY);
        return;
    }
    struct match match;
    match_of(&match, &entry->op, NULL);
    struct toystore_request put = put_over(state->call.key, TOYSTORE_REFERENCE, &match);
    put.attributes = entry->attributes;
    put.attributes.flags |= FLAG_VERSIONED;
    put.attributes.rdev = state->twin;
    put.value = entry->value;
    put.extra = entry->extra;
    fs_submit(state->call.vfs->fs, &put, twin_on_put, state);
}

/* Addresses the entry by the object's key, and not by the inode, which would follow a rename. */
void key_state_twin(struct key_state *state, const struct toystore_op *identity, key_step_fn *done)
{
    struct vfs_call *call = &state->call;
    const char *slash = strrchr(call->path.text, '/');
    call->name = vfs_text(call, slice_str(slash ? slash + 1 : call->path.text));
    vfs_node_set(&call->dir, vfs_node_ref(state->file_node->parent));
    int error = vfs_find_key(call);
    state->twin = version_twin(slice_str(state->call.path.text), op_from_public(*identity));
    state->stamped = done;
    if (error < 0)
        done(state, error);
    else
        fs_get(call->vfs->fs, call->key, 0, twin_on_entry, state);
}
