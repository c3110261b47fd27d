/* Estimates when a mount gave a key its present state, which the version list does not record.
 *
 * An early estimate would make a restore to a point in time skip a version, or take an attacker's
 * file, and would let a version expire early. So each source gives the latest possible time, and no
 * program can set it:
 *
 *   - a file: its ctime;
 *   - a missing path: the tombstone of its first missing name, or without one the ctime of that
 *     name's directory, which follows a removal only after a delay, and also follows other changes;
 *   - either: the ctime of each directory above it that has ever been moved.
 *
 * An object that S3 uploaded before versioning shows its mtime instead, which tags do not change.
 * So does a file that a restore or a mirror has copied together with the versions below it. */
#include "vfs/versions/object_key_call_state.h"

#include "fs/core/entries/rename_intent.h"
#include "fs/core/store/xattr_list.h"
#include "rules/request_flags.h"
#include "vfs/trusted_expiry_clock.h"

struct estimate {
    struct vfs_call call; /* call whose walk finds the last existing directory of a missing path */
    struct key_state *state;
    const struct list_entry *below;  /* the newest stored version, or NULL */
    const struct vfs_node *ancestor; /* next ancestor directory to check for a move */
    bool was_version;
};

static int64_t ctime_of(const struct vfs_node *node)
{
    return vfs_inode(node)->seen.attributes.ctime_ns;
}

static void estimate_end(struct estimate *estimate, int64_t added_ns)
{
    estimate->state->file.added_ns =
        estimate->below ? version_time_after(&estimate->below->version, added_ns) : added_ns;
    vfs_finish(&estimate->call, 0);
}

/* ---- the mount's clock ---- */

/* Corrects the estimate by the lag of slow clocks that the trusted clock has recorded. If the
 * result is still well before the previous version, uses the current time instead. */
static void placed_on_clock(void *arg, int error, const char *why, const struct trusted_time *time)
{
    const int64_t grace_ns = TRUSTED_CLOCK_GRACE_S * INT64_C(1000000000);
    struct estimate *estimate = arg;
    int64_t placed_ns = estimate->state->file.placed_ns;
    int64_t now_ns = fs_wall_ns(estimate->call.vfs->fs);
    if (error < 0 && error != -ENOENT) {
        estimate->call.result.why = vfs_text(&estimate->call, slice_str(why));
        vfs_finish(&estimate->call, error);
        return;
    }
    int64_t added_ns = time ? trusted_time_of_stamp(time, placed_ns) : placed_ns;
    bool is_unknown = estimate->below && added_ns < estimate->below->version.created_ns - grace_ns;
    if (is_unknown || added_ns > now_ns)
        added_ns = now_ns > placed_ns ? now_ns : placed_ns;
    estimate_end(estimate, added_ns);
}

static void end_with_placed(struct estimate *estimate)
{
    const struct vfs_config *config = &estimate->call.vfs->config;
    if (config->snapshot)
        placed_on_clock(estimate, -ENOENT, NULL, NULL);
    else
        trusted_clock_read(&config->face, placed_on_clock, estimate);
}

/* ---- a copy: the file is older than the data file of the version below it ---- */

static void copy_on_entry(void *arg, const struct toystore_result *result)
{
    struct estimate *estimate = arg;
    const struct key_state *state = estimate->state;
    bool is_copy = result->status == TOYSTORE_OK &&
                   result->versions[0].attributes.ctime_ns >= state->file.placed_ns;
    if (is_copy)
        estimate_end(estimate, state->file_attributes.mtime_ns);
    else
        end_with_placed(estimate);
}

static void copy_on_data(void *arg, const struct vfs_result *found)
{
    struct estimate *estimate = arg;
    if (found->error < 0)
        end_with_placed(estimate);
    else
        fs_get(estimate->call.vfs->fs, inode_key(vfs_inode(found->node)), 0, copy_on_entry,
               estimate);
}

static void copy_on_annex(void *arg, const struct vfs_result *found)
{
    struct estimate *estimate = arg;
    struct key_state *state = estimate->state;
    if (found->error < 0) {
        copy_on_data(estimate, found);
        return;
    }
    vfs_node_set(&state->data, vfs_node_ref(found->node));
    vfs_stat(state->call.vfs, key_state_data_path(state, estimate->below), copy_on_data, estimate);
}

static void choose_added(struct estimate *estimate)
{
    const struct key_state *state = estimate->state;
    const struct list_entry *below = estimate->below;
    int64_t placed_ns = state->file.placed_ns;
    int64_t mtime_ns = state->file_attributes.mtime_ns;
    bool may_be_copy = state->file.kind == VISIBLE_FILE && !estimate->was_version &&
                       !below->version.is_marker && below->version.created_ns < mtime_ns &&
                       mtime_ns < placed_ns;
    if (may_be_copy)
        vfs_annex(state->call.path.at, ANNEX_VERSIONS, VFS_MISSING_FAILS, copy_on_annex, estimate);
    else
        end_with_placed(estimate);
}

/* ---- moved directories ---- */

static void ancestors_next(struct estimate *estimate);

/* Takes the ancestor's ctime if it was ever renamed, which its location record shows, or if that
 * record cannot be read. */
static void ancestor_on_location(void *arg, int error, struct slice key,
                                 const struct toystore_op *version)
{
    struct estimate *estimate = arg;
    (void)version;
    if (error < 0 || key.size > 0)
        estimate->state->file.placed_ns = ctime_of(estimate->ancestor);
    estimate->ancestor = estimate->ancestor->parent;
    ancestors_next(estimate);
}

static void ancestors_next(struct estimate *estimate)
{
    struct key_state *state = estimate->state;
    for (; estimate->ancestor != state->call.path.at;
         estimate->ancestor = estimate->ancestor->parent) {
        const struct seen *seen = &vfs_inode(estimate->ancestor)->seen;
        if (seen->attributes.ctime_ns <= state->file.placed_ns)
            continue;
        if (seen->attributes.flags & TOYSTORE_FLAG_APART) {
            dir_location_read(state->call.vfs->fs, &seen->file, ancestor_on_location, estimate);
            return;
        }
        state->file.placed_ns = seen->attributes.ctime_ns;
    }
    choose_added(estimate);
}

/* ---- a missing file ---- */

static void missing_on_entry(void *arg, const struct toystore_result *result)
{
    struct estimate *estimate = arg;
    struct visible_file *file = &estimate->state->file;
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND) {
        vfs_finish(&estimate->call, error_of(result));
        return;
    }
    /* Whatever has the name now was put after the file had left it. */
    const uint64_t microsecond_ns = 1000;
    file->placed_ns = result->version_count > 0
                          ? (int64_t)(result->versions[0].time_us * microsecond_ns)
                          : ctime_of(estimate->ancestor);
    if (result->version_count == 0 && file->placed_ns < estimate->below->version.created_ns)
        /* the directory has missed the removal */
        file->placed_ns = fs_wall_ns(estimate->call.vfs->fs);
    ancestors_next(estimate);
}

static void missing_on_walked(struct vfs_call *call, int error)
{
    struct estimate *estimate = container_of(call, struct estimate, call);
    if (error == -ENOTDIR) { /* call->dir is the file in the way */
        vfs_node_set(&call->dir, vfs_node_ref(call->dir->parent));
        error = 0;
    }
    if (error == 0)
        error = vfs_find_key(call);
    if (error < 0) {
        vfs_finish(call, error);
        return;
    }
    estimate->ancestor = call->dir;
    struct toystore_request get = {
        .type = TOYSTORE_STAT, .key = bytes_of(call->key), .attributes.flags = GET_TOMBSTONE};
    fs_submit(call->vfs->fs, &get, missing_on_entry, estimate);
}

/* ---- the entry point ---- */

static void estimate_start(struct vfs_call *call)
{
    struct estimate *estimate = container_of(call, struct estimate, call);
    struct key_state *state = estimate->state;
    if (state->file.kind != VISIBLE_FILE) {
        vfs_walk_reporting(call, VFS_WALK_PARENT | VFS_WALK_PARTIAL, missing_on_walked);
        return;
    }
    state->file.placed_ns = state->file_attributes.ctime_ns;
    estimate->ancestor = state->file_node->parent;
    if (estimate->below || estimate->was_version)
        ancestors_next(estimate);
    else
        end_with_placed(estimate);
}

static void estimate_on_done(void *arg, const struct vfs_result *result)
{
    struct key_state *state = arg;
    state->estimated(state, key_state_note(state, result));
}

/* Returns true if the file has ever held a version. A write removes its stamp, but not its
 * label. */
static bool was_version(const struct vfs_node *file)
{
    struct slice xattrs = vfs_xattrs_of(&vfs_inode(file)->seen);
    struct slice name;
    struct slice value;
    return xattr_has(xattrs, XATTR_VERSION) || xattr_next(&xattrs, XATTR_LABEL, &name, &value);
}

static bool is_upload(const struct key_state *state)
{
    const struct toystore_attributes *attributes = &state->file_attributes;
    struct slice xattrs = vfs_xattrs_of(&vfs_inode(state->file_node)->seen);
    struct slice name;
    struct slice value;
    return attributes->mtime_ns <= attributes->ctime_ns &&
           ((attributes->flags & FLAG_INSTALLED) || xattr_next(&xattrs, "user.s3.", &name, &value));
}

/* Returns the newest version if the list's intent does not happen, or NULL. */
static const struct list_entry *newest_of(const struct version_list *list)
{
    for (size_t i = list->count; i-- > 0;)
        if (list->entries[i].state == ENTRY_STORED || list->entries[i].state == ENTRY_REMOVED)
            return &list->entries[i];
    return NULL;
}

void key_state_estimate_times(struct key_state *state, key_step_fn *done)
{
    const struct list_entry *below = newest_of(&state->list);
    bool is_file = state->file.kind == VISIBLE_FILE;
    bool is_moved_version = is_file && was_version(state->file_node);
    bool is_explained = intent_has_happened(&state->list.intent, &state->file) ||
                        (below && op_equal(&below->version.identity, &state->file.identity)) ||
                        (!is_file && (below == NULL || below->version.is_marker));
    if (is_explained || (below == NULL && !is_moved_version && is_upload(state))) {
        state->file.added_ns = is_file ? state->file_attributes.mtime_ns : 0;
        done(state, 0);
        return;
    }
    struct estimate *estimate = base_alloc(sizeof *estimate);
    vfs_call_init(&estimate->call, NULL, state->call.vfs, state->call.path, estimate_on_done,
                  state);
    estimate->state = state;
    estimate->below = below;
    estimate->was_version = is_moved_version;
    state->estimated = done;
    vfs_call_start(&estimate->call, estimate_start);
}
