/* closing: see closing.h.
 *
 *   1. its entries are listed: the usual refusal, before anything is changed;
 *   2. its record says that it is closing, and who makes a name in it waits or revives it;
 *   3. its entries are listed once more, and where there is one the mark is taken away. Nobody need
 *      be asked where the owners have promised to say so before they take one.
 *
 * Enters from requests/make_remove.c and rename/directory.c; leaves to store/submit.c. */
#include "entries/closing.h"
#include "entries/marks.h"
#include "entries/place.h"

#include <stdlib.h>

enum { MARKS_MAX = 100 }; /* of renames, that are waited for */

struct closing {
    struct fs *fs;
    struct slice key;
    struct seen *seen;
    int error; /* why it is not empty after all */
    unsigned marks;
    void (*listed)(struct closing *closing, int error);
    void (*done)(void *arg, int error);
    void *arg;
};

static void closing_end(struct closing *closing, int error)
{
    struct closing ended = *closing;
    free(closing);
    ended.done(ended.arg, error);
}

static void closing_ask(struct closing *closing);

static void closing_settled(void *arg, int error)
{
    struct closing *closing = arg;
    if (error < 0)
        closing->listed(closing, error);
    else
        closing_ask(closing);
}

static bool only_marks(const struct toystore_result *result)
{
    for (size_t i = 0; i < result->entry_count; i++)
        if (!(result->entries[i].attributes.flags & TOYSTORE_FLAG_MOVING))
            return false;
    return true;
}

/* A mark is no entry by itself: the rename that took the last one away was answered before its
 * end, or its mount has died. */
static void closing_told(void *arg, const struct toystore_result *result)
{
    struct closing *closing = arg;
    struct file_key room;
    struct slice key;
    if (result->status != TOYSTORE_OK || result->entry_count == 0) {
        closing->listed(closing, result->status == TOYSTORE_NOT_FOUND ? 0 : error_of(result));
    } else if (only_marks(result) && closing->marks++ < MARKS_MAX &&
               name_join(place_prefix(closing->seen, closing->key, &room),
                         slice_from(result->entries[0].name), &key) == 0) {
        moving_settle(closing->fs, key, closing_settled, closing);
        slice_free(key);
    } else {
        closing->listed(closing, -ENOTEMPTY);
    }
}

static void closing_ask(struct closing *closing)
{
    struct file_key room;
    struct slice prefix = place_prefix(closing->seen, closing->key, &room);
    struct toystore_request request = {
        .type = TOYSTORE_LIST, .key = bytes_of(prefix), .limit = NAMES_AT_ONCE};
    fs_submit(closing->fs, &request, closing_told, closing);
}

/* `listed` with 0 where it is empty. */
static void closing_list(struct closing *closing, void (*listed)(struct closing *, int error))
{
    closing->listed = listed;
    closing_ask(closing);
}

static void closing_mark(struct closing *closing, uint32_t mark, toystore_done_fn *done)
{
    const struct seen *seen = closing->seen;
    struct match match;
    match_of(&match, &seen->op, seen->equal);
    struct toystore_request request = put_over(closing->key, TOYSTORE_DIRECTORY, &match);
    request.attributes = seen->attributes;
    request.attributes.file = seen->file;
    request.attributes.flags =
        (place_left(seen->attributes.flags) & ~(uint32_t)FLAG_CLOSING) | mark;
    request.extra = bytes_of(blob_slice(seen->extra));
    fs_submit(closing->fs, &request, done, closing);
}

static void closing_opened(void *arg, const struct toystore_result *result)
{
    struct closing *closing = arg;
    (void)result; /* a mark that stays is taken away by the next name made below */
    closing_end(closing, closing->error);
}

static void closing_listed(struct closing *closing, int error)
{
    closing->error = error;
    if (closing->error == 0)
        closing_end(closing, 0);
    else
        closing_mark(closing, 0, closing_opened);
}

static void closing_marked(void *arg, const struct toystore_result *result)
{
    struct closing *closing = arg;
    if (result->status != TOYSTORE_OK) {
        closing_end(closing, result->status == TOYSTORE_CONFLICT ? -EAGAIN : error_of(result));
        return;
    }
    closing->seen->op = result->op;
    blob_unref(&closing->seen->equal);
    closing_list(closing, closing_listed);
}

static void closing_listed_first(struct closing *closing, int error)
{
    if (error == 0)
        closing_mark(closing, FLAG_CLOSING, closing_marked);
    else
        closing_end(closing, error);
}

void directory_close(struct fs *fs, struct slice key, struct seen *seen,
                     void (*done)(void *arg, int error), void *arg)
{
    struct closing *closing = base_alloc(sizeof *closing);
    *closing = (struct closing){.fs = fs, .key = key, .seen = seen, .done = done, .arg = arg};
    closing_list(closing, closing_listed_first);
}
