/* forgotten_version_purge: carries out `history --forget` on this node's disk. A sweep of all notes
 * frees the forgotten versions; then the store is compacted, so that its log and old tables lose
 * them too. A node that was down or is interrupted does it when it next reads the settings. */
#include "core/history/cluster_snapshots_priv.h"
#include "core/replica/snapshot_only_data.h"

#include <stdio.h>

enum { RETRY_S = 10 };

static void purge_on_compacted(struct core *core, const struct core_event *event,
                               struct resume resume)
{
    struct purge *purge = &core->history->purge;
    (void)resume;
    purge->state = PURGE_IDLE;
    purge->remains[0] = '\0';
    if (event->status == -ENOTSUP)
        snprintf(purge->remains, sizeof purge->remains, "its custom store cannot erase old values");
    else if (event->status == -EINPROGRESS)
        snprintf(purge->remains, sizeof purge->remains,
                 "it erases nothing while its data directory may be an older copy; repeat this "
                 "command later, and see toystore status if this persists");
    else if (event->status != 0)
        snprintf(purge->remains, sizeof purge->remains,
                 "its database cannot be compacted (%s); the node keeps trying",
                 strerror(-event->status));
    else if (event->aside != NULL)
        snprintf(purge->remains, sizeof purge->remains,
                 "%.200s, which a repair has left; remove it by hand", event->aside);
    if (event->status != 0 && event->status != -ENOTSUP) {
        purge->next_us = core->now_us + RETRY_S * SECOND_US;
        return;
    }
    struct batch batch = {0};
    struct buf value = {0};
    purge->done_serial = purge->serial;
    wire_put_U64(&value, purge->done_serial);
    batch_put_blob(&batch, TOYSTORE_META, slice_str(META_HISTORY_PURGED), buf_take(&value));
    disk_commit(core, &batch, false, (struct resume){0});
}

void purge_tick(struct core *core)
{
    struct purge *purge = &core->history->purge;
    uint64_t wanted = core->history->cache.settings.forget_serial;
    if (purge->state == PURGE_IDLE && wanted > purge->done_serial &&
        core->now_us >= purge->next_us) {
        purge->state = PURGE_SWEEPING;
        purge->serial = wanted;
        retained_sweep_all(core);
    }
    if (purge->state != PURGE_SWEEPING)
        return;
    core->history->sweep_us = 0; /* a user is waiting */
    if (retained_is_swept(core)) {
        purge->state = PURGE_COMPACTING;
        disk_purge(core, NULL, 0, resume_to(purge_on_compacted, 0, 0));
    }
}
