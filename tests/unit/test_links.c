/* links: a file has the names that somebody was told of, and lives as long as it has one; also when
 * the mount that changes them is killed before any of its requests. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "link_file.h"

static void a_file_lives_as_long_as_it_has_a_name(void **state)
{
    (void)state;
    begin_file("a");
    assert_int_equal(count_by(b.fs), 1);
    assert_int_equal(act_now(a.fs, ACT_LINK, "a", "b"), 0);
    assert_int_equal(act_now(a.fs, ACT_LINK, "b", "c"), 0);
    assert_int_equal(act_now(a.fs, ACT_LINK, "b", "c"), -EEXIST);
    assert_int_equal(count_by(b.fs), 3);
    assert_int_equal(act_now(a.fs, ACT_UNLINK, "a", ""), 0);
    assert_int_equal(count_by(b.fs), 2);
    assert_int_equal(act_now(a.fs, ACT_RENAME, "b", "d"), 0);
    pass_ms(60000);
    assert_int_equal(count_by(b.fs), 2);
    assert_int_equal(listed().count, 2);
    assert_int_equal(act_now(a.fs, ACT_UNLINK, "c", ""), 0);
    pass_ms(60000);
    check_large(b.fs, "d", bytes, SIZE);
    end_file();
}

/* Else a stat of each of many names would look at all of them. */
static void the_count_asks_nothing_once_it_is_known(void **state)
{
    (void)state;
    begin_file("a");
    act_now(a.fs, ACT_LINK, "a", "b");
    assert_int_equal(sure_count(), 1); /* who removes an only name does not say so */
    assert_int_equal(count_by(b.fs), 2);
    pass_ms(QUIET_MS);
    assert_int_equal(count_by(b.fs), 2);
    assert_int_equal(sure_count(), 2);
    act_now(a.fs, ACT_LINK, "a", "c");
    size_t requests = store.requests;
    assert_int_equal(count_by(b.fs), 3);
    assert_int_equal(store.requests, requests);
}

static void many_names_cost_no_more_than_few(void **state)
{
    (void)state;
    size_t few = 0, requests = 0;
    begin_file("a");
    act_now(a.fs, ACT_LINK, "a", "b");
    pass_ms(QUIET_MS);
    count_by(a.fs);
    for (unsigned i = 0; i < 100; i++) {
        char name[20];
        snprintf(name, sizeof name, "link%u", i);
        requests = store.requests;
        assert_int_equal(act_now(a.fs, ACT_LINK, "a", name), 0);
        assert_int_equal(act_now(a.fs, ACT_UNLINK, name, ""), 0);
        assert_int_equal(act_now(a.fs, ACT_LINK, "a", name), 0);
        requests = store.requests - requests;
        few = i == 0 ? requests : few;
    }
    assert_int_equal(requests, few);
    assert_int_equal(count_by(b.fs), 102);
}

static bool syncs(const struct toystore_request *request)
{
    return request->type == TOYSTORE_SYNC;
}

/* Removes all of `count` names one after the other, as rm does, while a disk syncs at every
 * thirtieth. Returns how many requests that takes. */
static size_t requests_to_remove(unsigned count)
{
    char name[20];
    begin_file("a");
    for (unsigned i = 0; i < count; i++) {
        snprintf(name, sizeof name, "link%u", i);
        assert_int_equal(act_now(a.fs, ACT_LINK, "a", name), 0);
    }
    pass_ms(QUIET_MS);
    assert_int_equal(count_by(a.fs), count + 1);
    size_t requests = store.requests;
    for (unsigned i = 0; i < count; i++) {
        struct act act;
        snprintf(name, sizeof name, "link%u", i);
        act_begin(&act, a.fs, ACT_UNLINK, name, "");
        store.holds = syncs;
        while (!act.ended)
            if (!double_answer_one())
                let_all_go();
        assert_int_equal(act.error, 0);
        if (i % 30 == 29)
            let_all_go();
        pass_silent_ms(1);
    }
    let_all_go();
    pass_ms(60000);
    assert_int_equal(listed().count, 1);
    requests = store.requests - requests;
    end_file();
    return requests;
}

static void each_of_many_names_goes_as_one_of_few(void **state)
{
    (void)state;
    size_t few = requests_to_remove(50), many = requests_to_remove(400);
    if (getenv("REQUESTS"))
        printf("50 names: %zu requests, 400: %zu\n", few, many);
    assert_in_range(many, 400, 9 * few);
}

/* As the kernel asks for it. */
static void a_mount_that_renames_says_which_names_count(void **state)
{
    (void)state;
    begin_file("a");
    act_now(a.fs, ACT_LINK, "a", "b");
    pass_ms(QUIET_MS);
    assert_int_equal(count_by(a.fs), 2);
    act_now(a.fs, ACT_UNLINK, "b", "");
    assert_int_equal(sure_count(), 1);
    fs_rename(a.fs, FS_ROOT, "a", FS_ROOT, "c", 0, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(count_by(b.fs), 1);
    end_file();
}

static void an_only_name_goes_without_a_word(void **state)
{
    (void)state;
    begin_file("a");
    struct toystore_op before = record().op;
    struct act act;
    act_begin(&act, a.fs, ACT_UNLINK, "a", "");
    while (!act.ended)
        double_answer_one();
    struct toystore_op after = record().op;
    assert_true(op_equal(&before, &after));
    end_file();
}

static void too_many_names_are_refused(void **state)
{
    (void)state;
    begin_file("a");
    for (unsigned i = 1; i <= FILE_NAMES_MAX; i++) {
        char name[20];
        snprintf(name, sizeof name, "link%u", i);
        assert_int_equal(act_now(a.fs, ACT_LINK, "a", name), i < FILE_NAMES_MAX ? 0 : -EMLINK);
    }
    assert_int_equal(count_by(b.fs), FILE_NAMES_MAX);
}

static void what_cannot_be_looked_at_counts(void **state)
{
    (void)state;
    begin_file("a");
    act_now(a.fs, ACT_LINK, "a", "b");
    store.get_fails = TOYSTORE_UNAVAILABLE;
    assert_int_equal(count_by(b.fs), 2);
    store.get_fails = TOYSTORE_OK;
    assert_int_equal(listed().count, 2);
}

/* Else it would come back without being listed. */
static void a_name_is_forgotten_once_it_is_durably_gone(void **state)
{
    (void)state;
    begin_file("a");
    act_now(a.fs, ACT_LINK, "a", "b");
    store.sync_fails = TOYSTORE_UNAVAILABLE;
    act_now(a.fs, ACT_UNLINK, "a", "");
    pass_ms(60000);
    assert_true(lists("a"));
    store.sync_fails = TOYSTORE_OK;
    size_t synced = store.synced_versions;
    links_settle(b.fs, &file, slice_str("a"), NULL, NULL);
    pump();
    assert_false(lists("a"));
    assert_int_equal(store.synced_versions, synced + 1); /* this very tombstone */
    end_file();
}

/* ---- a mount that is killed before its first, second, third ... request ---- */

/* Whatever has become of it: each name that is there can be the last one. */
static void check_after_a_death(const char *last_one)
{
    assert_int_equal(count_by(b.fs), references());
    pass_ms(QUIET_MS);
    assert_int_equal(count_by(b.fs), references());
    pump();
    assert_int_equal(listed().count, references()); /* nothing is left of it */
    for (const char *name = "abcd"; *name; name++) {
        char text[] = {*name, 0};
        if (refers(text) && strcmp(text, last_one) != 0)
            assert_int_equal(act_now(b.fs, ACT_UNLINK, text, ""), 0);
    }
    pass_ms(60000);
    if (refers(last_one))
        check_large(b.fs, last_one, bytes, SIZE);
    end_file();
}

static void a_death_anywhere_loses_no_name(void **state)
{
    enum act_kind kind = *(enum act_kind *)*state;
    for (unsigned last_one = 0; last_one < 3; last_one++) {
        bool died = true;
        for (size_t at = 1; died; at++) {
            begin_file("a");
            assert_int_equal(act_now(b.fs, ACT_LINK, "a", "b"), 0);
            pass_ms(QUIET_MS);
            assert_int_equal(count_by(b.fs), 2);
            assert_int_equal(sure_count(), 2);
            a.requests = 0;
            a.dies_at = at;
            int error = act_now(a.fs, kind, "a", kind == ACT_UNLINK ? "" : "c");
            pass_ms(1000);
            died = dead(&a);
            a.dies_at = store.fail_at = 0;
            assert_true(refers("b"));
            assert_true(refers("a") || refers("c") || kind == ACT_UNLINK);
            if (error == 0) {
                assert_int_equal(refers("a"), kind == ACT_LINK);
                assert_int_equal(refers("c"), kind != ACT_UNLINK);
            }
            check_after_a_death((const char *[]){"a", "b", "c"}[last_one]);
        }
    }
}

/* The interrupted link can leave a file record that no name refers to. */
static void a_symbolic_link_can_be_linked_after_an_interrupted_link(void **state)
{
    (void)state;
    bool died = true;
    for (size_t at = 1; died; at++) {
        char first[16], second[16], third[16];
        snprintf(first, sizeof first, "first%zu", at);
        snprintf(second, sizeof second, "second%zu", at);
        snprintf(third, sizeof third, "third%zu", at);
        fs_symlink(b.fs, FS_ROOT, first, "target", user, keep, NULL);
        assert_int_equal(ended(), 0);
        uint64_t node = lookup(a.fs, first);
        a.requests = 0;
        a.dies_at = at;
        fs_link(a.fs, node, FS_ROOT, second, keep, NULL);
        ended();
        pass_ms(1000);
        died = dead(&a);
        a.dies_at = store.fail_at = 0;
        fs_setattr(b.fs, lookup(b.fs, first), 0, &(struct stat){.st_uid = 7}, FS_SET_UID, user,
                   keep, NULL);
        assert_int_equal(ended(), 0);
        fs_link(b.fs, lookup(b.fs, first), FS_ROOT, third, keep, NULL);
        assert_int_equal(ended(), 0);
    }
}

/* Two names and no more: a rename that was cut short, then one of its copy, then an rm. */
static void a_cut_short_rename_leaves_names_that_count(void **state)
{
    (void)state;
    begin_file("a");
    a.requests = 0;
    a.dies_at = 6; /* look at the name and the record; list, refer, list: the old name stays */
    assert_true(act_now(a.fs, ACT_RENAME, "a", "b") < 0);
    a.dies_at = store.fail_at = 0;
    assert_true(refers("a") && refers("b"));
    assert_int_equal(act_now(b.fs, ACT_RENAME, "b", "c"), 0);
    assert_int_equal(act_now(b.fs, ACT_UNLINK, "c", ""), 0);
    pass_ms(60000);
    check_large(b.fs, "a", bytes, SIZE);
    end_file();
}

/* ---- a reference without a record ---- */

static void note_error(void *arg, int error)
{
    *(int *)arg = error;
}

static void a_name_without_a_file_goes_only_when_that_was_deleted(void **state)
{
    (void)state;
    begin_file("a");
    struct double_version *name = double_copy(map_get(&store.versions, slice_str("a")));
    struct toystore_op name_op = name->op;
    int error = 0;
    links_orphan(b.fs, &file, slice_str("a"), &name_op, note_error, &error);
    pump();
    assert_int_equal(error, -EAGAIN);
    act_now(b.fs, ACT_UNLINK, "a", "");
    pass_ms(60000);
    double_set(&store.versions, slice_str("a"), name);
    links_orphan(b.fs, &(struct toystore_op){.sequence = 77}, slice_str("a"), &name_op, note_error,
                 &error);
    pump();
    assert_int_equal(error, -EIO); /* nobody knows why it has none */
    assert_true(refers("a"));
    links_orphan(b.fs, &file, slice_str("a"), &name_op, note_error, &error);
    pump();
    assert_int_equal(error, -ENOENT);
    assert_false(refers("a"));
}

int main(void)
{
    static enum act_kind link_kind = ACT_LINK, rename_kind = ACT_RENAME, unlink_kind = ACT_UNLINK;
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, finish)
    const struct CMUnitTest tests[] = {
        TEST(a_file_lives_as_long_as_it_has_a_name),
        TEST(the_count_asks_nothing_once_it_is_known),
        TEST(many_names_cost_no_more_than_few),
        TEST(each_of_many_names_goes_as_one_of_few),
        TEST(a_mount_that_renames_says_which_names_count),
        TEST(an_only_name_goes_without_a_word),
        TEST(too_many_names_are_refused),
        TEST(what_cannot_be_looked_at_counts),
        TEST(a_name_is_forgotten_once_it_is_durably_gone),
        {"a link that is cut short", a_death_anywhere_loses_no_name, begin, finish, &link_kind},
        {"a rename that is cut short", a_death_anywhere_loses_no_name, begin, finish, &rename_kind},
        {"an unlink that is cut short", a_death_anywhere_loses_no_name, begin, finish,
         &unlink_kind},
        TEST(a_symbolic_link_can_be_linked_after_an_interrupted_link),
        TEST(a_cut_short_rename_leaves_names_that_count),
        TEST(a_name_without_a_file_goes_only_when_that_was_deleted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
