/* A visitor and the holder of a delegation see each other's closed files, although the holder is
 * slow or replicas restart (protocol/delegations.md#rules). The holder works in /tree. Two replicas
 * have granted its lease; the leader of the top record has not, because the holder was cut off from
 * it. */
#include "../mounted.h"
#include "../rule.h"

#include "core/delegate/directory_delegation_priv.h"
#include "rules/key.h"

#include <stdio.h>

static struct mounted *holder, *visitor;
static unsigned holder_node, visitor_node, owners[CLUSTER_MAX];

static void must(int error)
{
    assert_int_equal(error, 0);
}

static uint64_t lease_left_us(void)
{
    const struct tree *tree =
        map_get(&cluster_core(holder_node)->delegations->tops, slice_str("tree"));
    assert_non_null(tree);
    assert_true(tree->lease_until_us > cluster_now_us());
    return tree->lease_until_us - cluster_now_us();
}

static void start(void)
{
    cluster_start(3);
    cluster_owners("tree", owners);
    holder_node = cluster_join_client();
    visitor_node = cluster_join_client();
    mounted_delegate(true);
    holder = mounted_new(holder_node);
    mounted_delegate(false);
    visitor = mounted_new(visitor_node);
    cluster_cut(holder_node, owners[0]);
    cluster_run_ms(10000);
    must(mounted_mkdir(holder, "/tree"));
    must(mounted_cd(holder, "/tree"));
    cluster_run_ms(50);
    assert_true(lease_left_us() > 1500000);
}

static void stop(void)
{
    cluster_heal();
    cluster_far(holder_node, 0);
    mounted_free(holder);
    mounted_free(visitor);
}

/* The recall comes too late, so the visitor enters when the lease expires. A file that the holder
 * had taken into its table just before would still be on its way. */
static bool a_file_closed_at_the_end_of_the_lease_is_found(void)
{
    start();
    cluster_far(holder_node, 300000);
    cluster_lose(METHOD_LEASE, true);
    while (lease_left_us() > 30000)
        cluster_run_ms(10);
    cluster_lose(METHOD_LEASE, false);
    mounted_create(holder, "file", "holder");
    bool holds = mounted_file_has(visitor, "/tree/file", "holder");
    stop();
    return holds;
}

/* The restarted replicas have forgotten the holder, and recall nothing. */
static bool the_holder_finds_a_file_after_replicas_restart(void)
{
    start();
    for (unsigned rank = 1; rank < 3; rank++) {
        cluster_kill(owners[rank]);
        cluster_restart(owners[rank]);
    }
    cluster_run_ms(200);
    mounted_create(visitor, "/tree/file", "visitor");
    bool holds = mounted_file_has(holder, "file", "visitor");
    stop();
    return holds;
}

/* Lists /tree by the prefix that a listing of the root shows. */
static const struct toystore_result *list_tree(unsigned node)
{
    char prefix[PART_KEY_SIZE_MAX];
    struct toystore_request list = {.type = TOYSTORE_LIST};
    const struct toystore_result *result = cluster_call(node, &list);
    assert_int_equal(result->entry_count, 1);
    struct op_id directory = op_from_public(result->entries[0].attributes.file);
    list.key = key_part(prefix, KEY_DIRS, &directory, NULL);
    result = cluster_call(node, &list);
    assert_int_equal(result->status, TOYSTORE_OK);
    return result;
}

static void ignore_answer(void *arg, const struct fs_answer *answer)
{
    (void)arg, (void)answer;
}

/* The leader has accepted the first visitor's put at once, while the other replicas wait for the
 * holder. A second visitor's listing shows the leader's version, and with it the prefix. */
static bool a_listing_during_the_recall_waits_for_the_backlog(void)
{
    start();
    cluster_far(holder_node, 200000);
    mounted_create(holder, "file", "holder");
    fs_lookup(mounted_fs(visitor), FS_ROOT, "tree", (struct fs_caller){0}, ignore_answer, NULL);
    cluster_run_ms(20);
    bool holds = list_tree(owners[0])->entry_count == 1;
    stop();
    return holds;
}

/* The holder is cut off with /tree/file in its backlog, for longer than its lease. */
static void let_the_visitor_take_the_name(void)
{
    for (unsigned node = 0; node < 3; node++)
        cluster_cut(holder_node, node);
    mounted_create(visitor, "/tree/file", "visitor");
    cluster_heal();
    cluster_run_ms(10000);
}

/* The holder's file must become a conflict file. */
static bool a_late_batch_leaves_the_visitors_file(void)
{
    start();
    mounted_create(holder, "file", "holder");
    let_the_visitor_take_the_name();
    bool holds = mounted_file_has(visitor, "/tree/file", "visitor") &&
                 list_tree(visitor_node)->entry_count == 2;
    stop();
    return holds;
}

static void rename_the_conflict_file(void)
{
    char path[128];
    const struct toystore_result *listed = list_tree(visitor_node);
    assert_int_equal(listed->entry_count, 2);
    struct toystore_bytes name = listed->entries[0].name;
    if (name.size == strlen("file"))
        name = listed->entries[1].name;
    snprintf(path, sizeof path, "/tree/%.*s", (int)name.size, (const char *)name.data);
    must(mounted_rename(visitor, path, "/tree/kept"));
    cluster_run_ms(5000);
    assert_false(conflicts_exist(cluster_core(holder_node)));
}

/* The replicas never had the version that the holder's open file names, but it is not lost. */
static void a_resolved_conflict_is_not_taken_for_a_loss(void **state)
{
    (void)state;
    uint64_t handle;
    start();
    must(mounted_open(holder, "file", O_CREAT | O_RDWR, &handle));
    must(mounted_write(holder, handle, "holder"));
    must(mounted_close_copy(holder, handle));
    let_the_visitor_take_the_name();
    rename_the_conflict_file();
    must(mounted_fsync(holder, handle));
    assert_true(mounted_file_has(visitor, "/tree/kept", "holder"));
    must(mounted_close(holder, handle));
    stop();
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(a_file_closed_at_the_end_of_the_lease_is_found, delegate_margin),
        RULE_TEST(the_holder_finds_a_file_after_replicas_restart, delegate_bar),
        RULE_TEST(a_listing_during_the_recall_waits_for_the_backlog, delegate_chosen),
        RULE_TEST(a_late_batch_leaves_the_visitors_file, delegate_cond),
        cmocka_unit_test(a_resolved_conflict_is_not_taken_for_a_loss),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
