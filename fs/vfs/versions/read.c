/* Reads an S3 object's version history, and opens one version. Neither changes anything, so both
 * work on a snapshot. */
#include "vfs/versions/object_key_call_state.h"

/* ---- versions_read() ---- */

struct history_call {
    struct key_state state;
    struct version_history *history;
};

static void history_on_read(struct key_state *state, int error)
{
    if (error == 0)
        version_history_derive(&state->list, &state->file,
                               container_of(state, struct history_call, state)->history);
    vfs_finish(&state->call, error);
}

static void history_start(struct vfs_call *call)
{
    key_state_read(container_of(call, struct key_state, call), history_on_read);
}

static void stored_on_read(struct key_state *state, int error)
{
    struct version_history *history = container_of(state, struct history_call, state)->history;
    if (error == 0)
        version_history_of_list(&state->list, &state->file, history);
    if (history->count > 0 && op_equal(&history->versions[0].identity, &state->file.identity))
        history->file_version = state->file.version;
    history->file_identity = state->file.identity;
    vfs_finish(&state->call, error);
}

static void stored_start(struct vfs_call *call)
{
    key_state_read(container_of(call, struct key_state, call), stored_on_read);
}

static void stored_start_short(struct vfs_call *call)
{
    struct key_state *state = container_of(call, struct key_state, call);
    state->refuses_long_list = true;
    key_state_read_stored(state, stored_on_read);
}

static void history_read(struct vfs_node *bucket, const char *key, struct version_history *ret,
                         vfs_step_fn *start, vfs_done_fn *done, void *arg)
{
    static const struct vfs_call_kind kind = {.release = key_state_release};
    struct history_call *read = base_alloc(sizeof *read);
    key_state_init(&read->state, &kind, bucket, key, done, arg);
    *ret = (struct version_history){0};
    read->history = ret;
    vfs_call_start(&read->state.call, start);
}

void versions_read(struct vfs_node *bucket, const char *key, struct version_history *ret,
                   vfs_done_fn *done, void *arg)
{
    history_read(bucket, key, ret, history_start, done, arg);
}

void versions_read_stored(struct vfs_node *bucket, const char *key, struct version_history *ret,
                          vfs_done_fn *done, void *arg)
{
    history_read(bucket, key, ret, stored_start, done, arg);
}

void versions_read_stored_short(struct vfs_node *bucket, const char *key,
                                struct version_history *ret, vfs_done_fn *done, void *arg)
{
    history_read(bucket, key, ret, stored_start_short, done, arg);
}

/* ---- versions_open() ---- */

struct open_call {
    struct key_state state;
    bool wants_current;
    struct version_id id;
    enum versions_access access;
    struct object_version *version;
    struct toystore_op missing; /* the identity of the data file that the last try did not find */
    unsigned tries;
};

static struct open_call *open_of(struct key_state *state)
{
    return container_of(state, struct open_call, state);
}

static void open_on_read(struct key_state *state, int error);

static void open_again(struct open_call *open)
{
    enum { TRIES_MAX = 100 };
    if (++open->tries < TRIES_MAX)
        key_state_read(&open->state, open_on_read);
    else
        vfs_finish(&open->state.call, -EAGAIN);
}

static void open_end(struct open_call *open, const struct vfs_result *found)
{
    struct vfs_call *call = &open->state.call;
    struct vfs_attributes copy = vfs_attributes_copy(
        call, &(struct vfs_attributes){
                  .set = VFS_SET_XATTRS, .xattrs = found->xattrs, .xattr_count = found->count});
    call->result = *found;
    call->result.node = vfs_node_ref(found->node);
    call->result.xattrs = copy.xattrs;
    call->result.bytes = slice_of(vfs_text(call, found->bytes), found->bytes.size);
    vfs_finish(call, key_state_note(&open->state, found));
}

static void open_inspect(struct open_call *open, struct vfs_path path, vfs_done_fn *done)
{
    if (open->access == VERSIONS_OPEN)
        vfs_inspect_open(open->state.call.vfs, path, done, open);
    else
        vfs_inspect(open->state.call.vfs, path, done, open);
}

static void open_on_file(void *arg, const struct vfs_result *found)
{
    struct open_call *open = arg;
    bool has_changed = found->error == 0 ? !op_equal(&found->version, &open->state.file.version)
                                         : found->error == -ENOENT || found->error == -ENOTDIR;
    if (!has_changed) {
        open_end(open, found);
        return;
    }
    vfs_close(found->file);
    open_again(open);
}

/* Reads the list again if the data file is missing. A data file is removed only after its version
 * has left the list, so it is lost only if the list still has the version. */
static void open_on_data(void *arg, const struct vfs_result *found)
{
    struct open_call *open = arg;
    if (found->error != -ENOENT) {
        open_end(open, found);
    } else if (op_equal(&open->missing, &open->version->identity)) {
        vfs_finish(&open->state.call, key_state_note_data(&open->state, found));
    } else {
        open->missing = open->version->identity;
        open_again(open);
    }
}

static void open_data(struct key_state *state, int error)
{
    struct open_call *open = open_of(state);
    const struct list_entry *entry = version_list_find(&state->list, &open->version->identity);
    if (error < 0)
        vfs_finish(&state->call, error);
    else
        open_inspect(open, key_state_data_path(state, entry), open_on_data);
}

static void open_on_read(struct key_state *state, int error)
{
    struct open_call *open = open_of(state);
    struct version_history history = {0};
    if (error == 0)
        version_history_derive(&state->list, &state->file, &history);
    const struct object_version *found =
        open->wants_current ? history.versions : version_history_find(&history, &open->id);
    if (error == 0 && (found == NULL || history.count == 0))
        error = -ENOENT;
    else if (error == 0 && (*open->version = *found).is_marker)
        error = -ENODATA;
    open->version->place = NULL;
    version_history_free(&history);
    if (error < 0)
        vfs_finish(&state->call, error);
    else if (open->wants_current || !open->version->is_stored ||
             version_list_find(&state->list, &open->version->identity)->state == ENTRY_ADDED)
        open_inspect(open, state->call.path, open_on_file);
    else
        key_state_find_data(state, open_data);
}

/* Opens a stored version from the list alone. Reads the visible file only for any other ID. */
static void open_on_list(struct key_state *state, int error)
{
    struct open_call *open = open_of(state);
    const struct list_entry *entry =
        error < 0 ? NULL : version_list_stored(&state->list, &open->id);
    if (entry)
        *open->version = entry->version;
    open->version->place = NULL;
    if (error < 0)
        vfs_finish(&state->call, error);
    else if (entry && !entry->version.is_marker)
        key_state_find_data(state, open_data);
    else
        key_state_read(state, open_on_read);
}

static void open_start(struct vfs_call *call)
{
    struct open_call *open = container_of(call, struct open_call, state.call);
    if (open->wants_current || version_id_is_null(&open->id))
        key_state_read(&open->state, open_on_read);
    else
        key_state_read_list(&open->state, open_on_list);
}

void versions_open(struct vfs_node *bucket, const char *key, const struct version_id *id,
                   enum versions_access access, struct object_version *ret, vfs_done_fn *done,
                   void *arg)
{
    static const struct vfs_call_kind kind = {.release = key_state_release};
    struct open_call *open = base_alloc(sizeof *open);
    key_state_init(&open->state, &kind, bucket, key, done, arg);
    open->wants_current = id == NULL;
    if (id)
        open->id = *id;
    open->access = access;
    open->version = ret;
    *ret = (struct object_version){0};
    vfs_call_start(&open->state.call, open_start);
}

/* ---- versions_open_stored() ---- */

struct listed_call {
    struct open_call open;
    struct list_entry entry;
};

static void listed_on_data(void *arg, const struct vfs_result *found)
{
    open_end(arg, found);
}

static void listed_inspect(struct key_state *state, int error)
{
    struct listed_call *listed = container_of(state, struct listed_call, open.state);
    if (error < 0)
        vfs_finish(&state->call, error);
    else
        open_inspect(&listed->open, key_state_data_path(state, &listed->entry), listed_on_data);
}

static void listed_start(struct vfs_call *call)
{
    key_state_find_data(container_of(call, struct key_state, call), listed_inspect);
}

void versions_open_stored(struct vfs_node *bucket, const char *key,
                          const struct object_version *version, enum versions_access access,
                          vfs_done_fn *done, void *arg)
{
    static const struct vfs_call_kind kind = {.release = key_state_release};
    struct listed_call *listed = base_alloc(sizeof *listed);
    struct vfs_call *call = &listed->open.state.call;
    assert(version->is_stored && !version->is_marker);
    key_state_init(&listed->open.state, &kind, bucket, key, done, arg);
    listed->open.access = access;
    listed->entry.version = *version;
    listed->entry.version.place = vfs_text(call, slice_str(version->place));
    vfs_call_start(call, listed_start);
}
