/* stale_dir_name: see stale_dir_name.h. Reads the location record, the name, and the name in that
 * record.
 *
 * The name is deleted only in the version that was read before the other name was seen. A rename
 * changes its old name first, so that deletion fails if the two were one name at different times.
 */
#include "fs/core/entries/stale_dir_name.h"

#include "fs/core/entries/dentry_read.h"

#include <stdlib.h>

enum { TRIES_MAX = 20 };

struct name_check {
    struct fs *fs;
    /* the name being checked, and the name in the directory's location record; owned */
    struct slice key, location;
    struct toystore_op file;
    /* versions of the entry at `key`, on which its deletion is conditional */
    struct match versions;
    bool is_sloppy; /* true if one of the reads had no quorum, and may be outdated */
    unsigned tries;
    void (*done)(void *arg, int error);
    void *arg;
};

static toystore_done_fn check_on_location_read, check_on_deleted;
static dentry_read_done_fn check_on_name_read, check_on_other_read;

static void check_end(struct name_check *check, int error)
{
    check->done(check->arg, error);
    slice_free(check->key);
    slice_free(check->location);
    free(check);
}

static void check_begin(struct name_check *check)
{
    struct file_key key;
    dirs_key(&key, &check->file);
    fs_get(check->fs, file_key_slice(&key), 0, check_on_location_read, check);
}

static void check_on_location_read(void *arg, const struct toystore_result *result)
{
    struct name_check *check = arg;
    if (result->status != TOYSTORE_OK) {
        check_end(check, result->status == TOYSTORE_NOT_FOUND ? 0 : error_of(result));
        return;
    }
    check->is_sloppy = result->sloppy;
    slice_replace(&check->location, slice_from(result->versions[0].value));
    if (check->location.size == 0 || slice_equal(check->location, check->key))
        check_end(check, 0);
    else
        dentry_stat(check->fs, check->key, 0, check_on_name_read, check);
}

/* Returns true if a read has found the directory. Otherwise ends the check. */
static bool check_finds_directory(struct name_check *check, int error, const struct seen *seen)
{
    if (error == 0 && seen->kind == TOYSTORE_DIRECTORY && op_equal(&seen->file, &check->file)) {
        check->is_sloppy = check->is_sloppy || seen->sloppy;
        return true;
    }
    check_end(check, error == -ENOENT ? 0 : error);
    return false;
}

static void check_on_name_read(void *arg, int error, const struct seen *seen)
{
    struct name_check *check = arg;
    if (!check_finds_directory(check, error, seen))
        return;
    match_of(&check->versions, &seen->op, seen->equal);
    dentry_stat(check->fs, check->location, 0, check_on_other_read, check);
}

static void check_on_other_read(void *arg, int error, const struct seen *seen)
{
    struct name_check *check = arg;
    if (!check_finds_directory(check, error, seen))
        return;
    struct toystore_request request = put_over(check->key, TOYSTORE_TOMBSTONE, &check->versions);
    if (check->is_sloppy)
        check_end(check, -EIO);
    else
        fs_submit(check->fs, &request, check_on_deleted, check);
}

static void check_on_deleted(void *arg, const struct toystore_result *result)
{
    struct name_check *check = arg;
    if (result->status != TOYSTORE_CONFLICT)
        check_end(check, result->status == TOYSTORE_OK ? -ENOENT : error_of(result));
    else if (++check->tries < TRIES_MAX)
        check_begin(check);
    else /* only renames change a name so often */
        check_end(check, 0);
}

void stale_name_check(struct fs *fs, struct slice key, const struct toystore_op *file,
                      void (*done)(void *arg, int error), void *arg)
{
    struct name_check *check = base_alloc(sizeof *check);
    *check = (struct name_check){.fs = fs, .file = *file, .done = done, .arg = arg};
    check->key = slice_of(base_string(key), key.size);
    check_begin(check);
}
