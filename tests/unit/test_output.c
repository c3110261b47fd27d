/* tar_output: truncated bytes leave no trace in the archive. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <cmocka.h>

#include <stdlib.h>
#include <unistd.h>

#include "base/base.h"
#include "cli/backup/checksum.h"
#include "cli/backup/tar_output.h"

enum { SIZE = 5 * TAR_OUTPUT_BLOCK, END_MARKER = 2 * 512 };

static uint8_t bytes[SIZE], other[SIZE], found[2 * SIZE];
static char path[] = "/tmp/toystore-output-XXXXXX";

/* `first` bytes, `taken` others that are taken back, and the rest behind the first. */
static void check(size_t first, size_t taken)
{
    struct tar_output output;
    assert_int_equal(tar_output_open(&output, path), 0);
    tar_output_write(&output, slice_of(bytes, first));
    uint64_t end = tar_output_position(&output);
    assert_int_equal(end, first);
    tar_output_write(&output, slice_of(other, taken));
    tar_output_truncate(&output, end);
    tar_output_write(&output, slice_of(bytes + first, SIZE - first));
    assert_int_equal(tar_output_end(&output), 0);
    assert_int_equal(tar_output_publish(&output, ""), 0);
    tar_output_close(&output);
    FILE *file = fopen(path, "re");
    assert_non_null(file);
    assert_int_equal(fread(found, 1, sizeof found, file), SIZE + TAR_OUTPUT_BLOCK); /* and an end */
    fclose(file);
    assert_memory_equal(found, bytes, SIZE);
    for (size_t i = SIZE; i < SIZE + END_MARKER; i++)
        assert_int_equal(found[i], 0);
    struct checksum checksum = {0};
    char text[CHECKSUM_TEXT_SIZE];
    checksum_add(&checksum, slice_of(bytes, SIZE));
    checksum_text(checksum_value(&checksum), text);
    assert_non_null(memmem(found + SIZE, TAR_OUTPUT_BLOCK, text, strlen(text)));
    assert_null(memchr(found + SIZE, other[0], TAR_OUTPUT_BLOCK));
}

static void what_is_taken_back_leaves_no_trace(void **state)
{
    (void)state;
    static const size_t firsts[] = {0, 512, TAR_OUTPUT_BLOCK - 1, TAR_OUTPUT_BLOCK,
                                    2 * TAR_OUTPUT_BLOCK + 700};
    static const size_t takens[] = {0, 100, TAR_OUTPUT_BLOCK - 512, TAR_OUTPUT_BLOCK,
                                    3 * TAR_OUTPUT_BLOCK + 1};
    for (size_t i = 0; i < SIZE; i++) {
        bytes[i] = (uint8_t)(1 + i % 251);
        other[i] = 0xff;
    }
    close(mkstemp(path));
    for (size_t first = 0; first < ARRAY_COUNT(firsts); first++)
        for (size_t taken = 0; taken < ARRAY_COUNT(takens); taken++)
            check(firsts[first], takens[taken]);
    unlink(path);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(what_is_taken_back_leaves_no_trace)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
