/* A check merges the ordered scans of the nodes (protocol/checks.md#passes). A key that comes too
 * late would count as absent, so the check must fail instead. The linker wraps the encoder of
 * scanned keys. */
#include "mounted.h"

#include "core/check/check.h"
#include "wire/messages.h"

static bool misplaces_key;

/* NOLINTBEGIN(*-reserved-identifier): the linker prescribes these names */
void __real_scan_item_encode(struct buf *out, const struct scan_item *item);
void __wrap_scan_item_encode(struct buf *out, const struct scan_item *item);

/* Reports the file "third" as "fifth", which belongs before "second". */
void __wrap_scan_item_encode(struct buf *out, const struct scan_item *item)
{
    struct scan_item sent = *item;
    struct buf key = {0};
    size_t size = strlen("third");
    if (misplaces_key && item->key.size >= size &&
        memcmp(item->key.data + item->key.size - size, "third", size) == 0) {
        buf_append(&key, item->key.data, item->key.size - size);
        buf_append(&key, "fifth", size);
        sent.key = buf_slice(&key);
    }
    __real_scan_item_encode(out, &sent);
    buf_free(&key);
}
/* NOLINTEND(*-reserved-identifier) */

static const struct check_result *run_check(unsigned node)
{
    struct core *core = cluster_core(node);
    uint64_t id = check_begin(core, slice_of(NULL, 0), slice_of(NULL, 0));
    for (unsigned ms = 0; check_result(core, id) == NULL; ms += 100) {
        assert_in_range(ms, 0, 60000);
        cluster_run_ms(100);
    }
    return check_result(core, id);
}

static void a_key_out_of_order_fails_the_check(void **state)
{
    (void)state;
    cluster_start(3);
    unsigned checker = cluster_join_client();
    struct mounted *mount = mounted_new(cluster_join_client());
    cluster_run_ms(10000);
    mounted_create(mount, "/second", "content");
    mounted_create(mount, "/third", "content");
    cluster_run_ms(3000);
    assert_int_equal(run_check(checker)->summary.problem.size, 0);

    misplaces_key = true;
    const struct check_result *result = run_check(checker);
    struct slice problem = result->summary.problem;
    const char *expected = "did not show its keys";
    assert_non_null(memmem(problem.data, problem.size, expected, strlen(expected)));
    assert_int_equal(result->finding_count, 0);
    mounted_free(mount);
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_key_out_of_order_fails_the_check),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
