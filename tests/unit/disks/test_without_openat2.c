/* Where a seccomp filter blocks openat2(2), the event loop still opens the packs of the data
 * directory, but never those of another disk, which may hang. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "io/disks/pack_file.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

/* The build renames syscall(2) to this function, which acts like the filter. */
long filtered_syscall(long number, ...)
{
    (void)number;
    errno = ENOSYS;
    return -1;
}

static void opens_only_in_the_data_directory(void **state)
{
    char path[] = "/tmp/toystore-packs.XXXXXX";
    struct pack_stamp stamp;
    (void)state;
    assert_non_null(mkdtemp(path));
    struct pack_name name = {.dir = open(path, O_RDONLY | O_DIRECTORY), .path = path, .number = 1};
    int fd = pack_create(&name);
    assert_int_equal(write(fd, "data", 4), 4);
    close(fd);

    int on_disk = pack_stamp_cached(&name, &stamp);
    name.in_data = true;
    int in_data = pack_stamp_cached(&name, &stamp);
    unlinkat(name.dir, PACKS "/00000001", 0);
    unlinkat(name.dir, PACKS, AT_REMOVEDIR);
    close(name.dir);
    rmdir(path);
    assert_int_equal(on_disk, -ENOSYS);
    assert_int_equal(in_data, 0);
    assert_int_equal(stamp.size, 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(opens_only_in_the_data_directory)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
