/* Reads the version list of a key and its visible file; see object_key_call_state.h. They are two
 * records, so the list is read again after the file, until it has not changed in between. */
#include "vfs/versions/object_key_call_state.h"

#include "wire/types.h"

#include <stdio.h>

enum { READS_MAX = 200 };

void key_state_init(struct key_state *state, const struct vfs_call_kind *kind,
                    struct vfs_node *bucket, const char *key, vfs_done_fn *done, void *arg)
{
    vfs_call_init(&state->call, kind, bucket->vfs, (struct vfs_path){.at = bucket, .text = key},
                  done, arg);
    char *path = vfs_text(&state->call, slice_str(key));
    annex_list_name_encode(path);
    state->list_path = path;
}

void key_state_release(struct vfs_call *call)
{
    struct key_state *state = container_of(call, struct key_state, call);
    vfs_node_unref(state->lists);
    vfs_node_unref(state->data);
    vfs_node_unref(state->file_node);
    version_list_free(&state->list);
    buf_free(&state->bytes);
}

int key_state_note(struct key_state *state, const struct vfs_result *result)
{
    if (result->error < 0) {
        state->call.result.status = result->status;
        state->call.result.why = /* without one, vfs_finish() explains the error */
            result->why != NULL ? vfs_text(&state->call, slice_str(result->why)) : NULL;
    }
    return result->error;
}

int key_state_note_data(struct key_state *state, const struct vfs_result *result)
{
    static const struct vfs_result lost = {
        .error = -EIO,
        .status = TOYSTORE_NOT_FOUND,
        .why = "the data of this version is lost; see toystore check"};
    return key_state_note(state, result->error == -ENOENT ? &lost : result);
}

/* ---- the visible file ---- */

static void list_read(struct key_state *state);

static struct visible_file file_of(const struct key_state *state, const struct vfs_result *found)
{
    if (found->error == -ENOENT)
        return (struct visible_file){.kind = VISIBLE_NONE};
    if (found->error == -ENOTDIR || S_ISDIR(found->attr.st_mode))
        return (struct visible_file){.kind = VISIBLE_DIRECTORY};
    const struct seen *seen = &vfs_inode(found->node)->seen;
    struct version_stamp stamp =
        version_stamp_find(state->call.path.at, state->call.path.text, vfs_xattrs_of(seen));
    return (struct visible_file){.kind =
                                     S_ISREG(found->attr.st_mode) ? VISIBLE_FILE : VISIBLE_SPECIAL,
                                 .version = op_none(&seen->record_op) ? seen->op : seen->record_op,
                                 .size = (uint64_t)found->attr.st_size,
                                 .has_other_names = found->attr.st_nlink > 1,
                                 .id = stamp.id,
                                 .identity = stamp.identity};
}

static void file_on_stat(void *arg, const struct vfs_result *found)
{
    struct key_state *state = arg;
    if (found->error < 0 && found->error != -ENOENT && found->error != -ENOTDIR) {
        state->read(state, key_state_note(state, found));
        return;
    }
    state->file = file_of(state, found);
    vfs_node_set(&state->file_node, vfs_node_ref(found->node));
    if (state->file.kind == VISIBLE_FILE)
        state->file_attributes = vfs_inode(found->node)->seen.attributes;
    /* The copy of the newest version has been the visible file since the list was read. */
    const struct list_entry *newest = version_list_stored(&state->list, NULL);
    bool is_consistent = state->list.intent.kind == INTENT_NONE && newest &&
                         op_equal(&newest->version.identity, &state->file.identity);
    if (is_consistent || state->phase == READ_LIST_ONCE)
        state->read(state, 0);
    else
        list_read(state);
}

/* ---- the list ---- */

static bool needs_file(const struct key_state *state)
{
    enum intent_kind intent = state->list.intent.kind;
    if (state->phase == READ_LIST_STORED)
        return intent != INTENT_NONE && intent != INTENT_IMPORTS;
    return state->phase != READ_LIST_ONLY;
}

static void list_take(struct key_state *state, struct toystore_op version, struct slice value)
{
    static const struct vfs_result malformed = {
        .error = -EIO, .why = "the key's version list is malformed, or from a newer toystore"};
    if (state->phase == READ_LIST_AGAIN && op_equal(&version, &state->list_version)) {
        key_state_estimate_times(state, state->read);
        return;
    }
    version_list_free(&state->list);
    state->list_version = version;
    if (!version_list_decode(value, &state->list)) {
        state->read(state, key_state_note(state, &malformed));
    } else if (!needs_file(state)) {
        state->read(state, 0);
    } else {
        if (state->phase != READ_LIST_ONCE)
            state->phase = READ_LIST_AGAIN;
        vfs_stat(state->call.vfs, state->call.path, file_on_stat, state);
    }
}

static void list_on_contents(void *arg, const struct vfs_result *result)
{
    struct key_state *state = arg;
    struct toystore_op version = state->list_file->version;
    vfs_close(state->list_file);
    state->list_file = NULL;
    if (result->error == -ESTALE)
        list_read(state);
    else if (result->error < 0)
        state->read(state, key_state_note(state, result));
    else
        list_take(state, version, slice_of(state->bytes.blob->data, result->size));
}

static void list_on_opened(void *arg, const struct vfs_result *found)
{
    struct key_state *state = arg;
    bool is_known =
        state->phase == READ_LIST_AGAIN && op_equal(&found->version, &state->list_version);
    if (found->error == -ENOENT) {
        list_take(state, (struct toystore_op){0}, slice_of(NULL, 0));
    } else if (found->error < 0) {
        state->read(state, key_state_note(state, found));
    } else if (found->attr.st_size <= VFS_SMALL_MAX || is_known) {
        vfs_close(found->file);
        list_take(state, found->version, found->bytes);
    } else if (state->refuses_long_list) {
        vfs_close(found->file);
        state->read(state, -EFBIG);
    } else {
        state->list_file = found->file;
        buf_reserve(&state->bytes, (size_t)found->attr.st_size);
        vfs_read(found->file, 0, state->bytes.blob->data, (size_t)found->attr.st_size,
                 list_on_contents, state);
    }
}

static void list_open(struct key_state *state)
{
    vfs_inspect_open(state->call.vfs,
                     (struct vfs_path){.at = state->lists, .text = state->list_path},
                     list_on_opened, state);
}

static void list_on_annex(void *arg, const struct vfs_result *found)
{
    struct key_state *state = arg;
    state->lists = vfs_node_ref(found->node);
    if (found->error < 0)
        list_on_opened(state, found);
    else
        list_open(state);
}

static void list_read(struct key_state *state)
{
    if (++state->reads > READS_MAX)
        state->read(state, -EAGAIN);
    else if (state->lists)
        list_open(state);
    else
        versions_tree(state->call.path.at, list_on_annex, state);
}

static void read_start(struct key_state *state, enum key_read_phase phase, key_step_fn *done)
{
    state->phase = phase;
    state->read = done;
    state->reads = 0;
    list_read(state);
}

void key_state_read(struct key_state *state, key_step_fn *done)
{
    read_start(state, READ_LIST_FIRST, done);
}

void key_state_read_list(struct key_state *state, key_step_fn *done)
{
    read_start(state, READ_LIST_ONLY, done);
}

void key_state_read_stored(struct key_state *state, key_step_fn *done)
{
    read_start(state, READ_LIST_STORED, done);
}

void key_state_read_once(struct key_state *state, key_step_fn *done)
{
    read_start(state, READ_LIST_ONCE, done);
}

void key_state_assume_no_list(struct key_state *state, key_step_fn *done)
{
    state->phase = READ_LIST_ONLY;
    state->read = done;
    list_take(state, (struct toystore_op){0}, slice_of(NULL, 0));
}

void versions_tree(struct vfs_node *bucket, vfs_done_fn *done, void *arg)
{
    vfs_annex(bucket, ANNEX_LISTS, VFS_MISSING_FAILS, done, arg);
}

/* ---- data files ---- */

static void data_on_annex(void *arg, const struct vfs_result *found)
{
    struct key_state *state = arg;
    state->data = vfs_node_ref(found->node);
    state->found(state, key_state_note_data(state, found));
}

void key_state_find_data(struct key_state *state, key_step_fn *done)
{
    state->found = done;
    if (state->data)
        done(state, 0);
    else
        vfs_annex(state->call.path.at, ANNEX_VERSIONS, VFS_MISSING_FAILS, data_on_annex, state);
}

struct vfs_path key_state_data_path(struct key_state *state, const struct list_entry *entry)
{
    char name[OP_TEXT_SIZE + 1];
    struct op_id identity = op_from_public(entry->version.identity);
    size_t size = strlen(entry->version.place) + sizeof name;
    char *text = arena_alloc(&state->call.arena, size);
    assert(state->data != NULL);
    op_text(name, &identity);
    snprintf(text, size, "%s%s", entry->version.place, name);
    return (struct vfs_path){.at = state->data, .text = text};
}
