/* renamed_dir_location: directory location records. .toystore/dirs/FILEID holds the current key of
 * a renamed directory, for mounts that know the directory by an old name or create an entry in it.
 */
#include "fs/core/entries/rename_intent.h"

#include <stdlib.h>

struct location {
    struct fs *fs;
    struct toystore_op file, claim, before;
    struct slice key; /* owned: the location to store */
    dir_location_done_fn *found;
    void (*put)(void *arg, int error);
    void *arg;
};

static void location_free(struct location *location)
{
    slice_free(location->key);
    free(location);
}

static void location_get(struct location *location, toystore_done_fn *done)
{
    struct file_key key;
    dirs_key(&key, &location->file);
    fs_get(location->fs, file_key_slice(&key), 0, done, location);
}

static void read_on_reply(void *arg, const struct toystore_result *result)
{
    struct location *location = arg;
    bool exists = result->status == TOYSTORE_OK && result->version_count > 0;
    int error = result->status == TOYSTORE_NOT_FOUND ? 0 : error_of(result);
    struct toystore_op none = {0};
    location->found(location->arg, error,
                    exists ? slice_from(result->versions[0].value) : slice_of(NULL, 0),
                    exists ? &result->versions[0].op : &none);
    location_free(location);
}

void dir_location_read(struct fs *fs, const struct toystore_op *file, dir_location_done_fn *done,
                       void *arg)
{
    if (!dir_renames_supported(fs)) {
        done(arg, 0, slice_of(NULL, 0), &(struct toystore_op){0});
        return;
    }
    struct location *location = base_alloc(sizeof *location);
    *location = (struct location){.fs = fs, .file = *file, .found = done, .arg = arg};
    location_get(location, read_on_reply);
}

/* ---- updating the location ---- */

static void location_end(struct location *location, int error)
{
    location->put(location->arg, error);
    location_free(location);
}

static void location_put(struct location *location, toystore_done_fn *done)
{
    struct file_key key;
    dirs_key(&key, &location->file);
    struct match match;
    match_of(&match, &location->before, NULL);
    struct toystore_request request = put_over(file_key_slice(&key), TOYSTORE_INTERNAL,
                                               op_none(&location->before) ? NULL : &match);
    request.value = bytes_of(location->key);
    request.durable = true; /* the old name is deleted next */
    fs_submit(location->fs, &request, done, location);
}

static void update_on_location_read(void *arg, const struct toystore_result *result);

/* Ends the update with the result of the put, or starts over after a conflict: the concurrent put
 * may have stored an outdated location. */
static void update_on_put(void *arg, const struct toystore_result *result)
{
    if (result->status == TOYSTORE_CONFLICT)
        location_get(arg, update_on_location_read);
    else
        location_end(arg, error_of(result));
}

static void update_on_claim_read(void *arg, const struct toystore_result *result)
{
    struct location *location = arg;
    bool claimed = result->status == TOYSTORE_OK && result->version_count > 0 &&
                   op_equal(&result->versions[0].op, &location->claim);
    bool known = result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND;
    if (claimed)
        location_put(location, update_on_put);
    else
        location_end(location, known ? 0 : error_of(result)); /* the claim is already resolved */
}

static void update_on_location_read(void *arg, const struct toystore_result *result)
{
    struct location *location = arg;
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND) {
        location_end(location, error_of(result));
        return;
    }
    bool exists = result->status == TOYSTORE_OK && result->version_count > 0;
    if (exists && slice_equal(slice_from(result->versions[0].value), location->key)) {
        location_end(location, 0);
        return;
    }
    location->before = exists ? result->versions[0].op : (struct toystore_op){0};
    fs_get(location->fs, location->key, 1, update_on_claim_read, location);
}

void dir_location_update(struct fs *fs, const struct toystore_op *file, struct slice key,
                         const struct toystore_op *claim, void (*done)(void *arg, int error),
                         void *arg)
{
    struct location *location = base_alloc(sizeof *location);
    *location =
        (struct location){.fs = fs, .file = *file, .claim = *claim, .put = done, .arg = arg};
    location->key = slice_of(base_string(key), key.size);
    location_get(location, update_on_location_read);
}

static void write_on_reply(void *arg, const struct toystore_result *result)
{
    location_end(arg, error_of(result));
}

void dir_location_write(struct fs *fs, const struct toystore_op *file, struct slice key,
                        const struct toystore_op *before, void (*done)(void *arg, int error),
                        void *arg)
{
    struct location *location = base_alloc(sizeof *location);
    *location =
        (struct location){.fs = fs, .file = *file, .before = *before, .put = done, .arg = arg};
    location->key = slice_of(base_string(key), key.size);
    location_put(location, write_on_reply);
}

/* ---- deleting the record ---- */

static void delete_on_location_read(void *arg, const struct toystore_result *result)
{
    struct location *location = arg;
    struct file_key key;
    dirs_key(&key, &location->file);
    if (result->status == TOYSTORE_OK && result->version_count > 0)
        fs_delete(location->fs, file_key_slice(&key), &result->versions[0].op, NULL, NULL);
    location_free(location);
}

void dir_location_delete(struct fs *fs, const struct toystore_op *file)
{
    if (!dir_renames_supported(fs))
        return;
    struct location *location = base_alloc(sizeof *location);
    *location = (struct location){.fs = fs, .file = *file};
    location_get(location, delete_on_location_read);
}
