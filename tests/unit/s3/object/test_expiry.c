/* The periodic deletion of idle multipart uploads, over the double of the store. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "../../store_double.h"

#include "s3/object/multipart_upload.h"
#include "vfs/vfs_hidden_bucket_dirs.h"

enum { MINUTE_MS = 60 * 1000, HOUR_MS = 60 * MINUTE_MS, DAY_MS = 24 * HOUR_MS };

static struct vfs *vfs;
static struct vfs_node *uploads;
static struct vfs_result last;
static int64_t clock_error_ns;

static void keep(void *arg, const struct vfs_result *result)
{
    (void)arg;
    last = *result;
    if (uploads == NULL)
        uploads = vfs_node_ref(result->node);
}

static int ended(void)
{
    last.error = -EINPROGRESS;
    pass_ms(100);
    return last.error;
}

static void create(const char *id)
{
    struct vfs_file *file = vfs_stage(vfs);
    struct vfs_xattr key = {S3_XATTR_KEY, slice_str("key")};
    struct vfs_placement placement = {
        .mark = S3_XATTR_IMPLICIT,
        .attributes = {VFS_SET_XATTRS_BELOW, .xattrs = &key, 1, S3_XATTR_PREFIX}};
    vfs_install(file, (struct vfs_path){.at = uploads, .text = id}, &placement, keep, NULL);
    assert_int_equal(ended(), 0);
    vfs_close(file);
}

static void add_part(const char *id)
{
    vfs_edit(vfs, (struct vfs_path){.at = uploads, .text = id}, keep, NULL);
    assert_int_equal(ended(), 0);
    struct vfs_file *file = last.file;
    vfs_write(file, S3_SLOT_SIZE, slice_str("data"), keep, NULL);
    assert_int_equal(ended(), 0);
    vfs_edit_commit(file, S3_XATTR_KEY, keep, NULL);
    assert_int_equal(ended(), 0);
}

static bool exists(const char *id)
{
    vfs_stat(vfs, (struct vfs_path){.at = uploads, .text = id}, keep, NULL);
    int error = ended();
    assert_true(error == 0 || error == -ENOENT);
    return error == 0;
}

static int64_t wrong_wall_ns(void *arg)
{
    return double_wall_ns(arg) + clock_error_ns;
}

static void only_idle_uploads_expire(void **state)
{
    (void)state;
    struct vfs_config config = {.face = double_face, .durable = true, .strict = 1};
    store_open();
    store.protocol = 4;
    vfs = vfs_new(&config);
    config.face.wall_ns = wrong_wall_ns;
    void *expiry = s3_upload_expiry.create(&config);
    vfs_hidden(vfs, S3_UPLOADS_DIRECTORY, VFS_MISSING_IS_MADE, keep, NULL);
    assert_int_equal(ended(), 0);
    create("idle");
    create("busy");

    pass_ms((uint64_t)7 * DAY_MS - HOUR_MS);
    assert_true(exists("idle"));
    add_part("busy");
    pass_ms((uint64_t)2 * HOUR_MS);
    assert_false(exists("idle"));
    assert_true(exists("busy"));

    clock_error_ns = INT64_C(30) * DAY_MS * 1000000;
    for (int i = 0; i < 12; i++) {
        add_part("busy");
        pass_ms((uint64_t)10 * MINUTE_MS);
    }
    assert_true(exists("busy"));

    s3_upload_expiry.destroy(expiry);
    vfs_abandon(vfs);
    store_close();
}

static void uploads_of_a_removed_bucket_expire(void **state)
{
    (void)state;
    struct vfs_config config = {.face = double_face, .durable = true, .strict = 1};
    struct vfs_attributes directory = {.set = VFS_SET_LIKE_PARENT, .attr.st_mode = S_IFDIR | 0777};
    struct vfs_path path = {.text = "bucket"};
    store_open();
    store.protocol = PROTOCOL_BUCKET_SETTINGS;
    vfs = vfs_new(&config);
    void *expiry = s3_upload_expiry.create(&config);
    uploads = NULL;
    vfs_make(vfs, path, &directory, NULL, VFS_EXCLUSIVE, keep, NULL);
    assert_int_equal(ended(), 0);
    struct vfs_node *bucket = uploads;
    uploads = NULL;
    vfs_annex(bucket, ANNEX_UPLOADS, VFS_MISSING_IS_MADE, keep, NULL);
    assert_int_equal(ended(), 0);
    create("idle");
    vfs_remove(vfs, path, VFS_RMDIR, NULL, keep, NULL);
    assert_int_equal(ended(), 0);

    assert_true(exists("idle"));
    pass_ms((uint64_t)7 * DAY_MS + HOUR_MS);
    assert_false(exists("idle"));

    s3_upload_expiry.destroy(expiry);
    vfs_abandon(vfs);
    store_close();
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_idle_uploads_expire),
                                       cmocka_unit_test(uploads_of_a_removed_bucket_expire)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
