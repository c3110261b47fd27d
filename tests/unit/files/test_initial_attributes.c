/* Which changes of a new, empty file's attributes are deferred, and what becomes of them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "fs/core/requests/flush_deferred_changes.h"
#include "fs/core/store/acl.h"
#include "fs_calls.h"

enum { LARGE = 3 << 20, OLD_TIME = 1000, EXCLUSIVE = O_WRONLY | O_CREAT | O_EXCL };

static const struct fs_caller root = {.pid = 77}, stranger = {.pid = 99};
static struct fs *creator, *reader;
static uint64_t node, handle;
static unsigned losses;

static void count_loss(struct fs *fs, enum loss_cause cause, struct slice key, const char *reason)
{
    (void)fs, (void)cause, (void)key, (void)reason;
    losses++;
}

static void create(const char *name, int flags)
{
    fs_create(creator, FS_ROOT, name, 0600, flags, root, keep, NULL);
    assert_int_equal(ended(), 0);
    node = last.answer.node;
    handle = last.answer.handle;
    pass_ms(1000);
    store.puts = 0;
}

static int begin(void **state)
{
    (void)state;
    store_open();
    store.protocol = 3;
    creator = mount_new();
    creator->lost = count_loss;
    reader = mount_new();
    losses = 0;
    create("f", EXCLUSIVE);
    return 0;
}

static int end(void **state)
{
    (void)state;
    store.put_fails = TOYSTORE_OK;
    return end_both(creator, reader);
}

static int set_as(struct fs_caller caller, struct stat attr, unsigned which)
{
    fs_setattr(creator, node, 0, &attr, which, caller, keep, NULL);
    return ended();
}

static int set_mode(mode_t mode)
{
    return set_as(root, (struct stat){.st_mode = mode}, FS_SET_MODE);
}

static struct toystore_attributes stored(const char *name)
{
    const struct double_version *version = map_get(&store.versions, slice_str(name));
    return version->attributes;
}

static int close_file(void)
{
    int error = flush(creator, handle);
    release(creator, handle);
    return error;
}

static void the_changes_of_tar_join_the_close(void **state)
{
    (void)state;
    assert_int_equal(set_as(root, (struct stat){.st_mtim.tv_sec = OLD_TIME}, FS_SET_MTIME), 0);
    assert_int_equal(set_as(root, (struct stat){.st_uid = 5, .st_gid = 6}, FS_SET_UID | FS_SET_GID),
                     0);
    assert_int_equal(set_mode(0644), 0);
    assert_int_equal(last.answer.attr.st_mode, S_IFREG | 0644);
    assert_int_equal(store.puts, 0);
    assert_int_equal(close_file(), 0);
    assert_int_equal(stored("f").mode, S_IFREG | 0644);
    assert_int_equal(stored("f").uid, 5);
    assert_int_equal(stored("f").mtime_ns, OLD_TIME * 1000000000LL);
    pass_ms(PUBLISH_DELAY_MS);
    assert_int_equal(store.puts, 1);
}

static void they_wait_only_briefly(void **state)
{
    (void)state;
    assert_int_equal(set_mode(0644), 0);
    pass_ms(ATTRIBUTES_DELAY_MS);
    assert_int_equal(stored("f").mode, S_IFREG | 0644);
    assert_int_equal(close_file(), 0);
    assert_int_equal(store.puts, 1);
}

static void they_do_not_publish_later_writes_early(void **state)
{
    static uint8_t bytes[LARGE];
    static const size_t sizes[] = {10, LARGE};
    (void)state;
    fill(bytes, LARGE, 1);
    assert_int_equal(close_file(), 0);
    for (size_t i = 0; i < ARRAY_COUNT(sizes); i++) {
        const char *name = i == 0 ? "small" : "large";
        create(name, EXCLUSIVE);
        assert_int_equal(set_mode(0644), 0);
        fs_write(creator, handle, 0, slice_of(bytes, sizes[i]), 0, root, keep, NULL);
        assert_int_equal(ended(), 0);
        pass_ms(PUBLISH_DELAY_MS / 2);
        assert_int_equal(stored(name).mode, S_IFREG | 0644);
        assert_int_equal(stored(name).size, 0);
        pass_ms(PUBLISH_DELAY_MS);
        check_large(reader, name, bytes, sizes[i]);
        assert_int_equal(close_file(), 0);
    }
}

static void a_change_after_a_write_is_not_left_behind(void **state)
{
    (void)state;
    assert_int_equal(set_mode(0640), 0);
    assert_int_equal(write_at(creator, handle, 0, "data", 0), 0);
    assert_int_equal(set_mode(0644), 0);
    pass_ms(ATTRIBUTES_DELAY_MS);
    assert_int_equal(stored("f").mode, S_IFREG | 0644);
    assert_int_equal(close_file(), 0);
}

static void a_removed_permission_is_never_deferred(void **state)
{
    (void)state;
    assert_int_equal(set_mode(0640), 0);
    assert_int_equal(set_as(root, (struct stat){.st_gid = 6}, FS_SET_GID), 0);
    assert_int_equal(stored("f").gid, 6);
    assert_int_equal(set_as(root, (struct stat){.st_uid = 5}, FS_SET_UID), 0);
    assert_int_equal(stored("f").uid, 0); /* root loses nothing */
    assert_int_equal(set_as(root, (struct stat){.st_uid = 7}, FS_SET_UID), 0);
    assert_int_equal(stored("f").uid, 7);
    assert_int_equal(set_mode(0700), 0);
    assert_int_equal(stored("f").mode, S_IFREG | 0700);
    assert_int_equal(close_file(), 0);
}

static void a_permission_that_another_mount_has_given_counts(void **state)
{
    (void)state;
    fs_setattr(reader, lookup(reader, "f"), 0, &(struct stat){.st_mode = 0666}, FS_SET_MODE, root,
               keep, NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(set_mode(0644), 0);
    assert_int_equal(stored("f").mode, S_IFREG | 0644);
    assert_int_equal(close_file(), 0);
}

/* u::rw, u:1:rw, g::-, m::rw, o::- */
static const uint8_t shared_acl[] = {2,  0, 0, 0,             /* the version */
                                     1,  0, 6, 0, 0, 0, 0, 0, /* the owner */
                                     2,  0, 6, 0, 1, 0, 0, 0, /* a named user */
                                     4,  0, 0, 0, 0, 0, 0, 0, /* the group */
                                     16, 0, 6, 0, 0, 0, 0, 0, /* the mask */
                                     32, 0, 0, 0, 0, 0, 0, 0};

static void keep_bytes(void *arg, const struct fs_answer *answer)
{
    keep(arg, answer);
    last.size = answer->bytes.size;
    if (last.size > 0)
        memcpy(last.bytes, answer->bytes.data, last.size);
}

/* Returns the attributes of "g" as the other mount sees them. The file must have the given mask. */
static struct stat seen_with_mask(uint8_t mask)
{
    enum { MASK_AT = 4 + 3 * 8 + 2 };
    uint64_t file = lookup(reader, "g");
    struct stat attr = last.answer.attr;
    fs_getxattr(reader, file, ACL_ACCESS, keep_bytes, NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(last.size, sizeof shared_acl);
    assert_int_equal(last.bytes[MASK_AT], mask);
    return attr;
}

static void with_an_inherited_acl_a_new_group_or_mask_is_not_deferred(void **state)
{
    const struct stat old = {.st_mtim.tv_sec = OLD_TIME};
    (void)state;
    assert_int_equal(close_file(), 0);
    fs_setxattr(creator, FS_ROOT, ACL_DEFAULT, slice_of(shared_acl, sizeof shared_acl), 0, keep,
                NULL);
    assert_int_equal(ended(), 0);
    create("g", EXCLUSIVE);
    assert_int_equal(set_as(root, (struct stat){.st_gid = 6}, FS_SET_GID), 0);
    assert_int_equal(seen_with_mask(0).st_gid, 6);
    store.puts = 0;
    assert_int_equal(set_mode(0640), 0);
    assert_int_not_equal(store.puts, 0);
    store.puts = 0;
    assert_int_equal(set_as(root, old, FS_SET_MTIME), 0);
    assert_int_equal(store.puts, 0);
    assert_int_equal(close_file(), 0);
    pass_ms(FRESH_MS);
    struct stat attr = seen_with_mask(4);
    assert_int_equal(attr.st_mode, S_IFREG | 0640);
    assert_int_equal(attr.st_mtim.tv_sec, OLD_TIME);
}

static void other_callers_and_other_changes_are_not_deferred(void **state)
{
    (void)state;
    assert_int_equal(set_mode(0640), 0);
    for (mode_t mode = 0644; mode <= 0645; mode++) {
        assert_int_equal(set_as(stranger, (struct stat){.st_mode = mode}, FS_SET_MODE), 0);
        assert_int_equal(stored("f").mode, S_IFREG | mode);
    }
    assert_int_equal(set_mode(0745), 0);
    fs_setxattr(creator, node, "user.a", slice_str("b"), 0, keep, NULL);
    assert_int_equal(ended(), 0);
    fs_getxattr(reader, lookup(reader, "f"), "user.a", keep, NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(close_file(), 0);
}

static void a_file_with_data_is_not_deferred(void **state)
{
    (void)state;
    assert_int_equal(write_at(creator, handle, 0, "data", 0), 0);
    pass_ms(PUBLISH_DELAY_MS);
    assert_int_equal(set_mode(0644), 0);
    assert_int_equal(stored("f").mode, S_IFREG | 0644);
    assert_int_equal(close_file(), 0);
}

static void a_closed_or_reopened_file_is_not_deferred(void **state)
{
    (void)state;
    assert_int_equal(flush(creator, handle), 0); /* its RELEASE may come late */
    assert_int_equal(set_mode(0640), 0);
    assert_int_equal(stored("f").mode, S_IFREG | 0640);
    release(creator, handle);
    handle = open_file(creator, "f", O_WRONLY);
    assert_int_equal(set_mode(0644), 0);
    assert_int_equal(stored("f").mode, S_IFREG | 0644);
    assert_int_equal(close_file(), 0);
}

static void an_exported_file_is_not_deferred(void **state)
{
    (void)state;
    creator->config.exports = true;
    assert_int_equal(set_mode(0644), 0);
    creator->config.exports = false;
    assert_int_equal(stored("f").mode, S_IFREG | 0644);
    assert_int_equal(close_file(), 0);
}

static void fsync_makes_them_durable(void **state)
{
    (void)state;
    assert_int_equal(set_mode(0644), 0);
    fs_fsync(creator, handle, keep, NULL);
    assert_int_equal(ended(), 0);
    const struct double_version *durable = map_get(&store.durable, slice_str("f"));
    assert_int_equal(durable->attributes.mode, S_IFREG | 0644);
    assert_int_equal(close_file(), 0);
}

static void note_mode(void *arg)
{
    *(uint32_t *)arg = stored("f").mode;
}

static void a_snapshot_waits_for_them(void **state)
{
    uint32_t mode = 0;
    (void)state;
    assert_int_equal(set_mode(0644), 0);
    deferred_publish(creator, note_mode, &mode);
    pass_ms(ATTRIBUTES_DELAY_MS);
    assert_int_equal(mode, S_IFREG | 0644);
    assert_int_equal(close_file(), 0);
}

/* Defers a chmod, whose first publication fails. */
static void fail_chmod(enum toystore_status status, const char *data)
{
    assert_int_equal(set_mode(0644), 0);
    if (data != NULL)
        assert_int_equal(write_at(creator, handle, 0, data, 0), 0);
    store.put_fails = status;
    pass_ms(ATTRIBUTES_DELAY_MS);
    store.put_fails = TOYSTORE_OK;
    assert_int_equal(store.puts, 1);
}

static void the_close_repeats_a_failed_publication(void **state)
{
    (void)state;
    fail_chmod(TOYSTORE_NO_SPACE, "data");
    assert_int_equal(close_file(), 0);
    assert_int_equal(stored("f").mode, S_IFREG | 0644);
    assert_string_equal(cat(reader, "f"), "data");
}

static void the_close_reports_a_lost_change(void **state)
{
    (void)state;
    fail_chmod(TOYSTORE_TIMEOUT, NULL);
    assert_int_equal(close_file(), -ETIMEDOUT);
}

static void a_loss_that_no_close_reports_is_recorded(void **state)
{
    (void)state;
    fail_chmod(TOYSTORE_TIMEOUT, NULL);
    release(creator, handle);
    assert_int_equal(losses, 1);
}

static void they_do_not_bring_back_a_removed_file(void **state)
{
    (void)state;
    assert_int_equal(set_mode(0644), 0);
    fs_unlink(reader, FS_ROOT, "f", keep, NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(close_file(), 0);
    assert_string_equal(cat(reader, "f"), "(none)");
}

static bool is_put(const struct toystore_request *request)
{
    return request->type == TOYSTORE_PUT;
}

/* unzip closes an empty file, and then sets its times by name. */
static void a_lookup_does_not_read_during_the_put_of_a_new_empty_file(void **state)
{
    (void)state;
    assert_int_equal(close_file(), 0);
    fs_create(creator, FS_ROOT, "g", 0600, O_RDWR | O_CREAT | O_TRUNC, root, keep, NULL);
    assert_int_equal(ended(), 0);
    node = last.answer.node;
    store.holds = is_put;
    fs_release(creator, last.answer.handle, keep, NULL);
    pump();
    assert_false(list_empty(&store.held));
    size_t requests = store.requests;
    fs_lookup(creator, FS_ROOT, "g", root, keep, NULL);
    pump();
    assert_int_equal(store.requests, requests);
    let_all_go();
    assert_int_equal(ended(), 0);
    assert_int_equal(last.answer.node, node);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_changes_of_tar_join_the_close),
        TEST(they_wait_only_briefly),
        TEST(they_do_not_publish_later_writes_early),
        TEST(a_change_after_a_write_is_not_left_behind),
        TEST(a_removed_permission_is_never_deferred),
        TEST(a_permission_that_another_mount_has_given_counts),
        TEST(with_an_inherited_acl_a_new_group_or_mask_is_not_deferred),
        TEST(other_callers_and_other_changes_are_not_deferred),
        TEST(a_file_with_data_is_not_deferred),
        TEST(a_closed_or_reopened_file_is_not_deferred),
        TEST(an_exported_file_is_not_deferred),
        TEST(fsync_makes_them_durable),
        TEST(a_snapshot_waits_for_them),
        TEST(the_close_repeats_a_failed_publication),
        TEST(the_close_reports_a_lost_change),
        TEST(a_loss_that_no_close_reports_is_recorded),
        TEST(a_lookup_does_not_read_during_the_put_of_a_new_empty_file),
        TEST(they_do_not_bring_back_a_removed_file)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
