/* quorum_setting: see quorum_setting.h. A member follows a revision at once, and a storage node
 * then stores it. If its disk is full or fails, it keeps trying. */
#include "core/members/quorum_setting.h"

#include "wire/cursor.h"
#include "wire/pack.h"

/* A higher revision in a message is malformed. The bound leaves room for further changes. */
#define REVISION_MAX (UINT64_C(1) << 62)

bool quorum_setting_restore(struct core *core, struct slice value)
{
    struct cursor cursor = cursor_of(value);
    uint64_t revision;
    if (!cursor_u64(&cursor, &revision) || revision > REVISION_MAX)
        return false;
    core->quorum_setting.revision = core->quorum_setting.stored_revision = revision;
    return true;
}

uint64_t quorum_setting_revision(const struct core *core)
{
    return core->quorum_setting.revision;
}

uint64_t quorum_setting_kept_revision(const struct core *core)
{
    const struct quorum_setting *setting = &core->quorum_setting;
    return core->config.storing ? setting->stored_revision : setting->revision;
}

bool quorum_setting_is_strict(const struct core *core)
{
    return core->quorum_setting.revision % 2 == 1;
}

const char *quorum_setting_word(const struct core *core)
{
    return quorum_setting_is_strict(core) ? "strict" : "sloppy";
}

static void store_revision(struct core *core);

static void store_on_retry_timer(struct core *core, struct timer *timer)
{
    (void)timer;
    store_revision(core);
}

static void store_on_commit(struct core *core, const struct core_event *event, struct resume resume)
{
    struct quorum_setting *setting = &core->quorum_setting;
    if (event->status == 0)
        setting->stored_revision = max_u64(setting->stored_revision, resume.handle);
    else
        disk_again(core, event->status, &setting->again, store_on_retry_timer);
}

static void store_revision(struct core *core)
{
    struct batch batch = {0};
    struct buf value = {0};
    pack_u64(&value, core->quorum_setting.revision);
    batch_put_blob(&batch, TOYSTORE_META, slice_str(META_QUORUM), buf_take(&value));
    disk_commit(core, &batch, true, resume_to(store_on_commit, core->quorum_setting.revision, 0));
}

void quorum_setting_raise(struct core *core, uint64_t revision)
{
    bool was_strict = quorum_setting_is_strict(core);
    if (revision <= core->quorum_setting.revision || revision > REVISION_MAX)
        return;
    core->quorum_setting.revision = revision;
    if (quorum_setting_is_strict(core) != was_strict)
        core_log(core, LOG_INFO, "the cluster's quorums are now %s", quorum_setting_word(core));
    if (core->config.storing)
        store_revision(core);
}

void quorum_setting_hear(struct core *core, struct slice cluster_id, uint64_t revision)
{
    static const uint8_t none[CLUSTER_ID_SIZE];
    if (slice_equal(cluster_id, slice_of(core->self.cluster, CLUSTER_ID_SIZE)) &&
        !slice_equal(cluster_id, slice_of(none, CLUSTER_ID_SIZE)))
        quorum_setting_raise(core, revision);
}
