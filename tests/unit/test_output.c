/* tar_output: truncated bytes leave no trace in the archive, and a reader may leave at its end. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <cmocka.h>

#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/base.h"
#include "backup/format/checksum.h"
#include "backup/format/tar_output.h"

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

/* Returns the wait status of a writer of `size` bytes whose reader takes only `taken` bytes. The
 * pipe holds one page, so the writer has more to write when the reader leaves. */
static int status_with_reader(size_t size, size_t taken)
{
    int ends[2], status;
    assert_int_equal(pipe(ends), 0);
    fcntl(ends[0], F_SETPIPE_SZ, 4096);
    pid_t writer = fork();
    if (writer == 0) {
        struct tar_output output;
        signal(SIGPIPE, SIG_DFL);
        close(ends[0]);
        dup2(ends[1], STDOUT_FILENO);
        tar_output_open(&output, "-");
        tar_output_write(&output, slice_of(bytes, size));
        _exit(tar_output_end(&output) != 0 || tar_output_publish(&output, "") != 0);
    }
    close(ends[1]);
    for (ssize_t n; taken > 0; taken -= (size_t)n)
        assert_true((n = read(ends[0], found, taken)) > 0);
    close(ends[0]);
    assert_int_equal(waitpid(writer, &status, 0), writer);
    return status;
}

static void a_reader_may_leave_at_the_end_marker(void **state)
{
    (void)state;
    for (size_t size = 512; size <= SIZE; size += 512) {
        assert_int_equal(status_with_reader(size, size + END_MARKER / 2), 0);
        assert_int_equal(status_with_reader(size, size + END_MARKER), 0);
    }
}

static void a_reader_must_not_leave_before_it(void **state)
{
    (void)state;
    if (sysconf(_SC_PAGESIZE) > 4096)
        skip(); /* the pipe would accept the whole archive */
    for (size_t size = 512; size < TAR_OUTPUT_BLOCK; size += 512) {
        assert_int_not_equal(status_with_reader(size, size), 0);
        assert_int_not_equal(status_with_reader(size + 3 * (size_t)TAR_OUTPUT_BLOCK, size), 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(what_is_taken_back_leaves_no_trace),
                                       cmocka_unit_test(a_reader_may_leave_at_the_end_marker),
                                       cmocka_unit_test(a_reader_must_not_leave_before_it)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
