/* file: a file is linked under its new name, then its old name is buried, each put conditional on
 * what was seen there: a crash leaves both names, never neither.
 *
 * A small file moves as it is only by the mount that has made it (requests/own.c), and only in the
 * session in which it has: both puts are tied to that. For mounts of earlier versions the old
 * name's tombstone says where the file went.
 *
 * What takes the place of something is made durable first, and the new name before the old one
 * goes: a power loss leaves one of both.
 *
 * Enters from rename/rename.c; leaves to entries/look.c, chunks/links.c, chunks/firm.c and
 * store/submit.c. */
#include "rename/rename.h"
#include "chunks/buckets.h"
#include "chunks/firm.h"
#include "chunks/links.h"
#include "entries/look.h"
#include "quotas/quotas.h"
#include "requests/own.h"
#include "requests/requests.h"
#include "store/xattr_row.h"

#include <stdlib.h>

enum { SAME_TRIES = 20, SAME_PAUSE_MS = 50 };

struct relink {
    struct fs *fs;
    struct slice from, to;
    unsigned flags;             /* FS_RENAME_ */
    struct seen source, target; /* target.kind TOMBSTONE: nothing there */
    struct toystore_op linked;  /* what stands at the new name, once it was put, */
    struct blob *extra;         /* and what that remembers */
    bool durable;               /* the put of the new name waits until that is */
    bool listed;                /* the file record lists the new name */
    bool firm;                  /* what the file is made of is durable, or cannot be now: */
    bool torn;                  /* then what stood at the new name is kept */
    bool unsure;                /* the file that is about to lose the new name knows */
    bool replaced;              /* another file has come to the old name */
    bool shared; /* the file stood at the new name already: not ours to take away again */
    unsigned tries, same_tries;
    struct inode *held; /* see inode_hold_name */
    void (*done)(void *arg, int error);
    void *arg;
};

/* The steps, in their order. Whoever finds that somebody came between goes back to one of the first
 * three. */
static void relink_look_source(struct relink *relink);
static void relink_look_target(struct relink *relink);
static void relink_prepare(struct relink *relink); /* what must be true before the new name is */
static void relink_put(struct relink *relink);     /* the new name, over what stood there */
static void relink_firm(struct relink *relink, const struct links_record *record); /* durable */
static void relink_bury(struct relink *relink);       /* the old name */
static void relink_take_along(struct relink *relink); /* what is known here of the file */
static void relink_undo(struct relink *relink); /* instead, where the old name is others' now */

static void relink_end(struct relink *relink, int error)
{
    struct relink ended = *relink;
    inode_let_name(&ended.held);
    seen_free(&ended.source);
    seen_free(&ended.target);
    blob_unref(&ended.extra);
    free(relink);
    ended.done(ended.arg, error);
}

static bool relink_again(struct relink *relink)
{
    if (++relink->tries < CONFLICTS_MAX)
        return true;
    relink_end(relink, -ETIMEDOUT);
    return false;
}

void rename_file(struct fs *fs, struct slice from, struct slice to, unsigned flags,
                 const struct seen *source, const struct seen *target,
                 void (*done)(void *arg, int error), void *arg)
{
    struct relink *relink = base_alloc(sizeof *relink);
    *relink =
        (struct relink){.fs = fs, .from = from, .to = to, .flags = flags, .done = done, .arg = arg};
    inode_hold_name(&relink->held, inode_at(fs, from));
    seen_take(&relink->source, source);
    if (target) {
        seen_take(&relink->target, target);
        relink_prepare(relink);
    } else {
        relink_look_target(relink);
    }
}

/* ---- the old name, once more ---- */

/* Somebody else may have unlinked it, moved it elsewhere, or put another file there: only one of us
 * can. */
static void relink_source_seen(void *arg, int error, const struct seen *seen)
{
    struct relink *relink = arg;
    bool linked = !op_none(&relink->linked);
    bool other = error == 0 && !op_equal(&seen->file, &relink->source.file);
    if (linked && (other || error == -ENOENT) && !relink->shared) {
        relink->replaced = other;
        relink_undo(relink);
    } else if (error < 0 || other) {
        relink_end(relink, error < 0 ? error : linked ? -ENOENT : -EAGAIN);
    } else {
        seen_take(&relink->source, seen);
        relink->firm = relink->listed = false;
        if (linked)
            relink_prepare(relink);
        else
            relink_look_target(relink);
    }
}

static void relink_look_source(struct relink *relink)
{
    look(relink->fs, relink->from, relink_source_seen, relink);
}

/* ---- what stands at the new name ---- */

static void relink_over(struct relink *relink, const struct seen *seen)
{
    relink->linked = (struct toystore_op){0};
    relink->shared = relink->unsure = false;
    seen_take(&relink->target, seen);
    relink_prepare(relink);
}

static void relink_waited(void *arg)
{
    relink_look_source(arg);
}

/* Another rename may be under way, and somebody has written to the file since: it ends soon. One
 * that was cut short has left two files. */
static void relink_other_version(struct relink *relink, const struct seen *seen)
{
    struct store_face *face = &relink->fs->face;
    if (++relink->same_tries < SAME_TRIES)
        face->after(face->arg, SAME_PAUSE_MS, relink_waited, relink);
    else if (relink->flags & FS_RENAME_NOREPLACE)
        relink_end(relink, -EEXIST);
    else
        relink_over(relink, seen);
}

/* The new name is the file's already: by our own put, or by another rename, interrupted or still
 * under way. Then it is put once more, as ours, before the old name is buried: two renames there
 * and back would else bury both names, each trusting in the other's. */
static void relink_target_ours(struct relink *relink, const struct seen *seen)
{
    const struct seen *source = &relink->source;
    if (op_equal(&seen->op, &relink->linked)) {
        relink_prepare(relink);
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
    relink_prepare(relink);
}

static void relink_target_seen(void *arg, int error, const struct seen *seen)
{
    struct relink *relink = arg;
    if (error == -ENOENT) {
        seen_take(&relink->target, seen);
        relink->target.kind = TOYSTORE_TOMBSTONE;
        relink->linked = (struct toystore_op){0};
        relink->shared = false;
        relink_prepare(relink);
        return;
    }
    if (error == 0 && op_equal(&seen->file, &relink->source.file)) {
        relink_target_ours(relink, seen);
        return;
    }
    if (error == 0 && seen->kind == TOYSTORE_DIRECTORY)
        error = -EISDIR;
    if (error == 0 && ((relink->flags & FS_RENAME_NOREPLACE) || seen->sibling))
        error = -EEXIST;
    if (error < 0)
        relink_end(relink, error);
    else
        relink_over(relink, seen);
}

static void relink_look_target(struct relink *relink)
{
    look_to_replace(relink->fs, relink->to, relink_target_seen, relink);
}

/* ---- what must be true before the new name is put, one after the other ---- */

static void relink_in_a_record(void *arg, int error)
{
    struct relink *relink = arg;
    if (error < 0)
        relink_end(relink, error);
    else if (relink_again(relink))
        relink_look_source(relink);
}

/* The file record lists both names, whatever happens next. */
static void relink_listed(void *arg, int error, const struct links_record *record)
{
    struct relink *relink = arg;
    if (error == -ENOENT) { /* gone, or made small, since it was looked at */
        if (relink_again(relink))
            relink_look_source(relink);
        return;
    }
    if (error < 0) {
        relink_end(relink, error);
        return;
    }
    relink->listed = true;
    if (record)
        seen_take_links(&relink->source, record);
    relink_prepare(relink);
}

static void relink_made_firm(void *arg, int error)
{
    struct relink *relink = arg;
    relink->firm = true;
    relink->torn = relink->torn || error < 0;
    relink_prepare(relink);
}

static void relink_unsure(void *arg, int error, const struct links_record *record)
{
    struct relink *relink = arg;
    (void)record;
    relink->unsure = true;
    if (error < 0)
        relink_end(relink, error);
    else
        relink_prepare(relink);
}

static void relink_prepare(struct relink *relink)
{
    struct fs *fs = relink->fs;
    const struct seen *source = &relink->source, *target = &relink->target;
    bool large = source->kind == TOYSTORE_REFERENCE;
    if (source->kind == TOYSTORE_FILE && !own_made(fs, &source->file))
        inode_let_name(&relink->held); /* it is about to be published */
    if (own_before_move(fs, relink->from, source, relink_in_a_record, relink))
        return;
    if (large && !relink->listed)
        links_add(fs, source, relink->to, relink->from, relink_listed, relink);
    else if (large && !relink->firm && target->kind != TOYSTORE_TOMBSTONE)
        firm_file(fs, source, relink_made_firm, relink); /* it is about to take its place */
    else if (target->kind == TOYSTORE_REFERENCE && !relink->unsure && !seen_lost(target))
        links_unsure(fs, target, relink->to, relink_unsure, relink);
    else
        relink_put(relink);
}

/* ---- the new name ---- */

static void relink_stands(void *arg, int error, const struct links_record *record)
{
    if (error < 0)
        relink_end(arg, error);
    else
        relink_firm(arg, record);
}

/* Too few owners can sync it just now, and somebody wants to go on: it stands there, or will. */
static bool relink_not_durable(struct relink *relink, const struct toystore_result *result)
{
    if (!relink->durable || result->status != TOYSTORE_INDETERMINATE)
        return false;
    firm_pause(relink->fs);
    relink->linked = result->op;
    if (relink_again(relink))
        relink_look_target(relink);
    return true;
}

static void relink_linked(void *arg, const struct toystore_result *result)
{
    struct relink *relink = arg;
    if (relink_not_durable(relink, result))
        return;
    if (result->status == TOYSTORE_CONFLICT) {
        if (relink_again(relink))
            relink_look_target(relink);
        return;
    }
    if (result->status == TOYSTORE_RETIRED) { /* it is a file of another session now */
        if (relink_again(relink))
            relink_look_source(relink);
        return;
    }
    if (result->status != TOYSTORE_OK) {
        relink_end(relink, error_of(result));
        return;
    }
    relink->linked = result->op;
    if (relink->durable)
        firm_stands(relink->fs, relink->to, result->op);
    if (relink->source.kind == TOYSTORE_REFERENCE)
        links_stand(relink->fs, &relink->source, relink->to, relink_stands, relink);
    else
        relink_firm(relink, NULL);
}

/* In the session that has made the small file, or not at all. */
static struct toystore_op relink_tie(const struct relink *relink)
{
    struct toystore_op tie = {.sequence = 0};
    if (relink->source.kind == TOYSTORE_FILE)
        memcpy(tie.session, relink->source.file.session, sizeof tie.session);
    return tie;
}

/* The new name's memory stays with it. What is no file has its extended attributes there. */
static struct blob *relink_extra(const struct relink *relink)
{
    const struct seen *source = &relink->source;
    if (!kind_is_file(source->kind) && xattr_of_extra(blob_slice(source->extra)).size > 0)
        return blob_ref(source->extra);
    struct came came = {.replaces = !(relink->flags & FS_RENAME_NOREPLACE)};
    if (kind_is_file(source->kind))
        came.copy_of = source->op;
    struct blob *moves = moves_without(blob_slice(relink->target.extra), &source->file);
    struct blob *extra = moves_with_came(blob_slice(moves), came);
    blob_unref(&moves);
    return extra;
}

static void relink_put(struct relink *relink)
{
    struct fs *fs = relink->fs;
    struct seen *source = &relink->source;
    inode_hold_name(&relink->held, inode_at(fs, relink->from));
    bool again_over_ours = !op_none(&relink->linked);
    bool absent = !again_over_ours && relink->target.kind == TOYSTORE_TOMBSTONE;
    struct match match;
    if (again_over_ours)
        match_of(&match, &relink->linked, NULL);
    else
        match_of(&match, &relink->target.op, relink->target.equal);
    struct toystore_request request = put_over(relink->to, source->kind, absent ? NULL : &match);
    request.op = relink_tie(relink);
    request.attributes = source->attributes;
    blob_unref(&relink->extra);
    relink->extra = relink_extra(relink);
    request.extra = bytes_of(blob_slice(relink->extra));
    if (source->kind != TOYSTORE_REFERENCE)
        request.value = bytes_of(blob_slice(source->value));
    request.attributes.file = source->file;
    request.attributes.ctime_ns = fs_wall_ns(fs);
    /* That of a large file is synced with its record. */
    relink->durable = source->kind != TOYSTORE_REFERENCE && !firm_pauses(fs);
    request.durable = relink->durable;
    fs_submit(fs, &request, relink_linked, relink);
}

/* ---- it is durable: were the old name gone after a power loss, and the new one not there yet, a
 * durable file would be lost ---- */

static void relink_made_name_firm(void *arg, int error)
{
    (void)error;
    relink_bury(arg);
}

/* `record`: the version that lists the new name; NULL: there is none. */
static void relink_firm(struct relink *relink, const struct links_record *record)
{
    struct firm *firm = firm_new(relink->fs);
    firm_name(firm, relink->to, relink->linked);
    struct toystore_op bucket;
    if (record)
        firm_record(firm, &relink->source.file, record->op);
    if (record &&
        buckets_find(blob_slice(record->value), &relink->source.file, relink->to, &bucket))
        firm_record(firm, &bucket, (struct toystore_op){0});
    firm_try(firm, relink_made_name_firm, relink);
}

/* ---- the old name goes ---- */

static void relink_buried(void *arg, const struct toystore_result *result)
{
    struct relink *relink = arg;
    if (result->status == TOYSTORE_RETIRED) { /* taken for dead: both names stay */
        relink_end(relink, -EIO);
    } else if (result->status == TOYSTORE_CONFLICT) { /* published to meanwhile: copy that */
        if (relink_again(relink))
            relink_look_source(relink);
    } else if (result->status != TOYSTORE_OK) {
        relink_end(relink, error_of(result));
    } else {
        relink_take_along(relink);
    }
}

static void relink_bury(struct relink *relink)
{
    struct seen *source = &relink->source;
    assert(!op_none(&relink->linked)); /* never neither name */
    bool whiteout = relink->flags & FS_RENAME_WHITEOUT;
    struct blob *moves = moves_add(source->extra, &source->file, relink->to);
    struct match match;
    match_of(&match, &source->op, source->equal);
    struct toystore_request request =
        put_over(relink->from, whiteout ? TOYSTORE_SPECIAL : TOYSTORE_TOMBSTONE, &match);
    request.op = relink_tie(relink);
    request.extra = bytes_of(blob_slice(moves));
    if (whiteout)
        request.attributes = rename_whiteout(relink->fs);
    fs_submit(relink->fs, &request, relink_buried, relink);
    blob_unref(&moves);
}

/* ---- here: the inode goes along with its file ---- */

static void relink_parent_looked(void *arg)
{
    relink_end(arg, 0);
}

static void relink_take_along(struct relink *relink)
{
    struct fs *fs = relink->fs;
    const struct seen *source = &relink->source, *target = &relink->target;
    struct inode *inode = inode_named(fs, relink->from, source);
    int64_t now_ns = fs_wall_ns(fs);
    if (target->kind != TOYSTORE_TOMBSTONE)
        fs_gone(fs, relink->to, target);
    if (inode) {
        struct content *content = inode->content;
        bool named = content && slice_equal(content->key, relink->from);
        quotas_moved_file(fs, key_parent_of(relink->from), key_parent_of(relink->to),
                          inode_stored(inode));
        inode_name(inode, relink->to);
        inode_unname(inode, relink->from);
        inode_expire(inode);
        inode_changed(inode, now_ns);
        if (named) {
            /* Somebody may have put a version that only the old name had. */
            bool same = op_equal(&content->base.name_op, &source->op);
            content_rename(content, relink->to);
            if (same)
                content_stands(content, &relink->linked, relink->extra);
        }
        handle_follows(inode);
    }
    if (seen_lost(target))
        links_lose(fs, &target->file);
    else if (target->kind == TOYSTORE_REFERENCE && !relink->torn)
        links_settle(fs, &target->file, relink->to, NULL, NULL);
    if (source->kind == TOYSTORE_REFERENCE)
        links_settle(fs, &source->file, relink->from, NULL, NULL);
    parent_changed(fs, relink->from, now_ns);
    parent_changed(fs, relink->to, now_ns);
    parent_check(fs, relink->to, relink_parent_looked, relink);
}

/* ---- what stood at the new name stands there again, and the file that is at the old one now is
 * the one to be renamed ---- */

static void relink_undone(void *arg, const struct toystore_result *result)
{
    struct relink *relink = arg;
    (void)result; /* written to meanwhile: then it stays */
    /* Or the record would count that name for ever. */
    if (relink->source.kind == TOYSTORE_REFERENCE)
        links_settle(relink->fs, &relink->source.file, relink->to, NULL, NULL);
    relink_end(relink, relink->replaced ? -EAGAIN : -ENOENT);
}

static void relink_undo(struct relink *relink)
{
    const struct seen *target = &relink->target;
    bool absent = target->kind == TOYSTORE_TOMBSTONE || target->brief; /* or it was damaged */
    enum toystore_kind kind = absent ? TOYSTORE_TOMBSTONE : target->kind;
    struct match match;
    match_of(&match, &relink->linked, NULL);
    struct toystore_request request = put_over(relink->to, kind, &match);
    request.attributes = target->attributes;
    request.extra = bytes_of(blob_slice(target->extra));
    if (!absent && target->kind != TOYSTORE_REFERENCE)
        request.value = bytes_of(blob_slice(target->value));
    request.attributes.file = target->file;
    fs_submit(relink->fs, &request, relink_undone, relink);
}
