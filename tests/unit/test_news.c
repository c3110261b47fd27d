/* change_feed: changes by another mount become the steps that a local program would have made. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "fs_calls.h"
#include "fs/core/changes/change_feed.h"
#include "rules/key.h"
#include "wire/file_pieces.h"

#include <sys/inotify.h>

static struct fs *here, *there;
static struct change_feed *feed;
static bool refuses_tombstones;
static char steps[1000]; /* those that were taken */

/* Notifies a put as each of three replicas does. A file record is notified under its names. */
static void notify_put(struct slice key, const struct double_version *was)
{
    const struct double_version *is = map_get(&store.versions, key);
    struct toystore_changed changed = {.key = bytes_of(key), .op = is->op, .time_us = store.ops};
    if (was) {
        changed.was = was->op;
        changed.kind = was->kind;
        changed.attributes = was->attributes;
    }
    for (int i = 0; i < 3; i++)
        change_feed_on_change(feed, &changed);
    struct file_pieces pieces;
    if (!was || was->kind != TOYSTORE_INTERNAL || is->kind == TOYSTORE_TOMBSTONE ||
        file_pieces_open(blob_slice(was->value), &pieces) != 0)
        return;
    for (uint32_t i = 0; i < (pieces.sure_count ? pieces.sure_count : pieces.name_count); i++) {
        assert_int_equal(file_name_take(&pieces.names, &key), 0);
        changed.key = bytes_of(key);
        change_feed_on_change(feed, &changed);
    }
}

/* With `delays_record_read`, the watching mount's next read of a file record waits here. */
static bool delays_record_read;
static struct {
    struct toystore_request request;
    toystore_done_fn *done;
    void *arg;
} delayed;

static int submit_or_delay(void *arg, const struct toystore_request *request,
                           toystore_done_fn *done, void *done_arg)
{
    if (!delays_record_read || request->type != TOYSTORE_GET ||
        !key_has_prefix(slice_from(request->key), KEY_FILES))
        return double_submit(arg, request, done, done_arg);
    delays_record_read = false;
    delayed.request = *request;
    delayed.request.key.data = base_string(slice_from(request->key));
    delayed.done = done;
    delayed.arg = done_arg;
    return 0;
}

static int submit_and_notify(void *arg, const struct toystore_request *request,
                             toystore_done_fn *done, void *done_arg)
{
    if (refuses_tombstones && request->type == TOYSTORE_PUT && request->kind == TOYSTORE_TOMBSTONE)
        return -EINVAL;
    const struct double_version *was =
        request->type == TOYSTORE_PUT ? map_get(&store.versions, slice_from(request->key)) : NULL;
    struct double_version *copy = was ? double_copy(was) : NULL;
    int result = double_submit(arg, request, done, done_arg);
    if (feed && request->type == TOYSTORE_PUT &&
        map_get(&store.versions, slice_from(request->key)) != was)
        notify_put(slice_from(request->key), copy);
    if (copy)
        double_free_version(copy);
    return result;
}

static void ready(void *arg)
{
    (void)arg;
}

static void note_place(const struct feed_place *place)
{
    size_t used = strlen(steps);
    snprintf(steps + used, sizeof steps - used, " %s",
             place->directory && place->name ? place->name : "-");
}

static const char *take_steps(void)
{
    static const char *const words[] = {"made", "written", "changed", "gone", "moved"};
    struct feed_step step;
    steps[0] = 0;
    for (int i = 0; i < 1000; i++) {
        pass_ms(5);
        while (change_feed_take(feed, &step)) {
            size_t used = strlen(steps);
            snprintf(steps + used, sizeof steps - used, "%s%s", used ? ", " : "", words[step.type]);
            if (step.type == FEED_REMOVED || step.type == FEED_RENAMED)
                note_place(&step.from);
            if (step.type != FEED_REMOVED)
                note_place(&step.to);
            feed_step_free(&step);
        }
    }
    return steps;
}

static void put(const char *name, const char *text)
{
    uint64_t handle = open_file(there, name, O_WRONLY | O_CREAT);
    assert_int_equal(write_at(there, handle, 0, text, 0), 0);
    assert_int_equal(flush(there, handle), 0);
    release(there, handle);
}

static void move(const char *from, const char *to)
{
    fs_rename(there, FS_ROOT, from, FS_ROOT, to, 0, keep, NULL);
    for (int ms = 0; ms < 5000 && !last.given; ms++)
        pass_ms(1);
    assert_int_equal(ended(), 0);
}

static int begin(void **state)
{
    (void)state;
    store_open();
    store.protocol = 4;
    struct store_face delaying = double_face;
    delaying.submit = submit_or_delay;
    here = fs_new(&(struct fs_config){.face = delaying});
    struct store_face notifying = double_face;
    notifying.submit = submit_and_notify;
    there = fs_new(&(struct fs_config){.face = notifying});
    const struct change_feed_config config = {.fs = here, .ready = ready};
    feed = change_feed_new(&config);
    const struct feed_watch root = {FS_ROOT, IN_ALL_EVENTS};
    pass_ms(1000);
    change_feed_set_watches(feed, &root, 1, fs_wall_ns(here));
    pump();
    return 0;
}

static int end(void **state)
{
    (void)state;
    drain(there);
    change_feed_free(feed);
    feed = NULL;
    return end_both(here, there);
}

static void each_change_is_one_step(void **state)
{
    (void)state;
    put("f", "1");
    assert_string_equal(take_steps(), "made f");
    put("f", "22");
    assert_string_equal(take_steps(), "written f");
    move("f", "g");
    assert_string_equal(take_steps(), "moved f g");
    put("f", "3");
    assert_string_equal(take_steps(), "made f");
    move("f", "g");
    assert_string_equal(take_steps(), "moved f g");
    fs_unlink(there, FS_ROOT, "g", keep, NULL);
    assert_int_equal(ended(), 0);
    assert_string_equal(take_steps(), "gone g");
}

static void directories_move(void **state)
{
    (void)state;
    fs_mkdir(there, FS_ROOT, "d", 0755, user, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_string_equal(take_steps(), "made d");
    move("d", "e");
    assert_string_equal(take_steps(), "moved d e");
    fs_rmdir(there, FS_ROOT, "e", keep, NULL);
    assert_int_equal(ended(), 0);
    assert_string_equal(take_steps(), "gone e");
}

static void move_next(void *arg, const struct fs_answer *answer)
{
    const char *const *names = arg;
    assert_int_equal(answer->error, 0);
    fs_rename(there, FS_ROOT, names[0], FS_ROOT, names[1], 0, keep, NULL);
}

/* The second begins with the answer to the first, and takes a name over from it. */
static void move_twice(const char *from, const char *to, const char *next[2])
{
    fs_rename(there, FS_ROOT, from, FS_ROOT, to, 0, move_next, next);
    assert_int_equal(ended(), 0);
}

static void directories_move_one_after_the_other(void **state)
{
    (void)state;
    fs_mkdir(there, FS_ROOT, "live", 0755, user, keep, NULL);
    assert_int_equal(ended(), 0);
    fs_mkdir(there, FS_ROOT, "new", 0755, user, keep, NULL);
    assert_int_equal(ended(), 0);
    take_steps();
    move_twice("live", "old", (const char *[]){"new", "live"});
    assert_string_equal(take_steps(), "moved live old, moved new live");
    move_twice("old", "older", (const char *[]){"older", "oldest"});
    assert_string_equal(take_steps(), "moved old oldest");
}

static void a_rename_from_an_unwatched_directory_is_a_move(void **state)
{
    (void)state;
    fs_mkdir(there, FS_ROOT, "d", 0755, user, keep, NULL);
    assert_int_equal(ended(), 0);
    uint64_t d = last.answer.node;
    put("f", "1");
    take_steps();
    fs_rename(there, FS_ROOT, "f", d, "f", 0, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_string_equal(take_steps(), "moved f -");
    fs_rename(there, d, "f", FS_ROOT, "back", 0, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_string_equal(take_steps(), "moved - back");
}

/* In the middle of a rename, the file is at both names. */
static void a_replacement_is_no_removal_while_the_old_name_remains(void **state)
{
    static uint8_t bytes[40000];
    (void)state;
    write_large(there, "new", bytes, sizeof bytes);
    put("f", "1");
    take_steps();
    refuses_tombstones = true;
    fs_rename(there, FS_ROOT, "new", FS_ROOT, "f", 0, keep, NULL);
    assert_string_equal(take_steps(), "moved - f");
    refuses_tombstones = false;
}

/* Both changes happen before the entry is read. */
static void several_changes_are_one(void **state)
{
    (void)state;
    put("f", "1");
    put("f", "22");
    assert_string_equal(take_steps(), "made f");
    put("g", "1");
    fs_unlink(there, FS_ROOT, "g", keep, NULL);
    assert_int_equal(ended(), 0);
    assert_string_equal(take_steps(), "");
}

static void watch_file(const char *name)
{
    const struct feed_watch watches[] = {{FS_ROOT, IN_ALL_EVENTS},
                                         {lookup(here, name), IN_ALL_EVENTS}};
    change_feed_set_watches(feed, watches, ARRAY_COUNT(watches), fs_wall_ns(here));
    assert_string_equal(take_steps(), "");
}

/* An editor's save. The rename is first notified through the file record; the notifications of the
 * entry that follow must not hide that the old file was there. */
static void a_large_file_is_renamed_replaced_and_removed_before_one_read(void **state)
{
    static uint8_t bytes[100000];
    (void)state;
    write_large(there, "f", bytes, sizeof bytes);
    take_steps();
    watch_file("f");
    move("f", "backup");
    put("f", "1");
    fs_unlink(there, FS_ROOT, "backup", keep, NULL);
    assert_int_equal(ended(), 0);
    assert_string_equal(take_steps(), "gone f, made f");
}

/* The entry has been read, and the mount is still finding out whether the file has other names. */
static void a_change_after_the_read_of_the_entry_is_reported(void **state)
{
    (void)state;
    put("f", "1");
    take_steps();
    watch_file("f");
    fs_unlink(there, FS_ROOT, "f", keep, NULL);
    assert_int_equal(ended(), 0);
    delays_record_read = true;
    assert_string_equal(take_steps(), "");
    assert_false(delays_record_read);
    put("f", "22");
    assert_int_equal(double_submit(NULL, &delayed.request, delayed.done, delayed.arg), 0);
    assert_string_equal(take_steps(), "gone f, made f");
    slice_free(slice_from(delayed.request.key));
}

/* A new watch also reports the changes that were made before the mount found it. */
static void changes_before_the_subscription_are_reported(void **state)
{
    (void)state;
    put("old", "1");
    take_steps();
    change_feed_set_watches(feed, NULL, 0, 0);
    pass_ms(1000);
    int64_t since_ns = fs_wall_ns(here);
    pass_ms(1);
    put("new", "1");
    pass_ms(100);
    const struct feed_watch root = {FS_ROOT, IN_ALL_EVENTS};
    change_feed_set_watches(feed, &root, 1, since_ns);
    assert_string_equal(take_steps(), "made new");
}

int main(void)
{
#define TEST(test) cmocka_unit_test_setup_teardown(test, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(each_change_is_one_step),
        TEST(directories_move),
        TEST(directories_move_one_after_the_other),
        TEST(a_rename_from_an_unwatched_directory_is_a_move),
        TEST(a_replacement_is_no_removal_while_the_old_name_remains),
        TEST(several_changes_are_one),
        TEST(a_large_file_is_renamed_replaced_and_removed_before_one_read),
        TEST(a_change_after_the_read_of_the_entry_is_reported),
        TEST(changes_before_the_subscription_are_reported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
