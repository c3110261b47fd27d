/* boot: from a data directory to a running node: who it is, what it kept, what it may have
 * forgotten (protocol/recovery.md#lost-state, protocol/rollbacks.md#detecting-a-rollback).
 *
 * Steps, each begun by the result of the one before: scan META, handing each pair to its module;
 * load the summary and the hints; note the new start (nonce, not clean), fsynced, BEFORE anything
 * is answered; greet the members, which know whether the directory was set back; then start the
 * modules. A node that stores nothing begins with the last step. */
#include "core/check/check.h"
#include "rules/key.h"
#include "core/history/cluster_snapshots.h"
#include "core/collect/collect.h"
#include "core/coord/lead.h"
#include "core/core.h"
#include "core/lease/key_lease_grant.h"
#include "core/admin_log/admin_log.h"
#include "core/losses/losses.h"
#include "core/version/negotiate.h"
#include "core/members/rollback_fork_detection.h"
#include "core/members/identity.h"
#include "core/members/members.h"
#include "core/members/rollback_detection.h"
#include "core/members/quorum_setting.h"
#include "core/move/initial_copy.h"
#include "core/move/move.h"
#include "core/quota/counter.h"
#include "core/replica/listing_index.h"
#include "core/repair/chunk_format_conversion.h"
#include "core/repair/entropy.h"
#include "core/replica/grave.h"
#include "core/replica/hint.h"
#include "core/replica/snapshot_audit_progress.h"
#include "core/replica/recent_writes_journal.h"
#include "core/replica/snapshot_only_data.h"
#include "core/replica/keys_awaiting_consensus.h"
#include "core/replica/tree.h"
#include "core/report/health.h"
#include "core/report/lost_data.h"
#include "core/merge/merge_tasks.h"
#include "core/retire/retire.h"
#include "core/state/state.h"
#include "core/shutdown_summary.h"
#include "core/swim/known_clients.h"
#include "core/swim/swim.h"
#include "core/view/abandoned_history_peers.h"
#include "core/view/view.h"

#include <stdlib.h>

#include "wire/cursor.h"
#include "wire/pack.h"

enum { SCAN_PAIRS = 4096, GREETING_MS = 2000 };

#define META_BOOT    "boot"
#define META_MEMBERS "members"

struct boot {
    bool lost;             /* META is older than the last start: config.start stands for it */
    bool older;            /* and that is certain, and not only assumed after a repair */
    struct batch restored; /* what of that is to be stored again, and what is to be removed */
    struct buf summary;
    struct summary opened;
    size_t next_index; /* of `indexes`, the first that the scan of META has not skipped */
    unsigned reads;    /* of step 2, that have not ended */
    bool found_identity, found_boot;
    bool clean;
    struct blob *clients; /* META_CLIENTS */
    unsigned greetings; /* that are not answered yet */
    char boot_id[sizeof((struct core_config *)0)->boot_id];
};

/* ---- the mark ---- */

static bool mark_decode(struct boot *boot, struct slice value)
{
    struct cursor cursor = cursor_of(value);
    uint32_t count;
    struct slice id;
    if (!cursor_array(&cursor, &count) || count < 2 || !cursor_bool(&cursor, &boot->clean) ||
        !cursor_bytes(&cursor, &id) || id.size >= sizeof boot->boot_id)
        return false;
    memcpy(boot->boot_id, id.data, id.size);
    return true;
}

static void put_mark(const struct core *core, struct batch *batch, bool clean)
{
    struct buf out = {0};
    pack_array(&out, 2);
    pack_bool(&out, clean);
    pack_bytes(&out, slice_str(core->config.boot_id));
    batch_put_blob(batch, TOYSTORE_META, slice_str(META_BOOT), buf_take(&out));
}

/* All earlier commits have ended by now, and the later ones were refused. */
static void on_clean(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)resume;
    if (core->greets && !core->has_failed_commit && view_partition_count(core) > 0) {
        summary_store_and_stop(core);
        return;
    }
    if (event->status < 0)
        core_log(core, LOG_WARNING, "cannot record the clean shutdown in the data directory: %s",
                 strerror(-event->status));
    core_stop(core, 0, "stopped");
}

void boot_mark_clean(struct core *core)
{
    struct batch batch = {0};
    if (core->greets) {
        put_mark(core, &batch, true);
        progress_put(core, &batch);
    }
    disk_commit(core, &batch, true, resume_to(on_clean, 0, 0));
    core->clean_marked = true;
}

/* ---- step 5: everything starts ---- */

static void fill_self(struct core *core)
{
    struct member *self = &core->self;
    const struct core_config *config = &core->config;
    const struct layout *newest = view_newest(core);
    self->id = core->id;
    self->session = core->session;
    self->state = TOYSTORE_ALIVE;
    self->storing = config->storing;
    self->rpc = config->rpc;
    self->gossip = config->gossip;
    self->weight = config->weight;
    memcpy(self->name, config->name, sizeof self->name);
    memcpy(self->zone, config->zone, sizeof self->zone);
    if (newest != NULL) {
        memcpy(self->cluster, newest->cluster, CLUSTER_ID_SIZE);
        self->layout_newest = newest->number;
    }
}

static void start_modules(struct core *core)
{
    boot_free(core);
    fill_self(core);
    core->started = true;
    progress_start(core);
    lineage_start(core);
    swim_start(core);
    negotiate_start(core);
    grants_start(core);
    move_start(core);
    lead_start(core);
    hints_start(core);
    entropy_start(core);
    convert_start(core);
    listing_build_start(core);
    collect_start(core);
    retire_start(core);
    history_start(core);
    merge_tasks_start(core);
    health_start(core);
    checker_start(core);
    counters_start(core);
}

/* ---- step 4: has the directory been set back? ---- */

static void on_greeted(struct core *core, uint64_t handle, uint64_t index,
                       const struct rpc_answer *answer)
{
    (void)handle;
    (void)index;
    (void)answer; /* core/members/rollback_detection.h has seen it */
    if (--core->boot->greetings == 0 && !core->stopping && !core->stopped)
        start_modules(core);
}

/* Each Hello exchanges the counters that show a rollback of either side. Two nodes that can reach
 * each other have therefore done so before both vote, whichever has started later. */
static void greet_members(struct core *core)
{
    core->greets = true;
    for (size_t i = 1; i < members_count(core); i++) {
        const struct member *member = members_at(core, i);
        if (member->id == core->id)
            continue;
        core->boot->greetings++;
        rpc_ping(core, member->id, GREETING_MS, on_greeted, 0);
    }
    struct cursor clients = cursor_of(blob_slice(core->boot->clients));
    struct address address;
    for (size_t i = 0; i < MEMBERS_MAX && known_clients_next(&clients, &address); i++) {
        core->boot->greetings++;
        rpc_ping_address(core, &address, GREETING_MS, on_greeted, 0);
    }
    if (core->boot->greetings == 0)
        start_modules(core);
}

/* ---- step 3: note this start ---- */

static void on_noted(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)resume;
    if (event->status == -EUCLEAN)
        core_stop(core, event->status,
                  "the database is corrupt; restart the node to salvage the readable data");
    else if (event->status < 0)
        core_stop(core, event->status, "cannot write to the data directory: %s",
                  strerror(-event->status));
    else
        greet_members(core);
}

static void on_refused(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)event;
    (void)resume;
    core_stop(core, -EUCLEAN,
              "the node's identity is missing from the data directory. Restore the directory from "
              "a backup, or keep it and start with another --data to join as a new member");
}

/* A repair may leave a store that looks like a new one. With a mark the next start refuses it, too:
 * a new cluster in its place would say of everything that was lost that it never was. */
static void refuse_start(struct core *core)
{
    struct batch batch = {0};
    put_mark(core, &batch, false);
    disk_commit(core, &batch, true, resume_to(on_refused, 0, 0));
}

/* The other members count on the role: a head must never pass for a copy
 * (protocol/witnesses.md#rules). Returns false after stopping the node. */
static bool keeps_role(struct core *core)
{
    if (core->self.witness == core->config.witness)
        return true;
    core_stop(core, -EINVAL,
              "this data directory belongs to a %s, and a node cannot change its role: start it %s "
              "--witness, or use an empty --data to join as a new member",
              core->self.witness ? "witness" : "data node", core->self.witness ? "with" : "without");
    return false;
}

static void note_start(struct core *core)
{
    struct boot *boot = core->boot;
    if (!boot->found_identity && (boot->found_boot || core->config.store_repaired)) {
        refuse_start(core);
        return;
    }
    if (boot->found_identity && !keeps_role(core))
        return;
    bool same_boot = boot->found_boot && strcmp(boot->boot_id, core->config.boot_id) == 0;
    bool lost_unsynced = (!boot->clean && !same_boot) || core->config.store_repaired;
    bool salvaged = core->config.store_repaired && !core->config.repair_was_lossless;
    enum state_loss loss = !boot->found_identity    ? STATE_INTACT
                           : boot->older || salvaged ? STATE_SET_BACK
                           : lost_unsynced           ? STATE_LOST_UNSYNCED
                                                     : STATE_INTACT;
    core->forgot = loss != STATE_INTACT;
    if (!boot->found_identity)
        identity_draw(core);
    core->self.incarnation++;
    identity_new_start(core);
    fill_self(core);
    struct batch batch = boot->restored;
    boot->restored = (struct batch){0};
    identity_put(core, &batch);
    put_mark(core, &batch, false);
    progress_new_start(core, core->forgot, &batch);
    bool recovers = move_forgot(core, loss, &batch);
    if (loss == STATE_SET_BACK)
        move_record_sole_loss(core,
                              salvaged ? "parts of its database were unreadable"
                                       : "its database is older than its last start",
                              &batch);
    if (core->forgot)
        core_log(core, LOG_WARNING,
                 "the machine restarted after an unclean shutdown, or the database was repaired: "
                 "the last acknowledged writes %s",
                 recovers ? "will be recovered from the other replicas" : "may be missing");
    disk_commit(core, &batch, true, resume_to(on_noted, 0, 0));
}

/* ---- step 2: what memory keeps about the indexes ---- */

static bool scan_failed(struct core *core, const struct core_event *event)
{
    if (event->status < 0)
        core_stop(core, event->status, "cannot read the data directory: %s",
                  strerror(-event->status));
    return event->status < 0;
}

static void on_read(struct core *core)
{
    if (--core->boot->reads > 0)
        return;
    if (trees_unknown_count(core) > 0)
        core_log(core, LOG_INFO,
                 "no current hash trees were stored, as after a crash or an upgrade: the node "
                 "serves while it rebuilds them");
    note_start(core);
}

static void load_indexes(struct core *core)
{
    core->boot->reads += RECOUNT_IDS;
    summary_load(core, &core->boot->opened, on_read);
    hints_restore(core, on_read);
}

static void on_partitions(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)resume;
    if (scan_failed(core, event))
        return;
    assert(!event->more);
    for (size_t i = 0; i < event->pair_count; i++)
        views_restore(core, event->pairs[i].key, event->pairs[i].value);
    load_indexes(core);
}

/* A repair or a partial restore may have kept the summary, and lost what it describes. */
static void read_indexes(struct core *core)
{
    struct boot *boot = core->boot;
    bool is_whole = !boot->lost && !core->config.store_repaired;
    boot->reads = 1;
    if (view_partition_count(core) == 0) {
        hints_restore(core, on_read);
        return;
    }
    trees_size(core, view_ring_size(core));
    struct slice stored = is_whole ? buf_slice(&boot->summary) : slice_of(NULL, 0);
    if (summary_open(core, stored, &boot->opened))
        load_indexes(core);
    else
        summary_scan_partitions(core, resume_to(on_partitions, 0, 0));
}

/* ---- step 1: the node's own state, each pair to its module ---- */

static void take_summary(struct boot *boot, struct slice key, struct slice value)
{
    buf_append(&boot->summary, value.data, value.size);
    batch_remove(&boot->restored, TOYSTORE_META, key);
}

static bool restore_pair(struct core *core, struct slice key, struct slice value)
{
    struct boot *boot = core->boot;
    if (slice_equal(key, slice_str(META_IDENTITY)))
        return boot->found_identity = identity_restore(core, value);
    if (slice_equal(key, slice_str(META_BOOT)))
        return boot->found_boot = mark_decode(boot, value);
    if (slice_equal(key, slice_str(META_MEMBERS)))
        swim_restore(core, value);
    else if (slice_equal(key, slice_str(META_PROGRESS)) || slice_equal(key, slice_str(META_STARTS)))
        progress_restore(core, key, value);
    else if (slice_equal(key, slice_str(META_CLIENTS)))
        boot->clients = blob_copy(value);
    else if (slice_equal(key, slice_str(META_RESUMED)))
        lineage_restore(core, value);
    else if (slice_equal(key, slice_str(META_UNMERGED)))
        lineage_restore_unmerged(core, value);
    else if (slice_equal(key, slice_str(META_ANCESTRIES)) ||
             slice_equal(key, slice_str(META_WRITTEN)))
        forks_restore(core, key, value);
    else if (slice_equal(key, slice_str(META_GONE)))
        gone_restore(core, value);
    else if (slice_equal(key, slice_str(META_QUORUM)))
        return quorum_setting_restore(core, value);
    else if (key_has_prefix(key, "layout"))
        views_restore(core, key, value);
    else if (slice_equal(key, slice_str("changes")))
        move_restore(core, value);
    else if (slice_equal(key, slice_str(META_SESSIONS)))
        return session_restore(core, value);
    else if (slice_equal(key, slice_str(META_GRANTS)))
        grants_restore(core);
    else if (slice_equal(key, slice_str(META_LOSSES)))
        losses_restore(core, value);
    else if (slice_equal(key, slice_str(META_ADMIN_LOG)))
        admin_log_restore(core, value);
    else if (slice_equal(key, slice_str(META_LOST_DATA)))
        lost_data_restore(core, value);
    else if (slice_equal(key, slice_str(META_LOST_UNSHARED)))
        lost_sharing_restore(core, value);
    else if (key_has_prefix(key, META_DROPPED))
        lost_data_restore_dropped(core, key);
    else if (slice_equal(key, slice_str(META_INITIAL_COPY)))
        initial_copy_restore(core, value);
    else if (slice_equal(key, slice_str(META_CONVERT)))
        convert_restore(core, value);
    else if (slice_equal(key, slice_str(META_LISTING_BUILD)))
        listing_build_restore(core, value);
    else if (slice_equal(key, slice_str(META_SCRUB)))
        scrub_restore(core, value);
    else if (slice_equal(key, slice_str(META_SCRUB_KEYS)))
        scrub_restore_keys(core, value);
    else if (slice_equal(key, slice_str(META_SWEPT)))
        return retire_sweep_restore(core, value);
    else if (key_has_prefix(key, "session/"))
        retire_restore(core, key, value);
    else if (key_has_prefix(key, META_SUMMARY))
        take_summary(boot, key, value);
    else if (key_has_prefix(key, META_RETAINED_V4))
        retained_restore(core, key, value);
    else if (key_has_prefix(key, META_UNSETTLED))
        unsettled_restore(core, key);
    else if (slice_equal(key, slice_str(META_AUDITED)))
        audited_restore(core, value);
    else if (slice_equal(key, slice_str(META_SNAPSHOT_CLOCK)))
        snapshot_clock_restore(core, value);
    else if (key_has_prefix(key, "history"))
        history_restore(core, key, value);
    return true;
}

/* What config.start has was restored before. */
static bool is_restored(const struct boot *boot, struct slice key)
{
    return boot->lost && core_start_keeps(key);
}

/* Stops the node, before it writes anything, if the identity is that of a later version. The store
 * checks its checksums, so an identity that names a later version is not corrupt. */
static bool refuse_downgrade(struct core *core, struct slice identity)
{
    uint64_t needed = identity_newer_protocol(core, identity);
    if (needed != 0)
        core_stop(core, -EPROTO,
                  "the data directory is of a newer toystore: its cluster uses protocol version "
                  "%llu, and this program supports up to %u. Keep the directory, and install the "
                  "newer version again",
                  (unsigned long long)needed, core->protocol.speaks);
    return needed != 0;
}

/* Returns false after stopping the node. */
static bool restore_or_stop(struct core *core, struct slice key, struct slice value)
{
    if (slice_equal(key, slice_str(META_IDENTITY)) && refuse_downgrade(core, value))
        return false;
    if (slice_equal(key, slice_str(META_RESET))) {
        core_stop(core, -EEXIST,
                  "an earlier release found this data directory to be a copy of a running node, "
                  "and may have begun to empty it. Keep it if it may have the only copy of some "
                  "data, and start with an empty --data to join as a new member");
        return false;
    }
    if (is_restored(core->boot, key) || restore_pair(core, key, value))
        return true;
    core_stop(core, -EUCLEAN,
              "the data directory is damaged: the node's record \"%.*s\" cannot be decoded. Keep "
              "the directory; start with an empty --data and use `toystore replace`",
              (int)min_size(key.size, 64), (const char *)key.data);
    return false;
}

/* The scan skips these prefixes, which are in order: the summary stands for their many rows. */
static const char *const indexes[] = {META_GRAVE, META_JOURNAL, META_PARTITION, META_RETAINED};

static void scan_meta(struct core *core, struct slice from);

static void on_meta(struct core *core, const struct core_event *event, struct resume resume)
{
    struct buf next = {0};
    (void)resume;
    if (scan_failed(core, event))
        return;
    for (size_t i = 0; i < event->pair_count; i++)
        if (!restore_or_stop(core, event->pairs[i].key, event->pairs[i].value))
            return;
    if (event->more && event->pair_count > 0) {
        struct slice last = event->pairs[event->pair_count - 1].key;
        buf_append(&next, last.data, last.size);
        buf_append(&next, "", 1); /* the least key above it */
    } else if (core->boot->next_index < ARRAY_COUNT(indexes)) {
        const char *skipped = indexes[core->boot->next_index++];
        buf_append(&next, skipped, strlen(skipped));
        next.blob->data[next.size - 1]++; /* the least key above all with that prefix */
    } else {
        read_indexes(core);
        return;
    }
    scan_meta(core, buf_slice(&next));
    buf_free(&next);
}

static void scan_meta(struct core *core, struct slice from)
{
    size_t index = core->boot->next_index;
    struct slice to = slice_str(index < ARRAY_COUNT(indexes) ? indexes[index] : "");
    disk_scan(core, TOYSTORE_META, from, to, SCAN_PAIRS, resume_to(on_meta, 0, 0));
}

/* ---- step 0: has META lost the last start? ---- */

const char *const core_start_prefixes[] = {META_BOOT, META_IDENTITY, "layout", NULL};

bool core_start_keeps(struct slice key)
{
    return slice_equal(key, slice_str(META_IDENTITY)) || slice_equal(key, slice_str(META_BOOT)) ||
           key_has_prefix(key, "layout");
}

static struct slice kept_identity(const struct core *core)
{
    for (size_t i = 0; i < core->config.start_count; i++)
        if (slice_equal(core->config.start[i].key, slice_str(META_IDENTITY)))
            return core->config.start[i].value;
    return slice_of(NULL, 0);
}

/* Each layout comes before "layouts", which says which of them are live. */
static void restore_start(struct core *core)
{
    for (int pass = 0; pass < 2; pass++)
        for (size_t i = 0; i < core->config.start_count; i++) {
            const struct scan_pair *pair = &core->config.start[i];
            if (key_has_prefix(pair->key, "layout/") != (pass == 0))
                continue;
            restore_pair(core, pair->key, pair->value);
            batch_put(&core->boot->restored, TOYSTORE_META, pair->key, pair->value);
        }
}

static void on_identity(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)resume;
    if (event->status < 0 && event->status != -ENOENT) {
        scan_failed(core, event);
        return;
    }
    struct slice stored = blob_slice(event->bytes);
    if (refuse_downgrade(core, stored) || refuse_downgrade(core, kept_identity(core)))
        return;
    int64_t later = identity_compare(kept_identity(core), stored);
    /* Of a store that lost something, anything may be of an earlier time. */
    core->boot->lost = later > 0 || (later != INT64_MIN && core->config.store_repaired);
    core->boot->older = later > 0;
    if (later > 0)
        core_log(
            core, LOG_WARNING,
            "the database has lost the record of this node's last start, and all later writes");
    if (core->boot->lost)
        restore_start(core);
    if (core->boot->lost && later < 0)
        restore_pair(core, slice_str(META_IDENTITY), stored);
    scan_meta(core, slice_of(NULL, 0));
}

void boot_begin(struct core *core)
{
    core->boot = base_alloc(sizeof *core->boot);
    if (core->config.storing && core->config.start_count > 0) {
        disk_load(core, TOYSTORE_META, slice_str(META_IDENTITY), resume_to(on_identity, 0, 0));
        return;
    }
    if (core->config.storing) {
        scan_meta(core, slice_of(NULL, 0));
        return;
    }
    if (core->id == 0) /* unless identity_inherit() has set it */
        identity_draw(core);
    core->self.incarnation++;
    start_modules(core);
}

void boot_free(struct core *core)
{
    if (core->boot != NULL) {
        batch_free(&core->boot->restored);
        blob_unref(&core->boot->clients);
        buf_free(&core->boot->summary);
    }
    free(core->boot);
    core->boot = NULL;
}
