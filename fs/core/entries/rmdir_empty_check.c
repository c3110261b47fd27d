/* rmdir_empty_check: seals an empty directory before it is removed (see rmdir_empty_check.h).
 *
 *   1. List the directory. This gives the usual -ENOTEMPTY before anything is changed.
 *   2. Set FLAG_CLOSING in its record. A mount that creates an entry there now waits, or recreates
 *      the directory.
 *   3. List it again, and clear the flag if it has an entry. This listing needs no round trip if
 *      the replicas have granted a lease on the directory. */
#include "fs/core/entries/rmdir_empty_check.h"
#include "fs/core/entries/rename_intent.h"
#include "fs/core/entries/bucket_removal_check.h"
#include "fs/core/entries/dir_key_prefix.h"
#include "fs/core/entries/trash.h"

#include <stdlib.h>

enum { INTENTS_MAX = 100 }; /* rename intent records to wait for */

struct seal {
    struct fs *fs;
    struct slice key;
    struct seen *seen;
    int error; /* result of the listing that checks for emptiness after the seal */
    unsigned intents;
    bool allows_files;
    void (*listed)(struct seal *seal, int error);
    void (*done)(void *arg, int error);
    void *arg;
};

static void seal_end(struct seal *seal, int error)
{
    seal->done(seal->arg, error);
    free(seal);
}

static void seal_submit_list(struct seal *seal);

static void seal_on_intent_resolved(void *arg, int error)
{
    struct seal *seal = arg;
    if (error < 0)
        seal->listed(seal, error);
    else
        seal_submit_list(seal);
}

static void seal_on_versions_checked(void *arg, int error)
{
    struct seal *seal = arg;
    seal->listed(seal, error);
}

static bool has_only_intents(const struct toystore_result *result)
{
    for (size_t i = 0; i < result->entry_count; i++)
        if (!(result->entries[i].attributes.flags & TOYSTORE_FLAG_MOVING))
            return false;
    return true;
}

/* Calls seal->listed with 0 if the listing is empty, and otherwise with -ENOTEMPTY or the listing's
 * error. A rename intent record does not count as an entry, so it is resolved and the listing
 * repeated: the rename that moved the last entry away may have returned before its cleanup, or its
 * mount may have died. */
static void seal_on_list_reply(void *arg, const struct toystore_result *result)
{
    struct seal *seal = arg;
    struct file_key scratch;
    struct slice key;
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND) {
        seal->listed(seal, error_of(result));
    } else if (result->entry_count == 0) {
        bucket_guard_check(seal->fs, seal->key, seal->seen, seal_on_versions_checked, seal);
    } else if (has_only_intents(result) && seal->intents++ < INTENTS_MAX &&
               name_join(dir_prefix_of(seal->seen, seal->key, &scratch),
                         slice_from(result->entries[0].name), &key) == 0) {
        rename_intent_wait(seal->fs, key, seal_on_intent_resolved, seal);
        slice_free(key);
    } else {
        seal->listed(seal, -ENOTEMPTY);
    }
}

static void seal_submit_list(struct seal *seal)
{
    struct file_key scratch;
    struct slice prefix = dir_prefix_of(seal->seen, seal->key, &scratch);
    struct toystore_request request = {
        .type = TOYSTORE_LIST, .key = bytes_of(prefix), .limit = NAMES_AT_ONCE};
    fs_submit(seal->fs, &request, seal_on_list_reply, seal);
}

/* Lists the directory, and calls `listed` with 0 if it is empty. */
static void seal_list(struct seal *seal, void (*listed)(struct seal *, int error))
{
    seal->listed = listed;
    if (seal->allows_files)
        bucket_guard_check(seal->fs, seal->key, seal->seen, seal_on_versions_checked, seal);
    else
        seal_submit_list(seal);
}

static struct toystore_version version_of(const struct seen *seen)
{
    struct toystore_version version = {.op = seen->op,
                                       .kind = seen->kind,
                                       .attributes = seen->attributes,
                                       .extra = bytes_of(blob_slice(seen->extra))};
    version.attributes.file = seen->file;
    return version;
}

enum parent_verdict dir_seal_judge(int error, const struct seen *seen)
{
    if (error < 0)
        return error == -ENOENT ? PARENT_GONE : error == -ESTALE ? PARENT_REPLACED : PARENT_UNKNOWN;
    struct toystore_version version = version_of(seen);
    return parent_judge(&(struct toystore_result){.versions = &version, .version_count = 1}, NULL);
}

/* Puts the directory again, with `flag` as its seal. That also replaces its equal siblings. */
static void put_with_seal(struct fs *fs, struct slice key, const struct seen *seen, uint32_t flag,
                          toystore_done_fn *done, void *arg)
{
    struct toystore_version version = version_of(seen);
    struct toystore_request request = parent_unseal_request(key, &version);
    struct match match;
    match_of(&match, &seen->op, seen->equal);
    request.match = match.ops;
    request.match_count = match.count;
    request.attributes.flags |= flag;
    request.durable = flag == FLAG_IN_TRASH;
    fs_submit(fs, &request, done, arg);
}

void dir_seal_remove(struct fs *fs, struct slice key, const struct seen *seen,
                     toystore_done_fn *done, void *arg)
{
    put_with_seal(fs, key, seen, 0, done, arg);
}

void dir_flag_in_trash(struct fs *fs, struct slice key, const struct seen *seen, bool is_flagged,
                       toystore_done_fn *done, void *arg)
{
    struct seen unflagged = *seen;
    unflagged.attributes.flags &= ~FLAG_IN_TRASH;
    put_with_seal(fs, key, &unflagged, is_flagged ? FLAG_IN_TRASH : 0, done, arg);
}

static void seal_on_flag_cleared(void *arg, const struct toystore_result *result)
{
    struct seal *seal = arg;
    (void)result; /* if the flag remains, the next create in the directory clears it */
    seal_end(seal, seal->error);
}

static void seal_on_second_listing(struct seal *seal, int error)
{
    seal->error = error;
    if (seal->error == 0)
        seal_end(seal, 0);
    else
        dir_seal_remove(seal->fs, seal->key, seal->seen, seal_on_flag_cleared, seal);
}

static void seal_on_flag_set(void *arg, const struct toystore_result *result)
{
    struct seal *seal = arg;
    if (result->status != TOYSTORE_OK) {
        seal_end(seal, result->status == TOYSTORE_CONFLICT ? -EAGAIN : error_of(result));
        return;
    }
    seal->seen->op = result->op;
    blob_unref(&seal->seen->equal);
    seal_list(seal, seal_on_second_listing);
}

static void seal_on_first_listing(struct seal *seal, int error)
{
    if (error == 0)
        put_with_seal(seal->fs, seal->key, seal->seen, FLAG_CLOSING, seal_on_flag_set, seal);
    else
        seal_end(seal, error);
}

void dir_seal(struct fs *fs, struct slice key, struct seen *seen,
              void (*done)(void *arg, int error), void *arg)
{
    struct seal *seal = base_alloc(sizeof *seal);
    *seal = (struct seal){.fs = fs, .key = key, .seen = seen, .done = done, .arg = arg};
    seal_list(seal, seal_on_first_listing);
}

void dir_seal_without_versions(struct fs *fs, struct slice key, struct seen *seen,
                               void (*done)(void *arg, int error), void *arg)
{
    struct seal *seal = base_alloc(sizeof *seal);
    *seal = (struct seal){
        .fs = fs, .key = key, .seen = seen, .allows_files = true, .done = done, .arg = arg};
    seal_list(seal, seal_on_first_listing);
}
