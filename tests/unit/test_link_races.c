/* links: two mounts change the names of one file at once, their answers in any order, and one of
 * them may be killed in the middle: no name is lost that somebody was told of. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <cmocka.h>

#include "link_file.h"

enum { SEEDS = 2000 };

static struct slice held_key;

static bool is_look(const struct toystore_request *request)
{
    return request->type == TOYSTORE_GET && slice_equal(slice_from(request->key), held_key);
}

static bool is_put(const struct toystore_request *request)
{
    return request->type == TOYSTORE_PUT && slice_equal(slice_from(request->key), held_key);
}

static void note_listed(void *arg, int error, const struct links_record *now)
{
    (void)now;
    *(int *)arg = error;
}

/* b has looked at the name before its reference stood, and says so afterwards. */
static void a_name_that_was_missed_is_listed_again(void **state)
{
    (void)state;
    begin_file("a");
    act_now(a.fs, ACT_LINK, "a", "c");
    struct act act;
    held_key = slice_str("b");
    act_begin(&act, a.fs, ACT_LINK, "a", "b");
    while (!lists("b"))
        double_answer_one();
    store.holds = is_look;
    links_settle(b.fs, &file, held_key, NULL, NULL);
    while (list_empty(&store.held))
        double_answer_one();
    pump(); /* the link goes on and ends */
    assert_true(act.ended && act.error == 0 && refers("b"));
    let_all_go();
    pump();
    assert_true(lists("b"));
    assert_int_equal(act_now(b.fs, ACT_UNLINK, "a", ""), 0);
    assert_int_equal(act_now(b.fs, ACT_UNLINK, "c", ""), 0);
    pass_ms(60000);
    check_large(b.fs, "b", bytes, SIZE);
    end_file();
}

/* b removes the name before a has heard that it stands. */
static void who_adds_a_name_leaves_the_doubt_of_others(void **state)
{
    (void)state;
    int error = -1;
    struct act act;
    begin_file("a");
    act_now(a.fs, ACT_LINK, "a", "c");
    held_key = slice_str("b");
    store.holds = is_put;
    act_begin(&act, a.fs, ACT_LINK, "a", "b");
    pump();
    assert_true(refers("b") && !act.ended);
    links_mark_in_doubt(b.fs, &(struct seen){.file = file}, held_key, note_listed, &error);
    pump();
    assert_int_equal(error, 0);
    let_all_go();
    pump();
    assert_int_equal(act.error, 0);
    assert_true(lists("b"));
    assert_int_equal(listed().count, 3);
    assert_int_equal(sure_count(), 1); /* c: of a as the only name nobody could be sure */
}

/* One name or two, in doubt or not. */
static void begin_names(struct prng *prng)
{
    begin_file("a");
    if (prng_chance(prng, 1, 4))
        return;
    act_now(b.fs, ACT_LINK, "a", "b");
    if (prng_chance(prng, 1, 2)) {
        pass_ms(QUIET_MS);
        assert_int_equal(count_by(b.fs), 2);
    }
    if (prng_chance(prng, 1, 3))
        act_now(b.fs, ACT_UNLINK, "b", "");
}

/* Any two or three acts, their answers in any order. */
static void begin_acts(struct prng *prng, struct act *acts, size_t count)
{
    static const char *const names[] = {"a", "b", "c", "d", "e"};
    for (size_t i = 0; i < count; i++) {
        enum act_kind kind = (enum act_kind)prng_below(prng, ACT_KINDS);
        const char *from = names[prng_below(prng, 3)];
        const char *to = names[2 + prng_below(prng, 3)];
        act_begin(&acts[i], i % 2 ? b.fs : a.fs, kind, from, kind == ACT_UNLINK ? "" : to);
    }
}

static void wait_for(const struct act *acts, size_t count)
{
    pump();
    for (size_t i = 0; i < count; i++)
        assert_true(acts[i].ended);
    pass_ms(60000);
}

static void two_mounts_lose_nothing(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct act acts[3];
        prng_seed(&store.prng, seed);
        begin_names(&store.prng);
        store.shuffled = true;
        size_t count = 2 + prng_below(&store.prng, 2);
        begin_acts(&store.prng, acts, count);
        wait_for(acts, count);
        store.shuffled = false;
        if (record().value != NULL) {
            assert_int_equal(count_by(b.fs), references());
            pass_ms(QUIET_MS);
            assert_int_equal(count_by(b.fs), references());
        }
        end_file();
    }
}

/* ---- and one of them dies ---- */

static void note_error(void *arg, int error)
{
    *(int *)arg = error;
}

/* As a lookup does with a reference. */
static void find(const char *name)
{
    int error = 0;
    const struct double_version *version = version_at(slice_str(name));
    if (!refers(name) || version == NULL || lists(name))
        return;
    if (record().value)
        links_confirm(b.fs, &(struct seen){.file = file}, slice_str(name), note_listed, &error);
    else
        links_orphan(b.fs, &file, slice_str(name), &version->op, note_error, &error);
    pump();
    assert_int_equal(error, record().value ? 0 : -ENOENT);
    assert_int_equal(lists(name), refers(name));
}

static bool taken_away(const struct act *acts, size_t count, struct slice name)
{
    bool taken = false;
    for (size_t i = 0; i < count; i++)
        taken = taken || (acts[i].kind != ACT_LINK && slice_equal(acts[i].from, name));
    return taken;
}

/* What somebody was told of needs no lookup to be safe. */
static void check_told(const struct act *acts, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        char to[] = {(char)(acts[i].to.size ? acts[i].to.data[0] : 0), 0};
        if (acts[i].error == 0 && acts[i].kind != ACT_UNLINK &&
            !taken_away(acts, count, acts[i].to))
            assert_true(refers(to) && lists(to));
    }
}

static void a_death_in_company_takes_nothing_that_was_told(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct act acts[3];
        prng_seed(&store.prng, seed);
        begin_names(&store.prng);
        store.shuffled = true;
        a.requests = 0;
        a.dies_at = 1 + prng_below(&store.prng, 20);
        size_t count = 2 + prng_below(&store.prng, 2);
        begin_acts(&store.prng, acts, count);
        wait_for(acts, count);
        store.shuffled = false;
        a.dies_at = store.fail_at = 0;
        check_told(acts, count);
        for (const char *name = "abcde"; *name; name++)
            find((const char[]){*name, 0});
        if (record().value)
            assert_int_equal(count_by(b.fs), max_size(references(), listed().count == 1));
        if (record().value && references() == 0) /* it died before it could say so */
            links_settle(b.fs, &file, slice_of(NULL, 0), NULL, NULL);
        end_file();
    }
}

/* ---- a conditional delete, and a write to the file's record ---- */

static void note_answer(void *arg, const struct fs_answer *answer)
{
    *(int *)arg = answer->error;
}

/* The delete stalls after each of its requests in turn, and a write is published meanwhile. */
static void a_conditional_delete_misses_no_write(void **state)
{
    (void)state;
    int error = -ECANCELED;
    size_t refusals = 0;
    store.protocol = PROTOCOL_SEALED_FILES;
    for (size_t steps = 0; error == -ECANCELED; steps++) {
        begin_file("a");
        uint64_t handle = open_file(b.fs, "a", O_WRONLY);
        struct toystore_op version = record().op;
        error = 1;
        fs_unlink_unwritten(a.fs, FS_ROOT, "a", &version, note_answer, &error);
        for (size_t i = 0; i < steps; i++)
            assert_true(double_answer_one());
        while (!list_empty(&store.answers))
            list_push_back(&store.held, list_pop_front(&store.answers));
        bool had_name = refers("a");
        assert_int_equal(write_at(b.fs, handle, 0, "new", 0), 0);
        assert_int_equal(flush(b.fs, handle), 0);
        release(b.fs, handle);
        /* Without a name, the write must not be published: an upload would be acknowledged. */
        assert_int_equal(record().value && !(record().attributes.flags & FLAG_CLOSING), had_name);
        let_all_go();
        pump();
        assert_int_equal(error, had_name ? -ECANCELED : 0);
        refusals += had_name;
        if (had_name)
            assert_memory_equal(cat(a.fs, "a"), "new", 3);
        if (had_name)
            assert_int_equal(act_now(b.fs, ACT_UNLINK, "a", ""), 0);
        end_file();
    }
    assert_true(refusals >= 3);
}

static void no_record_is_sealed_beside_an_older_member(void **state)
{
    (void)state;
    int error = 1;
    store.protocol = PROTOCOL_SEALED_FILES - 1;
    begin_file("a");
    struct toystore_op version = record().op;
    fs_unlink_unwritten(a.fs, FS_ROOT, "a", &version, note_answer, &error);
    while (double_answer_one())
        assert_false(record().value && (record().attributes.flags & FLAG_CLOSING));
    pump();
    assert_int_equal(error, 0);
    end_file();
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, finish)
    const struct CMUnitTest tests[] = {
        TEST(a_name_that_was_missed_is_listed_again),
        TEST(who_adds_a_name_leaves_the_doubt_of_others),
        TEST(two_mounts_lose_nothing),
        TEST(a_conditional_delete_misses_no_write),
        TEST(no_record_is_sealed_beside_an_older_member),
        TEST(a_death_in_company_takes_nothing_that_was_told),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
