/* bucket_removal_check: a bucket has object versions if its hidden directory (*annex*) of version
 * lists has an entry, or that of data files has a file. The second case is that of a lost list,
 * whose versions may be locked, and return with toystore repair. */
#include "fs/core/entries/bucket_removal_check.h"

#include "base/arena.h"
#include "fs/core/entries/dir_key_prefix.h"
#include "fs/core/store/s3_bucket_xattr.h"

#include "rules/hidden_bucket_dirs.h"

#include <stdlib.h>

/* One of the hidden directories that hold a bucket's object versions. */
struct place {
    struct slice key, prefix;
    struct place *earlier, *later;
};

struct guard;
typedef void guard_step_fn(struct guard *guard, int error);

struct guard {
    struct fs *fs;
    struct arena arena;
    struct slice owner; /* key prefix of the bucket's directory */
    struct op_id bucket;
    enum annex_kind kind;
    /* the hidden directory that is being listed, and the last one found */
    struct place *listed, *last;
    guard_step_fn *searched;
    void (*done)(void *arg, int error);
    void *arg;
};

static struct guard *guard_new(struct fs *fs, struct slice key, const struct seen *seen,
                               void (*done)(void *arg, int error), void *arg)
{
    struct file_key scratch;
    struct guard *guard = base_alloc(sizeof *guard);
    *guard =
        (struct guard){.fs = fs, .bucket = op_from_public(seen->file), .done = done, .arg = arg};
    guard->owner = arena_copy(&guard->arena, dir_prefix_of(seen, key, &scratch));
    return guard;
}

static void guard_end(struct guard *guard, int error)
{
    guard->done(guard->arg, error);
    arena_free(&guard->arena);
    free(guard);
}

/* Appends the directory at `key` to the list of those to search. Frees `key`. */
static void place_add(struct guard *guard, struct buf *key, struct toystore_op directory)
{
    struct file_key prefix;
    struct place *place = arena_alloc(&guard->arena, sizeof *place);
    dirs_key(&prefix, &directory);
    *place = (struct place){.key = arena_copy(&guard->arena, buf_slice(key)),
                            .prefix = arena_copy(&guard->arena, file_key_slice(&prefix)),
                            .earlier = guard->last};
    if (guard->last)
        guard->last->later = place;
    guard->last = place;
    buf_free(key);
}

/* ---- searching one annex ---- */

static void search_list(struct guard *guard, uint64_t after);

static void search_on_listed(void *arg, const struct toystore_result *result)
{
    struct guard *guard = arg;
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND) {
        guard->searched(guard, error_of(result));
        return;
    }
    for (size_t i = 0; i < result->entry_count; i++) {
        const struct toystore_entry *entry = &result->entries[i];
        if (guard->kind == ANNEX_LISTS || entry->kind != TOYSTORE_DIRECTORY) {
            guard->searched(guard, -ENOTEMPTY);
            return;
        }
        struct buf key = {0};
        key_join(&key, guard->listed->prefix, slice_from(entry->name));
        place_add(guard, &key, entry->attributes.file);
    }
    if (result->more && result->entry_count > 0) {
        search_list(guard, result->entries[result->entry_count - 1].cookie);
        return;
    }
    guard->listed = guard->listed->later;
    if (guard->listed)
        search_list(guard, 0);
    else
        guard->searched(guard, 0);
}

static void search_list(struct guard *guard, uint64_t after)
{
    struct toystore_request request = {.type = TOYSTORE_LIST,
                                       .key = bytes_of(guard->listed->prefix),
                                       .after = after,
                                       .limit = NAMES_AT_ONCE,
                                       .strict = 1};
    fs_submit(guard->fs, &request, search_on_listed, guard);
}

/* Searches a bucket's hidden directory of this `kind`, and calls `done` with -ENOTEMPTY if it has
 * versions. After 0, guard->last ends a list of all its directories. */
static void search_annex(struct guard *guard, enum annex_kind kind, guard_step_fn *done)
{
    struct buf key = {0};
    annex_key(&key, slice_of(NULL, 0), guard->owner, kind);
    guard->kind = kind;
    guard->searched = done;
    guard->last = NULL;
    place_add(guard, &key, op_to_public(annex_id(guard->owner, kind)));
    guard->listed = guard->last;
    search_list(guard, 0);
}

/* ---- bucket_guard_check() ---- */

static void check_on_lists(struct guard *guard, int error)
{
    if (error < 0)
        guard_end(guard, error);
    else
        search_annex(guard, ANNEX_VERSIONS, guard_end);
}

void bucket_guard_check(struct fs *fs, struct slice key, const struct seen *seen,
                        void (*done)(void *arg, int error), void *arg)
{
    if (!seen_has_bucket_mark(seen)) {
        done(arg, 0);
        return;
    }
    search_annex(guard_new(fs, key, seen, done, arg), ANNEX_LISTS, check_on_lists);
}

/* ---- bucket_guard_forget(): deletes the places from the last to the first, annex by annex ---- */

static void forget_next(struct guard *guard, int error);

static void forget_on_deleted(void *arg, const struct toystore_result *result)
{
    struct guard *guard = arg;
    guard->last = guard->last->earlier;
    forget_next(guard, result->status == TOYSTORE_NOT_FOUND ? 0 : error_of(result));
}

static void forget_on_read(void *arg, const struct toystore_result *result)
{
    struct guard *guard = arg;
    if (result->status == TOYSTORE_OK && result->version_count > 0)
        fs_delete(guard->fs, guard->last->key, &result->versions[0].op, forget_on_deleted, guard);
    else
        forget_on_deleted(guard, result);
}

static void forget_next(struct guard *guard, int error)
{
    if (error == 0 && guard->last)
        fs_get(guard->fs, guard->last->key, 1, forget_on_read, guard);
    else if (guard->kind < ANNEX_LISTS && error != -EIO && error != -ETIMEDOUT)
        search_annex(guard, guard->kind + 1, forget_next);
    else
        guard_end(guard, 0);
}

void bucket_guard_forget(struct fs *fs, struct slice key, const struct seen *seen,
                         void (*done)(void *arg, int error), void *arg)
{
    if (seen_has_bucket_mark(seen)) {
        char text[PART_KEY_SIZE_MAX];
        struct guard *guard = guard_new(fs, key, seen, done, arg);
        struct slice settings = slice_from(key_part(text, KEY_BUCKETS, &guard->bucket, NULL));
        guard->last = arena_alloc(&guard->arena, sizeof *guard->last);
        *guard->last = (struct place){.key = arena_copy(&guard->arena, settings)};
        forget_next(guard, 0);
    } else {
        done(arg, 0);
    }
}
