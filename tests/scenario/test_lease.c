/* What a member answers from memory is never older than what was acknowledged, or shown to anybody,
 * before it was asked (protocol/leases.md#guarantee). Each story is about one rule; a core that
 * leaves it out answers something old. */
#include <stdio.h>

#include "rule.h"

enum { MEMBERS = 4, TERM_MS = 2000 };

static struct {
    char key[16];
    unsigned first, second, third, other; /* owners by rank, and who is none */
    unsigned reader;                      /* a client */
} at;

static void start(void)
{
    unsigned owners[CLUSTER_MAX];
    cluster_start(MEMBERS);
    at.reader = cluster_join_client();
    cluster_run_ms(3000);
    for (unsigned i = 0;; i++) {
        snprintf(at.key, sizeof at.key, "k%u", i);
        if (cluster_owners(at.key, owners) == 3 && owners[0] != 0 && owners[1] != 0)
            break;
    }
    at.first = owners[0];
    at.second = owners[1];
    at.third = owners[2];
    at.other = 0 + 1 + 2 + 3 - at.first - at.second - at.third;
    assert_int_equal(cluster_put(at.first, at.key, "old"), TOYSTORE_OK);
    assert_true(
        shows(cluster_get(at.reader, at.key), "old")); /* the first one notes that it grants */
    cluster_run_ms(TERM_MS + 100);
}

static void cut_from_owners(unsigned node)
{
    for (unsigned i = 0; i < MEMBERS; i++)
        if (i != node)
            cluster_cut(node, i);
}

static void ask_put(unsigned node, const char *value, unsigned deadline_ms)
{
    struct toystore_request put = put_request_of(at.key, value);
    put.strict = 1;
    put.deadline_ms = deadline_ms;
    cluster_ask(node, &put);
}

/* Puts at `node`, which must succeed, then reads where a lease was held. */
static bool sees_new(unsigned node)
{
    ask_put(node, "new", 20000);
    assert_int_equal(cluster_answer()->status, TOYSTORE_OK);
    return shows(cluster_get(at.reader, at.key), "new");
}

/* ---- the stories: true, the rule held ---- */

static bool who_is_told_asks_again(void)
{
    start();
    assert_true(shows(cluster_get(at.reader, at.key), "old"));
    cluster_sent(METHOD_LEASE);
    assert_true(shows(cluster_get(at.reader, at.key), "old"));
    assert_int_equal(cluster_sent(METHOD_LEASE), 0); /* from memory */
    return sees_new(at.first);
}

/* The second owner answers late, and has not heard of the put; the first has, and said so. */
static bool a_recall_overtakes_the_answer(void)
{
    start();
    cluster_slow(METHOD_LEASE, at.reader, at.second, 6);
    struct toystore_request get = {.type = TOYSTORE_GET, .key = bytes_text(at.key)};
    cut_from_owners(at.second);
    cluster_ask(at.reader, &get);
    cluster_run_ms(1);
    struct toystore_request put = put_request_of(at.key, "new");
    put.strict = 1;
    cluster_ask(at.first, &put);
    assert_int_equal(cluster_answer()->status, TOYSTORE_OK);
    cluster_answer_drop(); /* that of the get comes now */
    assert_true(shows(cluster_answer(), "old"));
    return shows(cluster_get(at.reader, at.key), "new");
}

/* The first owner's term ends long before that of the second, which answers late. */
static bool the_term_counts_from_the_asking(void)
{
    start();
    cluster_cut(at.reader, at.third);
    cut_from_owners(at.second);
    cluster_slow(METHOD_LEASE, at.reader, at.second, 900);
    uint64_t asked_us = cluster_now_us();
    assert_true(shows(cluster_get(at.reader, at.key), "old"));
    cluster_slow(METHOD_LEASE, at.reader, at.second, 0);
    cluster_run_ms(TERM_MS + 50 - (unsigned)((cluster_now_us() - asked_us) / 1000));
    return sees_new(at.first);
}

static bool who_has_forgotten_changes_nothing(void)
{
    start();
    assert_true(shows(cluster_get(at.reader, at.key), "old"));
    cut_from_owners(at.second);
    cluster_kill(at.first);
    cluster_restart(at.first);
    cluster_run_ms(200);
    return sees_new(at.third);
}

/* It reaches its owner when the reader has given it up, and has read the key again. */
static bool a_late_put_is_told_to_its_own_session(void)
{
    start();
    cluster_cut(at.reader, at.second);
    cluster_cut(at.reader, at.third);
    cluster_run_ms(300);
    cluster_slow(METHOD_FORWARD, at.reader, at.first, 900);
    ask_put(at.reader, "late", 300);
    assert_int_equal(cluster_answer()->status, TOYSTORE_INDETERMINATE);
    cluster_heal();
    cluster_run_ms(300);
    assert_true(shows(cluster_get(at.reader, at.key), "old"));
    cluster_run_ms(500);
    assert_true(shows(cluster_get(at.third, at.key), "late"));
    return shows(cluster_get(at.reader, at.key), "late");
}

/* Who asks for many names of a directory has it listed. The owners that have never granted anything
 * refuse at first. */
static void ask_for_names(void)
{
    char name[24];
    for (unsigned i = 0; i < 8; i++) {
        snprintf(name, sizeof name, "none%u", i);
        assert_int_equal(cluster_get(at.reader, name)->status, TOYSTORE_NOT_FOUND);
        cluster_run_ms(50);
    }
    cluster_sent(METHOD_LEASE);
}

static const struct toystore_result *cluster_stat(unsigned node, const char *key)
{
    struct toystore_request stat = {.type = TOYSTORE_STAT, .key = bytes_text(key)};
    cluster_ask(node, &stat);
    return cluster_answer();
}

/* What stands there is known, too, until somebody changes it. */
static bool who_knows_a_directory_is_told_of_changes(void)
{
    char name[24];
    start();
    for (unsigned i = 0; i < 20; i++) {
        snprintf(name, sizeof name, "file%u", i);
        assert_int_equal(cluster_put(at.first, name, "12345"), TOYSTORE_OK);
    }
    ask_for_names();
    for (unsigned i = 0; i < 20; i++) {
        snprintf(name, sizeof name, "file%u", i);
        const struct toystore_result *result = cluster_stat(at.reader, name);
        assert_int_equal(result->status, TOYSTORE_OK);
        assert_true(result->more); /* its value is not here */
        assert_int_equal(result->versions[0].attributes.size, 5);
    }
    assert_int_equal(cluster_sent(METHOD_LEASE), 0);
    assert_int_equal(cluster_put(at.first, "file7", "123"), TOYSTORE_OK);
    const struct toystore_result *result = cluster_stat(at.reader, "file7");
    return !result->more && result->versions[0].value.size == 3;
}

/* Nothing stands at other names beside the key's, until somebody makes one. */
static bool who_knows_all_names_is_told_of_new_ones(void)
{
    char name[24];
    start();
    ask_for_names();
    for (unsigned i = 0; i < 20; i++) { /* names that it has never asked for */
        snprintf(name, sizeof name, "never%u", i);
        assert_int_equal(cluster_get(at.reader, name)->status, TOYSTORE_NOT_FOUND);
    }
    assert_int_equal(cluster_sent(METHOD_LEASE), 0);
    assert_int_equal(cluster_put(at.reader, "never1", "own"), TOYSTORE_OK);
    assert_true(shows(cluster_get(at.reader, "never1"), "own"));
    cluster_sent(METHOD_LEASE);
    assert_int_equal(cluster_get(at.reader, "never2")->status, TOYSTORE_NOT_FOUND);
    assert_int_equal(cluster_sent(METHOD_LEASE), 0); /* the other names stay known */
    assert_int_equal(cluster_put(at.first, "never3", "new"), TOYSTORE_OK);
    return shows(cluster_get(at.reader, "never3"), "new");
}

static size_t count_names(unsigned node, const char *directory)
{
    struct toystore_request list = {
        .type = TOYSTORE_LIST, .key = bytes_text(directory), .limit = 32};
    const struct toystore_result *result = cluster_call(node, &list);
    assert_int_equal(result->status, TOYSTORE_OK);
    return result->entry_count;
}

/* What has gone from it is nothing, too. */
static bool who_knows_an_empty_directory_is_told_of_names(void)
{
    start();
    ask_for_names(); /* all owners have granted something */
    assert_int_equal(cluster_put(at.reader, "room/gone", "1"), TOYSTORE_OK);
    assert_int_equal(count_names(at.reader, "room"), 1);
    struct toystore_request deletion = {
        .type = TOYSTORE_PUT, .key = bytes_text("room/gone"), .change = TOYSTORE_DELETE};
    assert_int_equal(cluster_call(at.reader, &deletion)->status, TOYSTORE_OK);
    cluster_sent(METHOD_LEASE_LIST);
    assert_int_equal(count_names(at.reader, "room"), 0);
    assert_int_equal(cluster_sent(METHOD_LEASE_LIST), 0);
    assert_int_equal(cluster_put(at.first, "room/new", "1"), TOYSTORE_OK);
    return count_names(at.reader, "room") == 1;
}

/* What was listed a moment ago is listed again without asking, also from the middle on. */
static bool who_has_listed_a_directory_is_told_of_changes(void)
{
    struct toystore_entry first[12];
    char name[24];
    start();
    ask_for_names();
    for (unsigned i = 0; i < ARRAY_COUNT(first); i++) {
        snprintf(name, sizeof name, "room/%u", i);
        assert_int_equal(cluster_put(at.first, name, "12345"), TOYSTORE_OK);
    }
    cluster_run_ms(TERM_MS);
    struct toystore_request list = {.type = TOYSTORE_LIST, .key = bytes_text("room")};
    const struct toystore_result *result = cluster_call(at.reader, &list);
    assert_int_equal(result->entry_count, ARRAY_COUNT(first));
    memcpy(first, result->entries, sizeof first);
    cluster_sent(METHOD_LEASE_LIST);
    list.after = first[3].cookie;
    result = cluster_call(at.reader, &list);
    assert_int_equal(cluster_sent(METHOD_LEASE_LIST), 0);
    assert_int_equal(result->entry_count, ARRAY_COUNT(first) - 4);
    for (size_t i = 0; i < result->entry_count; i++) {
        assert_int_equal(result->entries[i].cookie, first[4 + i].cookie);
        assert_memory_equal(&result->entries[i].op, &first[4 + i].op, sizeof first->op);
        assert_int_equal(result->entries[i].attributes.size, 5);
    }
    assert_int_equal(cluster_put(at.first, "room/new", "1"), TOYSTORE_OK);
    return count_names(at.reader, "room") == ARRAY_COUNT(first) + 1;
}

/* It was raised here, and the rest is as it was, until others change it. */
static bool who_raises_times_knows_what_that_makes(void)
{
    start();
    struct toystore_request make = {.type = TOYSTORE_PUT,
                                    .key = bytes_text(at.key),
                                    .kind = TOYSTORE_DIRECTORY,
                                    .attributes = {.mode = 040755, .mtime_ns = 1000}};
    assert_int_equal(cluster_call(at.first, &make)->status, TOYSTORE_OK);
    assert_int_equal(cluster_get(at.reader, at.key)->versions[0].attributes.mtime_ns, 1000);
    struct toystore_request touch = {.type = TOYSTORE_PUT,
                                     .key = bytes_text(at.key),
                                     .change = TOYSTORE_TOUCH,
                                     .kind = TOYSTORE_DIRECTORY,
                                     .attributes = {.mtime_ns = 2000}};
    assert_int_equal(cluster_call(at.reader, &touch)->status, TOYSTORE_OK);
    cluster_sent(METHOD_LEASE);
    struct toystore_version known = cluster_get(at.reader, at.key)->versions[0];
    assert_int_equal(cluster_sent(METHOD_LEASE), 0);
    assert_int_equal(known.attributes.mtime_ns, 2000);
    assert_int_equal(known.attributes.mode, 040755);
    const struct toystore_version *stands = &cluster_get(at.second, at.key)->versions[0];
    assert_memory_equal(&known.op, &stands->op, sizeof known.op);
    assert_memory_equal(&known.attributes, &stands->attributes, sizeof known.attributes);
    make.attributes.mtime_ns = 3000;
    assert_int_equal(cluster_call(at.first, &make)->status, TOYSTORE_OK);
    return cluster_get(at.reader, at.key)->versions[0].attributes.mtime_ns == 3000;
}

static void ends(void *arg, const struct toystore_result *result)
{
    *(bool *)arg = true;
    assert_int_equal(result->status, TOYSTORE_OK);
}

/* While its times are being raised all else is known as before, until others change it. */
static bool who_raises_times_is_told_of_changes(void)
{
    bool raised = false;
    start();
    struct toystore_request make = {.type = TOYSTORE_PUT,
                                    .key = bytes_text(at.key),
                                    .kind = TOYSTORE_DIRECTORY,
                                    .attributes = {.mode = 040755}};
    assert_int_equal(cluster_call(at.first, &make)->status, TOYSTORE_OK);
    assert_int_equal(cluster_stat(at.reader, at.key)->status, TOYSTORE_OK);
    cluster_slow(METHOD_FORWARD, at.reader, at.first, 400);
    struct toystore_request touch = {.type = TOYSTORE_PUT,
                                     .key = bytes_text(at.key),
                                     .change = TOYSTORE_TOUCH,
                                     .kind = TOYSTORE_DIRECTORY,
                                     .attributes = {.mtime_ns = 2000}};
    cluster_submit(at.reader, &touch, ends, &raised);
    cluster_run_ms(1);
    cluster_sent(METHOD_LEASE);
    assert_int_equal(cluster_stat(at.reader, at.key)->versions[0].attributes.mode, 040755);
    assert_int_equal(cluster_sent(METHOD_LEASE), 0);
    make.attributes.mode = 040700;
    assert_int_equal(cluster_call(at.first, &make)->status, TOYSTORE_OK);
    uint32_t mode = cluster_stat(at.reader, at.key)->versions[0].attributes.mode;
    assert_false(raised);
    cluster_run_until(&raised, 1000);
    return mode == 040700;
}

/* Who answers nothing from memory holds up nobody, and hears of a change all the same. */
static bool who_watches_is_told_and_not_waited_for(void)
{
    bool changed = false;
    start();
    struct toystore_request watch = {.type = TOYSTORE_WATCH, .key = bytes_text(at.key)};
    assert_true(shows(cluster_call(at.reader, &watch), "old")); /* what to wait for */
    cluster_submit(at.reader, &watch, ends, &changed);
    cluster_run_ms(500);
    assert_false(changed);
    for (unsigned i = 0; i < MEMBERS; i++)
        cluster_slow(METHOD_RECALL, i, at.reader, 300);
    uint64_t asked_us = cluster_now_us();
    assert_int_equal(cluster_put(at.first, at.key, "new"), TOYSTORE_OK);
    assert_in_range(cluster_now_us() - asked_us, 0, 10 * CLUSTER_WAY_US);
    cluster_run_ms(400);
    return changed && shows(cluster_get(at.reader, at.key), "new");
}

/* What is asked for again and again is known without an end, and nobody waits for that. */
static bool what_is_in_use_is_asked_for_ahead(void)
{
    start();
    assert_true(shows(cluster_get(at.reader, at.key), "old"));
    for (unsigned i = 0; i < 100; i++) {
        uint64_t asked_us = cluster_now_us();
        assert_true(shows(cluster_get(at.reader, at.key), "old"));
        assert_in_range(cluster_now_us() - asked_us, 0, CLUSTER_WAY_US);
        cluster_run_ms(TERM_MS / 20);
    }
    assert_in_range(cluster_sent(METHOD_LEASE), 1, 40);
    return sees_new(at.first);
}

static bool one_layout_after(unsigned node, uint32_t number)
{
    const struct core *core = cluster_core(node);
    return view_oldest(core) == view_newest(core) && view_newest(core)->number > number;
}

/* The first owner leaves, the second is cut off: the two that are left have granted nothing. */
static bool an_older_layout_ends_after_its_leases(void)
{
    start();
    uint32_t number = view_newest(cluster_core(at.third))->number;
    assert_int_equal(cluster_change(at.first, "leave", 0, false, false), TOYSTORE_OK);
    assert_true(shows(cluster_get(at.reader, at.key), "old"));
    cut_from_owners(at.second);
    for (unsigned ms = 0; !one_layout_after(at.third, number); ms++) {
        assert_true(ms < 20000);
        cluster_run_ms(1);
    }
    return sees_new(at.third);
}

static bool second_owner_grants_nothing(unsigned begin_ms)
{
    cluster_start(2);
    at.reader = cluster_join_client();
    cluster_run_ms(3000 + begin_ms);
    snprintf(at.key, sizeof at.key, "key");
    assert_int_equal(cluster_put(0, at.key, "old"), TOYSTORE_OK);
    cluster_cut(at.reader, 1);
    assert_true(shows(cluster_get(at.reader, at.key), "old"));
    cluster_run_ms(TERM_MS + 100);
    assert_true(shows(cluster_get(at.reader, at.key), "old"));
    node_id gone = cluster_id(0);
    cluster_kill(0);
    cluster_heal();
    for (unsigned ms = 0; rpc_reachable(cluster_core(1), gone); ms += 10) {
        assert_true(ms < 20000);
        cluster_run_ms(10);
    }
    assert_int_equal(cluster_change(1, "remove", gone, true, true), TOYSTORE_OK);
    return sees_new(1);
}

/* Of two owners one answers a get. When it is gone for good, the other has granted nothing. How
 * soon that can put again hangs on when it looks at the layout: it must be before the lease would
 * end. */
static bool one_of_two_owners_grants_nothing(void)
{
    bool holds = second_owner_grants_nothing(0);
    for (unsigned begin_ms = TERM_MS / 10; holds && begin_ms < TERM_MS; begin_ms += TERM_MS / 10) {
        cluster_stop();
        holds = second_owner_grants_nothing(begin_ms);
    }
    return holds;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(who_is_told_asks_again, lease_unrecalled),
        RULE_TEST(a_recall_overtakes_the_answer, lease_overtaken),
        RULE_TEST(who_knows_all_names_is_told_of_new_ones, lease_names),
        RULE_TEST(who_knows_a_directory_is_told_of_changes, lease_names),
        RULE_TEST(who_knows_an_empty_directory_is_told_of_names, lease_names),
        RULE_TEST(who_has_listed_a_directory_is_told_of_changes, lease_names),
        RULE_TEST(who_raises_times_knows_what_that_makes, lease_unrecalled),
        RULE_TEST(who_raises_times_is_told_of_changes, lease_unrecalled),
        RULE_TEST(who_watches_is_told_and_not_waited_for, lease_unrecalled),
        RULE_TEST(what_is_in_use_is_asked_for_ahead, lease_unrecalled),
        RULE_TEST(the_term_counts_from_the_asking, lease_from_answer),
        RULE_TEST(who_has_forgotten_changes_nothing, lease_forgotten),
        RULE_TEST(a_late_put_is_told_to_its_own_session, lease_any_put),
        RULE_TEST(an_older_layout_ends_after_its_leases, lease_layouts),
        RULE_TEST(one_of_two_owners_grants_nothing, lease_apart),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
