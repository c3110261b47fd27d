/* file: renames a file by putting its new name and then deleting its old name. Each put is
 * conditional on the version that was read. A crash can leave both names, but never neither.
 *
 * Only the creating session renames an inline file without promoting it
 * (requests/promote_inline_file.c), and both puts are tied to that session. The old name's
 * tombstone holds a forwarding pointer, for mounts that have the file open.
 *
 * A file is made durable before it replaces another, and the new name before the old one is
 * deleted, so that a power cut leaves one of the two. If such a sync fails, a power cut may have
 * undone the earlier steps, so they are repeated. The second attempt goes on without a sync if too
 * few replicas are available for it. */
#include "fs/core/rename/rename.h"
#include "fs/core/chunks/hard_link_overflow.h"
#include "fs/core/chunks/firm.h"
#include "fs/core/chunks/hard_links.h"
#include "fs/core/entries/dentry_read.h"
#include "fs/core/quotas/quotas.h"
#include "fs/core/requests/promote_inline_file.h"
#include "fs/core/requests/requests.h"
#include "fs/core/store/directory_delegation.h"

#include <stdlib.h>

enum { SAME_TRIES = 20, SAME_PAUSE_MS = 50 };

/* How far the version that was read at the old name has been prepared. */
enum source_state {
    SOURCE_READ,
    SOURCE_LISTED, /* its file record lists the new name */
    SOURCE_SYNCED  /* and its data has been synced, or the sync has failed */
};

struct relink {
    uint8_t state;
    struct fs *fs;
    struct slice from, to;
    unsigned flags; /* FS_RENAME_ flags of the request */
    /* the entries read at the two names; the target's kind is TOMBSTONE if there is none */
    struct seen source, target;
    enum source_state prepared;
    struct toystore_op linked; /* version at the new name, once it has been put */
    struct blob *extra;        /* `extra` metadata of the entry at the new name */
    bool durable;              /* the put of the new name is durable */
    bool sync_failed;          /* the sync failed, so the replaced file is not freed */
    bool target_marked;        /* true if the replaced file's record marks the name as in doubt */
    bool shared;               /* another rename put the new name, so this one must not undo it */
    unsigned tries, same_tries;
    int error;
    struct inode *held; /* the inode that rename_pin() has pinned for this rename */
    void (*done)(void *arg, int error);
    void *arg;
};

/* PREPARE picks the next precondition that PUT still lacks. After a concurrent change, the rename
 * reads a name again. UNDO restores the new name if the old one was lost meanwhile. */
#define STATE(name) RELINK_##name
#define TO(name)    (1u << RELINK_##name)
#define RELINK_STATES(S)                                                                           \
    S(NEW, NULL, TO(READ_TARGET) | TO(PREPARE))                                                    \
    S(READ_SOURCE, relink_read_source, TO(READ_TARGET) | TO(PREPARE) | TO(UNDO) | TO(END))         \
    S(READ_TARGET, relink_read_target, TO(READ_SOURCE) | TO(PREPARE) | TO(END))                    \
    S(PREPARE, relink_prepare, TO(PROMOTE) | TO(LIST) | TO(SYNC_DATA) | TO(MARK) | TO(PUT))        \
    S(PROMOTE, relink_promote, TO(READ_SOURCE) | TO(END))                                          \
    S(LIST, relink_list_name, TO(PREPARE) | TO(READ_SOURCE) | TO(END))                             \
    S(SYNC_DATA, relink_sync_data, TO(PREPARE) | TO(READ_SOURCE) | TO(END))                        \
    S(MARK, relink_mark_target, TO(PREPARE) | TO(END))                                             \
    S(PUT, relink_put, TO(SYNC_NAME) | TO(DELETE) | TO(READ_SOURCE) | TO(READ_TARGET) | TO(END))   \
    S(SYNC_NAME, relink_sync_name, TO(DELETE) | TO(READ_SOURCE) | TO(END))                         \
    S(DELETE, relink_delete_source, TO(UPDATE) | TO(READ_SOURCE) | TO(END))                        \
    S(UPDATE, relink_update_local_state, TO(END))                                                  \
    S(UNDO, relink_undo, TO(END))                                                                  \
    S(END, relink_finish, 0)
enum { RELINK_STATES(OPERATION_ENUM) };

typedef void relink_step_fn(struct relink *relink);
static relink_step_fn relink_read_source, relink_read_target, relink_prepare, relink_promote,
    relink_list_name, relink_sync_data, relink_mark_target, relink_put, relink_sync_name,
    relink_delete_source, relink_update_local_state, relink_undo, relink_finish;

/* Returns true if the rename's state obeys these rules. A crash leaves at least one name: the old
 * one is deleted only after the new one was put, and a reference is put only after its record lists
 * it. Another rename's put is never undone. */
static bool relink_invariant(const struct relink *relink)
{
    bool needs_new_name = (1u << relink->state) & (TO(DELETE) | TO(UPDATE) | TO(UNDO));
    bool listed = relink->source.kind != TOYSTORE_REFERENCE || relink->prepared != SOURCE_READ;
    return (!needs_new_name || !op_none(&relink->linked)) &&
           (relink->state != RELINK_PUT || listed) &&
           (relink->state != RELINK_UNDO || !relink->shared);
}

FS_STATE_MACHINE(relink, RELINK_STATES, relink_invariant, from)

static void relink_finish(struct relink *relink)
{
    rename_unpin(&relink->held);
    seen_free(&relink->source);
    seen_free(&relink->target);
    blob_unref(&relink->extra);
    relink->done(relink->arg, relink->error);
    free(relink);
}

static void relink_end(void *arg, int error)
{
    struct relink *relink = arg;
    relink->error = error;
    relink_move(relink, RELINK_END);
}

static void relink_retry(struct relink *relink, unsigned state)
{
    if (++relink->tries < CONFLICTS_MAX)
        relink_move(relink, state);
    else
        relink_end(relink, -ETIMEDOUT);
}

void rename_file(struct fs *fs, struct slice from, struct slice to, unsigned flags,
                 const struct seen *source, const struct seen *target,
                 void (*done)(void *arg, int error), void *arg)
{
    struct relink *relink = base_alloc(sizeof *relink);
    *relink =
        (struct relink){.fs = fs, .from = from, .to = to, .flags = flags, .done = done, .arg = arg};
    rename_pin(&relink->held, inode_at(fs, from));
    seen_take(&relink->source, source);
    if (target)
        seen_take(&relink->target, target);
    relink_move(relink, target ? RELINK_PREPARE : RELINK_READ_TARGET);
}

/* ---- rereading the old name ---- */

/* Checks that the old name still has this file, and continues the rename if so. Otherwise ends it,
 * first undoing its own put of the new name. A concurrent unlink, rename or replacement may have
 * taken the old name, and only one of the operations may succeed. */
static void relink_on_source_read(void *arg, int error, const struct seen *seen)
{
    struct relink *relink = arg;
    bool linked = !op_none(&relink->linked);
    bool other = error == 0 && !op_equal(&seen->file, &relink->source.file);
    if (linked && (other || error == -ENOENT) && !relink->shared) {
        relink->error = other ? -EAGAIN : -ENOENT;
        relink_move(relink, RELINK_UNDO);
    } else if (error < 0 || other) {
        relink_end(relink, error < 0 ? error : linked ? -ENOENT : -EAGAIN);
    } else {
        seen_take(&relink->source, seen);
        relink->prepared = SOURCE_READ;
        relink_move(relink, linked ? RELINK_PREPARE : RELINK_READ_TARGET);
    }
}

static void relink_read_source(struct relink *relink)
{
    dentry_read(relink->fs, relink->from, relink_on_source_read, relink);
}

/* ---- reading the new name ---- */

static void relink_replace_target(struct relink *relink, const struct seen *seen)
{
    relink->linked = (struct toystore_op){0};
    relink->shared = relink->target_marked = false;
    seen_take(&relink->target, seen);
    relink_move(relink, RELINK_PREPARE);
}

static void relink_on_timer(void *arg)
{
    relink_move(arg, RELINK_READ_SOURCE);
}

/* Handles another version of the same file at the new name. A concurrent rename may be in progress,
 * with a write since its copy, so wait for it to end. If it does not end, it was interrupted and
 * has left two files. */
static void relink_other_version(struct relink *relink, const struct seen *seen)
{
    struct store_face *face = &relink->fs->face;
    if (++relink->same_tries < SAME_TRIES)
        face->after(face->arg, SAME_PAUSE_MS, relink_on_timer, relink);
    else if (relink->flags & FS_RENAME_NOREPLACE)
        relink_end(relink, -EEXIST);
    else
        relink_replace_target(relink, seen);
}

/* Handles a new name that already has this file, from our own put or from another rename that was
 * interrupted or is in progress. The name is put again, as ours, before the old name is deleted.
 * Otherwise two opposite renames could each rely on the other's name, and delete both. */
static void relink_same_file(struct relink *relink, const struct seen *seen)
{
    const struct seen *source = &relink->source;
    if (op_equal(&seen->op, &relink->linked)) {
        relink_move(relink, RELINK_PREPARE);
        return;
    }
    bool same = seen->kind == source->kind &&
                (seen->kind == TOYSTORE_REFERENCE ||
                 slice_equal(blob_slice(seen->value), blob_slice(source->value)));
    if (!same) {
        relink_other_version(relink, seen);
        return;
    }
    if (op_none(&relink->linked))
        relink->target.kind = TOYSTORE_TOMBSTONE;
    relink->shared = true;
    relink->linked = seen->op;
    relink_move(relink, RELINK_PREPARE);
}

static void relink_on_target_read(void *arg, int error, const struct seen *seen)
{
    struct relink *relink = arg;
    if (error == -ENOENT) {
        seen_take(&relink->target, seen);
        relink->target.kind = TOYSTORE_TOMBSTONE;
        relink->linked = (struct toystore_op){0};
        relink->shared = false;
        relink_move(relink, RELINK_PREPARE);
        return;
    }
    if (error == 0 && op_equal(&seen->file, &relink->source.file)) {
        relink_same_file(relink, seen);
        return;
    }
    if (error == 0 && seen->kind == TOYSTORE_DIRECTORY)
        error = -EISDIR;
    if (error == 0 && ((relink->flags & FS_RENAME_NOREPLACE) || seen->sibling))
        error = -EEXIST;
    if (error < 0)
        relink_end(relink, error);
    else
        relink_replace_target(relink, seen);
}

static void relink_read_target(struct relink *relink)
{
    dentry_read_to_replace(relink->fs, relink->to, relink_on_target_read, relink);
}

/* ---- preconditions for putting the new name ---- */

static void relink_on_promoted(void *arg, int error)
{
    if (error < 0)
        relink_end(arg, error);
    else
        relink_retry(arg, RELINK_READ_SOURCE);
}

static void relink_promote(struct relink *relink)
{
    promote_for_rename(relink->fs, relink->from, &relink->source, relink_on_promoted, relink);
}

/* Continues the rename after the new name was added to the file record, or rereads the source if
 * the record is gone. After a success the record lists both names, whatever happens next. */
static void relink_on_link_added(void *arg, int error, const struct links_record *record)
{
    struct relink *relink = arg;
    if (error == -ENOENT) { /* deleted, or made inline, since it was read */
        relink_retry(relink, RELINK_READ_SOURCE);
    } else if (error < 0) {
        relink_end(relink, error);
    } else {
        relink->prepared = SOURCE_LISTED;
        seen_take_links(&relink->source, record);
        relink_move(relink, RELINK_PREPARE);
    }
}

static void relink_list_name(struct relink *relink)
{
    links_add(relink->fs, &relink->source, relink->to, relink->from, relink_on_link_added, relink);
}

static void relink_on_data_synced(void *arg, int error)
{
    struct relink *relink = arg;
    bool is_first_failure = error < 0 && error != FIRM_SKIPPED && !relink->sync_failed;
    relink->prepared = SOURCE_SYNCED;
    relink->sync_failed = relink->sync_failed || error < 0;
    if (firm_found_no_data(error))
        relink_end(relink, -EIO);
    else if (is_first_failure)
        relink_retry(relink, RELINK_READ_SOURCE);
    else
        relink_move(relink, RELINK_PREPARE);
}

static void relink_sync_data(struct relink *relink)
{
    firm_file(relink->fs, &relink->source, relink_on_data_synced, relink);
}

static void relink_on_target_marked(void *arg, int error, const struct links_record *record)
{
    struct relink *relink = arg;
    (void)record;
    relink->target_marked = true;
    if (error < 0)
        relink_end(relink, error);
    else
        relink_move(relink, RELINK_PREPARE);
}

static void relink_mark_target(struct relink *relink)
{
    links_mark_in_doubt(relink->fs, &relink->target, relink->to, relink_on_target_marked, relink);
}

static void relink_prepare(struct relink *relink)
{
    struct fs *fs = relink->fs;
    const struct seen *source = &relink->source, *target = &relink->target;
    bool has_record = source->kind == TOYSTORE_REFERENCE;
    if (source->kind == TOYSTORE_FILE && !created_by_this_session(fs, &source->file))
        rename_unpin(&relink->held); /* it is about to be published */
    if (rename_needs_promotion(fs, source))
        relink_move(relink, RELINK_PROMOTE);
    else if (has_record && relink->prepared == SOURCE_READ)
        relink_move(relink, RELINK_LIST);
    else if (relink->prepared == SOURCE_LISTED && target->kind != TOYSTORE_TOMBSTONE)
        relink_move(relink, RELINK_SYNC_DATA); /* before it replaces the target */
    else if (target->kind == TOYSTORE_REFERENCE && !relink->target_marked && !seen_lost(target))
        relink_move(relink, RELINK_MARK);
    else
        relink_move(relink, RELINK_PUT);
}

/* ---- the new name ---- */

static void relink_on_target_put(void *arg, const struct toystore_result *result)
{
    struct relink *relink = arg;
    if (relink->durable && result->status == TOYSTORE_INDETERMINATE) {
        /* Too few replicas can sync now. The put has been or will be applied, so the rename
         * continues without durability. */
        firm_pause(relink->fs);
        relink->linked = result->op;
        relink_retry(relink, RELINK_READ_TARGET);
    } else if (result->status == TOYSTORE_CONFLICT) {
        relink_retry(relink, RELINK_READ_TARGET);
    } else if (result->status == TOYSTORE_RETIRED) { /* the creating session has ended */
        relink_retry(relink, RELINK_READ_SOURCE);
    } else if (result->status != TOYSTORE_OK) {
        relink_end(relink, error_of(result));
    } else if (result->more && fs_delegates(relink->fs)) {
        /* No version of the file has left this mount, so a power cut cannot lose one. */
        relink->linked = result->op;
        relink_move(relink, RELINK_DELETE);
    } else {
        relink->linked = result->op;
        if (relink->durable)
            firm_stands(relink->fs, relink->to, result->op);
        relink_move(relink, RELINK_SYNC_NAME);
    }
}

static void relink_put(struct relink *relink)
{
    struct fs *fs = relink->fs;
    struct seen *source = &relink->source;
    rename_pin(&relink->held, inode_at(fs, relink->from));
    bool again_over_ours = !op_none(&relink->linked);
    bool absent = !again_over_ours && relink->target.kind == TOYSTORE_TOMBSTONE;
    struct match match;
    if (again_over_ours)
        match_of(&match, &relink->linked, NULL);
    else
        match_of(&match, &relink->target.op, relink->target.equal);
    struct toystore_request request = put_over(relink->to, source->kind, absent ? NULL : &match);
    request.op = rename_session(source);
    request.attributes = source->attributes;
    blob_unref(&relink->extra);
    relink->extra = renamed_extra(source, &relink->target, !(relink->flags & FS_RENAME_NOREPLACE));
    request.extra = bytes_of(blob_slice(relink->extra));
    if (source->kind != TOYSTORE_REFERENCE)
        request.value = bytes_of(blob_slice(source->value));
    request.attributes.file = source->file;
    request.attributes.ctime_ns = fs_wall_ns(fs);
    /* A reference is synced later, together with its file record. */
    relink->durable = source->kind != TOYSTORE_REFERENCE && !firm_pauses(fs);
    request.durable = relink->durable;
    struct toystore_bytes old_name = bytes_of(relink->from);
    if (fs_delegates(fs)) {
        request.attributes.flags |= PUT_RENAMES;
        request.keys = &old_name;
        request.key_count = 1;
    }
    fs_submit(fs, &request, relink_on_target_put, relink);
}

/* ---- syncing the new name ----
 *
 * If a power cut kept the deletion of the old name but lost the new name, a durable file would be
 * lost. */

static void relink_on_name_synced(void *arg, int error)
{
    if (error == 0 || error == FIRM_SKIPPED)
        relink_move(arg, RELINK_DELETE);
    else
        relink_retry(arg, RELINK_READ_SOURCE);
}

static void relink_on_orphan_deleted(void *arg, int error)
{
    (void)error; /* the next lookup of the name tries again */
    relink_end(arg, -ENOENT);
}

/* Syncs the new name. `record` is the version of the file record that lists it, or NULL. */
static void relink_on_link_confirmed(void *arg, int error, const struct links_record *record)
{
    struct relink *relink = arg;
    if (error == -ENOENT) { /* the file was deleted, and a check would report the name as lost */
        links_orphan(relink->fs, &relink->source.file, relink->to, &relink->linked,
                     relink_on_orphan_deleted, relink);
        return;
    }
    if (error < 0) {
        relink_end(relink, error);
        return;
    }
    struct firm *sync_set = firm_new(relink->fs);
    firm_name(sync_set, relink->to, relink->linked);
    struct toystore_op bucket;
    if (record)
        firm_record(sync_set, &relink->source.file, record->op);
    if (record &&
        link_buckets_find(blob_slice(record->value), &relink->source.file, relink->to, &bucket))
        firm_record(sync_set, &bucket, (struct toystore_op){0});
    firm_try(sync_set, relink_on_name_synced, relink);
}

static void relink_sync_name(struct relink *relink)
{
    if (relink->source.kind == TOYSTORE_REFERENCE)
        links_confirm(relink->fs, &relink->source, relink->to, relink_on_link_confirmed, relink);
    else
        relink_on_link_confirmed(relink, 0, NULL);
}

/* ---- deleting the old name ---- */

static void relink_on_source_deleted(void *arg, const struct toystore_result *result)
{
    struct relink *relink = arg;
    if (result->status == TOYSTORE_RETIRED) /* declared dead: both names remain */
        relink_end(relink, -EIO);
    else if (result->status == TOYSTORE_CONFLICT) /* copy the newly published version */
        relink_retry(relink, RELINK_READ_SOURCE);
    else if (result->status != TOYSTORE_OK)
        relink_end(relink, error_of(result));
    else
        relink_move(relink, RELINK_UPDATE);
}

static void relink_delete_source(struct relink *relink)
{
    struct seen *source = &relink->source;
    bool whiteout = relink->flags & FS_RENAME_WHITEOUT;
    struct blob *moves = moves_add(source->extra, &source->file, relink->to);
    struct match match;
    match_of(&match, &source->op, source->equal);
    struct toystore_request request =
        put_over(relink->from, whiteout ? TOYSTORE_SPECIAL : TOYSTORE_TOMBSTONE, &match);
    request.op = rename_session(source);
    request.extra = bytes_of(blob_slice(moves));
    if (whiteout)
        request.attributes = rename_whiteout(relink->fs);
    fs_submit(relink->fs, &request, relink_on_source_deleted, relink);
    blob_unref(&moves);
}

/* ---- updating local state ---- */

static void relink_update_local_state(struct relink *relink)
{
    struct fs *fs = relink->fs;
    const struct seen *source = &relink->source, *target = &relink->target;
    struct inode *inode = inode_named(fs, relink->from, source);
    int64_t now_ns = fs_wall_ns(fs);
    if (target->kind != TOYSTORE_TOMBSTONE)
        fs_name_removed(fs, relink->to, target);
    if (inode) {
        struct content *content = inode->content;
        bool named = content && slice_equal(content->key, relink->from);
        quotas_moved_file(fs, key_parent_of(relink->from), key_parent_of(relink->to),
                          inode_stored(inode), source->links);
        inode_add_name(inode, relink->to);
        inode_remove_name(inode, relink->from);
        inode_expire(inode);
        inode_names_changed(inode, now_ns);
        if (named) {
            /* The old name may have had a version that this content has not loaded. */
            bool same = op_equal(&content->base.name_op, &source->op);
            content_rename(content, relink->to);
            if (same)
                content_set_entry_version(content, &relink->linked, relink->extra);
        }
        export_record_update(inode);
    }
    if (seen_lost(target))
        links_delete_lost_record(fs, &target->file);
    else if (target->kind == TOYSTORE_REFERENCE && !relink->sync_failed)
        links_settle(fs, &target->file, relink->to, NULL, NULL);
    if (source->kind == TOYSTORE_REFERENCE)
        links_settle(fs, &source->file, relink->from, NULL, NULL);
    parent_changed(fs, relink->from, now_ns);
    parent_changed(fs, relink->to, now_ns);
    parent_check(fs, relink->to, relink_end, relink);
}

/* ---- undo ----
 *
 * Restores the previous entry at the new name. If another file now has the old name, the caller
 * renames that file instead. */

static void relink_on_undone(void *arg, const struct toystore_result *result)
{
    struct relink *relink = arg;
    (void)result; /* if the new name was written meanwhile, it stays */
    /* Otherwise the file record would count that name for ever. */
    if (relink->source.kind == TOYSTORE_REFERENCE)
        links_settle(relink->fs, &relink->source.file, relink->to, NULL, NULL);
    relink_end(relink, relink->error);
}

static void relink_undo(struct relink *relink)
{
    const struct seen *target = &relink->target;
    bool absent = target->kind == TOYSTORE_TOMBSTONE || target->brief; /* brief: it was corrupt */
    enum toystore_kind kind = absent ? TOYSTORE_TOMBSTONE : target->kind;
    struct match match;
    match_of(&match, &relink->linked, NULL);
    struct toystore_request request = put_over(relink->to, kind, &match);
    request.attributes = target->attributes;
    request.extra = bytes_of(blob_slice(target->extra));
    if (!absent && target->kind != TOYSTORE_REFERENCE)
        request.value = bytes_of(blob_slice(target->value));
    request.attributes.file = target->file;
    fs_submit(relink->fs, &request, relink_on_undone, relink);
}
