/* marks: the marks of renames that are under way, and cleaning up behind them (entries/marks.h).
 *
 * Enters from entries/look.c, listing/readdir.c and rename/directory.c; leaves to store/submit.c.
 */
#include "entries/marks.h"
#include "chunks/firm.h"

#include "wire/messages.h"

#include <stdlib.h>

enum {
    WAIT_MS = 2,         /* between two looks at a rename that is under way */
    ABANDONED_MS = 2000, /* one that has not gone on for so long is undone */
    STEPS_MAX = 5000
};

/* ---- what stands there ---- */

void standing_free(struct standing_at *standing)
{
    blob_unref(&standing->value);
    blob_unref(&standing->extra);
    *standing = (struct standing_at){0};
}

void standing_of(struct standing_at *ret, const struct seen *seen, struct slice key)
{
    struct file_key room;
    *ret = (struct standing_at){
        .kind = seen->kind, .attributes = seen->attributes, .extra = blob_ref(seen->extra)};
    ret->attributes.file = seen->file;
    if (seen->kind == TOYSTORE_DIRECTORY && !(seen->attributes.flags & TOYSTORE_FLAG_APART)) {
        ret->attributes.flags |= TOYSTORE_FLAG_PREFIX;
        ret->value = place_value(place_prefix(seen, key, &room));
    } else if (seen->kind != TOYSTORE_REFERENCE) { /* whose value is its file record */
        ret->value = blob_ref(seen->value);
    }
}

static struct blob *standing_encoded(const struct standing_at *standing)
{
    struct buf out = {0};
    standing_encode(&out, &(struct standing){.kind = standing->kind,
                                             .attributes = standing->attributes,
                                             .value = blob_slice(standing->value),
                                             .extra = blob_slice(standing->extra)});
    return buf_take(&out);
}

static bool standing_from(struct slice bytes, struct standing_at *ret)
{
    struct standing standing;
    if (!standing_decode(bytes, &standing) || standing.kind > TOYSTORE_INTERNAL)
        return false;
    *ret = (struct standing_at){.kind = (enum toystore_kind)standing.kind,
                                .attributes = standing.attributes,
                                .value = blob_copy(standing.value),
                                .extra = blob_copy(standing.extra)};
    return true;
}

/* ---- putting ---- */

static struct blob *mark_encoded(const struct moving_mark *mark)
{
    struct blob *here = standing_encoded(mark->here), *comes = standing_encoded(mark->comes);
    struct buf out = {0};
    moving_encode(&out, &(struct moving){.state = mark->state,
                                         .move = op_from_public(mark->move),
                                         .other = mark->other,
                                         .claim = op_from_public(mark->claim),
                                         .here = blob_slice(here),
                                         .comes = blob_slice(comes)});
    blob_unref(&here);
    blob_unref(&comes);
    return buf_take(&out);
}

void moving_put(struct fs *fs, struct slice key, const struct moving_mark *mark,
                const struct standing_at *standing, const struct match *over,
                const struct toystore_op *session, toystore_done_fn *done, void *arg)
{
    struct toystore_request request =
        put_over(key, mark ? TOYSTORE_DIRECTORY : standing->kind, over);
    struct blob *value = NULL;
    if (session)
        request.op = *session;
    if (mark) {
        value = mark_encoded(mark);
        request.attributes.mode = S_IFDIR;
        request.attributes.flags = TOYSTORE_FLAG_MOVING;
        request.value = bytes_of(blob_slice(value));
    } else {
        request.attributes = standing->attributes;
        request.value = bytes_of(blob_slice(standing->value));
        request.extra = bytes_of(blob_slice(standing->extra));
    }
    fs_submit(fs, &request, done, arg);
    blob_unref(&value);
}

/* ---- cleaning up ---- */

/* What was read under a key. */
struct end_of {
    struct toystore_op op; /* none: nothing stands there */
    bool marked;
    enum moving_state state;
    struct toystore_op move, claim;
    struct slice other; /* owned */
    struct standing_at here, comes;
};

struct settling {
    struct fs *fs;
    struct slice key; /* owned */
    struct end_of end, other;
    const struct end_of *fulfils; /* one of both */
    struct toystore_op waits_for; /* the version that must go on, */
    uint64_t since_ns;            /* seen since */
    unsigned steps;
    void (*done)(void *arg, int error);
    void *arg;
};

static void end_free(struct end_of *end)
{
    slice_free(end->other);
    standing_free(&end->here);
    standing_free(&end->comes);
    *end = (struct end_of){0};
}

static void settle_finish(struct settling *settling, int error)
{
    struct settling ended = *settling;
    end_free(&ended.end);
    end_free(&ended.other);
    slice_free(ended.key);
    free(settling);
    ended.done(ended.arg, error);
}

/* 0, or why nothing can be said of it. */
static int end_read(const struct toystore_result *result, struct end_of *end)
{
    struct moving moving;
    end_free(end);
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND)
        return error_of(result);
    if (result->status == TOYSTORE_NOT_FOUND || result->version_count == 0)
        return 0;
    const struct toystore_version *version = &result->versions[0];
    end->op = version->op;
    if (version->kind != TOYSTORE_DIRECTORY || !(version->attributes.flags & TOYSTORE_FLAG_MOVING))
        return 0;
    if (!moving_decode(slice_from(version->value), &moving) ||
        !standing_from(moving.here, &end->here) || !standing_from(moving.comes, &end->comes))
        return -EIO;
    end->marked = true;
    end->state = (enum moving_state)moving.state;
    end->move = op_to_public(moving.move);
    end->claim = op_to_public(moving.claim);
    end->other = slice_of(base_string(moving.other), moving.other.size);
    return 0;
}

/* Strict: in a split a mark may show as what stood there before, and the move would be undone. */
static void settle_ask(struct settling *settling, struct slice key, toystore_done_fn *done)
{
    struct toystore_request request = {.type = TOYSTORE_GET, .key = bytes_of(key), .strict = 1};
    fs_submit(settling->fs, &request, done, settling);
}

static void settle_again(void *arg);

static void settle_put(void *arg, const struct toystore_result *result)
{
    struct settling *settling = arg;
    bool over = result->status == TOYSTORE_OK || result->status == TOYSTORE_CONFLICT ||
                result->status == TOYSTORE_NOT_FOUND;
    if (over)
        settle_again(settling); /* somebody has done it */
    else
        settle_finish(settling, error_of(result));
}

static void settle_over(struct settling *settling, struct slice key, const struct end_of *end,
                        const struct standing_at *standing)
{
    struct match over;
    match_of(&over, &end->op, NULL);
    moving_put(settling->fs, key, NULL, standing, &over, NULL, settle_put, settling);
}

static struct slice settle_key_of(const struct settling *settling, const struct end_of *end)
{
    return end == &settling->end ? settling->key : settling->end.other;
}

static void homes_said(void *arg, int error)
{
    struct settling *settling = arg;
    const struct end_of *end = settling->fulfils;
    if (error < 0)
        settle_finish(settling, error);
    else
        settle_over(settling, settle_key_of(settling, end), end, &end->comes);
}

static void say_home(struct settling *settling, const struct end_of *end,
                     void (*done)(void *arg, int error))
{
    if (end->comes.kind == TOYSTORE_DIRECTORY)
        home_put(settling->fs, &end->comes.attributes.file, settle_key_of(settling, end), &end->op,
                 done, settling);
    else
        done(settling, 0);
}

/* What goes back to the old name leaves the new one now. */
static void home_said(void *arg, int error)
{
    struct settling *settling = arg;
    const struct end_of *end = settling->fulfils;
    const struct end_of *other = end == &settling->end ? &settling->other : &settling->end;
    if (error == 0 && end->state == MOVING_CLAIM)
        say_home(settling, other, homes_said);
    else
        homes_said(settling, error);
}

/* It was decided: what comes here takes the place of the mark. Of a directory that is said first.
 */
static void fulfil(struct settling *settling, const struct end_of *end)
{
    settling->fulfils = end;
    say_home(settling, end, home_said);
}

/* Who renames is about to go on; or has died, and what stood at the old name stands there again. */
static void wait_for(struct settling *settling, struct slice key, const struct end_of *begun)
{
    struct store_face *face = &settling->fs->face;
    uint64_t now_ns = fs_now_ns(settling->fs);
    if (!op_equal(&settling->waits_for, &begun->op)) {
        settling->waits_for = begun->op;
        settling->since_ns = now_ns;
    }
    if (now_ns - settling->since_ns >= ABANDONED_MS * 1000000ull)
        settle_over(settling, key, begun, &begun->here);
    else
        face->after(face->arg, WAIT_MS, settle_again, settling);
}

static bool counts(const struct end_of *done, const struct end_of *claim)
{
    return done->marked && done->state == MOVING_DONE && claim->marked &&
           claim->state == MOVING_CLAIM && op_equal(&done->move, &claim->move) &&
           op_equal(&done->claim, &claim->op);
}

/* The key has a claim. Its source was read after it: only so can the claim be removed. */
static void judge_claim(struct settling *settling)
{
    const struct end_of *claim = &settling->end, *source = &settling->other;
    bool begun = source->marked && source->state == MOVING_BEGUN;
    if (begun && op_equal(&source->move, &claim->move))
        wait_for(settling, claim->other, source);
    else if (counts(source, claim))
        fulfil(settling, claim);
    else
        settle_over(settling, settling->key, claim, &claim->here);
}

/* The key is an old name that is decided: it goes once the new one stands. */
static void judge_done(struct settling *settling)
{
    bool stands = !counts(&settling->end, &settling->other);
    fulfil(settling, stands ? &settling->end : &settling->other);
}

static void other_read(void *arg, const struct toystore_result *result)
{
    struct settling *settling = arg;
    int error = end_read(result, &settling->other);
    if (error < 0)
        settle_finish(settling, error);
    else if (settling->end.state == MOVING_CLAIM)
        judge_claim(settling);
    else
        judge_done(settling);
}

static void key_read(void *arg, const struct toystore_result *result)
{
    struct settling *settling = arg;
    int error = end_read(result, &settling->end);
    if (error < 0 || !settling->end.marked)
        settle_finish(settling, error);
    else if (settling->end.state == MOVING_BEGUN)
        wait_for(settling, settling->key, &settling->end);
    else
        settle_ask(settling, settling->end.other, other_read);
}

static void settle_again(void *arg)
{
    struct settling *settling = arg;
    if (++settling->steps > STEPS_MAX)
        settle_finish(settling, -ETIMEDOUT);
    else
        settle_ask(settling, settling->key, key_read);
}

static struct settling *settling_new(struct fs *fs, struct slice key,
                                     void (*done)(void *arg, int error), void *arg)
{
    struct settling *settling = base_alloc(sizeof *settling);
    *settling = (struct settling){.fs = fs, .done = done, .arg = arg};
    settling->key = slice_of(base_string(key), key.size);
    return settling;
}

void moving_clean_up(struct fs *fs, struct slice key, void (*done)(void *arg, int error), void *arg)
{
    settle_again(settling_new(fs, key, done, arg));
}

static void finished_here(void *arg, int error)
{
    (void)error;
    settle_again(arg);
}

/* Two who clean up would spoil each other's puts. */
void moving_settle(struct fs *fs, struct slice key, void (*done)(void *arg, int error), void *arg)
{
    struct settling *settling = settling_new(fs, key, done, arg);
    if (!firm_wait(fs, key, finished_here, settling))
        settle_again(settling);
}
