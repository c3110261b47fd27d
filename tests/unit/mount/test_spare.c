/* Spare memory is the least that the machine and the cgroups above the process leave. */
#include "mount/meminfo.h"

#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include <cmocka.h>

static char root[64];

static void put(const char *name, const char *text)
{
    char path[300];
    snprintf(path, sizeof path, "%s/%s", root, name);
    for (char *slash = path + strlen(root); (slash = strchr(slash + 1, '/')) != NULL;) {
        *slash = 0;
        mkdir(path, 0700);
        *slash = '/';
    }
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    fputs(text, file);
    fclose(file);
}

static int begin(void **state)
{
    (void)state;
    snprintf(root, sizeof root, "/tmp/toystore-spare.XXXXXX");
    assert_non_null(mkdtemp(root));
    put("proc/meminfo", "MemTotal: 9000 kB\nMemAvailable: 1000 kB\n");
    return 0;
}

static int remove_one(const char *path, const struct stat *attr, int type, struct FTW *walk)
{
    (void)attr;
    (void)type;
    (void)walk;
    return remove(path);
}

static int end(void **state)
{
    (void)state;
    return nftw(root, remove_one, 16, FTW_DEPTH | FTW_PHYS);
}

static void the_limits_of_a_unit_and_its_slice_count(void **state)
{
    (void)state;
    put("proc/self/cgroup", "0::/system.slice/toy.mount\n");
    put("sys/fs/cgroup/system.slice/toy.mount/memory.max", "max\n");
    assert_int_equal(meminfo_available(root), 1024000);
    put("sys/fs/cgroup/system.slice/toy.mount/memory.max", "5000\n");
    put("sys/fs/cgroup/system.slice/toy.mount/memory.current", "1000\n");
    assert_int_equal(meminfo_available(root), 4000);
    put("sys/fs/cgroup/system.slice/memory.high", "8000\n");
    put("sys/fs/cgroup/system.slice/memory.current", "9000\n");
    assert_int_equal(meminfo_available(root), 0);
}

static void a_container_has_its_cgroup_at_the_top(void **state)
{
    (void)state;
    put("proc/self/cgroup", "0::/\n");
    put("sys/fs/cgroup/memory.max", "7000\n");
    assert_int_equal(meminfo_available(root), 7000);
    put("proc/self/cgroup", "5:cpu:/docker/1\n4:memory:/docker/1\n");
    put("sys/fs/cgroup/memory/memory.limit_in_bytes", "3000\n");
    put("sys/fs/cgroup/memory/memory.usage_in_bytes", "500\n");
    assert_int_equal(meminfo_available(root), 2500);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_limits_of_a_unit_and_its_slice_count, begin, end),
        cmocka_unit_test_setup_teardown(a_container_has_its_cgroup_at_the_top, begin, end)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
