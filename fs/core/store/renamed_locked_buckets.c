/* renamed_locked_buckets: see renamed_locked_buckets.h. A change drops the malformed end of a
 * record. */
#include "fs/core/store/renamed_locked_buckets.h"

#include "base/arena.h"
#include "fs/core/store/internal_record_io.h"
#include "fs/core/store/keys.h"
#include "rules/key.h"
#include "wire/pack.h"

#include <errno.h>
#include <stdlib.h>

struct edit {
    struct arena arena;
    enum displacement_kind kind;
    struct displaced_bucket subject;
    void (*done)(void *arg, int error);
    void *arg;
};

bool displaced_buckets_next(struct cursor *cursor, struct displaced_bucket *ret)
{
    if (cursor->bad || cursor->at == cursor->end)
        return false;
    cursor->bad = !cursor_bytes(cursor, &ret->id) || !cursor_bytes(cursor, &ret->former) ||
                  !cursor_bytes(cursor, &ret->name);
    return !cursor->bad;
}

static void append(struct buf *out, const struct displaced_bucket *entry)
{
    pack_bytes(out, entry->id);
    pack_bytes(out, entry->former);
    pack_bytes(out, entry->name);
}

/* Applies a bucket's rename or deletion to `entry`. Returns false if the entry must be dropped. */
static bool edit_entry(const struct edit *edit, struct displaced_bucket *entry)
{
    bool is_subject = slice_equal(entry->id, edit->subject.id);
    bool has_lost_name = slice_equal(entry->former, edit->subject.name);
    if (edit->kind == DISPLACEMENT_CONFIRMED)
        return !is_subject && !has_lost_name;
    if (is_subject && !has_lost_name)
        entry->name = edit->subject.name;
    return !(is_subject && has_lost_name && edit->kind == DISPLACEMENT_ENDS);
}

static int edit_record(void *arg, struct slice value, struct buf *out)
{
    const struct edit *edit = arg;
    struct cursor cursor = cursor_of(value.size > 0 ? value : slice_str(""));
    bool is_new = edit->kind == DISPLACEMENT_BEGINS;
    size_t count = 0;
    for (struct displaced_bucket entry; displaced_buckets_next(&cursor, &entry); count++) {
        is_new = is_new && !slice_equal(entry.id, edit->subject.id);
        if (edit_entry(edit, &entry))
            append(out, &entry);
    }
    if (is_new && count >= DISPLACED_BUCKETS_MAX)
        return -EPERM;
    if (is_new)
        append(out, &edit->subject);
    return slice_equal(buf_slice(out), value) ? INTERNAL_RECORD_KEEP : 0;
}

static void edit_on_done(void *arg, int error, const char *why, struct slice value)
{
    struct edit *edit = arg;
    (void)why;
    (void)value;
    edit->done(edit->arg, error == -EAGAIN ? -EBUSY : error);
    arena_free(&edit->arena);
    free(edit);
}

void displaced_buckets_change(const struct store_face *face, struct displacement change,
                              void (*done)(void *arg, int error), void *arg)
{
    char text[OP_TEXT_SIZE + 1];
    struct op_id id = op_from_public(change.bucket);
    struct edit *edit = base_alloc(sizeof *edit);
    op_text(text, &id);
    *edit = (struct edit){.kind = change.kind, .done = done, .arg = arg};
    edit->subject.id = arena_copy(&edit->arena, slice_str(text));
    edit->subject.former = arena_copy(&edit->arena, change.former);
    edit->subject.name = arena_copy(&edit->arena, change.name);
    internal_record_update(face, KEY_DISPLACED_BUCKETS, INTERNAL_RECORD_DURABLE, edit_record,
                           edit_on_done, edit);
}
