/* sweep_marks: see sweep_marks.h. */
#include "core/sweep/sweep_marks.h"

#include "core/members/protocol.h"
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

/* ---- the record ---- */

static struct blob *encode(const struct sweep *sweep)
{
    struct buf out = {0};
    wire_put_U32(&out, sweep->layout);
    pack_u64(&out, sweep->deferred_wall_us);
    pack_bytes(&out, sweep->position ? blob_slice(sweep->position) : slice_str(""));
    pack_bool(&out, sweep->kept_files.is_incomplete);
    pack_array(&out, (uint32_t)sweep->kept_files.count);
    for (size_t i = 0; i < sweep->kept_files.count; i++)
        wire_put_OPID(&out, sweep->kept_files.files[i]);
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

static bool decode_progress(struct cursor *cursor, struct sweep *sweep)
{
    struct slice position;
    struct op_id file;
    uint32_t count;
    if (!cursor_u64(cursor, &sweep->deferred_wall_us) || !cursor_bytes(cursor, &position) ||
        !cursor_bool(cursor, &sweep->kept_files.is_incomplete) || !cursor_array(cursor, &count))
        return false;
    for (uint32_t i = 0; i < count; i++) {
        if (!wire_get_OPID(cursor, &file))
            return false;
        file_list_add(&sweep->kept_files, &file);
    }
    if (key_has_prefix(position, KEY_CHUNKS) || key_has_prefix(position, KEY_PAGES))
        sweep->position = blob_copy(position);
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
