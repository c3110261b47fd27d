/* open_file_mount_handover: see open_file_mount_handover.h. */
#include "fs/core/content/open_file_mount_handover.h"

#include "fs/core/chunks/extent_map_mount_handover.h"

bool content_is_at_rest(const struct content *content)
{
    return !content_dirty(content) && content->publication == NULL && !content_loading(content);
}

static void image_state(struct state_io *io, struct segment_table *table, struct image *image)
{
    state_attributes(io, &image->attributes);
    state_require(io, image->attributes.size <= FILE_SIZE_MAX);
    state_blob(io, &image->xattrs);
    extent_map_state(io, table, &image->extents);
}

static void base_state(struct state_io *io, struct segment_table *table, struct published *base)
{
    struct state_group group = state_begin(io);
    STATE_FIELD(io, base->at_ns);
    STATE_FIELD(io, base->born);
    STATE_FIELD(io, base->reference);
    state_op(io, &base->file);
    state_op(io, &base->name_op);
    state_op(io, &base->record_op);
    state_op(io, &base->made_from);
    state_blob(io, &base->extra);
    state_blob(io, &base->equal);
    base->name_count = state_count(io, base->name_count);
    if (state_is_read(io))
        base->names = base_alloc((base->name_count + 1) * sizeof(struct blob *));
    for (size_t i = 0; i < base->name_count; i++) {
        state_blob(io, &base->names[i]);
        state_require(io, base->names[i] != NULL);
    }
    STATE_FIELD(io, base->sure_count);
    state_require(io, base->sure_count <= base->name_count);
    image_state(io, table, &base->image);
    state_end(io, group);
}

static void outbox_state(struct state_io *io, struct outbox *outbox)
{
    struct state_group group = state_begin(io);
    STATE_FIELD(io, outbox->failed);
    STATE_FIELD(io, outbox->class.layout);
    STATE_FIELD(io, outbox->class.uncompressed);
    state_blob(io, &outbox->directory);
    STATE_FIELD(io, outbox->first_write_ns);
    state_require(io, outbox->failed <= 0 && outbox->class.layout <= LAYOUT_CODED);
    state_end(io, group);
}

void content_state(struct state_io *io, struct content *content)
{
    struct segment_table table = {.fs = content->fs};
    struct state_group group = state_begin(io);
    struct slice key = state_bytes(io, content->key);
    if (state_is_read(io))
        slice_replace(&content->key, key);
    state_op(io, &content->file);
    STATE_FIELD(io, content->name);
    STATE_FIELD(io, content->removed);
    STATE_FIELD(io, content->doomed_ns);
    STATE_FIELD(io, content->origin);
    STATE_FIELD(io, content->made_ns);
    STATE_FIELD(io, content->loaded);
    STATE_FIELD(io, content->known_ns);
    STATE_FIELD(io, content->put_ns);
    STATE_FIELD(io, content->logged);
    STATE_FIELD(io, content->published);
    STATE_FIELD(io, content->lost_from);
    STATE_FIELD(io, content->lost);
    STATE_FIELD(io, content->unwatched);
    STATE_FIELD(io, content->had_bytes);
    STATE_FIELD(io, content->as_record);
    state_op(io, &content->orphan);
    STATE_FIELD(io, content->failures);
    STATE_FIELD(io, content->failure);
    STATE_FIELD(io, content->never_sloppy);
    STATE_FIELD(io, content->lock_lost);
    STATE_FIELD(io, content->read_ns);
    outbox_state(io, content->outbox);
    base_state(io, &table, &content->base);
    if (content_nameless(content)) /* its changes are in no log */
        image_state(io, &table, &content->view);
    else if (state_is_read(io))
        content_rebase(content);
    state_require(io, content->name <= NAME_LOST && content->origin <= ORIGIN_ABANDONED &&
                          content->failure <= 0 && content_invariant(content) &&
                          content_is_at_rest(content) &&
                          (content->doomed_ns == 0 || !content->fs->config.is_snapshot));
    state_end(io, group);
    if (state_is_read(io))
        content_announce(content);
    segment_table_free(&table);
}
