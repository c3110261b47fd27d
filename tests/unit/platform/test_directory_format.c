/* Each protocol version has its own directory format, so that the release which speaks the active
 * version can still open the directory. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "startup/directory.h"
#include "wire/messages.h"

#define LABEL "toystore %u\ncluster toystore\nstore rocksdb\n"

static void expect_format(unsigned before, unsigned version, unsigned after)
{
    char data[] = "/tmp/toystore-test.XXXXXX", path[64], wanted[64], found[64] = "";
    assert_non_null(mkdtemp(data));
    snprintf(path, sizeof path, "%s/CLUSTER", data);
    FILE *file = fopen(path, "w+e");
    assert_non_null(file);
    assert_true(fprintf(file, LABEL, before) > 0 && fflush(file) == 0);
    int status = directory_note_protocol(data, version);
    assert_true(pread(fileno(file), found, sizeof found - 1, 0) > 0);
    assert_true(fclose(file) == 0 && unlink(path) == 0 && rmdir(data) == 0);
    assert_int_equal(status, 0);
    snprintf(wanted, sizeof wanted, LABEL, after);
    assert_string_equal(found, wanted);
}

static void each_version_has_its_format(void **state)
{
    (void)state;
    for (unsigned version = 0; version <= 5; version++)
        expect_format(1, version, 1);
    expect_format(1, 6, 2);
    expect_format(2, 6, 2);
    expect_format(1, 7, 3);
    expect_format(2, 7, 3);
    expect_format(1, 8, 4);
    expect_format(3, 8, 4);
    expect_format(1, 9, 5);
    expect_format(4, 9, 5);
    assert_int_equal(PROTOCOL_VERSION_HIGH, 9); /* a new version needs its format */
}

static void a_format_never_falls(void **state)
{
    (void)state;
    expect_format(2, 5, 2);
    expect_format(3, 6, 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_version_has_its_format),
        cmocka_unit_test(a_format_never_falls),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
