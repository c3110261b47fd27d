/* snapshot_audit_progress: see snapshot_audit_progress.h. One entry of TOYSTORE_META has two
 * numbers for each partition. */
#include "core/replica/snapshot_audit_progress.h"
#include "core/members/protocol_version.h"
#include "core/view/view.h"
#include "wire/values.h"

#include <stdlib.h>

struct audited {
    uint64_t audited_us[PARTITIONS_MAX], unaudited_us[PARTITIONS_MAX];
};

struct audited *audited_new(void)
{
    return base_alloc(sizeof(struct audited));
}

void audited_free(struct audited *audited)
{
    free(audited);
}

void audited_restore(struct core *core, struct slice value)
{
    struct audited *audited = core->audited;
    struct cursor cursor = cursor_of(value);
    uint64_t audited_us, unaudited_us;
    for (size_t i = 0; i < PARTITIONS_MAX && cursor_u64(&cursor, &audited_us) &&
                       cursor_u64(&cursor, &unaudited_us);
         i++) {
        audited->audited_us[i] = audited_us;
        audited->unaudited_us[i] = unaudited_us;
    }
}

void audited_save(struct core *core, struct resume resume)
{
    const struct audited *audited = core->audited;
    struct batch batch = {.need = BATCH_ESSENTIAL};
    struct buf value = {0};
    for (uint32_t i = 0; i < view_ring_size(core); i++) {
        wire_put_U64(&value, audited->audited_us[i]);
        wire_put_U64(&value, audited->unaudited_us[i]);
    }
    batch_put_blob(&batch, TOYSTORE_META, slice_str(META_AUDITED), buf_take(&value));
    disk_commit(core, &batch, false, resume);
}

struct audit_progress audited_progress(struct core *core, uint32_t partition)
{
    const struct audited *audited = core->audited;
    if (!protocol_allows(core, PROTOCOL_AUDITS) || partition >= view_ring_size(core))
        return (struct audit_progress){0};
    uint64_t unaudited_us =
        max_u64(audited->unaudited_us[partition], core->snapshot_clock.unaudited_us);
    return (struct audit_progress){.audited_us = audited->audited_us[partition],
                                   .unaudited_us = unaudited_us,
                                   .caught_up = view_holds(core, partition)};
}

bool audited_is_learner(struct core *core, uint32_t partition)
{
    return view_oldest(core) != view_newest(core) && !view_holds(core, partition) &&
           !layout_owns(view_oldest(core), partition, core->id);
}

bool audited_is_copying(struct core *core, uint32_t partition)
{
    uint32_t held = view_partition(core, partition)->held.layout;
    if (!layout_owns(view_oldest(core), partition, core->id))
        return false;
    for (uint32_t number = view_oldest(core)->number; number > held; number--) {
        const struct layout *layout = view_layout(core, number);
        if (layout == NULL || !layout_owns(layout, partition, core->id))
            return true;
    }
    return held == 0;
}

void audited_raise(struct core *core, uint32_t partition, uint64_t at_us)
{
    core->audited->audited_us[partition] =
        max_u64(audited_progress(core, partition).audited_us, at_us);
}

void audited_skip(struct core *core, uint32_t partition, uint64_t at_us)
{
    core->audited->unaudited_us[partition] =
        max_u64(audited_progress(core, partition).unaudited_us, at_us);
}

void audited_forget(struct core *core, uint32_t partition)
{
    if (audited_progress(core, partition).audited_us == 0)
        return;
    core->audited->audited_us[partition] = 0;
    audited_save(core, resume_to(NULL, 0, 0));
}

void audited_on_view_changed(struct core *core)
{
    uint64_t *audited_us = core->audited->audited_us;
    bool changed = false;
    for (uint32_t i = 0; i < view_ring_size(core); i++) {
        if (audited_us[i] == 0 || view_owner(core, i, core->id))
            continue;
        audited_us[i] = 0;
        changed = true;
    }
    if (changed)
        audited_save(core, resume_to(NULL, 0, 0));
}
