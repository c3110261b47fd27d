/* A mount is told what others change in the directories that it follows
 * (protocol/change-notification.md#subscriptions). */
#include "cluster.h"

#include <stdio.h>

static unsigned mount;
static bool missed; /* as the last answer says */

/* What was told last, and how often. */
static struct {
    unsigned count;
    char key[64];
    struct toystore_changed changed;
} told;

static void note(unsigned node, const struct toystore_changed *changed)
{
    assert_int_equal(node, mount);
    told.count++;
    told.changed = *changed;
    snprintf(told.key, sizeof told.key, "%.*s", (int)changed->key.size,
             (const char *)changed->key.data);
}

static enum toystore_status follow(unsigned node, const char *directory)
{
    struct toystore_bytes key = bytes_text(directory);
    const struct toystore_request request = {.type = TOYSTORE_FOLLOW, .keys = &key, .key_count = 1};
    const struct toystore_result *result = cluster_call(node, &request);
    missed = result->more;
    return result->status;
}

static enum toystore_status take_away(unsigned node, const char *key)
{
    const struct toystore_request request = {
        .type = TOYSTORE_PUT, .key = bytes_text(key), .change = TOYSTORE_DELETE};
    return cluster_call(node, &request)->status;
}

static void begin(void)
{
    cluster_start(3);
    mount = cluster_join_client();
    told.count = 0;
    cluster_on_changed(note);
    assert_int_equal(cluster_put(0, "d/f", "1"), TOYSTORE_OK);
}

static void end(void)
{
    cluster_on_changed(NULL);
    cluster_stop();
}

/* By each owner, with what stood there before. */
static void others_changes_are_told(void **state)
{
    (void)state;
    begin();
    assert_int_equal(follow(mount, "d"), TOYSTORE_OK);
    assert_int_equal(cluster_put(0, "e/f", "1"), TOYSTORE_OK);
    cluster_run_ms(100);
    assert_int_equal(told.count, 0);

    assert_int_equal(cluster_put(1, "d/f", "22"), TOYSTORE_OK);
    cluster_run_ms(100);
    assert_int_equal(told.count, 3);
    assert_string_equal(told.key, "d/f");
    assert_int_equal(told.changed.kind, TOYSTORE_FILE);
    struct toystore_op second = told.changed.op;

    assert_int_equal(take_away(2, "d/f"), TOYSTORE_OK);
    cluster_run_ms(100);
    assert_int_equal(told.count, 6);
    assert_memory_equal(&told.changed.was, &second, sizeof second);

    assert_int_equal(cluster_put(2, "d/new", "3"), TOYSTORE_OK);
    cluster_run_ms(100);
    assert_int_equal(told.changed.kind, TOYSTORE_TOMBSTONE);
    end();
}

static void who_makes_a_change_is_not_told(void **state)
{
    (void)state;
    begin();
    assert_int_equal(follow(mount, "d"), TOYSTORE_OK);
    assert_int_equal(cluster_put(mount, "d/f", "2"), TOYSTORE_OK);
    cluster_run_ms(100);
    assert_int_equal(told.count, 0);
    end();
}

/* Who asks again hears that there was something. */
static void what_was_not_heard_is_known(void **state)
{
    (void)state;
    begin();
    assert_int_equal(follow(mount, "d"), TOYSTORE_OK);
    assert_int_equal(follow(mount, "d"), TOYSTORE_OK);
    assert_false(missed);
    cluster_lose(METHOD_CHANGED, true);
    assert_int_equal(cluster_put(0, "d/f", "2"), TOYSTORE_OK);
    cluster_run_ms(20000);
    cluster_lose(METHOD_CHANGED, false);
    assert_int_equal(told.count, 0);
    assert_int_equal(follow(mount, "d"), TOYSTORE_OK);
    assert_true(missed);
    assert_int_equal(follow(mount, "d"), TOYSTORE_OK);
    assert_false(missed);
    end();
}

static void it_ends_when_nobody_asks_again(void **state)
{
    (void)state;
    begin();
    assert_int_equal(follow(mount, "d"), TOYSTORE_OK);
    cluster_run_ms(70000);
    assert_int_equal(cluster_put(0, "d/f", "2"), TOYSTORE_OK);
    cluster_run_ms(100);
    assert_int_equal(told.count, 0);
    end();
}

static void an_older_member_is_not_asked(void **state)
{
    (void)state;
    cluster_speak(3);
    begin();
    cluster_speak(0);
    assert_int_equal(follow(mount, "d"), TOYSTORE_INVALID);
    assert_int_equal(cluster_sent(METHOD_FOLLOW), 0);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(others_changes_are_told),
        cmocka_unit_test(who_makes_a_change_is_not_told),
        cmocka_unit_test(what_was_not_heard_is_known),
        cmocka_unit_test(it_ends_when_nobody_asks_again),
        cmocka_unit_test(an_older_member_is_not_asked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
