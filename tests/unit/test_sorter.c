/* The external sort (base/external_sorter.h), on a real temporary file. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/external_sorter.h"
#include "io/temporary_file.h"

#include <sys/stat.h>
#include <unistd.h>

static struct temporary_file file;
static struct scratch scratch;
static struct sorter sorter;

static void begin(size_t buffer_size)
{
    temporary_file_init(&file, ".");
    scratch_init(&scratch, buffer_size);
    scratch.file = &file.file;
    sorter_init(&sorter, &scratch);
}

static void end(void)
{
    sorter_clear(&sorter);
    assert_int_equal(scratch.free_extents.size, scratch.extent_count * sizeof(uint32_t));
    scratch_free(&scratch);
    temporary_file_close(&file);
}

/* Does what the event loop leaves to another thread. */
static void serve(void)
{
    if (scratch.file != NULL || !sorter_needs_io(&sorter))
        return;
    scratch.file = &file.file;
    sorter_do_io(&sorter);
    scratch.file = NULL;
}

/* Some keys are equal, and some values are larger than a small buffer. */
static void add_records(uint32_t count)
{
    static const uint8_t padding[300];
    uint8_t key[sizeof(uint64_t)];
    for (uint32_t i = 0; i < count; i++) {
        SORTER_ADD(&sorter, sorter_key_of_u64(key, i * 2654435761U % (count / 3 + 1)), BYTES_OF(i),
                   slice_of(padding, i % 50 == 0 ? sizeof padding : i % 7));
        serve();
    }
    sorter_seal(&sorter);
    serve();
}

/* Returns the number of records, which must be in order. */
static uint32_t read_records(void)
{
    uint64_t last = 0;
    uint32_t count = 0;
    for (struct sorter_record record; sorter_next(&sorter, &record); serve()) {
        uint32_t i;
        size_t padding = sorter_value_take(record.value, &i, sizeof i).size;
        uint64_t place = sorter_key_to_u64(record.key.data) << 32 | i;
        assert_int_equal(padding, i % 50 == 0 ? 300 : i % 7);
        assert_true(count++ == 0 || place > last);
        assert_in_range(scratch.pages.count, 0, scratch.pages_max);
        last = place;
    }
    return count;
}

static void the_sort_is_stable_at_any_size(void **state)
{
    (void)state;
    for (size_t size = SCRATCH_BUFFER_SIZE_MIN; size <= 8192; size *= 8) {
        for (uint32_t count = 0; count < 6000; count = count * 3 / 2 + 1) {
            begin(size);
            if (count % 2 == 0)
                scratch.file = NULL;
            add_records(count);
            assert_int_equal(read_records(), count);
            assert_int_equal(scratch.error, 0);
            end();
        }
    }
}

static void little_data_creates_no_file(void **state)
{
    (void)state;
    begin(SCRATCH_BUFFER_SIZE);
    add_records(50000);
    assert_int_equal(read_records(), 50000);
    assert_int_equal(file.fd, -1);
    end();
}

static void the_file_has_no_name_and_its_space_is_reused(void **state)
{
    enum { COUNT = 200000, BYTES = COUNT * 29 };
    struct stat status;
    (void)state;
    begin(32768);
    add_records(COUNT);
    assert_int_equal(read_records(), COUNT);
    assert_int_equal(fstat(file.fd, &status), 0);
    assert_int_equal(status.st_nlink, 0);
    assert_in_range(status.st_size, BYTES / 2, BYTES * 3 / 2);
    end();
}

static void expect_error(int error, const char *words)
{
    char text[300];
    assert_in_range(read_records(), 0, 4999);
    assert_int_equal(scratch.error, error);
    scratch_explain(&scratch, text, sizeof text);
    assert_non_null(strstr(text, words));
    end();
}

static void a_corrupt_page_is_an_error(void **state)
{
    (void)state;
    begin(8192);
    add_records(5000);
    for (uint64_t at = 0; at < file.size; at += 1000)
        assert_int_equal(pwrite(file.fd, "rot", 3, (off_t)at), 3);
    expect_error(-EUCLEAN, "is corrupt");
}

static void the_reserve_stays_free(void **state)
{
    (void)state;
    begin(8192);
    file.reserve = 1ULL << 60;
    add_records(5000);
    assert_int_equal(file.size, 0);
    expect_error(-ENOSPC, "too little free space");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_sort_is_stable_at_any_size),
        cmocka_unit_test(little_data_creates_no_file),
        cmocka_unit_test(the_file_has_no_name_and_its_space_is_reused),
        cmocka_unit_test(a_corrupt_page_is_an_error),
        cmocka_unit_test(the_reserve_stays_free),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
