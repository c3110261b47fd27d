/* file records: the tail behind the patches, which names are in doubt, and what a version of
 * toystore that knows neither makes of them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <cmocka.h>

#include "fs/core/chunks/file_record.h"
#include "wire/hard_link_list.h"

enum { FLAGS_AT = 1, PATCH = 11 };

static const struct toystore_op file = {.session = {1}, .sequence = 5};
static struct slice names[] = {
    {(const uint8_t *)"a/b", 3}, {(const uint8_t *)"c", 1}, {(const uint8_t *)"d", 1}};
static struct file_page page = {.page = {.session = {{3}}, .sequence = 9}, .rows = 5};

/* One chunk and one patch. */
static void encode(struct buf *out, struct file_record record)
{
    struct toystore_op chunk = {.session = {2}, .sequence = 7};
    struct segment *stored = segment_of_chunk(&file, &chunk, 1000, 77);
    struct segment *patch = segment_of_bytes(slice_str("hello world"));
    extents_write(&record.extents, 0, 1000, stored, 0);
    extents_write(&record.extents, 5000, PATCH, patch, 0);
    file_record_encode(out, &record);
    extents_free(&record.extents);
    segment_unref(stored);
    segment_unref(patch);
}

static struct file_record decode(const struct buf *bytes)
{
    struct file_record record;
    assert_int_equal(file_record_decode(buf_slice(bytes), &file, &record), 0);
    assert_int_equal(record.extents.count, 2);
    assert_memory_equal(record.extents.items[1].segment->data + record.extents.items[1].start,
                        "hello world", PATCH);
    return record;
}

static void a_tail_comes_back(void **state)
{
    (void)state;
    struct buf bytes = {0};
    encode(&bytes, (struct file_record){.pages = &page,
                                        .page_count = 1,
                                        .stored = 123456789012,
                                        .xattrs = slice_str("attributes")});
    struct file_record record = decode(&bytes);
    assert_int_equal(record.stored, 123456789012);
    assert_true(slice_equal(record.xattrs, slice_str("attributes")));
    file_record_free(&record);
    for (size_t size = 0; size < bytes.size; size++)
        assert_int_equal(file_record_decode(slice_of(bytes.blob->data, size), &file, &record),
                         -EBADMSG);
    buf_free(&bytes);
}

/* The size of the tail is the last thing in the record. */
static void a_tail_is_within_the_patches(void **state)
{
    (void)state;
    struct buf bytes = {0};
    struct file_record record;
    encode(&bytes, (struct file_record){.xattrs = slice_str("attributes")});
    uint8_t *size = bytes.blob->data + bytes.size - 4;
    assert_int_equal(size[0], FILE_TAIL_SIZE + 10);
    size[0] = FILE_TAIL_SIZE - 1;
    assert_int_equal(file_record_decode(buf_slice(&bytes), &file, &record), -EBADMSG);
    size[0] = FILE_TAIL_SIZE + 10 + PATCH + 1;
    assert_int_equal(file_record_decode(buf_slice(&bytes), &file, &record), -EBADMSG);
    size[0] = FILE_TAIL_SIZE + 10 + 1; /* the patch is not whole any more */
    assert_int_equal(file_record_decode(buf_slice(&bytes), &file, &record), -EBADMSG);
    buf_free(&bytes);
}

/* As an older version writes it: no flags, no tail. */
static void what_is_not_new_is_as_it_was(void **state)
{
    (void)state;
    struct buf bytes = {0};
    encode(&bytes, (struct file_record){.names = names, .name_count = 1, .stored = 99});
    assert_int_equal(bytes.blob->data[FLAGS_AT], 0);
    assert_int_equal(bytes.size, 36 + 5 + 2 * FILE_EXTENT_SIZE + PATCH);
    struct file_record record = decode(&bytes);
    assert_int_equal(record.stored, 1000 + PATCH); /* what the extents say */
    assert_int_equal(record.sure_count, 0);
    assert_int_equal(record.xattrs.size, 0);
    file_record_free(&record);
    buf_free(&bytes);
}

/* Who knows no flags sees zeroes there. */
static void an_older_reader_finds_the_same_file(void **state)
{
    (void)state;
    struct buf bytes = {0};
    encode(&bytes, (struct file_record){.names = names,
                                        .name_count = 3,
                                        .sure_count = 2,
                                        .pages = &page,
                                        .page_count = 1,
                                        .stored = 99,
                                        .xattrs = slice_str("attributes")});
    bytes.blob->data[FLAGS_AT] = 0;
    struct file_record record = decode(&bytes);
    assert_int_equal(record.name_count, 3);
    assert_int_equal(record.page_count, 1);
    file_record_free(&record);
    buf_free(&bytes);
}

static void names_in_doubt_are_the_last(void **state)
{
    (void)state;
    for (size_t sure = 0; sure <= 3; sure++) {
        struct buf bytes = {0};
        encode(&bytes, (struct file_record){.names = names, .name_count = 3, .sure_count = sure});
        struct file_record record = decode(&bytes);
        assert_int_equal(record.sure_count, sure);
        file_record_free(&record);
        buf_free(&bytes);
    }
    assert_int_equal(file_names_flags(100, 100 - FILE_DOUBT_MAX), 253);
    assert_int_equal(file_names_flags(100, 99 - FILE_DOUBT_MAX), 0); /* then all are */
}

/* ---- the names as a list ---- */

static struct arena arena;
static struct buf bytes;
static struct file_names list;

static void open_list(size_t count, size_t sure_count)
{
    arena_free(&arena);
    buf_free(&bytes);
    encode(&bytes, (struct file_record){.names = names,
                                        .name_count = count,
                                        .sure_count = sure_count,
                                        .xattrs = slice_str("attributes")});
    assert_int_equal(file_names_open(&arena, buf_slice(&bytes), &list), 0);
}

static int close_list(void **state)
{
    (void)state;
    arena_free(&arena);
    buf_free(&bytes);
    return 0;
}

/* What the next look is for, which ends so; "": nobody needs one. */
static const char *look(enum file_name_found found)
{
    static char text[8];
    struct file_name *name = file_names_next(&list);
    if (name)
        name->found = found;
    snprintf(text, sizeof text, "%.*s", name ? (int)name->key.size : 0,
             name ? (const char *)name->key.data : "");
    return text;
}

/* The record with the list as it is now: "sure,sure|doubted". */
static const char *written(void)
{
    static char text[64];
    struct buf out = {0};
    size_t size = 0;
    file_names_encode(&out, buf_slice(&bytes), &list);
    struct file_record record = decode(&out);
    assert_true(slice_equal(record.xattrs, slice_str("attributes")));
    for (size_t i = 0; i < record.name_count; i++)
        size += (size_t)snprintf(text + size, sizeof text - size, "%s%.*s",
                                 i == record.sure_count ? "|"
                                 : i > 0                ? ","
                                                        : "",
                                 (int)record.names[i].size, (const char *)record.names[i].data);
    text[size] = 0;
    file_record_free(&record);
    buf_free(&out);
    return text;
}

static void a_second_name_puts_the_first_in_doubt(void **state)
{
    (void)state;
    open_list(1, 1);
    assert_int_equal(file_names_add(&list, slice_str("new")), 0);
    assert_string_equal(written(), "|a/b,new");
    open_list(2, 2);
    assert_int_equal(file_names_add(&list, slice_str("new")), 0);
    assert_string_equal(written(), "a/b,c|new");
    assert_int_equal(file_names_add(&list, slice_str("a/b")), 0);
    assert_string_equal(written(), "c|a/b,new");
}

static void only_so_many_names_are_listed(void **state)
{
    (void)state;
    static char text[FILE_NAMES_MAX][8];
    static struct slice many[FILE_NAMES_MAX];
    static char long_name[FILE_NAMES_SIZE_MAX];
    for (size_t i = 0; i < FILE_NAMES_MAX; i++) {
        snprintf(text[i], sizeof text[i], "%u", (unsigned)i);
        many[i] = slice_str(text[i]);
    }
    for (size_t count = FILE_NAMES_MAX - 1; count <= FILE_NAMES_MAX; count++) {
        struct buf record = {0};
        encode(&record, (struct file_record){.names = many, .name_count = count});
        assert_int_equal(file_names_open(&arena, buf_slice(&record), &list), 0);
        assert_int_equal(file_names_add(&list, slice_of(long_name, sizeof long_name)), -EMLINK);
        assert_int_equal(file_names_add(&list, slice_str("new")),
                         count < FILE_NAMES_MAX ? 0 : -EMLINK);
        assert_int_equal(file_names_add(&list, slice_str("17")), 0); /* it is there */
        buf_free(&record);
    }
}

static void names_in_doubt_are_looked_at(void **state)
{
    (void)state;
    open_list(3, 1);
    assert_string_equal(look(NAME_READING), "c");
    assert_string_equal(look(NAME_REFERS), "d");
    assert_string_equal(look(NAME_GONE), "");
    file_names_pending(&list)->found = NAME_GONE;
    assert_string_equal(look(NAME_GONE), "");
    assert_int_equal(file_names_count(&list), 2);
}

/* Else the chunks of a file would stay for a name that is wrongly taken for sure. */
static void one_name_at_least_is_seen_to_refer(void **state)
{
    (void)state;
    open_list(3, 2);
    assert_string_equal(look(NAME_GONE), "d");
    assert_string_equal(look(NAME_GONE), "a/b");
    assert_string_equal(look(NAME_GONE), "c");
    assert_string_equal(look(NAME_GONE), "");
    assert_int_equal(file_names_count(&list), 0);
    assert_true(file_names_reconcile(&list, slice_str("d"), false));
    assert_int_equal(list.count, 0);
    assert_int_equal(list.forgotten, 3);
}

/* Else the record would be deleted under the reference that is about to be put. */
static void a_record_waits_for_its_reference(void **state)
{
    (void)state;
    for (int quiet = 0; quiet < 2; quiet++) {
        open_list(1, 0);
        struct toystore_op op = {.session = {7}, .sequence = 7};
        struct toystore_version small = {.kind = TOYSTORE_FILE, .attributes = {.file = op}};
        struct toystore_result shown = {
            .status = TOYSTORE_OK, .versions = &small, .version_count = 1};
        file_name_set_result(&list.items[0], &shown, &op);
        assert_int_equal(file_names_count(&list), 0);
        assert_int_equal(file_names_reconcile(&list, slice_str(""), quiet), quiet);
        assert_int_equal(list.count, 1 - quiet);
    }
}

static void what_nobody_can_see_is_kept(void **state)
{
    (void)state;
    open_list(3, 0);
    assert_string_equal(look(NAME_GONE), "a/b");
    assert_string_equal(look(NAME_UNKNOWN), "c");
    assert_string_equal(look(NAME_GONE), "d");
    assert_string_equal(look(NAME_GONE), "");
    assert_true(file_names_reconcile(&list, slice_str("d"), false));
    assert_string_equal(written(), "|a/b,c"); /* somebody may be adding a/b */
    assert_int_equal(list.forgotten, 1);
    assert_true(slice_equal(list.items[list.count].key, slice_str("d")));
}

static void doubts_end_when_all_is_quiet(void **state)
{
    (void)state;
    for (int quiet = 0; quiet < 2; quiet++) {
        open_list(3, 1);
        look(NAME_GONE);
        look(NAME_REFERS);
        assert_int_equal(file_names_reconcile(&list, slice_str("a/b"), quiet), quiet);
        assert_string_equal(written(), quiet ? "a/b,d" : "a/b|c,d");
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, close_list)
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_tail_comes_back),
        cmocka_unit_test(a_tail_is_within_the_patches),
        cmocka_unit_test(what_is_not_new_is_as_it_was),
        cmocka_unit_test(an_older_reader_finds_the_same_file),
        cmocka_unit_test(names_in_doubt_are_the_last),
        TEST(a_second_name_puts_the_first_in_doubt),
        TEST(only_so_many_names_are_listed),
        TEST(names_in_doubt_are_looked_at),
        TEST(one_name_at_least_is_seen_to_refer),
        TEST(a_record_waits_for_its_reference),
        TEST(what_nobody_can_see_is_kept),
        TEST(doubts_end_when_all_is_quiet),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
