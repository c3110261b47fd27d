/* many_links: a file whose record lists a few names, and buckets the others, keeps each name that
 * somebody was told of, and nothing once the last is gone; also when a mount that changes them is
 * killed before any of its requests. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "link_file.h"

#include "fs/core/chunks/hard_link_overflow.h"
#include "fs/core/chunks/segments.h"

#define BUCKETS_ROOM ".toystore/names/"

enum { DEATH_SEEDS = 400 };

static int begin_many(void **state)
{
    begin(state);
    store.protocol = 4;
    a.fs->chunks->names_in_record = b.fs->chunks->names_in_record = 1;
    return 0;
}

static void note_found(void *arg, bool listed)
{
    *(bool *)arg = listed;
}

static bool finds(const char *name)
{
    bool listed = false;
    struct double_version now = record();
    if (now.value == NULL)
        return false;
    link_buckets_check_name(b.fs, &(struct seen){.file = file, .value = now.value}, slice_str(name),
                            note_found, &listed);
    pump();
    return listed;
}

/* What is left goes, one name after the other; each can be the last one. */
static void end_many(void)
{
    end_file();
    assert_int_equal(count_of(BUCKETS_ROOM), 0);
}

static void note_nothing(void *arg, const struct toystore_result *result)
{
    (void)arg;
    assert_int_equal(result->status, TOYSTORE_OK);
}

static void look_again(void *arg, int error, const struct seen *seen)
{
    (void)seen;
    *(int *)arg = error;
}

/* As often as somebody may look once the names were left alone. */
static void leave_alone(void)
{
    for (unsigned i = 0; i < 4; i++) {
        int error;
        pass_ms(i == 0 ? QUIET_MS : 1000);
        for (const char *name = "abcde"; *name; name++) {
            char text[] = {*name, 0};
            dentry_read(b.fs, slice_str(text), look_again, &error);
            pump();
        }
    }
}

static void names_come_and_go(void **state)
{
    (void)state;
    char name[20];
    begin_file("a");
    for (unsigned i = 0; i < 300; i++) {
        snprintf(name, sizeof name, "link%u", i);
        assert_int_equal(act_now(i % 2 ? a.fs : b.fs, ACT_LINK, "a", name), 0);
        assert_int_equal(count_by(b.fs), i + 2);
    }
    assert_int_equal(act_now(a.fs, ACT_LINK, "link7", "link8"), -EEXIST);
    assert_int_equal(count_by(b.fs), 301);
    assert_in_range(listed().count, 2, 1 + FILE_BUCKETS_MAX);
    assert_int_equal(act_now(a.fs, ACT_RENAME, "link0", "b"), 0);
    assert_int_equal(act_now(a.fs, ACT_RENAME, "a", "link0"), 0);
    assert_int_equal(count_by(b.fs), 301);
    assert_int_equal(act_now(a.fs, ACT_UNLINK, "b", ""), 0);
    for (unsigned i = 0; i < 299; i++) {
        snprintf(name, sizeof name, "link%u", i);
        assert_true(finds(name));
        assert_int_equal(act_now(i % 3 ? a.fs : b.fs, ACT_UNLINK, name, ""), 0);
        assert_int_equal(count_by(b.fs), 299 - i);
    }
    pass_ms(60000);
    check_large(b.fs, "link299", bytes, SIZE);
    assert_int_equal(count_by(b.fs), 1);
    assert_int_equal(act_now(a.fs, ACT_UNLINK, "link299", ""), 0);
    end_many();
}

static unsigned format(void)
{
    struct slice value = blob_slice(record().value);
    return value.size > 0 && value.data ? value.data[0] : 0;
}

/* It does not say before that the name goes. */
static void a_raw_client_removes_a_name(void **state)
{
    (void)state;
    begin_file("a");
    for (const char *name = "bcde"; *name; name++)
        assert_int_equal(act_now(a.fs, ACT_LINK, "a", (const char[]){*name, 0}), 0);
    struct toystore_request request = {
        .type = TOYSTORE_PUT, .key = bytes_of(slice_str("c")), .change = TOYSTORE_DELETE};
    fs_submit(b.fs, &request, note_nothing, NULL);
    pump();
    assert_false(refers("c"));
    fs_unnamed(b.fs, &file, slice_str("c"));
    pass_ms(1000);
    assert_int_equal(count_by(b.fs), 4);
    assert_false(finds("c"));
    end_many();
}

/* The next name costs as much as the hundredth did, in requests and in bytes. */
static void ten_thousand_cost_no_more_than_some(void **state)
{
    (void)state;
    size_t some = 0, requests = 0, size = 0;
    char name[20];
    a.fs->chunks->names_in_record = NAMES_IN_RECORD;
    begin_file("a");
    for (unsigned i = 0; i < 10000; i++) {
        snprintf(name, sizeof name, "link%u", i);
        requests = store.requests;
        assert_int_equal(act_now(a.fs, ACT_LINK, "a", name), 0);
        requests = store.requests - requests;
        some = i == 2000 ? requests : some;
        size = max_size(size, blob_slice(record().value).size);
    }
    assert_int_equal(count_by(b.fs), 10001);
    assert_int_equal(requests, some);
    assert_in_range(size, 1, 16 * 1024);
}

static void an_older_member_is_told_of_too_many(void **state)
{
    (void)state;
    char name[20];
    store.protocol = 3;
    begin_file("a");
    for (unsigned i = 1; i <= FILE_NAMES_MAX; i++) {
        snprintf(name, sizeof name, "link%u", i);
        assert_int_equal(act_now(a.fs, ACT_LINK, "a", name), i < FILE_NAMES_MAX ? 0 : -EMLINK);
    }
    assert_int_equal(format(), FILE_RECORD_FORMAT);
    store.protocol = 4; /* once it has gone, there is more room */
    assert_int_equal(act_now(a.fs, ACT_LINK, "a", name), 0);
    assert_int_equal(format(), FILE_RECORD_BUCKETS);
    assert_int_equal(count_by(b.fs), FILE_NAMES_MAX + 1);
    assert_int_equal(act_now(a.fs, ACT_UNLINK, name, ""), 0);
    pass_ms(60000);
    assert_int_equal(format(), FILE_RECORD_FORMAT);
    assert_int_equal(count_by(b.fs), FILE_NAMES_MAX);
}

/* ---- a mount that is killed before its first, second, third ... request ---- */

static void check_after_a_death(const char *last_one)
{
    for (const char *name = "abcd"; *name; name++) {
        char text[] = {*name, 0};
        if (refers(text) && strcmp(text, last_one) != 0)
            assert_int_equal(act_now(b.fs, ACT_UNLINK, text, ""), 0);
    }
    pass_ms(60000);
    if (refers(last_one))
        check_large(b.fs, last_one, bytes, SIZE);
    end_many();
}

static void a_death_anywhere_loses_no_name(void **state)
{
    enum act_kind kind = *(enum act_kind *)*state;
    const char *const from[] = {"a", "b"}; /* the record lists it, or a bucket */
    for (unsigned run = 0; run < 12; run++) {
        bool died = true;
        for (size_t at = 1; died; at++) {
            const char *old = from[run % 2];
            begin_file("a");
            assert_int_equal(act_now(b.fs, ACT_LINK, "a", "b"), 0);
            assert_int_equal(count_by(b.fs), 2);
            a.requests = 0;
            a.dies_at = at;
            int error = act_now(a.fs, kind, old, kind == ACT_UNLINK ? "" : "c");
            pass_ms(1000);
            died = dead(&a);
            a.dies_at = store.fail_at = 0;
            assert_true(refers(run % 2 ? "a" : "b"));
            assert_true(refers(old) || refers("c") || kind == ACT_UNLINK);
            if (error == 0) {
                assert_int_equal(refers(old), kind == ACT_LINK);
                assert_int_equal(refers("c"), kind != ACT_UNLINK);
                assert_int_equal(finds("c"), refers("c"));
            }
            if (run >= 6) {
                leave_alone();
                assert_int_equal(count_by(b.fs), references());
            }
            check_after_a_death((const char *[]){"a", "b", "c"}[run / 2 % 3]);
        }
    }
}

/* ---- several at once, and one of them may die ---- */

static bool taken_away(const struct act *acts, size_t count, struct slice name)
{
    bool taken = false;
    for (size_t i = 0; i < count; i++)
        taken = taken || (acts[i].kind != ACT_LINK && slice_equal(acts[i].from, name));
    return taken;
}

static void find(const char *name)
{
    int error = 0;
    dentry_read(b.fs, slice_str(name), look_again, &error);
    pump();
    assert_int_equal(error, refers(name) ? 0 : -ENOENT);
    assert_true(finds(name) || !refers(name));
}

static void two_mounts(uint64_t seed, bool dies)
{
    static const char *const names[] = {"a", "b", "c", "d", "e"};
    struct act acts[3];
    struct prng *prng = &store.prng;
    prng_seed(prng, seed);
    begin_file("a");
    act_now(b.fs, ACT_LINK, "a", "b");
    if (prng_chance(prng, 1, 2))
        act_now(b.fs, ACT_LINK, "a", "c");
    if (prng_chance(prng, 1, 3))
        act_now(b.fs, ACT_UNLINK, "b", "");
    store.shuffled = true;
    a.requests = 0;
    a.dies_at = dies ? 1 + prng_below(prng, 40) : 0;
    size_t count = 2 + prng_below(prng, 2);
    for (size_t i = 0; i < count; i++) {
        enum act_kind kind = (enum act_kind)prng_below(prng, ACT_KINDS);
        const char *from = names[prng_below(prng, 3)], *to = names[2 + prng_below(prng, 3)];
        act_begin(&acts[i], i % 2 ? b.fs : a.fs, kind, from, kind == ACT_UNLINK ? "" : to);
    }
    pump();
    for (size_t i = 0; i < count; i++)
        assert_true(acts[i].ended);
    pass_ms(60000);
    store.shuffled = false;
    a.dies_at = store.fail_at = 0;
    for (size_t i = 0; i < count; i++) { /* what somebody was told of needs no lookup to be safe */
        char to[] = {(char)(acts[i].to.size ? acts[i].to.data[0] : 0), 0};
        if (acts[i].error == 0 && acts[i].kind != ACT_UNLINK &&
            !taken_away(acts, count, acts[i].to))
            assert_true(refers(to) && finds(to));
    }
    for (const char *name = "abcde"; *name; name++)
        find((const char[]){*name, 0});
    leave_alone();
    if (record().value && references() > 0)
        assert_int_equal(count_by(b.fs), references());
    if (record().value && references() == 0) /* it died before it could say so */
        links_settle(b.fs, &file, slice_of(NULL, 0), NULL, NULL);
    end_many();
}

static void two_mounts_lose_nothing(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= DEATH_SEEDS; seed++)
        two_mounts(seed, false);
}

static void a_death_in_company_takes_nothing_that_was_told(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= DEATH_SEEDS; seed++)
        two_mounts(seed, true);
}

int main(void)
{
    static enum act_kind link_kind = ACT_LINK, rename_kind = ACT_RENAME, unlink_kind = ACT_UNLINK;
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin_many, finish)
#define DEATHS(kind)                                                                               \
    {                                                                                              \
        "a_death_anywhere_loses_no_name, " #kind, a_death_anywhere_loses_no_name, begin_many,      \
            finish, &kind##_kind                                                                   \
    }
    const struct CMUnitTest tests[] = {
        TEST(names_come_and_go),
        TEST(a_raw_client_removes_a_name),
        TEST(ten_thousand_cost_no_more_than_some),
        TEST(an_older_member_is_told_of_too_many),
        DEATHS(link),
        DEATHS(rename),
        DEATHS(unlink),
        TEST(two_mounts_lose_nothing),
        TEST(a_death_in_company_takes_nothing_that_was_told),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
