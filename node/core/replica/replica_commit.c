/* The writes that belong to one operation on a key, in one batch: the record with its promise, the
 * digest for the hash tree, the entry of the listing index. The tree in memory follows when the
 * commit is asked for, as scans do that come after it: a newer era or a leadership that is noted
 * while an accept is on its way to the disk must see it, since its acknowledgement still counts.
 * What the disk then refuses is taken out again. */
#include "core/members/rollback_fork_detection.h"
#include "core/replica/full_disk_deletes.h"
#include "core/replica/snapshot_only_data_priv.h"
#include "core/replica/tree.h"
#include "core/replica/keys_awaiting_consensus.h"
#include "core/retire/retire.h"
#include "core/view/view.h"
#include "rules/admin_change_log.h"
#include "rules/hidden_bucket_dirs.h"
#include "rules/diverged_record_merge.h"
#include "rules/loss_list.h"
#include "rules/key.h"
#include "rules/versions_kept_for_snapshots.h"
#include "rules/version.h"

/* The keys of layouts have owners of their own (all members), so they are in no partition's tree:
 * there they would travel to who must not have them, and differ for ever. */
static void collect_token(struct replica_op *op)
{
    if (key_has_prefix(op->work.key, KEY_LAYOUTS))
        return;
    op->digest_changed = true;
    struct batch *batch = &op->work.batch;
    struct slice token = slice_of(op->token_id.bytes, sizeof op->token_id.bytes);
    if (!op->has) {
        if (op->had)
            batch_remove(batch, TOYSTORE_TOKENS, token);
        return;
    }
    struct buf value = {0};
    token_encode(&value, &op->digest_after, op->work.key);
    batch_put_blob(batch, TOYSTORE_TOKENS, token, buf_take(&value));
}

enum { REWRITE_GROWTH_MAX = 512 }; /* what the steps of a deletion may add to a version */
enum { PART_SIZE_MIN = 16 * 1024 }; /* a smaller record is copied behind its head */

static void collect_entry(const struct core *core, struct replica_op *op, const struct entry *entry)
{
    if (entry->record.size == 0 && ballot_none(&entry->promised)) {
        batch_remove(&op->work.batch, TOYSTORE_RECORDS, op->work.key);
        return;
    }
    struct buf value = {0};
    if (core->config.takes_parts && op->work.record_in != NULL &&
        entry->record.size >= PART_SIZE_MIN) {
        entry_encode_head(&value, entry);
        batch_put_parts(&op->work.batch, TOYSTORE_RECORDS, op->work.key, buf_take(&value),
                        entry->record, op->work.record_in);
        return;
    }
    entry_encode(&value, entry);
    batch_put_blob(&op->work.batch, TOYSTORE_RECORDS, op->work.key, buf_take(&value));
}

static void collect_digests(struct core *core, struct replica_op *op, struct slice record)
{
    struct slice key = op->work.key;
    /* A mark stands for a copy that has vanished since, too. */
    if (!op->was_damaged && tree_marked(core, &op->token_id)) {
        op->had = true;
        op->digest_before = token_damaged(core, &op->token_id);
    } else if (!op->was_damaged && op->before.size > 0) {
        op->had = true;
        op->digest_before = tree_digest(key, op->before);
    }
    op->has = record.size > 0;
    if (op->has)
        op->digest_after = tree_digest(key, record);
}

bool replica_conflicted(const struct replica_op *op)
{
    struct visible visible;
    if (op->work.record.sloppy_count == 0)
        return false;
    record_visible(&op->work.record, &visible);
    return visible.count > 1;
}

static size_t payload_of(const struct version *version)
{
    return version->value.size + version->extra.size;
}

/* Before work changes it. What is not decoded is looked at only when it is written to. */
void replica_grave_before(const struct core *core, struct replica_op *op)
{
    const struct replica_work *work = &op->work;
    (void)core;
    op->conflicted = replica_conflicted(op);
    op->promised_before = work->entry.promised;
    op->version_before = work->record.reg.version.op;
    op->payload_before = payload_of(&work->record.reg.version);
    op->past_before = work->record.reg.past;
    op->past_count_before = work->record.reg.past_count;
    if (op->depth == REPLICA_DECODED)
        op->grave_before = grave_of(work->key, &op->promised_before, &work->record);
    op->grave_after = op->grave_before;
}

static void collect_grave(struct core *core, struct replica_op *op, const struct entry *entry)
{
    struct replica_work *work = &op->work;
    static const struct record none;
    if (op->depth == REPLICA_RAW)
        op->grave_before = grave_of_bytes(work->key, &op->promised_before, op->before);
    if (work->drop)
        op->grave_after = grave_of(work->key, &entry->promised, &none);
    else if (op->depth == REPLICA_RAW)
        op->grave_after = grave_of_bytes(work->key, &entry->promised, entry->record);
    else
        op->grave_after = grave_of(work->key, &entry->promised, &work->record);
    grave_write(core, work->key, &op->grave_before, &op->grave_after, &work->batch);
}

/* The location record of a directory is no name: removing a tree may have to create it. */
static bool creates_file(const struct replica_op *op)
{
    const struct replica_work *work = &op->work;
    if (op->depth != REPLICA_DECODED || op->before.size > 0 || !work->record.has_register ||
        work->record.reg.version.kind == TOYSTORE_TOMBSTONE)
        return false;
    return key_has_prefix(work->key, KEY_FILES) ||
           (!key_is_internal(work->key) && work->record.reg.version.kind != TOYSTORE_INTERNAL);
}

/* A deletion keeps the old value in the record for snapshots, a promise writes the record again,
 * and expiry shrinks it. All three must work on a full disk, since they are the way to free it. */
static enum batch_need need_of(const struct replica_op *op, struct slice record)
{
    const struct version *version = &op->work.record.reg.version;
    if (slice_equal(op->work.key, slice_str(KEY_HISTORY)) ||
        slice_equal(op->work.key, slice_str(KEY_LOSSES)) ||
        slice_equal(op->work.key, slice_str(KEY_ADMIN_LOG)))
        return BATCH_ESSENTIAL;
    if (key_has_prefix(op->work.key, KEY_RECLAIM) && record.size > op->before.size &&
        record.size > TINY_RECORD_MAX)
        return BATCH_UNBLOCKS; /* the lists of open files and garbage */
    if (op->depth != REPLICA_DECODED)
        return op->before.size > 0 && record.size <= op->before.size + REWRITE_GROWTH_MAX
                   ? BATCH_REWRITES
                   : BATCH_ADDS;
    if (version->kind == TOYSTORE_TOMBSTONE &&
        op->work.record.sloppy_count == 0 && record.size <= TINY_RECORD_MAX)
        return BATCH_REWRITES;
    if (creates_file(op) && version->kind == TOYSTORE_DIRECTORY && record.size <= TINY_RECORD_MAX)
        return BATCH_UNBLOCKS; /* rm -r moves a directory into the trash */
    if (op->before.size == 0 ||
        (op->work.record.sloppy_count > 0 && record.size > op->before.size + REWRITE_GROWTH_MAX))
        return BATCH_ADDS;
    /* Removing a name also puts its directory and, with hard links, its file record. */
    bool new_contents = version->kind == TOYSTORE_FILE && version->value.size > 0;
    /* Deleting an object version rewrites its list, which is the only inline file with this flag. */
    if (new_contents && (version->attributes.flags & FLAG_VERSIONED) &&
        payload_of(version) <= op->payload_before)
        return BATCH_REWRITES;
    bool rewrites = version->kind == TOYSTORE_TOMBSTONE ||
                    (op_id_equal(&version->op, &op->version_before) &&
                     record.size <= op->before.size + REWRITE_GROWTH_MAX) ||
                    (!new_contents && payload_of(version) <= op->payload_before + REWRITE_GROWTH_MAX);
    return rewrites ? BATCH_REWRITES : BATCH_ADDS;
}

static void collect_write(struct core *core, struct replica_op *op)
{
    struct replica_work *work = &op->work;
    struct buf encoded = {0};
    struct entry entry = work->entry;
    if (work->drop) {
        entry = (struct entry){0};
    } else if (op->depth == REPLICA_DECODED) {
        if (entry.settled && record_prune(&work->arena, &work->record))
            op->encoded = slice_of(NULL, 0);
        entry.record = op->encoded;
        if (entry.record.size == 0) {
            record_encode(&encoded, &work->record);
            entry.record = buf_slice(&encoded);
        }
    }
    enum batch_need need = need_of(op, entry.record);
    bool may_use_reserve = work->batch.need == BATCH_DECIDES || work->batch.need == BATCH_UNBLOCKS;
    if (!may_use_reserve || need != BATCH_ADDS)
        work->batch.need = need;
    work->batch.creates_file = creates_file(op);
    collect_entry(core, op, &entry);
    collect_grave(core, op, &entry);
    snapshot_clock_observe_record(core, &work->record);
    snapshot_clock_note_write(core, work->key);
    retained_on_write(core, op);
    if (op->depth == REPLICA_DECODED)
        unsettled_on_write(core, work);
    /* a promise alone leaves the digest and the index as they are */
    op->token_id = key_token(work->key);
    if (op->was_damaged || tree_marked(core, &op->token_id) ||
        !slice_equal(entry.record, op->before)) {
        collect_digests(core, op, entry.record);
        collect_token(op);
        listing_on_write(core, op);
    }
    buf_free(&encoded);
}

/* The damaged copy stays until others' takes its place; the mark makes the tree differ. */
static void collect_damage(struct core *core, struct replica_op *op)
{
    op->has = true;
    op->digest_after = token_damaged(core, &op->token_id);
    collect_token(op);
}

/* It is whole again: so its token says what it is. */
static void collect_whole(struct core *core, struct replica_op *op)
{
    if (!tree_any_marked(core))
        return;
    op->token_id = key_token(op->work.key);
    if (!tree_marked(core, &op->token_id))
        return;
    collect_digests(core, op, op->before);
    collect_token(op);
}

/* Should this node turn out to have been set back, a new version may exist in its history alone. */
static void note_user_write(struct core *core, const struct replica_op *op)
{
    const struct record *record = &op->work.record;
    bool is_new = record->has_register && !op_id_equal(&record->reg.version.op, &op->version_before);
    if (op->depth == REPLICA_DECODED && (is_new || record->sloppy_count > 0) &&
        !fork_is_bookkeeping(op->work.key) &&
        !view_mute(core, view_partition_of(core, op->work.key)))
        forks_on_write(core, is_new ? record->reg.version.time_us : UINT64_MAX);
}

void replica_collect(struct core *core, struct replica_op *op)
{
    struct replica_work *work = &op->work;
    if (work->write)
        note_user_write(core, op);
    if (work->write)
        retire_with_record(&work->batch, work->key, &work->record);
    if (work->write || work->drop)
        collect_write(core, op);
    else if (work->damaged && !op->marked)
        collect_damage(core, op);
    else if (!work->damaged)
        collect_whole(core, op);
    journal_note(core, op);
}

static void tree_change(struct core *core, const struct replica_op *op,
                        const struct hash128 *before, const struct hash128 *after)
{
    if (op->digest_changed)
        tree_update(core, op->work.key, &op->token_id, before, after);
}

void replica_tree_follow(struct core *core, const struct replica_op *op)
{
    tree_change(core, op, op->had ? &op->digest_before : NULL, op->has ? &op->digest_after : NULL);
    grave_follow(core, op->work.key, &op->grave_before, &op->grave_after);
}

void replica_tree_undo(struct core *core, const struct replica_op *op)
{
    tree_change(core, op, op->has ? &op->digest_after : NULL, op->had ? &op->digest_before : NULL);
    grave_follow(core, op->work.key, &op->grave_after, &op->grave_before);
}
