/* keys_awaiting_consensus: see keys_awaiting_consensus.h. A note on the disk has no value: after a
 * restart, it stands for both causes. */
#include "core/replica/keys_awaiting_consensus.h"
#include "core/members/protocol_version.h"
#include "core/replica/snapshot_audit_progress.h"
#include "core/view/view.h"
#include "rules/key.h"
#include "rules/sloppy_put_in_snapshot.h"

#include <stdlib.h>

struct unsettled *unsettled_new(void)
{
    struct unsettled *unsettled = base_alloc(sizeof *unsettled);
    list_init(&unsettled->order);
    return unsettled;
}

void unsettled_free(struct unsettled *unsettled)
{
    map_free_with_values(&unsettled->keys);
    free(unsettled);
}

static struct unsettled_key *note_new(struct core *core, struct slice key)
{
    struct unsettled_key *note = base_alloc(sizeof *note + key.size);
    note->partition = UINT32_MAX;
    note->noted_us = core->now_us;
    note->key_size = key.size;
    memcpy(note->key, key.data, key.size);
    map_put(&core->unsettled->keys, key, note);
    list_push_back(&core->unsettled->order, &note->link);
    return note;
}

void unsettled_restore(struct core *core, struct slice meta_key)
{
    size_t head = strlen(META_UNSETTLED);
    struct unsettled_key *note =
        note_new(core, slice_of(meta_key.data + head, meta_key.size - head));
    note->sloppy = true;
    note->stamp_us = 1;
}

uint32_t unsettled_partition(const struct core *core, struct unsettled_key *note)
{
    if (note->partition == UINT32_MAX)
        note->partition = view_partition_of(core, slice_of(note->key, note->key_size));
    return note->partition;
}

static struct buf meta_key_of(struct slice key)
{
    struct buf out = {0};
    buf_append(&out, META_UNSETTLED, strlen(META_UNSETTLED));
    buf_append(&out, key.data, key.size);
    return out;
}

/* Writes the note even if it exists, since the commit that made it may have failed. */
static struct unsettled_key *note_add(struct core *core, struct replica_work *work)
{
    struct unsettled_key *note = map_get(&core->unsettled->keys, work->key);
    struct buf meta_key = meta_key_of(work->key);
    batch_put_blob(&work->batch, TOYSTORE_META, buf_slice(&meta_key), blob_copy(slice_str("1")));
    buf_free(&meta_key);
    return note != NULL ? note : note_new(core, work->key);
}

void unsettled_remove(struct core *core, struct slice key, struct batch *batch)
{
    struct buf meta_key = meta_key_of(key);
    struct unsettled_key *note = map_remove(&core->unsettled->keys, key);
    batch_remove(batch, TOYSTORE_META, buf_slice(&meta_key));
    buf_free(&meta_key);
    if (note != NULL)
        list_remove(&note->link);
    free(note);
}

static bool is_behind_fence(const struct core *core, const struct reg *reg)
{
    return !reg->has_final_stamp && reg->since_us <= core->snapshot_clock.marks.fence_us;
}

void unsettled_on_accept(struct core *core, struct replica_work *work)
{
    const struct reg *reg = &work->record.reg;
    if (!protocol_allows(core, PROTOCOL_AUDITS) || reg->since_us == 0 || reg->has_final_stamp)
        return;
    if (!is_behind_fence(core, reg) &&
        !audited_is_learner(core, view_partition_of(core, work->key)))
        return;
    struct unsettled_key *note = note_add(core, work);
    note->stamp_us = note->stamp_us == 0 ? reg->since_us : min_u64(note->stamp_us, reg->since_us);
    note->accepts++;
}

void unsettled_on_chosen(struct core *core, struct replica_work *work)
{
    struct unsettled_key *note = map_get(&core->unsettled->keys, work->key);
    if (note != NULL && !is_behind_fence(core, &work->record.reg))
        note->stamp_us = 0;
}

void unsettled_on_write(struct core *core, struct replica_work *work)
{
    bool sloppy = !work->drop && work->record.sloppy_count > 0 &&
                  shown_sibling_is_due(&work->record) &&
                  view_owner(core, view_partition_of(core, work->key), core->id);
    struct unsettled_key *note =
        sloppy ? note_add(core, work) : map_get(&core->unsettled->keys, work->key);
    if (note == NULL)
        return;
    if (note->sloppy && !sloppy)
        core->unsettled->admitted_us = snapshot_clock_now_us(core);
    note->sloppy = sloppy;
    if (work->drop || (!sloppy && note->stamp_us == 0))
        unsettled_remove(core, work->key, &work->batch);
}
