/* clean_session_end: see clean_session_end.h. */
#include "core/retire/clean_session_end.h"

#include "core/retire/retire_priv.h"
#include "rules/key.h"
#include "wire/file_pieces.h"

/* With more unpublished chunks and pages at a time, the session needs a sweep. */
enum { UNPUBLISHED_MAX = 1 << 16 };

static bool is_own(const struct core *core, const struct op_id *op)
{
    return session_compare(&op->session, &core->session) == 0;
}

static struct slice piece_key(const struct op_id *piece)
{
    return slice_of(&piece->sequence, sizeof piece->sequence);
}

static void forget_piece(struct core *core, const struct op_id *piece)
{
    if (is_own(core, piece))
        map_remove(&core->retire->end.unpublished, piece_key(piece));
}

static void forget_extents(struct core *core, struct slice extents, size_t patch_size)
{
    struct file_extent extent;
    while (extents.size > 0 && core->retire->end.unpublished.count > 0 &&
           file_extent_take(&extents, patch_size, &extent) == 0)
        forget_piece(core, &extent.chunk);
}

/* Stops tracking as unpublished the chunks or child pages that the page `value` refers to. A leaf
 * of the usage tree does not count, because only an extent publishes a chunk. */
static void forget_children(struct core *core, struct slice value)
{
    struct file_page page;
    if (core->retire->end.unpublished.count == 0 || file_page_describe(value, &page) != 0)
        return;
    struct slice rows = file_page_rows(&page, value);
    if (page.height == 0 && page.tree == FILE_TREE_EXTENTS)
        forget_extents(core, rows, 0);
    for (uint32_t i = 0; page.height > 0 && i < page.rows; i++) {
        struct file_page child = file_index_row(rows, i);
        forget_piece(core, &child.page);
    }
}

static void forget_published(struct core *core, struct slice record)
{
    struct file_pieces pieces;
    struct file_page page;
    if (core->retire->end.unpublished.count == 0 || file_pieces_open(record, &pieces) != 0)
        return;
    for (uint32_t i = 0; i < pieces.page_count; i++) {
        file_page_at(&pieces, i, &page);
        forget_piece(core, &page.page);
    }
    forget_extents(core, pieces.extents, pieces.patches.size);
}

void clean_end_doubt(struct core *core)
{
    struct clean_end *end = &core->retire->end;
    end->is_in_doubt = true;
    map_free(&end->unpublished);
    end->unpublished = (struct map){0};
}

/* An extent page is tracked in place of the chunks or pages that it refers to, which must have been
 * stored before it. If the file layer abandons the page, it frees or publishes them. */
void clean_end_on_store(struct core *core, struct slice key, struct slice value)
{
    struct clean_end *end = &core->retire->end;
    struct op_id piece = key_part_name(key);
    if (end->is_in_doubt || !is_own(core, &piece))
        return;
    if (key_has_prefix(key, KEY_PAGES))
        forget_children(core, value);
    if (end->unpublished.count < UNPUBLISHED_MAX)
        map_put(&end->unpublished, piece_key(&piece), end);
    else
        clean_end_doubt(core);
}

void clean_end_on_stored(struct core *core, struct slice key, bool deletes,
                         enum toystore_status status)
{
    if (status != TOYSTORE_OK) {
        clean_end_doubt(core);
    } else if (deletes) {
        struct op_id piece = key_part_name(key);
        forget_piece(core, &piece);
    }
}

/* A sloppy or indeterminate put needs a sweep: the file layer frees neither version's chunks. */
void clean_end_on_put(struct core *core, const struct toystore_request *put,
                      const struct toystore_result *result)
{
    struct op_id op = op_from_public(result->op);
    bool is_refused = result->status == TOYSTORE_CONFLICT || result->status == TOYSTORE_NOT_FOUND ||
                      result->status == TOYSTORE_TOO_LATE;
    if (!key_has_prefix(slice_public(put->key), KEY_FILES) || !is_own(core, &op) || is_refused)
        return;
    core->retire->end.has_changed_files = true;
    if (result->status != TOYSTORE_OK || result->sloppy)
        clean_end_doubt(core);
    else if (put->change == TOYSTORE_SET)
        forget_published(core, slice_public(put->value));
}

void clean_end_set_cleanups(struct core *core, bool (*has_cleanups)(void *arg), void *arg)
{
    core->retire->end.has_cleanups = has_cleanups;
    core->retire->end.arg = arg;
}

bool clean_end_is_proven(const struct core *core)
{
    const struct clean_end *end = &core->retire->end;
    bool has_unpublished = end->unpublished.count > 0 || core->hooks->has_backlog(core);
    bool has_unfreed = end->has_cleanups ? end->has_cleanups(end->arg) : end->has_changed_files;
    return !end->is_in_doubt && !has_unpublished && !has_unfreed;
}
