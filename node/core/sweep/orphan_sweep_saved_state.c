/* orphan_sweep_saved_state: see orphan_sweep_saved_state.h. */
#include "core/sweep/orphan_sweep_saved_state.h"

#include "core/members/protocol_version.h"
#include "core/retire/retire.h"
#include "wire/pack.h"

#include <stdlib.h>

bool sweep_is_resumable(const struct core *core)
{
    return protocol_allows(core, PROTOCOL_IN_USE);
}

void sweep_mark(struct core *core, struct batch *batch, size_t index, enum retire_mark mark)
{
    struct retire *retire = core->retire;
    if (retire->marks[index] == mark)
        return;
    retire->marks[index] = (uint8_t)mark;
    if (mark == MARK_SWEPT)
        retire->swept_us[index] = core->now_us;
    if (mark == MARK_SWEPT || sweep_is_resumable(core))
        retire_add(batch, &retire->list[index], mark);
}

size_t sweep_find_mark(const struct core *core, enum retire_mark mark)
{
    const struct retire *retire = core->retire;
    const uint8_t *found =
        retire->sweep.upto > 0 ? memchr(retire->marks, (int)mark, retire->sweep.upto) : NULL;
    return found != NULL ? (size_t)(found - retire->marks) : SIZE_MAX;
}

void file_list_add(struct file_list *list, const struct op_id *file)
{
    if (list->is_incomplete)
        return;
    for (size_t i = list->count; i-- > 0;)
        if (op_id_equal(&list->files[i], file))
            return;
    if (list->count == SWEEP_KEPT_FILES_MAX) {
        file_list_reset(list, true);
        return;
    }
    list->files = base_realloc(list->files, (list->count + 1) * sizeof *list->files);
    list->files[list->count++] = *file;
}

void file_list_reset(struct file_list *list, bool is_incomplete)
{
    free(list->files);
    *list = (struct file_list){.is_incomplete = is_incomplete};
}

void file_list_add_all(struct file_list *list, const struct file_list *more)
{
    if (more->is_incomplete)
        file_list_reset(list, true);
    for (size_t i = 0; i < more->count; i++)
        file_list_add(list, &more->files[i]);
}

void sweep_set_repair_progress(struct sweep *sweep, struct blob *position)
{
    struct repair_progress *progress = &sweep->repair.progress;
    blob_unref(&progress->position);
    progress->position = position;
    memcpy(progress->kept, sweep->kept, sizeof progress->kept);
    file_list_reset(&progress->kept_files, false);
    if (position != NULL)
        file_list_add_all(&progress->kept_files, &sweep->kept_files);
}

/* ---- the record ---- */

static void encode_files(struct buf *out, const struct file_list *list)
{
    pack_bool(out, list->is_incomplete);
    pack_array(out, (uint32_t)list->count);
    for (size_t i = 0; i < list->count; i++)
        wire_put_OPID(out, list->files[i]);
}

/* An older release ignores this part, and drops it with its next record. */
static void encode_repair(struct buf *out, const struct sweep_repair *repair)
{
    const struct repair_progress *progress = &repair->progress;
    pack_bool(out, repair->is_unfinished);
    pack_u64(out, repair->round.times.began_us);
    pack_u64(out, repair->round.times.active_us);
    pack_u64(out, repair->round.times.worked_us);
    pack_bool(out, repair->round.has_damage);
    wire_put_OPID(out, repair->undecided);
    for (unsigned reason = 0; reason < KEPT_REASONS; reason++)
        pack_u64(out, progress->kept[reason]);
    encode_files(out, &progress->kept_files);
    pack_bytes(out, progress->position ? blob_slice(progress->position) : slice_str(""));
}

static struct blob *encode(const struct sweep *sweep)
{
    struct buf out = {0};
    wire_put_U32(&out, sweep->layout);
    pack_u64(&out, sweep->deferred_wall_us);
    pack_bytes(&out, sweep->position ? blob_slice(sweep->position) : slice_str(""));
    encode_files(&out, &sweep->kept_files);
    encode_repair(&out, &sweep->repair);
    return buf_take(&out);
}

void sweep_commit(struct core *core, struct batch *batch, bool with_record)
{
    if (with_record)
        batch_put_blob(batch, TOYSTORE_META, slice_str(META_SWEPT), encode(&core->retire->sweep));
    if (batch->count > 0)
        disk_commit(core, batch, false, (struct resume){0});
    batch_free(batch);
}

static bool decode_files(struct cursor *cursor, struct file_list *list)
{
    struct op_id file;
    uint32_t count;
    if (!cursor_bool(cursor, &list->is_incomplete) || !cursor_array(cursor, &count))
        return false;
    for (uint32_t i = 0; i < count; i++) {
        if (!wire_get_OPID(cursor, &file))
            return false;
        file_list_add(list, &file);
    }
    return true;
}

static struct blob *position_of(struct slice key)
{
    return key_has_prefix(key, KEY_CHUNKS) || key_has_prefix(key, KEY_PAGES) ? blob_copy(key)
                                                                             : NULL;
}

static void decode_repair(struct cursor *cursor, struct sweep_repair *repair)
{
    struct open_round round;
    struct slice position;
    bool is_unfinished;
    bool is_valid =
        cursor_bool(cursor, &is_unfinished) && cursor_u64(cursor, &round.times.began_us) &&
        cursor_u64(cursor, &round.times.active_us) && cursor_u64(cursor, &round.times.worked_us) &&
        cursor_bool(cursor, &round.has_damage) && wire_get_OPID(cursor, &repair->undecided);
    for (unsigned reason = 0; is_valid && reason < KEPT_REASONS; reason++)
        is_valid = cursor_u64(cursor, &repair->progress.kept[reason]);
    if (!is_valid || !decode_files(cursor, &repair->progress.kept_files) ||
        !cursor_bytes(cursor, &position))
        return;
    repair->is_unfinished = is_unfinished;
    repair->progress.position = position_of(position);
    if (!round.has_damage) /* the restart may hide that damage */
        repair->round = round;
}

static bool decode_progress(struct cursor *cursor, struct sweep *sweep)
{
    struct slice position;
    if (!cursor_u64(cursor, &sweep->deferred_wall_us) || !cursor_bytes(cursor, &position) ||
        !decode_files(cursor, &sweep->kept_files))
        return false;
    sweep->position = position_of(position);
    decode_repair(cursor, &sweep->repair);
    return true;
}

/* Loads the sweep's stored state, or returns false. Drops its position after a database repair,
 * because other replicas may then send back keys that lie before it. */
bool retire_sweep_restore(struct core *core, struct slice value)
{
    struct sweep *sweep = &core->retire->sweep;
    struct cursor cursor = cursor_of(value);
    if (!wire_get_U32(&cursor, &sweep->layout))
        return false;
    if (core->config.store_repaired || !decode_progress(&cursor, sweep))
        file_list_reset(&sweep->kept_files, true);
    return true;
}
