/* A pass of a check is no snapshot: it reads the names before the file records. A concurrent change
 * must not become a finding (protocol/checks.md#suspects-and-findings). */
#include "mounted.h"
#include "rule.h"

#include "core/check/check.h"

static void must(int error)
{
    assert_int_equal(error, 0);
}

/* The first pass sees the old name, and then a record that lists only the new one. */
static bool a_file_that_is_renamed_during_a_pass_is_no_finding(void)
{
    cluster_start(3);
    unsigned checker = cluster_join_client();
    struct mounted *mount = mounted_new(cluster_join_client());
    cluster_run_ms(10000);
    mounted_create(mount, "/file", "content");
    must(mounted_link(mount, "/file", "/link")); /* which gives it a record */
    must(mounted_unlink(mount, "/link"));
    cluster_run_ms(3000);

    struct core *core = cluster_core(checker);
    cluster_far(checker, 100000);
    cluster_logged(checker, "NAMES -> RESOLVE");
    uint64_t id = check_begin(core, slice_of(NULL, 0), slice_of(NULL, 0));
    while (cluster_logged(checker, "NAMES -> RESOLVE") == 0) {
        assert_null(check_result(core, id));
        cluster_run_ms(1);
    }
    must(mounted_rename(mount, "/file", "/renamed"));

    const struct check_result *result;
    for (unsigned ms = 0; (result = check_result(core, id)) == NULL; ms += 100) {
        assert_in_range(ms, 0, 60000);
        cluster_run_ms(100);
    }
    assert_int_equal(result->summary.problem.size, 0);
    bool holds = result->finding_count == 0;
    mounted_free(mount);
    return holds;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(a_file_that_is_renamed_during_a_pass_is_no_finding, check_one_pass),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
