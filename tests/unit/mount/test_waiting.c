/* Operations that wait for an event in their own mount: they send nothing and set no timer while
 * they wait, and continue as soon as the event occurs. Also their traces and name states. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "fs_calls.h"
#include "fs/core/inodes/inode.h"

static struct fs *mount, *other;
static char trace[1 << 16];
static unsigned timers_set;

static void note_line(void *arg, int level, const char *line)
{
    size_t size = strlen(trace);
    (void)arg;
    (void)level;
    snprintf(trace + size, sizeof trace - size, "%s\n", line);
}

static uint64_t count_timer(void *arg, unsigned ms, void (*fire)(void *), void *fire_arg)
{
    timers_set++;
    return double_after(arg, ms, fire, fire_arg);
}

static int begin(void **state)
{
    (void)state;
    store_open();
    store.protocol = 4;
    struct fs_config config = {.face = double_face, .trace = true, .log = note_line};
    config.face.after = count_timer;
    mount = fs_new(&config);
    other = mount_new();
    trace[0] = 0;
    return 0;
}

static int end(void **state)
{
    (void)state;
    return end_both(mount, other);
}

enum { PENDING = 1 };

static void note_result(void *arg, const struct fs_answer *answer)
{
    *(int *)arg = answer->error;
}

static bool is_deletion(const struct toystore_request *request)
{
    return request->type == TOYSTORE_PUT &&
           (request->change == TOYSTORE_DELETE || request->kind == TOYSTORE_TOMBSTONE);
}

static bool is_any(const struct toystore_request *request)
{
    (void)request;
    return true;
}

static void assert_quiet_for(unsigned ms)
{
    size_t requests = store.requests;
    timers_set = 0;
    pass_ms(ms);
    assert_int_equal(store.requests, requests);
    assert_int_equal(timers_set, 0);
}

static uint64_t make_open_file(const char *name)
{
    uint64_t handle = open_file(mount, name, O_RDWR | O_CREAT);
    assert_int_equal(write_at(mount, handle, 0, "old", 0), 0);
    assert_int_equal(flush(mount, handle), 0);
    pass_ms(2000); /* for the times of the directory */
    return handle;
}

static void a_lookup_and_a_publication_wait_for_a_rename(void **state)
{
    (void)state;
    int renamed = PENDING, found = PENDING, flushed = PENDING;
    uint64_t handle = make_open_file("f");
    store.holds = is_deletion;
    fs_rename(mount, FS_ROOT, "f", FS_ROOT, "g", 0, note_result, &renamed);
    pump();
    fs_lookup(mount, FS_ROOT, "g", user, note_result, &found);
    assert_int_equal(write_at(mount, handle, 0, "new", 0), 0);
    fs_flush(mount, handle, note_result, &flushed);
    pump();
    assert_quiet_for(500);
    assert_true(renamed == PENDING && found == PENDING && flushed == PENDING);

    let_all_go();
    pass_ms(1);
    assert_true(renamed == 0 && found == 0 && flushed == 0);
    assert_string_equal(cat(other, "g"), "new");
    assert_string_equal(cat(other, "f"), "(none)");
    assert_non_null(strstr(trace, "lookup g: READ -> PINNED\n"));
    assert_non_null(strstr(trace, "relink f: DELETE -> UPDATE\n"));
    assert_non_null(strstr(trace, "publication g: WAIT -> PREPARE\n"));
    release(mount, handle);
}

static bool is_record_deletion(const struct toystore_request *request)
{
    return is_deletion(request) && begins(slice_from(request->key), FILES_ROOM);
}

/* Unlinks an open file with a record, whose deletion is not answered, and starts a flush. */
static uint64_t flush_during_pending_delete(int *ret_flushed)
{
    static uint8_t bytes[2 * INLINE_SIZE_MAX];
    write_large(mount, "f", bytes, sizeof bytes);
    uint64_t handle = open_file(mount, "f", O_RDWR);
    store.holds = is_record_deletion;
    fs_unlink(mount, FS_ROOT, "f", keep, NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(write_at(mount, handle, 0, "new", 0), 0);
    fs_flush(mount, handle, note_result, ret_flushed);
    pass_ms(1);
    assert_int_equal(handle_get(mount, handle)->content->name, NAME_DELETE_PENDING);
    assert_int_equal(*ret_flushed, PENDING);
    return handle;
}

static void a_publication_continues_when_the_record_is_deleted(void **state)
{
    (void)state;
    int flushed = PENDING;
    uint64_t handle = flush_during_pending_delete(&flushed);
    pass_ms(DOOMED_MS / 2);
    assert_int_equal(flushed, PENDING);
    let_all_go();
    pass_ms(1);
    assert_int_equal(flushed, 0);
    assert_int_equal(handle_get(mount, handle)->content->name, NAME_UNLINKED);
    release(mount, handle);
}

static void a_pending_delete_delays_a_publication_only_for_a_while(void **state)
{
    (void)state;
    int flushed = PENDING;
    uint64_t handle = flush_during_pending_delete(&flushed);
    pass_ms(DOOMED_MS + 1);
    assert_int_equal(flushed, 0);
    let_all_go();
    release(mount, handle);
}

static void a_drain_ends_with_the_last_reply(void **state)
{
    (void)state;
    bool drained = false;
    int found = PENDING;
    store.holds = is_any;
    fs_lookup(mount, FS_ROOT, "f", user, note_result, &found);
    fs_drain(mount, note_drained, &drained);
    pass_ms(123);
    assert_false(drained);
    let_all_go();
    pass_ms(1);
    assert_int_equal(found, -ENOENT);
    assert_true(drained);
}

static void an_unlinked_file_stays_unlinked(void **state)
{
    (void)state;
    for (unsigned event = NAME_ON_SHARED; event <= NAME_ON_UNTRACEABLE; event++) {
        for (unsigned from = NAME_UNLINKED; from <= NAME_LOST; from++) {
            assert_in_range(name_state_after(from, event, false), NAME_UNLINKED, NAME_LOST);
            assert_in_range(name_state_after(from, event, true), NAME_UNLINKED, NAME_LOST);
        }
    }
}

static void a_missing_file_is_lost_only_if_it_may_have_been_renamed(void **state)
{
    (void)state;
    enum name_state shared = name_state_after(NAME_LINKED, NAME_ON_SHARED, false);
    enum name_state promoted = name_state_after(shared, NAME_ON_PROMOTED, false);
    enum name_state removed = name_state_after(shared, NAME_ON_LAST_REMOVED, true);
    assert_int_equal(name_state_after(shared, NAME_ON_NOT_FOUND, false), NAME_LOST);
    assert_int_equal(name_state_after(promoted, NAME_ON_NOT_FOUND, false), NAME_UNLINKED);
    assert_int_equal(name_state_after(removed, NAME_ON_NOT_FOUND, true), NAME_UNLINKED);
    assert_int_equal(name_state_after(removed, NAME_ON_ADDED, true), NAME_LINKED);
    assert_int_equal(name_state_after(NAME_UNLINKED, NAME_ON_UNTRACEABLE, false), NAME_LOST);
    assert_int_equal(name_state_after(NAME_UNLINKED, NAME_ON_UNTRACEABLE, true), NAME_UNLINKED);
}

static void the_invariant_rejects_inconsistent_contents(void **state)
{
    (void)state;
    uint64_t handle = make_open_file("f");
    const struct content *content = handle_get(mount, handle)->content;
    struct content wrong[] = {*content, *content, *content, *content};
    wrong[0].frozen = 1;
    wrong[1].published = content->logged + 1;
    wrong[2].loaded = false;
    wrong[3].name = NAME_DELETE_PENDING;
    assert_true(content_invariant(content));
    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++)
        assert_false(content_invariant(&wrong[i]));
    release(mount, handle);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(a_lookup_and_a_publication_wait_for_a_rename),
        TEST(a_publication_continues_when_the_record_is_deleted),
        TEST(a_pending_delete_delays_a_publication_only_for_a_while),
        TEST(a_drain_ends_with_the_last_reply),
        TEST(the_invariant_rejects_inconsistent_contents),
        cmocka_unit_test(an_unlinked_file_stays_unlinked),
        cmocka_unit_test(a_missing_file_is_lost_only_if_it_may_have_been_renamed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
