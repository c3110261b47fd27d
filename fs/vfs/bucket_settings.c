/* Reads and changes the record of a bucket's settings; see bucket_settings.h.
 *
 * A change takes up to four steps: a trial of the edit, the directory's mark, the trusted clock,
 * and the put. So even after a crash, the record never exists without the mark and the clock that
 * it needs. */
#include "vfs/bucket_settings.h"

#include "fs/core/chunks/firm.h"
#include "fs/core/store/s3_bucket_xattr.h"
#include "fs/core/store/renamed_locked_buckets.h"
#include "fs/core/store/internal_record_io.h"
#include "rules/hidden_bucket_dirs.h"
#include "rules/key.h"
#include "vfs/trusted_expiry_clock.h"
#include "vfs/vfs_priv.h"

#include <stdlib.h>

struct settings_call {
    struct vfs_node *bucket;
    char key[PART_KEY_SIZE_MAX];
    bucket_settings_edit_fn *edit;
    bucket_settings_done_fn *done;
    void *arg;
    enum { NEEDS_MARK, NEEDS_CLOCK, NEEDS_NOTHING } progress;
    bool waits;          /* true if the last edit stopped to run the step that `progress` names */
    const char *refusal; /* message that says why the last edit was refused, or NULL */
    struct buf stored;   /* the new settings record, kept while the bucket's name is confirmed */
};

bool bucket_is_marked(const struct vfs_node *bucket)
{
    return seen_has_bucket_mark(&vfs_inode(bucket)->seen);
}

struct toystore_op bucket_id(const struct vfs_node *bucket)
{
    return vfs_node_identity(bucket).file;
}

static void settings_key(char key[PART_KEY_SIZE_MAX], struct toystore_op id)
{
    struct op_id file = op_from_public(id);
    key_part(key, KEY_BUCKETS, &file, NULL);
}

static const struct store_face *face_of(const struct settings_call *call)
{
    return &call->bucket->vfs->fs->face;
}

static struct settings_call *call_new(struct vfs_node *bucket, bucket_settings_done_fn *done,
                                      void *arg)
{
    struct settings_call *call = base_alloc(sizeof *call);
    *call = (struct settings_call){.bucket = vfs_node_ref(bucket), .done = done, .arg = arg};
    settings_key(call->key, bucket_id(bucket));
    return call;
}

static void call_end(void *arg, int error, const char *why, struct slice value)
{
    struct settings_call call = *(struct settings_call *)arg;
    struct bucket_settings settings;
    free(arg);
    vfs_node_unref(call.bucket);
    if (error == 0 && !bucket_settings_decode(value, &settings))
        error = -EPROTO;
    if (error == -EPROTO)
        why = "a newer toystore wrote the bucket's settings; upgrade this one";
    call.done(call.arg, error, call.refusal ? call.refusal : why, error == 0 ? &settings : NULL);
    buf_free(&call.stored);
}

static void read_on_unmarked(void *arg)
{
    call_end(arg, 0, NULL, slice_of(NULL, 0));
}

void bucket_settings_read(struct vfs_node *bucket, bucket_settings_done_fn *done, void *arg)
{
    struct settings_call *call = call_new(bucket, done, arg);
    const struct store_face *face = face_of(call);
    if (bucket_is_marked(bucket))
        internal_record_read(face, call->key, call_end, call);
    else
        face->after(face->arg, 0, read_on_unmarked, call);
}

/* ---- changing ---- */

static int change_edit(void *arg, struct slice value, struct buf *out)
{
    struct settings_call *call = arg;
    struct bucket_settings old, next;
    if (!bucket_settings_decode(value, &old))
        return -EPROTO;
    next = old;
    int error = call->edit(call->arg, &next);
    if (error < 0)
        return error;
    if ((call->refusal = bucket_settings_check(&old, &next)) != NULL)
        return -EPERM;
    bool needs_clock = next.object_lock || next.lifecycle.size > 0;
    if (value.size == 0 && next.versioning == BUCKET_UNVERSIONED && !needs_clock)
        return INTERNAL_RECORD_KEEP;
    if (!fs_allows(call->bucket->vfs->fs, PROTOCOL_BUCKET_SETTINGS)) {
        call->refusal = "versioning, object lock and lifecycle rules need protocol version 7; "
                        "see toystore upgrade";
        return -EOPNOTSUPP;
    }
    call->waits = call->progress == NEEDS_MARK || (call->progress == NEEDS_CLOCK && needs_clock);
    if (call->waits)
        return INTERNAL_RECORD_KEEP;
    bucket_settings_encode(&next, out);
    return 0;
}

static void change_try(struct settings_call *call);

static void change_on_clock(void *arg, int error, const char *why, const struct trusted_time *time)
{
    struct settings_call *call = arg;
    (void)time;
    call->progress = NEEDS_NOTHING;
    if (error < 0)
        call_end(call, error, why, slice_of(NULL, 0));
    else
        change_try(call);
}

static void change_on_marked(void *arg, int error)
{
    struct settings_call *call = arg;
    call->progress = NEEDS_CLOCK;
    if (error < 0)
        call_end(call, error == -ESTALE ? -ENOENT : error, strerror(-error), slice_of(NULL, 0));
    else
        change_try(call);
}

/* Syncs the bucket's mark, even if the vfs is not durable: no power cut may leave only the
 * record. */
static void change_on_mark_put(void *arg, int error)
{
    struct settings_call *call = arg;
    if (error < 0) {
        change_on_marked(call, error);
        return;
    }
    struct firm *batch = firm_new(call->bucket->vfs->fs);
    firm_name(batch, inode_key(vfs_inode(call->bucket)), vfs_version(call->bucket));
    firm_sync(batch, change_on_marked, call);
}

/* Reports success even after an error: the settings are stored, and only the warning about a
 * displaced bucket stays. */
static void change_on_name_confirmed(void *arg, int error)
{
    struct settings_call *call = arg;
    (void)error;
    call_end(call, 0, NULL, buf_slice(&call->stored));
}

static void change_confirm_name(struct settings_call *call, struct slice value)
{
    struct bucket_settings settings;
    if (!bucket_settings_decode(value, &settings) || !settings.object_lock) {
        call_end(call, 0, NULL, value);
        return;
    }
    buf_append(&call->stored, value.data, value.size);
    displaced_buckets_change(face_of(call),
                             (struct displacement){DISPLACEMENT_CONFIRMED, bucket_id(call->bucket),
                                                   slice_str(""),
                                                   inode_key(vfs_inode(call->bucket))},
                             change_on_name_confirmed, call);
}

static void change_on_tried(void *arg, int error, const char *why, struct slice value)
{
    struct settings_call *call = arg;
    if (error < 0) {
        call_end(call, error, why, value);
    } else if (!call->waits) {
        change_confirm_name(call, value);
    } else if (call->progress == NEEDS_CLOCK) {
        trusted_clock_start(face_of(call), change_on_clock, call);
    } else if (bucket_is_marked(call->bucket)) {
        change_on_mark_put(call, 0);
    } else {
        struct change mark = {.type = CHANGE_XATTR,
                              .name = blob_copy(slice_str(XATTR_BUCKET_MARK)),
                              .value = blob_copy(slice_str("1"))};
        inode_change(vfs_inode(call->bucket), &mark, 1, false, 0, change_on_mark_put, call);
    }
}

static void change_try(struct settings_call *call)
{
    call->waits = false;
    internal_record_update(face_of(call), call->key, INTERNAL_RECORD_DURABLE, change_edit,
                           change_on_tried, call);
}

void bucket_settings_change(struct vfs_node *bucket, bucket_settings_edit_fn *edit,
                            bucket_settings_done_fn *done, void *arg)
{
    assert(vfs_kind(bucket) == S_IFDIR && bucket->id != FS_ROOT);
    struct settings_call *call = call_new(bucket, done, arg);
    call->edit = edit;
    change_try(call);
}
