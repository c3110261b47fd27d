/* link(2), rename(2) and unlink(2) of a file in chunks, as far as its names are concerned: what
 * fs/core/chunks/hard_links.h asks of its callers, and no more. Each act runs by itself, so that
 * several can be under way at once; a mount can die before any of its requests. */
#ifndef TOYSTORE_TEST_LINK_ACTS_H
#define TOYSTORE_TEST_LINK_ACTS_H

#include "fs_calls.h"

#include "fs/core/chunks/hard_links.h"
#include "fs/core/entries/dentry_read.h"

/* ---- a mount that may be killed ---- */

struct mortal {
    struct fs *fs;
    size_t requests, dies_at; /* this request and all later ones never reach the store; 0: none */
};

static inline bool dead(const struct mortal *mortal)
{
    return mortal->dies_at != 0 && mortal->requests >= mortal->dies_at;
}

/* What a dead mount asks has no effect; it is answered so that nothing waits for ever. */
static inline int mortal_submit(void *arg, const struct toystore_request *request,
                                toystore_done_fn *done, void *done_arg)
{
    struct mortal *mortal = arg;
    mortal->requests++;
    if (dead(mortal)) {
        store.fail_at = store.requests + 1;
        store.fail_done = false;
    }
    return double_submit(NULL, request, done, done_arg);
}

static inline void mortal_begin(struct mortal *mortal)
{
    struct store_face face = double_face;
    face.submit = mortal_submit;
    face.arg = mortal;
    *mortal = (struct mortal){.fs = fs_new(&(struct fs_config){.face = face})};
}

/* ---- acts ---- */

enum act_kind { ACT_LINK, ACT_RENAME, ACT_UNLINK, ACT_KINDS };

struct act {
    struct fs *fs;
    enum act_kind kind;
    struct slice from, to; /* `to`: but for an unlink */
    struct seen seen;
    struct toystore_op reference; /* at `to` */
    bool ended;
    int error;
};

static inline void act_end(struct act *act, int error)
{
    assert_false(act->ended);
    seen_free(&act->seen);
    act->ended = true;
    act->error = error;
}

static inline void act_take(struct act *act, const struct links_record *record)
{
    if (record == NULL)
        return;
    blob_unref(&act->seen.value);
    act->seen.value = blob_ref(record->value);
    act->seen.record_op = record->op;
    act->seen.attributes = record->attributes;
}

static inline void act_delete(struct act *act, struct slice key, const struct toystore_op *op,
                              toystore_done_fn *done)
{
    struct toystore_request request = {.type = TOYSTORE_PUT,
                                       .key = bytes_of(key),
                                       .condition = TOYSTORE_IF_MATCH,
                                       .match = op,
                                       .match_count = 1,
                                       .exclusive = true,
                                       .change = TOYSTORE_DELETE};
    fs_submit(act->fs, &request, done, act);
}

/* The new name is taken back: the file, or its old name, is gone. */
static inline void act_undone(void *arg, const struct toystore_result *result)
{
    struct act *act = arg;
    (void)result;
    links_settle(act->fs, &act->seen.file, act->to, NULL, NULL);
    act_end(act, -ENOENT);
}

static inline void act_undo(void *arg, int error, const struct links_record *record)
{
    struct act *act = arg;
    (void)record;
    if (error < 0)
        act_end(act, error);
    else
        act_delete(act, act->to, &act->reference, act_undone);
}

static inline void act_deleted(void *arg, const struct toystore_result *result)
{
    struct act *act = arg;
    if (result->status == TOYSTORE_CONFLICT && act->kind == ACT_RENAME) {
        links_mark_in_doubt(act->fs, &act->seen, act->to, act_undo, act);
        return;
    }
    if (result->status == TOYSTORE_OK)
        links_settle(act->fs, &act->seen.file, act->from, NULL, NULL);
    act_end(act, result->status == TOYSTORE_CONFLICT ? -ENOENT : error_of(result));
}

static inline void act_stands(void *arg, int error, const struct links_record *record)
{
    struct act *act = arg;
    act_take(act, record);
    if (error == -ENOENT)
        act_undo(act, 0, NULL);
    else if (error < 0 || act->kind == ACT_LINK)
        act_end(act, error);
    else
        act_delete(act, act->from, &act->seen.op, act_deleted);
}

static inline void act_referred(void *arg, const struct toystore_result *result)
{
    struct act *act = arg;
    if (result->status != TOYSTORE_OK) {
        links_settle(act->fs, &act->seen.file, act->to, NULL, NULL);
        act_end(act, error_of(result));
        return;
    }
    act->reference = result->op;
    links_confirm(act->fs, &act->seen, act->to, act_stands, act);
}

static inline void act_added(void *arg, int error, const struct links_record *record)
{
    struct act *act = arg;
    if (error < 0) {
        act_end(act, error);
        return;
    }
    act_take(act, record);
    struct toystore_request request = {.type = TOYSTORE_PUT,
                                       .key = bytes_of(act->to),
                                       .condition = TOYSTORE_IF_ABSENT,
                                       .exclusive = true,
                                       .kind = TOYSTORE_REFERENCE,
                                       .attributes = act->seen.attributes};
    request.attributes.file = act->seen.file;
    fs_submit(act->fs, &request, act_referred, act);
}

static inline void act_unsure(void *arg, int error, const struct links_record *record)
{
    struct act *act = arg;
    act_take(act, record);
    if (error < 0)
        act_end(act, error);
    else
        act_delete(act, act->from, &act->seen.op, act_deleted);
}

static inline void act_seen(void *arg, int error, const struct seen *seen)
{
    struct act *act = arg;
    if (error < 0) {
        act_end(act, error);
        return;
    }
    act->seen = *seen;
    seen_hold(&act->seen);
    if (act->kind == ACT_UNLINK)
        links_mark_in_doubt(act->fs, &act->seen, act->from, act_unsure, act);
    else
        links_add(act->fs, &act->seen, act->to,
                  act->kind == ACT_RENAME ? act->from : slice_of(NULL, 0), act_added, act);
}

/* It ends with the next pump. */
static inline void act_begin(struct act *act, struct fs *fs, enum act_kind kind, const char *from,
                             const char *to)
{
    *act = (struct act){.fs = fs, .kind = kind, .from = slice_str(from), .to = slice_str(to)};
    dentry_read(fs, act->from, act_seen, act);
}

static inline int act_now(struct fs *fs, enum act_kind kind, const char *from, const char *to)
{
    struct act act;
    act_begin(&act, fs, kind, from, to);
    pump();
    assert_true(act.ended);
    return act.error;
}

#endif
