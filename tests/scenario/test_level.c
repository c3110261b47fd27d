/* The protocol version that holds for the whole cluster: how it rises, who holds it up, and who has
 * no part in it any more (core/version/negotiate.h). The simulator upgrades clusters while things
 * fail.
 */
#include "rule.h"

#include <stdio.h>

enum { OLD = 1, NEW = PROTOCOL_VERSION_HIGH };
enum { DEAD_CLIENT_MS = 6000 /* until it is forgotten: 60 probe intervals */ };

static unsigned answers(unsigned node)
{
    return core_protocol(cluster_core(node));
}

static void speaks_soon(unsigned node, unsigned version)
{
    for (unsigned ms = 0; answers(node) != version; ms += 10) {
        assert_true(ms < 10000);
        cluster_run_ms(10);
    }
}

/* What status says of it; valid until the next call. */
static const char *status(unsigned node)
{
    static char text[8192];
    struct buf out = {0};
    assert_true(core_report(cluster_core(node), slice_str("status"), slice_of(NULL, 0), &out));
    snprintf(text, sizeof text, "%.*s", (int)out.size, (const char *)out.blob->data);
    buf_free(&out);
    return text;
}

static bool waits_for(unsigned node, const char *row)
{
    return strstr(status(node), row) != NULL;
}

static void upgrade(unsigned node)
{
    cluster_speak(NEW);
    cluster_end(node);
    cluster_restart(node);
    cluster_run_ms(1000);
}

static void old_cluster(unsigned count)
{
    cluster_speak(OLD);
    cluster_start(count);
}

static void stop(void)
{
    cluster_stop();
    cluster_speak(0);
}

/* ---- a new cluster ---- */

static void ready_with(unsigned node, unsigned version)
{
    for (unsigned ms = 0; !core_ready(cluster_core(node)); ms++) {
        assert_true(ms < 10000);
        cluster_run_ms(1);
    }
    assert_int_equal(answers(node), version);
}

static void test_new_cluster(void **state)
{
    (void)state;
    cluster_start(1);
    assert_int_equal(answers(0), NEW);
    unsigned client = cluster_join_client();
    cluster_kill(client);
    cluster_restart(client);
    ready_with(client, NEW); /* from its first moment on */
    unsigned second = cluster_begin();
    ready_with(second, NEW);
    assert_true(waits_for(0, "\"protocol_waits_for\": []"));
    stop();
}

/* ---- who holds it up ---- */

static void test_one_after_the_other(void **state)
{
    (void)state;
    old_cluster(3);
    unsigned mount = cluster_join_client();
    for (unsigned i = 0; i < 3; i++) {
        upgrade(i);
        assert_int_equal(cluster_put(i, "k", "mixed"), TOYSTORE_OK);
        assert_int_equal(cluster_put(mount, "k", "old"), TOYSTORE_OK);
    }
    cluster_run_ms(20000);
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(answers(i), OLD);
        assert_true(
            waits_for(i, "{\"name\": \"n3\", \"why\": \"speaks no newer version than 1\"}"));
    }
    cluster_end(mount);
    for (unsigned i = 0; i < 3; i++)
        speaks_soon(i, NEW);
    /* It stays, also for one that is alone after its start. */
    for (unsigned i = 0; i < 3; i++)
        cluster_kill(i);
    cluster_restart(2);
    cluster_run_ms(100);
    assert_int_equal(answers(2), NEW);
    stop();
}

static void test_alone_on_old_data(void **state)
{
    (void)state;
    old_cluster(1);
    upgrade(0);
    speaks_soon(0, NEW);
    stop();
}

/* Members that stay at version 2 until they hear that somebody wants the next one. */
static void test_waits_for_a_wish(void **state)
{
    (void)state;
    cluster_speak(2);
    cluster_start(2);
    upgrade(0);
    assert_int_equal(cluster_sent(METHOD_WANT), 0);
    upgrade(1);
    speaks_soon(0, NEW);
    assert_int_not_equal(cluster_sent(METHOD_WANT), 0);
    stop();
}

static void test_dead_member(void **state)
{
    (void)state;
    old_cluster(3);
    cluster_kill(2);
    upgrade(0);
    upgrade(1);
    cluster_run_ms(20000);
    assert_int_equal(answers(0), OLD);
    assert_true(waits_for(0, "{\"name\": \"n2\", \"why\": \"does not answer\"}"));
    cluster_restart(2); /* by now with the new version */
    for (unsigned i = 0; i < 3; i++)
        speaks_soon(i, NEW);
    stop();
}

static void test_removed_member(void **state)
{
    (void)state;
    old_cluster(3);
    node_id dead = cluster_id(2);
    cluster_kill(2);
    upgrade(0);
    upgrade(1);
    cluster_run_ms(5000);
    assert_int_equal(answers(0), OLD);
    assert_int_equal(cluster_change(0, "remove", dead, true, true), TOYSTORE_OK);
    speaks_soon(0, NEW);
    speaks_soon(1, NEW);
    stop();
}

/* A mount that is killed may be back, for as long as members remember it. */
static void test_dead_mount(void **state)
{
    (void)state;
    old_cluster(1);
    unsigned mount = cluster_join_client();
    upgrade(0);
    cluster_run_ms(1000);
    cluster_kill(mount);
    cluster_run_ms(DEAD_CLIENT_MS / 2);
    assert_int_equal(answers(0), OLD);
    cluster_run_ms(DEAD_CLIENT_MS);
    speaks_soon(0, NEW);
    stop();
}

/* A member that is cut off may be letting old processes in at this moment. */
static void test_cut_off(void **state)
{
    (void)state;
    old_cluster(3);
    upgrade(0);
    upgrade(1);
    cluster_cut(0, 2);
    cluster_cut(1, 2);
    upgrade(2);
    cluster_run_ms(20000);
    for (unsigned i = 0; i < 3; i++)
        assert_int_equal(answers(i), OLD);
    cluster_heal();
    for (unsigned i = 0; i < 3; i++)
        speaks_soon(i, NEW);
    stop();
}

/* ---- who has no part any more ---- */

static void test_old_newcomers(void **state)
{
    (void)state;
    cluster_start(3);
    cluster_speak(OLD);
    unsigned node = cluster_begin();
    cluster_run_ms(20000);
    assert_false(core_ready(cluster_core(node)));
    for (unsigned i = 0; i < 3; i++)
        assert_null(members_find(cluster_core(i), cluster_id(node)));
    stop();
}

static void test_old_toystore_on_new_data(void **state)
{
    (void)state;
    cluster_start(1);
    cluster_kill(0);
    cluster_speak(OLD);
    cluster_restart(0);
    cluster_stops_itself(0);
    cluster_run_ms(100);
    assert_true(cluster_stops_itself(0));
    stop();
}

/* Two mounts sleep until they are forgotten. The old one does nothing here any more, the new one
 * goes on: it learns first what holds by now. */
static bool test_asleep(void)
{
    old_cluster(3);
    unsigned old_mount = cluster_join_client();
    cluster_speak(NEW);
    unsigned new_mount = cluster_join_client();
    cluster_pause(old_mount);
    cluster_pause(new_mount);
    for (unsigned i = 0; i < 3; i++)
        upgrade(i);
    cluster_run_ms(2 * DEAD_CLIENT_MS);
    for (unsigned i = 0; i < 3; i++)
        speaks_soon(i, NEW);
    cluster_continue(old_mount);
    cluster_continue(new_mount);
    if (cluster_put(old_mount, "k", "old") == TOYSTORE_OK)
        return false;
    cluster_run_ms(5000);
    if (cluster_put(old_mount, "k", "old") == TOYSTORE_OK)
        return false;
    speaks_soon(new_mount, NEW);
    assert_int_equal(cluster_put(new_mount, "k", "new"), TOYSTORE_OK);
    assert_true(shows(cluster_get(0, "k"), "new"));
    return true;
}

/* An old mount starts when a member has begun to reject older peers, but the new version is not
 * active yet. The mount cannot know that it is too old, so the member must refuse it. */
static bool an_old_mount_cannot_enter_while_the_version_rises(void)
{
    old_cluster(2);
    unsigned mount = cluster_join_client();
    cluster_end(mount);
    cluster_run_ms(2 * DEAD_CLIENT_MS);
    upgrade(1);
    cluster_end(0);
    cluster_restart(0);
    for (unsigned ms = 0; cluster_core(0)->protocol.lets_in != NEW; ms++) {
        assert_true(ms < 20000);
        cluster_run_ms(1);
    }
    cluster_pause(1);
    cluster_speak(OLD);
    cluster_restart(mount);
    cluster_run_ms(50);
    assert_int_equal(answers(0), OLD);
    return members_find(cluster_core(mount), cluster_id(0)) == NULL;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_new_cluster),
        cmocka_unit_test(test_one_after_the_other),
        cmocka_unit_test(test_alone_on_old_data),
        cmocka_unit_test(test_waits_for_a_wish),
        cmocka_unit_test(test_dead_member),
        cmocka_unit_test(test_removed_member),
        cmocka_unit_test(test_dead_mount),
        cmocka_unit_test(test_cut_off),
        cmocka_unit_test(test_old_newcomers),
        cmocka_unit_test(test_old_toystore_on_new_data),
        RULE_TEST(test_asleep, level_open),
        RULE_TEST(an_old_mount_cannot_enter_while_the_version_rises, level_open),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
