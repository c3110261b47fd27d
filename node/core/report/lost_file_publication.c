/* lost_file_publication: see lost_file_publication.h. */
#include "core/report/lost_file_publication.h"

#include "core/check/reported_lost_files.h"
#include "core/losses/losses.h"
#include "core/report/report.h"

void lost_sharing_clear(struct lost_sharing *sharing)
{
    buf_free(&sharing->ids);
    *sharing = (struct lost_sharing){0};
}

void lost_sharing_restore(struct core *core, struct slice value)
{
    buf_append(&core->reports->sharing.ids, value.data, value.size - value.size % REPORTED_ID_SIZE);
}

bool lost_sharing_is_waiting(const struct core *core)
{
    return core->reports->sharing.ids.size > 0;
}

static void save(struct core *core)
{
    struct slice ids = buf_slice(&core->reports->sharing.ids);
    struct batch batch = {0};
    if (ids.size > 0)
        batch_put(&batch, TOYSTORE_META, slice_str(META_LOST_UNSHARED), ids);
    else
        batch_remove(&batch, TOYSTORE_META, slice_str(META_LOST_UNSHARED));
    disk_commit(core, &batch, false, (struct resume){0});
}

void lost_sharing_add(struct core *core, const struct reported_id *ids, size_t count)
{
    struct lost_sharing *sharing = &core->reports->sharing;
    if (count == 0 || sharing->ids.size / REPORTED_ID_SIZE >= REPORTED_IDS_MAX)
        return;
    buf_append(&sharing->ids, ids, count * sizeof *ids);
    save(core);
}

static bool may_succeed_later(enum toystore_status status)
{
    return status == TOYSTORE_UNAVAILABLE || status == TOYSTORE_NOT_APPLIED ||
           status == TOYSTORE_INDETERMINATE || status == TOYSTORE_TIMEOUT ||
           status == TOYSTORE_BUSY || status == TOYSTORE_STOPPING;
}

/* Dequeues the sent file ids, unless a retry may succeed. At worst, a check repeats a report. */
static void share_end(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct lost_sharing *sharing = &core->reports->sharing;
    struct slice ids = buf_slice(&sharing->ids);
    struct buf rest = {0};
    (void)handle;
    if (may_succeed_later(result->status)) {
        sharing->sent_size = 0;
        return;
    }
    buf_append(&rest, ids.data + sharing->sent_size, ids.size - sharing->sent_size);
    lost_sharing_clear(sharing);
    sharing->ids = rest;
    save(core);
}

static void share_on_get(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    const struct lost_sharing *sharing = &core->reports->sharing;
    struct slice stored = reported_files_of(result);
    struct buf list = {0};
    bool is_read = result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND;
    buf_append(&list, stored.data, stored.size);
    for (size_t at = 0; at < sharing->sent_size; at += REPORTED_ID_SIZE) {
        struct reported_id id;
        memcpy(id.bytes, buf_slice(&sharing->ids).data + at, sizeof id.bytes);
        if (list.size / REPORTED_ID_SIZE < REPORTED_IDS_MAX &&
            !reported_files_cover(buf_slice(&list), id))
            buf_append(&list, id.bytes, sizeof id.bytes);
    }
    if (is_read && list.size > stored.size)
        reported_files_put(core, buf_slice(&list), share_end);
    else
        share_end(core, handle, result);
    buf_free(&list);
}

/* Lists a file as reported only once the cluster has stored its loss, or no report might appear. */
void lost_sharing_update(struct core *core)
{
    struct lost_sharing *sharing = &core->reports->sharing;
    if (sharing->ids.size == 0 || sharing->sent_size > 0 || losses_pending(core)->count > 0)
        return;
    sharing->sent_size = sharing->ids.size;
    reported_files_get(core, share_on_get);
}
