/* New files that were not fsynced: their flag, and a name whose record a power cut has taken. */
#include <stdlib.h>

#include "mounted.h"
#include "rules/torn_files.h"

enum { LARGE_SIZE = 100000 };

static uint64_t write_large(struct mounted *mounted, const char *path)
{
    uint64_t handle;
    char *text = base_alloc(LARGE_SIZE + 1);
    memset(text, 'x', LARGE_SIZE);
    assert_int_equal(mounted_open(mounted, path, O_WRONLY | O_CREAT, &handle), 0);
    assert_int_equal(mounted_write(mounted, handle, text), 0);
    free(text);
    return handle;
}

static const struct toystore_result *get_record(const char *name)
{
    char text[PART_KEY_SIZE_MAX];
    const struct toystore_result *entry = cluster_get(0, name);
    assert_int_equal(entry->status, TOYSTORE_OK);
    struct op_id file = op_from_public(entry->versions[0].attributes.file);
    key_part(text, KEY_FILES, &file, NULL);
    return cluster_get(0, text);
}

static bool is_unsynced(const char *name)
{
    const struct toystore_result *record = get_record(name);
    assert_int_equal(record->status, TOYSTORE_OK);
    return (record->versions[0].attributes.flags & FLAG_UNSYNCED) != 0;
}

static void an_fsync_on_any_mount_removes_the_flag(void **state)
{
    (void)state;
    cluster_start(3);
    struct mounted *writer = mounted_new(0), *reader = mounted_new(1);
    uint64_t handle = write_large(writer, "/at_once");
    assert_int_equal(mounted_fsync(writer, handle), 0);
    assert_false(is_unsynced("at_once"));
    assert_int_equal(mounted_close(writer, handle), 0);

    assert_int_equal(mounted_close(writer, write_large(writer, "/later")), 0);
    assert_int_equal(mounted_chmod(writer, "/later", 0600), 0);
    assert_true(is_unsynced("later"));
    int64_t ctime_ns = get_record("later")->versions[0].attributes.ctime_ns;
    cluster_run_ms(1000);
    assert_int_equal(mounted_open(reader, "/later", O_RDONLY, &handle), 0);
    assert_int_equal(mounted_fsync(reader, handle), 0);
    assert_false(is_unsynced("later"));
    assert_int_equal(get_record("later")->versions[0].attributes.ctime_ns, ctime_ns);
    assert_int_equal(mounted_close(reader, handle), 0);
    mounted_free(writer);
    mounted_free(reader);
    cluster_stop();
}

static void a_later_write_removes_the_flag(void **state)
{
    (void)state;
    uint64_t handle;
    cluster_start(3);
    struct mounted *mounted = mounted_new(0);
    assert_int_equal(mounted_close(mounted, write_large(mounted, "/file")), 0);
    assert_int_equal(mounted_open(mounted, "/file", O_WRONLY | O_APPEND, &handle), 0);
    assert_int_equal(mounted_write(mounted, handle, "more"), 0);
    assert_int_equal(mounted_close(mounted, handle), 0);
    assert_false(is_unsynced("file"));
    mounted_free(mounted);
    cluster_stop();
}

/* Its fsync would leave the flag in place. */
static void no_file_gets_the_flag_beside_an_older_member(void **state)
{
    (void)state;
    cluster_speak(PROTOCOL_TORN_FILES - 1);
    cluster_start(2);
    cluster_speak(0);
    struct mounted *mounted = mounted_new(cluster_join());
    assert_int_equal(mounted_close(mounted, write_large(mounted, "/file")), 0);
    assert_false(is_unsynced("file"));
    mounted_free(mounted);
    cluster_stop();
}

/* Puts a reference like that of `model`, to a file that has no record. */
static void put_reference(const char *name, const char *model, uint32_t flags)
{
    struct toystore_request put = put_request_of(name, "");
    put.kind = TOYSTORE_REFERENCE;
    put.durable = true;
    put.attributes = cluster_get(0, model)->versions[0].attributes;
    put.attributes.flags &= ~FLAG_UNSYNCED | flags;
    put.attributes.file.sequence += 1000 + strlen(name);
    assert_int_equal(cluster_call(0, &put)->status, TOYSTORE_OK);
}

static void a_name_without_its_record_becomes_an_empty_file(void **state)
{
    (void)state;
    uint64_t handle;
    cluster_start(3);
    struct mounted *mounted = mounted_new(0);
    assert_int_equal(mounted_close(mounted, write_large(mounted, "/intact")), 0);
    mounted_free(mounted);
    put_reference("torn", "intact", FLAG_UNSYNCED);
    put_reference("fsynced", "intact", 0);
    cluster_run_ms(3000);
    for (unsigned node = 0; node < 3; node++)
        cluster_power_cut(node);
    for (unsigned node = 0; node < 3; node++)
        cluster_restart(node);
    cluster_run_ms(30000);

    assert_int_equal(get_record("fsynced")->status, TOYSTORE_NOT_FOUND);
    assert_int_equal(get_record("intact")->versions[0].attributes.size, LARGE_SIZE);
    assert_false(is_unsynced("torn"));
    assert_int_equal(get_record("torn")->versions[0].attributes.size, 0);
    assert_int_equal(cluster_get(0, KEY_TORN_FILES)->versions[0].value.size, LOST_PART_SIZE);
    mounted = mounted_new(0);
    assert_int_equal(mounted_open(mounted, "/torn", O_WRONLY, &handle), 0);
    assert_int_equal(mounted_write(mounted, handle, "again"), 0);
    assert_int_equal(mounted_close(mounted, handle), 0);
    assert_int_equal(mounted_unlink(mounted, "/torn"), 0);
    mounted_free(mounted);
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_fsync_on_any_mount_removes_the_flag),
        cmocka_unit_test(a_later_write_removes_the_flag),
        cmocka_unit_test(no_file_gets_the_flag_beside_an_older_member),
        cmocka_unit_test(a_name_without_its_record_becomes_an_empty_file),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
