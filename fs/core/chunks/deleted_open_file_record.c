/* deleted_open_file_record: see deleted_open_file_record.h. */
#include "fs/core/chunks/deleted_open_file_record.h"

#include "fs/core/chunks/reclaim_priv.h"

#include <stdlib.h>

/* ---- saving ---- */

struct saving {
    struct fs *fs;
    struct census_wait census;
    struct toystore_op file;
    struct record_copy record; /* the copy of the deleted file record; borrows from `value` */
    struct blob *value;
};

static void saving_end(struct saving *saving)
{
    struct fs *fs = saving->fs;
    blob_unref(&saving->value);
    free(saving);
    fs->chunks->link_cleanups--;
    reclaim_run(fs);
}

static void saving_on_stored(void *arg, const struct toystore_result *result)
{
    static const struct extent_map nothing;
    struct saving *saving = arg;
    struct piece_list copy = {0};
    (void)result; /* it may exist after any outcome */
    piece_list_add(&copy, saving->file, false);
    reclaim_replaced(saving->fs, &saving->file,
                     &(struct replaced_record){
                         .old = op_to_public(saving->record.op), .gone = &copy, .map = &nothing});
    piece_list_free(&copy);
    saving_end(saving);
}

static bool is_needed(const struct fs *fs, const struct toystore_op *file,
                      const struct toystore_attributes *attributes)
{
    struct op_id id = op_from_public(*file);
    return census_has_other_version(fs->face.census, &id, content_version_of(attributes));
}

static void store_copy(struct saving *saving)
{
    struct file_key key;
    struct buf value = {0};
    chunk_key(&key, &saving->file, &saving->file);
    record_copy_encode(&value, &saving->record);
    struct toystore_request request = {.type = TOYSTORE_STORE,
                                       .key = bytes_of(file_key_slice(&key)),
                                       .kind = TOYSTORE_INTERNAL,
                                       .value = bytes_of(buf_slice(&value)),
                                       .durable = true};
    fs_submit(saving->fs, &request, saving_on_stored, saving);
    buf_free(&value);
}

static void saving_on_census(struct census_wait *wait, int error)
{
    struct saving *saving = container_of(wait, struct saving, census);
    if (error < 0 || is_needed(saving->fs, &saving->file, &saving->record.attributes))
        store_copy(saving);
    else
        saving_end(saving);
}

void last_version_save(struct fs *fs, const struct links_version *deleted)
{
    if (!reclaim_heeds_readers(fs))
        return;
    bool is_known = census_is_recent(fs->face.census);
    if (is_known && !is_needed(fs, &deleted->file, &deleted->attributes))
        return;
    struct saving *saving = base_alloc(sizeof *saving);
    *saving = (struct saving){.fs = fs,
                              .census.done = saving_on_census,
                              .file = deleted->file,
                              .record = {.op = op_from_public(deleted->op),
                                         .attributes = deleted->attributes,
                                         .value = blob_slice(deleted->value)},
                              .value = blob_ref(deleted->value)};
    fs->chunks->link_cleanups++;
    if (is_known)
        store_copy(saving);
    else
        census_ask(fs->face.census, &saving->census, 0);
}

/* ---- fetching ---- */

struct fetching {
    last_version_fn *done;
    void *arg;
};

static void fetching_on_result(void *arg, const struct toystore_result *result)
{
    struct fetching fetching = *(struct fetching *)arg;
    struct record_copy copy;
    free(arg);
    if (result->status != TOYSTORE_OK || result->version_count != 1 ||
        !record_copy_decode(slice_from(result->versions->value), &copy)) {
        fetching.done(fetching.arg, NULL);
        return;
    }
    fetching.done(fetching.arg, &(struct toystore_version){.op = op_to_public(copy.op),
                                                           .kind = TOYSTORE_INTERNAL,
                                                           .attributes = copy.attributes,
                                                           .value = bytes_of(copy.value)});
}

void last_version_fetch(struct fs *fs, const struct toystore_op *file, last_version_fn *done,
                        void *arg)
{
    struct file_key key;
    chunk_key(&key, file, file);
    struct toystore_request request = {.type = TOYSTORE_FETCH,
                                       .key = bytes_of(file_key_slice(&key))};
    fs_submit(fs, &request, fetching_on_result,
              base_copy(&(struct fetching){done, arg}, sizeof(struct fetching)));
}
