/* Which opens make a mount prefetch the next files of a directory, on the fake store. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "fs_calls.h"

#include "fs/core/listing/file_prefetch.h"
#include "fs/core/store/metadata_prefetch.h"

enum { FILES = 200, NAME_SIZE = 16 };

static struct fs *writer, *reader;
static bool has_leases;
static unsigned listed[FILES], listed_count; /* the files' numbers, in the order of the listing */
static uint64_t last_cookie;
static unsigned prefetches[FILES], all_prefetches;

static const char *name_of(unsigned number)
{
    static char name[NAME_SIZE];
    snprintf(name, sizeof name, "f%03u", number);
    return name;
}

static unsigned number_of(const char *name)
{
    return (unsigned)((name[1] - '0') * 100 + (name[2] - '0') * 10 + name[3] - '0');
}

/* Only a prefetch has that deadline. */
static int counting_submit(void *arg, const struct toystore_request *request,
                           toystore_done_fn *done, void *done_arg)
{
    if (request->type == TOYSTORE_GET && request->deadline_ms == REMEMBERED_MS) {
        prefetches[number_of(request->key.data)]++;
        all_prefetches++;
    }
    return double_submit(arg, request, done, done_arg);
}

/* No version matches, so that the file layer still reads every file. */
static bool find_lease(void *arg, struct slice key, struct fs_lease *ret)
{
    (void)arg;
    (void)key;
    *ret = (struct fs_lease){0};
    return has_leases;
}

static bool note_entry(void *arg, const char *name, const struct fs_entry *entry, uint64_t next)
{
    (void)arg;
    (void)entry;
    last_cookie = next;
    if (name[0] == 'f')
        listed[listed_count++] = number_of(name);
    return true;
}

static void list_directory(uint64_t node)
{
    fs_opendir(reader, node, user, keep, NULL);
    assert_int_equal(ended(), 0);
    uint64_t handle = last.answer.handle, offset;
    listed_count = 0;
    last_cookie = 0;
    do {
        offset = last_cookie;
        fs_readdir(reader, handle, offset, 0, note_entry, keep, NULL);
        assert_int_equal(ended(), 0);
    } while (last_cookie != offset);
    fs_releasedir(reader, handle);
}

static void write_file(unsigned number, const char *text)
{
    uint64_t handle = open_file(writer, name_of(number), O_WRONLY | O_CREAT | O_TRUNC);
    assert_int_equal(write_at(writer, handle, 0, text, 0), 0);
    assert_int_equal(flush(writer, handle), 0);
    release(writer, handle);
}

static void read_file(unsigned number)
{
    assert_string_equal(cat(reader, name_of(number)), "data");
}

static int begin(void **state)
{
    (void)state;
    store_open();
    struct store_face face = double_face;
    face.submit = counting_submit;
    writer = mount_new();
    reader = fs_new(&(struct fs_config){.face = face, .find_lease = find_lease});
    for (unsigned i = 0; i < FILES; i++)
        write_file(i, "data");
    has_leases = true;
    all_prefetches = 0;
    memset(prefetches, 0, sizeof prefetches);
    list_directory(FS_ROOT);
    assert_int_equal(listed_count, FILES);
    return 0;
}

static int finish(void **state)
{
    (void)state;
    return end_both(writer, reader);
}

/* Every file after the first two is requested before its open, and within the window. */
static void check_sequence(const unsigned *numbers)
{
    for (unsigned i = 0; i < FILES; i++) {
        assert_true(i < 2 || prefetches[numbers[i]] == 1);
        read_file(numbers[i]);
        read_file(numbers[i]); /* rsync opens each file twice */
        assert_true(all_prefetches <= i + FILE_PREFETCH_WINDOW_MAX);
    }
    assert_int_equal(all_prefetches, FILES - 2);
}

static void reading_by_name_prefetches(void **state)
{
    (void)state;
    unsigned numbers[FILES];
    for (unsigned i = 0; i < FILES; i++)
        numbers[i] = i;
    check_sequence(numbers);
}

static void reading_as_listed_prefetches(void **state)
{
    (void)state;
    check_sequence(listed);
}

static void scattered_reads_prefetch_little(void **state)
{
    (void)state;
    for (unsigned i = 0; i < FILES; i++)
        read_file(i * 37 % FILES);
    assert_in_range(all_prefetches, 0, FILES / 10);
}

static void first_files_alone_prefetch_nothing(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 20; i++) {
        list_directory(FS_ROOT);
        read_file(0);
    }
    assert_int_equal(all_prefetches, 0);
}

static void a_slow_reader_prefetches_nothing(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 20; i++) {
        read_file(i);
        pass_ms(REMEMBERED_MS);
    }
    assert_int_equal(all_prefetches, 0);
}

static void nothing_is_prefetched_without_leases(void **state)
{
    (void)state;
    has_leases = false;
    for (unsigned i = 0; i < FILES; i++)
        read_file(i);
    assert_int_equal(all_prefetches, 0);
}

static void data_in_memory_is_not_prefetched_again(void **state)
{
    (void)state;
    for (unsigned round = 0; round < 2; round++) {
        list_directory(FS_ROOT);
        for (unsigned i = 0; i < FILES; i++)
            read_file(i);
    }
    assert_int_equal(all_prefetches, FILES - 2);
}

static void changes_after_the_prefetch_are_seen(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 10; i++)
        read_file(i);
    assert_int_equal(prefetches[10] + prefetches[11], 2);
    write_file(10, "new");
    fs_unlink(writer, FS_ROOT, name_of(11), keep, NULL);
    assert_int_equal(ended(), 0);
    assert_string_equal(cat(reader, name_of(10)), "new");
    assert_string_equal(cat(reader, name_of(11)), "(none)");
}

static void old_listings_are_forgotten(void **state)
{
    (void)state;
    for (unsigned i = 0; i < FILE_PREFETCH_DIRECTORIES_MAX; i++) {
        fs_mkdir(reader, FS_ROOT, name_of(FILES + i), 0755, user, keep, NULL);
        assert_int_equal(ended(), 0);
        list_directory(last.answer.node);
    }
    for (unsigned i = 0; i < 20; i++)
        read_file(i);
    assert_int_equal(all_prefetches, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, finish)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(reading_by_name_prefetches),
        TEST(reading_as_listed_prefetches),
        TEST(scattered_reads_prefetch_little),
        TEST(first_files_alone_prefetch_nothing),
        TEST(a_slow_reader_prefetches_nothing),
        TEST(nothing_is_prefetched_without_leases),
        TEST(data_in_memory_is_not_prefetched_again),
        TEST(changes_after_the_prefetch_are_seen),
        TEST(old_listings_are_forgotten),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
