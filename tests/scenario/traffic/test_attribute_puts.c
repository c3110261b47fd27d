/* A chmod of an inline file sends only attributes, conditional on the version from the directory's
 * listing (protocol/exclusive-put.md#attribute-puts). */
#include "../mounted.h"
#include "../snapshots/take.h"
#include "../witness/witnessed.h"

#include "rules/content_version.h"
#include "rules/listing.h"

enum { SIZE = 20000, LEASES_END_MS = 3000, LATE_MS = 200, LIMIT_MS = 30000 };

static char text[SIZE + 1];
static unsigned node, other_node;
static struct mounted *mount, *other;

static struct toystore_version stored(const char *key)
{
    const struct toystore_result *result = cluster_get(other_node, key);
    assert_int_equal(result->status, TOYSTORE_OK);
    assert_int_equal(result->version_count, 1);
    return result->versions[0];
}

static void list_root(void)
{
    struct toystore_request list = {.type = TOYSTORE_LIST};
    assert_int_equal(cluster_call(node, &list)->status, TOYSTORE_OK);
}

/* The other mount creates the file "f", which the first knows only from a listing. */
static void start(unsigned nodes)
{
    memset(text, 'x', SIZE);
    cluster_start(nodes);
    mount = mounted_new(node = cluster_join_client());
    other = mounted_new(other_node = cluster_join_client());
    cluster_run_ms(10000);
    mounted_create(other, "f", text);
    cluster_run_ms(LEASES_END_MS);
    list_root();
}

static int stop(void **state)
{
    (void)state;
    if (mount != NULL) {
        mounted_free(mount);
        mounted_free(other);
    }
    mount = other = NULL;
    cluster_stop();
    cluster_configure(NULL);
    cluster_speak(0);
    cluster_copies(0);
    cluster_keeps_past(false);
    return 0;
}

/* Returns the bytes that the mount receives for a chmod. */
static size_t chmod_bytes(mode_t mode)
{
    cluster_received_bytes(node);
    assert_int_equal(mounted_chmod(mount, "f", mode), 0);
    return cluster_received_bytes(node);
}

static void assert_file(const char *key, const char *value, mode_t mode)
{
    assert_int_equal(stored(key).attributes.mode, S_IFREG | mode);
    assert_true(shows(cluster_get(other_node, key), value));
}

static struct {
    bool has_ended;
    struct fs_answer answer;
} change;

static void change_on_done(void *arg, const struct fs_answer *answer)
{
    (void)arg;
    change.has_ended = true;
    change.answer = *answer;
}

/* Starts a chmod to 0600, whose put is late. */
static void begin_late_chmod(void)
{
    uint64_t file = mounted_node(mount, "f");
    change.has_ended = false;
    cluster_slow(METHOD_FORWARD, node, CLUSTER_ANY_NODE, LATE_MS);
    cluster_sent(METHOD_FORWARD);
    fs_setattr(mounted_fs(mount), file, 0, &(struct stat){.st_mode = 0600}, FS_SET_MODE,
               (struct fs_caller){.pid = 5}, change_on_done, NULL);
    cluster_run_ms(1);
    assert_int_equal(cluster_sent(METHOD_FORWARD), 1);
}

static int end_late_chmod(void)
{
    assert_false(change.has_ended);
    cluster_run_until(&change.has_ended, LIMIT_MS);
    return change.answer.error;
}

static struct toystore_request attribute_put(const struct toystore_op *over, mode_t mode)
{
    return (struct toystore_request){.type = TOYSTORE_PUT,
                                     .key = bytes_text("f"),
                                     .condition = TOYSTORE_IF_MATCH,
                                     .match = over,
                                     .match_count = 1,
                                     .change = TOYSTORE_SET_ATTRIBUTES,
                                     .attributes.mode = mode};
}

static void the_data_stays_at_the_replicas(void **state)
{
    (void)state;
    start(3);
    struct toystore_attributes before = stored("f").attributes;
    cluster_traffic_bytes();
    assert_in_range(chmod_bytes(0600), 0, SIZE / 10);
    assert_in_range(cluster_traffic_bytes(), 0, SIZE / 2);
    struct toystore_attributes after = stored("f").attributes;
    assert_file("f", text, 0600);
    assert_int_not_equal(content_version_of(&before), 0);
    assert_int_equal(after.flags, before.flags);
    assert_memory_equal(after.file.session, before.file.session, SESSION_SIZE);
    assert_int_equal(after.file.sequence, before.file.sequence);
    assert_int_equal(after.size, SIZE);
    assert_int_equal(after.uid, before.uid);
    assert_int_equal(after.mtime_ns, before.mtime_ns);
    assert_true(after.ctime_ns > before.ctime_ns);
    assert_int_equal(mounted_mode(other, "f"), S_IFREG | 0600);
}

static void the_cached_listing_shows_the_change_but_no_data(void **state)
{
    (void)state;
    start(3);
    assert_in_range(chmod_bytes(0600), 0, SIZE / 10);
    assert_in_range(chmod_bytes(0640), 0, SIZE / 10);
    struct toystore_request stat = {.type = TOYSTORE_STAT, .key = bytes_text("f")};
    const struct toystore_result *result = cluster_call(node, &stat);
    assert_true(result->more);
    assert_int_equal(result->versions[0].attributes.mode, S_IFREG | 0640);
    assert_int_equal(result->versions[0].attributes.size, SIZE);
    assert_true(shows(cluster_get(node, "f"), text));
    assert_true(mounted_file_has(mount, "f", text));
}

/* Returns true if a lookup of "f" is answered from the listing. It must have the stored extra. */
static bool is_listed_with_extra(void)
{
    struct blob *extra = blob_copy(slice_public(stored("f").extra));
    struct toystore_request stat = {.type = TOYSTORE_STAT, .key = bytes_text("f")};
    const struct toystore_result *result = cluster_call(node, &stat);
    assert_int_not_equal(extra->size, 0);
    assert_true(slice_equal(slice_public(result->versions[0].extra), blob_slice(extra)));
    blob_unref(&extra);
    return result->more;
}

static void a_renamed_file_keeps_its_history_but_is_no_longer_a_copy(void **state)
{
    enum { COPY_OF_SIZE = 20, MARK_SIZE = 21 }; /* see forwarding_pointers.c */
    static const uint8_t no_version[COPY_OF_SIZE];
    (void)state;
    start(3);
    assert_int_equal(mounted_rename(other, "f", "f~"), 0);
    mounted_create(other, "new", text);
    assert_int_equal(mounted_rename(other, "new", "f"), 0);
    struct blob *expected = blob_copy(slice_public(stored("f").extra));
    assert_true(expected->size > 1 + MARK_SIZE); /* it has a forwarding pointer too */
    uint8_t *copy_of = expected->data + expected->size - MARK_SIZE;
    assert_memory_not_equal(copy_of, no_version, COPY_OF_SIZE);
    memset(copy_of, 0, COPY_OF_SIZE);
    cluster_run_ms(LEASES_END_MS);
    list_root();
    assert_true(is_listed_with_extra());
    assert_in_range(chmod_bytes(0600), 0, SIZE / 10);
    assert_true(is_listed_with_extra());
    assert_file("f", text, 0600);
    assert_true(slice_equal(slice_public(stored("f").extra), blob_slice(expected)));
    blob_unref(&expected);
}

static void put_with_extra(size_t size)
{
    struct toystore_request put = put_request_of("f", text);
    put.change = TOYSTORE_SET;
    put.kind = TOYSTORE_FILE;
    put.extra = (struct toystore_bytes){text, size};
    assert_int_equal(cluster_call(other_node, &put)->status, TOYSTORE_OK);
    cluster_run_ms(LEASES_END_MS);
    list_root();
}

static void a_lookup_reads_an_extra_that_the_listing_lacks(void **state)
{
    (void)state;
    start(3);
    put_with_extra(LISTING_EXTRA_MAX);
    assert_true(is_listed_with_extra());
    put_with_extra(LISTING_EXTRA_MAX + 1);
    assert_false(is_listed_with_extra());
}

static void the_cached_extra_outlasts_a_put_that_keeps_it(void **state)
{
    (void)state;
    start(3);
    put_with_extra(10);
    struct toystore_op over = stored("f").op;
    struct toystore_request put = attribute_put(&over, 0600);
    assert_int_equal(cluster_call(node, &put)->status, TOYSTORE_OK);
    assert_true(is_listed_with_extra());
}

static void a_symlink_is_not_read_and_keeps_its_target(void **state)
{
    const struct fs_caller root = {.pid = 5};
    (void)state;
    start(3);
    change.has_ended = false;
    fs_symlink(mounted_fs(other), FS_ROOT, "link", "target", root, change_on_done, NULL);
    cluster_run_until(&change.has_ended, LIMIT_MS);
    cluster_run_ms(LEASES_END_MS);
    list_root();
    uint64_t link = mounted_node(mount, "link");
    change.has_ended = false;
    cluster_sent(METHOD_LEASE);
    fs_setattr(mounted_fs(mount), link, 0, &(struct stat){.st_uid = 7}, FS_SET_UID, root,
               change_on_done, NULL);
    cluster_run_until(&change.has_ended, LIMIT_MS);
    assert_int_equal(change.answer.error, 0);
    assert_int_equal(change.answer.attr.st_size, strlen("target"));
    assert_int_equal(cluster_sent(METHOD_LEASE), 0);
    assert_int_equal(stored("link").kind, TOYSTORE_SYMLINK);
    assert_int_equal(stored("link").attributes.uid, 7);
    assert_true(slice_equal(slice_public(stored("link").value), slice_str("target")));
}

static void an_older_cluster_gets_the_whole_file(void **state)
{
    (void)state;
    cluster_speak(PROTOCOL_ATTRIBUTE_PUTS - 1);
    start(3);
    assert_true(chmod_bytes(0600) > SIZE);
    assert_file("f", text, 0600);
    struct toystore_op over = stored("f").op;
    struct toystore_request put = attribute_put(&over, 0);
    assert_int_equal(cluster_call(node, &put)->status, TOYSTORE_UNAVAILABLE);
}

static void a_removed_file_stays_removed(void **state)
{
    (void)state;
    start(3);
    begin_late_chmod();
    assert_int_equal(mounted_unlink(other, "f"), 0);
    assert_int_equal(end_late_chmod(), -ENOENT);
    assert_int_equal(cluster_get(other_node, "f")->status, TOYSTORE_NOT_FOUND);
}

static void a_renamed_file_does_not_return_to_its_old_name(void **state)
{
    (void)state;
    start(3);
    begin_late_chmod();
    assert_int_equal(mounted_rename(other, "f", "g"), 0);
    assert_int_equal(end_late_chmod(), -ENOENT);
    assert_int_equal(cluster_get(other_node, "f")->status, TOYSTORE_NOT_FOUND);
    assert_file("g", text, 0644);
}

static void a_replacement_keeps_its_mode(void **state)
{
    (void)state;
    start(3);
    begin_late_chmod();
    mounted_create(other, "g", "another file");
    assert_int_equal(mounted_rename(other, "g", "f"), 0);
    assert_int_equal(end_late_chmod(), -ESTALE);
    assert_file("f", "another file", 0644);
}

static void a_concurrent_write_is_kept(void **state)
{
    uint64_t handle;
    (void)state;
    start(3);
    begin_late_chmod();
    assert_int_equal(mounted_open(other, "f", O_WRONLY | O_TRUNC, &handle), 0);
    assert_int_equal(mounted_write(other, handle, "new"), 0);
    assert_int_equal(mounted_close(other, handle), 0);
    int64_t mtime_ns = stored("f").attributes.mtime_ns;
    assert_int_equal(end_late_chmod(), 0);
    assert_file("f", "new", 0600);
    assert_int_equal(stored("f").attributes.mtime_ns, mtime_ns);
}

static void a_concurrent_link_gets_the_change(void **state)
{
    (void)state;
    start(3);
    begin_late_chmod();
    assert_int_equal(mounted_link(other, "f", "g"), 0);
    assert_int_equal(end_late_chmod(), 0);
    assert_int_equal(mounted_mode(other, "g"), S_IFREG | 0600);
    assert_true(mounted_file_has(other, "f", text));
}

static void a_file_that_is_opened_meanwhile_shows_the_change(void **state)
{
    uint64_t handle;
    (void)state;
    start(3);
    begin_late_chmod();
    assert_int_equal(mounted_open(mount, "f", O_RDONLY, &handle), 0);
    assert_int_equal(end_late_chmod(), 0);
    assert_int_equal(change.answer.attr.st_mode, S_IFREG | 0600);
    assert_true(mounted_has(mount, handle, 0, slice_str(text)));
    assert_int_equal(mounted_close(mount, handle), 0);
}

static void a_retry_is_applied_once(void **state)
{
    (void)state;
    start(3);
    struct toystore_op over = stored("f").op;
    struct toystore_request put = attribute_put(&over, 0600);
    put.op = op_to_public(core_op_new(cluster_core(node)));
    assert_int_equal(cluster_call(node, &put)->status, TOYSTORE_OK);
    assert_int_equal(mounted_chmod(other, "f", 0640), 0);
    put.retry = true;
    assert_int_equal(cluster_call(node, &put)->status, TOYSTORE_OK);
    assert_file("f", text, 0640);
}

static void a_snapshot_keeps_the_old_mode(void **state)
{
    (void)state;
    cluster_keeps_past(true);
    start(3);
    uint64_t before_us = take(0, "before");
    list_root();
    assert_in_range(chmod_bytes(0600), 0, SIZE / 10);
    uint64_t after_us = take(0, "after");
    assert_int_equal(mounted_unlink(other, "f"), 0);
    for (int is_after = 0; is_after < 2; is_after++) {
        const struct toystore_result *result = get_at(0, "f", is_after ? after_us : before_us);
        assert_true(shows(result, text));
        assert_int_equal(result->versions[0].attributes.mode, S_IFREG | (is_after ? 0600 : 0644));
    }
}

static void a_sloppy_put_has_the_data_and_a_strict_one_fails(void **state)
{
    unsigned replicas[CLUSTER_MAX];
    (void)state;
    start(5);
    struct toystore_op over = stored("f").op;
    cluster_owners("f", replicas);
    cluster_kill(replicas[1]);
    cluster_kill(replicas[2]);
    struct toystore_request put = attribute_put(&over, 0600);
    put.strict = 1;
    assert_int_equal(cluster_call(node, &put)->status, TOYSTORE_NOT_APPLIED);
    put.strict = 0;
    const struct toystore_result *result = cluster_call(node, &put);
    assert_int_equal(result->status, TOYSTORE_OK);
    assert_true(result->sloppy);
    cluster_restart(replicas[1]);
    cluster_restart(replicas[2]);
    cluster_run_ms(60000);
    assert_file("f", text, 0600);
}

static void a_corrupt_only_copy_does_not_become_an_empty_file(void **state)
{
    (void)state;
    cluster_copies(1);
    start(1);
    struct toystore_op over = stored("f").op;
    cluster_corrupt(0, "f");
    struct toystore_request put = attribute_put(&over, 0600);
    assert_int_equal(cluster_call(node, &put)->status, TOYSTORE_IO);
    assert_int_equal(cluster_get(0, "f")->status, TOYSTORE_IO);
}

static void a_full_witness_refuses_it_like_a_put_of_the_data(void **state)
{
    (void)state;
    start_witnessed();
    struct toystore_request create = put_request_of("f", "");
    create.value = noise(SIZE);
    struct toystore_op over = cluster_call(A, &create)->op;
    cluster_fill_disk(W, true);
    for (char key[] = "g"; key[0] <= 'n'; key[0]++) { /* A learns that the witness is full */
        create.key = bytes_text(key);
        assert_int_equal(cluster_call(A, &create)->status, TOYSTORE_OK);
    }
    cluster_kill(B);
    cluster_run_ms(1000);
    struct toystore_request put = attribute_put(&over, 0600);
    assert_int_equal(cluster_call(A, &put)->status, TOYSTORE_NO_SPACE);
    assert_int_equal(cluster_get(A, "f")->versions[0].op.sequence, over.sequence);
}

static void a_malformed_put_is_refused(void **state)
{
    (void)state;
    start(3);
    struct toystore_op over = stored("f").op;
    struct toystore_request puts[3];
    for (size_t i = 0; i < ARRAY_COUNT(puts); i++)
        puts[i] = attribute_put(&over, 0600);
    puts[0].condition = TOYSTORE_ALWAYS;
    puts[1].match_count = 0;
    puts[2].value = bytes_text("value");
    for (size_t i = 0; i < ARRAY_COUNT(puts); i++)
        assert_int_equal(cluster_call(node, &puts[i])->status, TOYSTORE_INVALID);
    assert_file("f", text, 0644);
}

#define TEST(name) cmocka_unit_test_teardown(name, stop)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_data_stays_at_the_replicas),
        TEST(the_cached_listing_shows_the_change_but_no_data),
        TEST(a_renamed_file_keeps_its_history_but_is_no_longer_a_copy),
        TEST(a_lookup_reads_an_extra_that_the_listing_lacks),
        TEST(the_cached_extra_outlasts_a_put_that_keeps_it),
        TEST(a_symlink_is_not_read_and_keeps_its_target),
        TEST(an_older_cluster_gets_the_whole_file),
        TEST(a_removed_file_stays_removed),
        TEST(a_renamed_file_does_not_return_to_its_old_name),
        TEST(a_replacement_keeps_its_mode),
        TEST(a_concurrent_write_is_kept),
        TEST(a_concurrent_link_gets_the_change),
        TEST(a_file_that_is_opened_meanwhile_shows_the_change),
        TEST(a_retry_is_applied_once),
        TEST(a_snapshot_keeps_the_old_mode),
        TEST(a_sloppy_put_has_the_data_and_a_strict_one_fails),
        TEST(a_corrupt_only_copy_does_not_become_an_empty_file),
        TEST(a_full_witness_refuses_it_like_a_put_of_the_data),
        TEST(a_malformed_put_is_refused)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
