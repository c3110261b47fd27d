/* Renames that race with another mount lose no file and bring back no name
 * (protocol/directory-rename.md#rules, and fs/README.md for open files). */
#include "mounted.h"
#include "rule.h"

#include "rules/key.h"

enum { CALL_MS = 30000, CLEANUP_MS = 20000 /* until a record without names is deleted */ };

static struct mounted *here, *there;

/* A call of the file layer that runs while the scenario goes on. */
struct call {
    bool done;
    int error;
};

static void call_on_answer(void *arg, const struct fs_answer *answer)
{
    *(struct call *)arg = (struct call){true, answer->error};
}

static int call_wait(struct call *call)
{
    cluster_run_until(&call->done, CALL_MS);
    return call->error;
}

static void must(int error)
{
    assert_int_equal(error, 0);
}

static void mount_both(void)
{
    here = mounted_new(cluster_join_client());
    there = mounted_new(cluster_join_client());
    cluster_run_ms(10000);
}

static void unmount_both(void)
{
    mounted_free(here);
    mounted_free(there);
}

/* If both renames succeeded, no path would lead to either directory. */
static bool two_directories_do_not_move_below_each_other(void)
{
    struct call a_into_b = {0}, b_into_a = {0};
    cluster_start(3);
    mount_both();
    must(mounted_mkdir(here, "/a"));
    must(mounted_mkdir(here, "/b"));
    mounted_create(here, "/a/file", "kept");
    cluster_run_ms(3000);
    uint64_t b_here = mounted_node(here, "/b"), a_there = mounted_node(there, "/a");
    fs_rename(mounted_fs(here), FS_ROOT, "a", b_here, "a", 0, call_on_answer, &a_into_b);
    fs_rename(mounted_fs(there), FS_ROOT, "b", a_there, "b", 0, call_on_answer, &b_into_a);
    bool a_moved = call_wait(&a_into_b) == 0, b_moved = call_wait(&b_into_a) == 0;
    bool holds =
        mounted_file_has(here, a_moved ? "/b/a/file" : "/a/file", "kept") && a_moved != b_moved;
    unmount_both();
    return holds;
}

/* A directory from before protocol version 3 keeps its first name as the prefix of its entries. */
static bool a_create_does_not_bring_back_the_old_name(void)
{
    cluster_speak(2);
    cluster_start(3);
    struct mounted *older = mounted_new(0);
    must(mounted_mkdir(older, "/old"));
    mounted_free(older);
    cluster_speak(0);
    for (unsigned node = 0; node < 3; node++) {
        cluster_kill(node);
        cluster_restart(node);
    }
    mount_both();
    assert_int_equal(core_protocol(cluster_core(0)), PROTOCOL_HIGH);

    must(mounted_cd(here, "/old"));
    must(mounted_rename(there, "/old", "/new"));
    cluster_run_ms(3000);
    mounted_create(here, "file", "inside");
    assert_true(shows(cluster_get(0, "old/file"), "inside"));
    bool holds =
        mounted_stat(there, "/old") == -ENOENT && mounted_file_has(there, "/new/file", "inside");
    unmount_both();
    return holds;
}

/* "b" was a link to the file "a", and the cleanup after its unlink is delayed. It drops "b" from
 * the file record just after an exchange has listed that name again. */
static bool an_exchanged_file_keeps_its_new_name_in_its_record(void)
{
    struct call unlink = {0}, exchange = {0};
    cluster_start(3);
    mount_both();
    mounted_create(here, "/a", "linked");
    must(mounted_link(here, "/a", "/b"));
    must(mounted_stat(there, "/b"));
    mounted_stall(there, "b");
    fs_unlink(mounted_fs(there), FS_ROOT, "b", call_on_answer, &unlink);
    mounted_await_stall(there);
    mounted_create(here, "/b", "other");

    mounted_stall(here, KEY_FILES);
    fs_rename(mounted_fs(here), FS_ROOT, "a", FS_ROOT, "b", FS_RENAME_EXCHANGE, call_on_answer,
              &exchange);
    mounted_await_stall(here);
    mounted_resume(there);
    must(call_wait(&unlink));
    cluster_run_ms(100);
    mounted_resume(here);
    must(call_wait(&exchange));

    cluster_run_ms(CLEANUP_MS);
    assert_true(mounted_file_has(there, "/a", "other"));
    bool holds = mounted_file_has(there, "/b", "linked");
    unmount_both();
    return holds;
}

/* The creator may rename an inline file without asking whether another mount has it open. A new
 * file at the old name, as in a log rotation, leaves no trace of the rename there. */
static bool a_write_follows_a_small_file_that_its_creator_renames(void)
{
    uint64_t handle;
    cluster_start(3);
    mount_both();
    mounted_create(here, "/old", "first");
    must(mounted_open(there, "/old", O_WRONLY, &handle));
    must(mounted_rename(here, "/old", "/new"));
    mounted_create(here, "/old", "other");
    must(mounted_write(there, handle, "later"));
    must(mounted_close(there, handle));
    bool holds = mounted_file_has(here, "/new", "later") && mounted_file_has(here, "/old", "other");
    unmount_both();
    return holds;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(two_directories_do_not_move_below_each_other, move_turnless),
        RULE_TEST(a_create_does_not_bring_back_the_old_name, move_revived),
        RULE_TEST(an_exchanged_file_keeps_its_new_name_in_its_record, move_unlisted),
        RULE_TEST(a_write_follows_a_small_file_that_its_creator_renames, own_unasked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
