/* internal_record_io: see internal_record_io.h. */
#include "fs/core/store/internal_record_io.h"

#include "fs/core/store/fs_priv.h"
#include "fs/core/store/keys.h"
#include "fs/core/store/record_compare_and_swap.h"

#include <stdlib.h>

enum { TRIES_MAX = 100 };

struct access {
    struct record_update update;
    char *key;
    internal_record_edit_fn *edit; /* computes the record's new value; NULL for a plain read */
    internal_record_done_fn *done;
    void *arg;
    struct buf next;
    int submit_error;
};

static void access_end(struct access *access, int error, const char *why, struct slice value)
{
    access->done(access->arg, error, error < 0 && why == NULL ? strerror(-error) : why, value);
    buf_free(&access->next);
    free(access->key);
    free(access);
}

static void access_fail(struct access *access, const struct toystore_result *result)
{
    bool has_message = result->message && result->message[0];
    access_end(access, error_of(result),
               has_message ? result->message : toystore_status_meaning(result->status),
               slice_of(NULL, 0));
}

static void access_on_refused(void *arg)
{
    struct access *access = arg;
    access_end(access, access->submit_error, NULL, slice_of(NULL, 0));
}

/* Takes the return value of a submission, and reports a refusal from a timer. */
static void access_check_submit(struct access *access, int error)
{
    if (error >= 0)
        return;
    access->submit_error = error;
    access->update.face.after(access->update.face.arg, 0, access_on_refused, access);
}

static void access_on_put(void *arg, const struct toystore_result *result)
{
    struct access *access = arg;
    if (result->status == TOYSTORE_OK)
        access_end(access, 0, NULL, buf_slice(&access->next));
    else if (result->status != TOYSTORE_CONFLICT)
        access_fail(access, result);
    else
        access_end(access, -EAGAIN, "other clients keep changing it; try again", slice_of(NULL, 0));
}

static void access_on_read(void *arg, const struct toystore_result *result)
{
    struct access *access = arg;
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND) {
        access_fail(access, result);
        return;
    }
    if (result->sloppy) {
        access_end(access, -EIO, "too few replicas answered", slice_of(NULL, 0));
        return;
    }
    bool exists = result->status == TOYSTORE_OK && result->version_count > 0;
    struct slice value = exists ? slice_from(result->versions[0].value) : slice_of(NULL, 0);
    access->next.size = 0;
    int verdict =
        access->edit ? access->edit(access->arg, value, &access->next) : INTERNAL_RECORD_KEEP;
    if (verdict != 0 || (!exists && access->next.size == 0)) {
        access_end(access, verdict < 0 ? verdict : 0, NULL, value);
        return;
    }
    struct slice next = buf_slice(&access->next);
    const struct toystore_op *version = exists ? &result->versions[0].op : NULL;
    access_check_submit(access,
                        record_update_put(&access->update, version, next.size ? &next : NULL));
}

static void access_read(void *arg)
{
    struct access *access = arg;
    const struct store_face *face = &access->update.face;
    struct toystore_request get = {
        .type = TOYSTORE_GET, .key = bytes_of(slice_str(access->key)), .strict = 1};
    access_check_submit(access, face->submit(face->arg, &get, access_on_read, access));
}

void internal_record_update(const struct store_face *face, const char *key,
                            enum internal_record_sync sync, internal_record_edit_fn *edit,
                            internal_record_done_fn *done, void *arg)
{
    struct access *access = base_alloc(sizeof *access);
    *access =
        (struct access){.key = base_string(slice_str(key)), .edit = edit, .done = done, .arg = arg};
    access->update = (struct record_update){.face = *face,
                                            .key = access->key,
                                            .is_durable = sync == INTERNAL_RECORD_DURABLE,
                                            .tries_max = TRIES_MAX,
                                            .pause_step_ms = 1,
                                            .attempt = access_read,
                                            .done = access_on_put,
                                            .arg = access};
    access_read(access);
}

void internal_record_read(const struct store_face *face, const char *key,
                          internal_record_done_fn *done, void *arg)
{
    internal_record_update(face, key, INTERNAL_RECORD_UNSYNCED, NULL, done, arg);
}
