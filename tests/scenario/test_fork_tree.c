/* What a merge of two histories does to directories, renamed files and large files
 * (protocol/forks.md#merge-tasks). The nodes have the roles that rebalance/test_fork.c
 * describes. */
#include "mounted.h"
#include "warning.h"

#include "core/check/check.h"
#include "core/losses/losses.h"
#include "core/report/merge_discarded_versions.h"
#include "core/merge/merge_tasks.h"
#include "rules/key.h"
#include "rules/sibling_name.h"
#include "tree/tree_delete.h"
#include "vfs/vfs_trash.h"
#include "wire/file_pieces.h"

#include <stdio.h>

enum { ROLLED, KNOWING, IGNORANT, SETTLE_MS = 20000, BLOCK = 4096, LARGE = 100000 };

typedef void history_fn(void);

static struct mounted *mount;

static void must(int error)
{
    assert_int_equal(error, 0);
}

static void write_history(unsigned node, history_fn *history)
{
    mount = mounted_new(node);
    history();
    cluster_run_ms(15000); /* replaced chunks are deleted meanwhile */
    mounted_free(mount);
}

/* Ends with the start of the node that reveals the fork. */
static void fork_histories(history_fn *common, history_fn *first, history_fn *second)
{
    cluster_start(3);
    cluster_run_ms(10000);
    write_history(ROLLED, common);
    cluster_end(IGNORANT);
    cluster_end(ROLLED);
    cluster_take_image(ROLLED);
    cluster_restart(ROLLED);
    cluster_run_ms(3000);
    write_history(KNOWING, first);
    cluster_end(KNOWING);
    cluster_kill(ROLLED);
    cluster_restore_image(ROLLED);
    cluster_restart(ROLLED);
    cluster_restart(IGNORANT);
    cluster_run_ms(5000);
    write_history(IGNORANT, second);
    cluster_restart(KNOWING);
}

static void settle(void)
{
    cluster_run_ms(SETTLE_MS);
    mount = mounted_new(KNOWING);
}

static void merge(history_fn *common, history_fn *first, history_fn *second)
{
    fork_histories(common, first, second);
    settle();
}

/* Runs until `holds` is true of a node, and returns that node. */
static unsigned await_node(bool (*holds)(const struct core *core))
{
    for (unsigned ms = 0;; ms++) {
        assert_in_range(ms, 0, SETTLE_MS);
        for (unsigned node = 0; node < 3; node++)
            if (holds(cluster_core(node)))
                return node;
        cluster_run_ms(1);
    }
}

static const struct check_result *run_check(void)
{
    const struct check_result *result;
    uint64_t id = check_begin(cluster_core(KNOWING), slice_of(NULL, 0), slice_of(NULL, 0));
    while ((result = check_result(cluster_core(KNOWING), id)) == NULL)
        cluster_run_ms(100);
    assert_int_equal(result->summary.problem.size, 0);
    return result;
}

static void finish(void)
{
    cluster_run_ms(20000);
    mounted_free(mount);
    cluster_stop();
}

static void finish_without_damage(void)
{
    cluster_run_ms(20000);
    assert_int_equal(cluster_get(KNOWING, KEY_LOSSES)->status, TOYSTORE_NOT_FOUND);
    assert_int_equal(run_check()->finding_count, 0);
    finish();
}

/* Asserts that the only loss has these words in its reason, and this path or none. */
static void assert_loss(const char *words, const char *path)
{
    static struct loss_list losses;
    const struct toystore_result *result = cluster_get(KNOWING, KEY_LOSSES);
    assert_int_equal(result->status, TOYSTORE_OK);
    assert_true(loss_list_decode(slice_public(result->versions[0].value), &losses));
    assert_true(losses.count > 0);
    for (size_t i = 0; i < losses.count; i++) { /* each replica that has merged has its own */
        const char *listed = loss_next_path(&losses.items[i], NULL);
        assert_non_null(strstr(losses.items[i].reason, words));
        assert_string_equal(listed != NULL ? listed : "", path);
        assert_true(listed == NULL || loss_next_path(&losses.items[i], listed) == NULL);
    }
    loss_list_clear(&losses);
}

/* ---- directories ---- */

static void make_directories(void)
{
    must(mounted_mkdir(mount, "/a"));
    must(mounted_mkdir(mount, "/b"));
    must(mounted_mkdir(mount, "/b/c"));
    mounted_create(mount, "/a/file", "common");
}

static void rename_a_first(void)
{
    must(mounted_rename(mount, "/a", "/first"));
}

static void rename_a_second(void)
{
    must(mounted_rename(mount, "/a", "/second"));
}

static void assert_only_second_name(void)
{
    assert_int_equal(mounted_stat(mount, "/first"), -ENOENT);
    assert_true(mounted_file_has(mount, "/second/file", "common"));
}

static void a_directory_keeps_the_later_name(void **state)
{
    (void)state;
    merge(make_directories, rename_a_first, rename_a_second);
    assert_only_second_name();
    finish_without_damage();
}

static void tasks_outlast_a_power_cut(void **state)
{
    (void)state;
    for (unsigned delay_ms = 0; delay_ms < 400; delay_ms += 57) {
        fork_histories(make_directories, rename_a_first, rename_a_second);
        warning_raised(await_node(merge_tasks_are_pending), "merge_unfinished");
        cluster_run_ms(delay_ms);
        for (unsigned node = 0; node < 3; node++)
            cluster_power_cut(node);
        for (unsigned node = 0; node < 3; node++)
            cluster_restart(node);
        settle();
        for (unsigned node = 0; node < 3; node++)
            warning_ended(node, "merge_unfinished");
        assert_only_second_name();
        finish();
    }
}

static void write_in_a(void)
{
    mounted_create(mount, "/a/new", "second");
}

static void a_rename_and_a_new_entry_are_no_loss(void **state)
{
    (void)state;
    merge(make_directories, rename_a_first, write_in_a);
    assert_true(mounted_file_has(mount, "/first/new", "second"));
    finish_without_damage();
}

static void rotate_a(void)
{
    rename_a_first();
    must(mounted_mkdir(mount, "/a"));
    mounted_create(mount, "/a/fresh", "first");
}

static void a_new_directory_at_the_old_name_stays(void **state)
{
    (void)state;
    merge(make_directories, rotate_a, write_in_a);
    assert_true(mounted_file_has(mount, "/first/new", "second"));
    assert_true(mounted_file_has(mount, "/a/fresh", "first"));
    assert_int_equal(mounted_stat(mount, "/a/file"), -ENOENT);
    finish_without_damage();
}

static void make_output(void)
{
    must(mounted_mkdir(mount, "/output"));
    mounted_create(mount, "/output/file", "text");
}

static void two_new_directories_of_one_name_both_stay(void **state)
{
    (void)state;
    merge(make_directories, make_output, make_output);
    struct toystore_request list = {.type = TOYSTORE_LIST, .strict = 1};
    const struct toystore_result *result = cluster_call(KNOWING, &list);
    char path[100] = "";
    for (size_t i = 0; i < result->entry_count; i++) {
        struct slice name = slice_public(result->entries[i].name);
        if (key_has_prefix(name, "output.restored-"))
            snprintf(path, sizeof path, "/%.*s/file", (int)name.size, (const char *)name.data);
    }
    assert_true(path[0] != '\0' && mounted_file_has(mount, path, "text"));
    assert_true(mounted_file_has(mount, "/output/file", "text"));
    finish_without_damage();
}

static void move_a_into_b(void)
{
    must(mounted_rename(mount, "/a", "/b/c/a"));
}

static void move_b_into_a(void)
{
    must(mounted_rename(mount, "/b", "/a/b"));
}

static void a_cycle_is_a_loss_that_names_its_cure(void **state)
{
    (void)state;
    fork_histories(make_directories, move_a_into_b, move_b_into_a);
    settle();
    assert_loss("moved into each other", "");
    assert_int_equal(run_check()->finding_count, 1);
    finish();
}

static void remove_c(void)
{
    must(mounted_rmdir(mount, "/b/c"));
}

static void write_in_c(void)
{
    mounted_create(mount, "/b/c/new", "second");
}

static void a_removed_directory_with_a_new_entry_is_a_loss_with_its_path(void **state)
{
    (void)state;
    fork_histories(make_directories, remove_c, write_in_c);
    unsigned node = await_node(displaced_is_searching);
    assert_true(cluster_says(node, "status", "is searching for the paths"));
    assert_false(cluster_says(node, "status", "start the nodes"));
    settle();
    assert_loss("toystore repair", "b/c");
    finish();
}

static void write_in_a_in_place(void)
{
    uint64_t handle;
    must(mounted_open(mount, "/a/file", O_RDWR, &handle));
    must(mounted_write(mount, handle, "second"));
    must(mounted_close(mount, handle));
}

static void remove_a(void)
{
    must(mounted_unlink(mount, "/a/file"));
    must(mounted_rmdir(mount, "/a"));
}

/* No key shows that the file's directory is gone, so only the check after the merge finds it. */
static void the_check_after_a_merge_outlasts_a_restart(void **state)
{
    (void)state;
    fork_histories(make_directories, remove_a, write_in_a_in_place);
    cluster_run_ms(8000);
    for (unsigned node = 0; node < 3; node++)
        cluster_end(node);
    for (unsigned node = 0; node < 3; node++)
        cluster_restart(node);
    cluster_run_ms(6 * SETTLE_MS);
    settle();
    assert_true(cluster_says(ROLLED, "status", "toystore repair puts them into lost+found"));
    finish();
}

/* ---- large files ---- */

static struct slice filled(char letter, size_t size)
{
    static uint8_t bytes[LARGE];
    memset(bytes, letter, size);
    return slice_of(bytes, size);
}

static void write_at(const char *path, uint64_t offset, struct slice data)
{
    uint64_t handle;
    must(mounted_open(mount, path, O_RDWR | O_CREAT, &handle));
    must(mounted_pwrite(mount, handle, offset, data));
    must(mounted_fsync(mount, handle));
    must(mounted_close(mount, handle));
}

static bool has_at(const char *path, uint64_t offset, struct slice data)
{
    uint64_t handle;
    if (mounted_open(mount, path, O_RDONLY, &handle) != 0)
        return false;
    bool has = mounted_has(mount, handle, offset, data);
    must(mounted_close(mount, handle));
    return has;
}

/* Returns the path of the only conflict file of a name in the root, or NULL. */
static const char *conflict_of(const char *name)
{
    static char path[200];
    char tag[SIBLING_TAG_SIZE];
    const struct toystore_result *result = cluster_get(KNOWING, name);
    assert_in_range(result->version_count, 1, 2);
    if (result->version_count == 1)
        return NULL;
    sibling_name_tag(tag, result->versions[1].time_us, result->versions[1].node);
    snprintf(path, sizeof path, "/%s.conflict-%s", name, tag);
    return path;
}

static void make_large(void)
{
    write_at("/a", 0, filled('c', LARGE));
}

static void a_renamed_file_outlives_either_name(void **state)
{
    (void)state;
    merge(make_large, rename_a_first, rename_a_second);
    must(mounted_unlink(mount, "/second"));
    cluster_run_ms(30000);
    assert_true(has_at("/first", 0, filled('c', LARGE)));
    assert_null(conflict_of("first"));
    finish_without_damage();
}

static void append_first(void)
{
    write_at("/a", LARGE, filled('1', LARGE));
}

static void append_second(void)
{
    write_at("/a", LARGE, filled('2', LARGE));
}

/* The two versions share a chunk, which the removal of the winner deletes. */
static void assert_both_appends(void)
{
    assert_true(has_at("/a", LARGE, filled('2', LARGE)));
    assert_non_null(conflict_of("a"));
    must(mounted_rename(mount, conflict_of("a"), "/a"));
    cluster_run_ms(30000);
    assert_null(conflict_of("a"));
    assert_true(has_at("/a", 0, filled('c', LARGE)));
    assert_true(has_at("/a", LARGE, filled('1', LARGE)));
}

static void the_earlier_version_is_a_conflict_file(void **state)
{
    (void)state;
    merge(make_large, append_first, append_second);
    assert_both_appends();
    finish_without_damage();
}

static void a_chunk_that_cannot_be_cloned_is_copied(void **state)
{
    (void)state;
    fork_histories(make_large, append_first, append_second);
    cluster_lose(METHOD_LINK, true);
    cluster_run_ms(SETTLE_MS);
    settle();
    cluster_lose(METHOD_LINK, false);
    assert_both_appends();
    finish_without_damage();
}

static void a_copy_that_keeps_failing_is_a_loss(void **state)
{
    (void)state;
    fork_histories(make_large, append_first, append_second);
    cluster_lose(METHOD_HINT_PUT, true);
    cluster_run_ms(30 * SETTLE_MS);
    cluster_lose(METHOD_HINT_PUT, false);
    settle();
    assert_loss(".toystore/conflicts", "a");
    finish();
}

static void append_and_lose_a_chunk(void)
{
    append_first();
    char key[PART_KEY_SIZE_MAX];
    struct op_id file = op_from_public(cluster_get(KNOWING, "a")->versions[0].attributes.file);
    struct file_pieces pieces;
    struct file_extent last = {0};
    key_part(key, KEY_FILES, &file, NULL);
    must(file_pieces_open(slice_public(cluster_get(KNOWING, key)->versions[0].value), &pieces));
    while (pieces.extents.size > 0)
        must(file_extent_take(&pieces.extents, pieces.patches.size, &last));
    struct toystore_request delete = {.type = TOYSTORE_STORE,
                                      .key = key_part(key, KEY_CHUNKS, &file, &last.chunk),
                                      .change = TOYSTORE_DELETE,
                                      .kind = TOYSTORE_INTERNAL};
    assert_int_equal(cluster_call(KNOWING, &delete)->status, TOYSTORE_OK);
}

static void a_version_without_its_chunk_is_a_loss_within_seconds(void **state)
{
    (void)state;
    merge(make_large, append_and_lose_a_chunk, append_second);
    assert_loss("toystore repair", "a");
    assert_null(conflict_of("a"));
    finish();
}

enum { SCATTERED = 1000 };

/* So many extents need pages. The last write hides extents of a page. */
static void scatter(void)
{
    uint64_t handle;
    must(mounted_open(mount, "/a", O_RDWR, &handle));
    for (uint64_t i = 0; i < SCATTERED; i++)
        must(mounted_pwrite(mount, handle, LARGE + 2 * i * BLOCK, filled((char)i, BLOCK)));
    must(mounted_close(mount, handle));
    write_at("/a", 0, filled('1', LARGE));
}

static void a_conflict_file_has_pages_of_its_own(void **state)
{
    (void)state;
    merge(make_large, scatter, append_second);
    assert_non_null(conflict_of("a"));
    must(mounted_rename(mount, conflict_of("a"), "/a"));
    cluster_run_ms(30000);
    assert_true(has_at("/a", 0, filled('1', LARGE)));
    for (uint64_t i = 0; i < SCATTERED; i += 37)
        assert_true(has_at("/a", LARGE + 2 * i * BLOCK, filled((char)i, BLOCK)));
    finish_without_damage();
}

static void unlink_a(void)
{
    must(mounted_unlink(mount, "/a"));
}

static void an_append_beats_the_removal_of_its_file(void **state)
{
    (void)state;
    merge(make_large, append_first, unlink_a);
    assert_true(has_at("/a", 0, filled('c', LARGE)));
    assert_true(has_at("/a", LARGE, filled('1', LARGE)));
    append_second();
    assert_true(has_at("/a", LARGE, filled('2', LARGE)));
    assert_null(conflict_of("a"));
    finish_without_damage();
}

static void replace_a(void)
{
    write_at("/new", 0, filled('n', LARGE));
    must(mounted_rename(mount, "/new", "/a"));
}

static void a_replaced_file_with_an_append_is_a_conflict_file(void **state)
{
    (void)state;
    merge(make_large, append_first, replace_a);
    assert_true(has_at("/a", 0, filled('n', LARGE)));
    assert_non_null(conflict_of("a"));
    assert_true(has_at(conflict_of("a"), LARGE, filled('1', LARGE)));
    finish_without_damage();
}

static void a_lost_conflict_file_is_not_reported_as_the_file(void **state)
{
    char key[PART_KEY_SIZE_MAX];
    (void)state;
    merge(make_large, append_first, replace_a);
    const char *conflict = conflict_of("a");
    struct op_id file = op_from_public(cluster_get(KNOWING, "a")->versions[1].attributes.file);
    key_part(key, KEY_FILES, &file, NULL);
    for (unsigned node = 0; node < 3; node++)
        cluster_corrupt(node, key);
    const struct check_result *result = run_check();
    size_t live = 0;
    for (size_t i = 0; i < result->finding_count; i++) {
        const struct check_finding *finding = &result->findings[i];
        live += finding->live;
        assert_true(!finding->live || slice_equal(finding->path, slice_str(conflict + 1)));
    }
    assert_true(live > 0);
    must(mounted_unlink(mount, conflict));
    assert_true(has_at("/a", 0, filled('n', LARGE)));
    finish();
}

static void a_name_without_its_record_can_be_removed(void **state)
{
    char key[PART_KEY_SIZE_MAX];
    (void)state;
    cluster_start(3);
    cluster_run_ms(10000);
    write_history(ROLLED, make_large);
    struct op_id file = op_from_public(cluster_get(KNOWING, "a")->versions[0].attributes.file);
    key_part(key, KEY_FILES, &file, NULL);
    for (unsigned node = 0; node < 3; node++)
        cluster_corrupt(node, key);
    cluster_get(KNOWING, key);
    settle();
    assert_int_equal(cluster_get(KNOWING, key)->status, TOYSTORE_NOT_FOUND);
    must(mounted_unlink(mount, "/a"));
    assert_int_equal(cluster_get(KNOWING, "a")->status, TOYSTORE_NOT_FOUND);
    finish();
}

static void chmod_a(void)
{
    must(mounted_chmod(mount, "/a", 0600));
}

static void a_later_chmod_keeps_an_append(void **state)
{
    (void)state;
    merge(make_large, append_first, chmod_a);
    assert_true(has_at("/a", LARGE, filled('1', LARGE)));
    assert_int_equal(mounted_mode(mount, "/a") & 0777, 0600);
    assert_null(conflict_of("a"));
    finish_without_damage();
}

static void a_later_rename_keeps_an_append(void **state)
{
    (void)state;
    merge(make_large, append_first, rename_a_second);
    assert_true(has_at("/second", LARGE, filled('1', LARGE)));
    assert_null(conflict_of("second"));
    finish_without_damage();
}

static void make_small(void)
{
    mounted_create(mount, "/a", "common");
}

static void append_small(void)
{
    write_at("/a", strlen("common"), slice_str(" first"));
}

static void a_later_chmod_does_not_hide_the_append_to_a_small_file(void **state)
{
    (void)state;
    merge(make_small, append_small, chmod_a);
    assert_true(mounted_file_has(mount, "/a", "common first"));
    finish_without_damage();
}

/* ---- calls that mounted.h lacks ---- */

static struct {
    bool is_done;
    int error;
    uint64_t handle;
    struct vfs_node *node;
} call;

static void call_on_answer(void *arg, const struct fs_answer *answer)
{
    (void)arg;
    call.is_done = true;
    call.error = answer->error;
    call.handle = answer->handle;
}

static void call_on_result(void *arg, const struct vfs_result *result)
{
    if (arg != NULL)
        call.node = vfs_node_ref(result->node);
    call_on_answer(NULL, &(struct fs_answer){.error = result->error});
}

static void call_on_reaped(void *arg, int error, const char *why)
{
    (void)why;
    call_on_answer(arg, &(struct fs_answer){.error = error});
}

static void call_on_freed(void *arg)
{
    call_on_answer(arg, &(struct fs_answer){0});
}

static int call_wait(void)
{
    cluster_run_until(&call.is_done, SETTLE_MS);
    call.is_done = false;
    return call.error;
}

/* ---- permissions ---- */

static void overwrite_large(void)
{
    write_at("/a", 0, filled('1', LARGE));
}

static void overwrite_small(void)
{
    write_at("/a", 0, slice_str("COMMON"));
}

static void a_chmod_survives_in_either_history(void **state)
{
    static const struct {
        history_fn *common, *chmod, *other;
        const char *path;
    } cases[] = {{make_large, chmod_a, append_first, "/a"},
                 {make_large, chmod_a, overwrite_large, "/a"},
                 {make_small, chmod_a, append_small, "/a"},
                 {make_small, chmod_a, overwrite_small, "/a"},
                 {make_directories, chmod_a, write_in_a, "/a"},
                 {make_directories, chmod_a, rename_a_second, "/second"}};
    unsigned dropped = 0;
    (void)state;
    for (size_t i = 0; i < 2 * ARRAY_COUNT(cases); i++) {
        history_fn *histories[] = {cases[i / 2].chmod, cases[i / 2].other};
        merge(cases[i / 2].common, histories[i % 2], histories[1 - i % 2]);
        if ((mounted_mode(mount, cases[i / 2].path) & 0777) != 0600) {
            print_error("case %zu drops the chmod of history %zu\n", i / 2, i % 2 + 1);
            dropped++;
        }
        finish_without_damage();
    }
    assert_int_equal(dropped, 0);
}

static void chmod_and_append(void)
{
    chmod_a();
    append_first();
}

static void set_old_times(void)
{
    fs_setattr(mounted_fs(mount), mounted_node(mount, "/a"), 0, &(struct stat){0},
               FS_SET_ATIME | FS_SET_MTIME, (struct fs_caller){0}, call_on_answer, NULL);
    must(call_wait());
}

/* These set the ctime as a chmod does, and must not bring the old mode back. */
static void a_rename_or_old_times_undo_no_chmod(void **state)
{
    (void)state;
    merge(make_large, chmod_and_append, rename_a_second);
    assert_int_equal(mounted_mode(mount, "/second") & 0777, 0600);
    finish_without_damage();
    merge(make_large, chmod_and_append, set_old_times);
    assert_int_equal(mounted_mode(mount, "/a") & 0777, 0600);
    finish_without_damage();
}

static void chmod_a_for_group(void)
{
    must(mounted_chmod(mount, "/a", 0660));
}

static void two_chmods_of_a_file_give_a_conflict_file(void **state)
{
    static history_fn *const makers[] = {make_small, make_large};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(makers); i++) {
        merge(makers[i], chmod_a, chmod_a_for_group);
        assert_int_equal(mounted_mode(mount, "/a") & 0777, 0660);
        assert_non_null(conflict_of("a"));
        assert_int_equal(mounted_mode(mount, conflict_of("a")) & 0777, 0400); /* read-only */
        finish_without_damage();
    }
}

static void two_chmods_of_a_directory_are_a_loss_with_its_path(void **state)
{
    (void)state;
    merge(make_directories, chmod_a, chmod_a_for_group);
    assert_int_equal(mounted_mode(mount, "/a") & 0777, 0660);
    assert_loss("one version is not kept", "a");
    finish();
}

/* ---- a merging node that stops before its tasks end ---- */

static void lose_reads(bool lost)
{
    cluster_lose(METHOD_GET, lost);
    cluster_lose(METHOD_LEASE, lost);
}

/* ROLLED merges, and the others recover from it. */
static node_id merge_and_kill(history_fn *common, history_fn *first, history_fn *second)
{
    fork_histories(common, first, second);
    lose_reads(true);
    assert_int_equal(await_node(merge_tasks_are_pending), ROLLED);
    cluster_run_ms(5000);
    node_id merger = cluster_id(ROLLED);
    cluster_kill(ROLLED);
    lose_reads(false);
    settle();
    return merger;
}

static void the_tasks_of_a_removed_node_are_a_loss(void **state)
{
    (void)state;
    node_id merger = merge_and_kill(make_large, append_first, append_second);
    assert_int_equal(cluster_change(KNOWING, "remove", merger, true, false), TOYSTORE_OK);
    cluster_run_ms(2 * SETTLE_MS);
    assert_loss("one version is not kept", "a");
    warning_ended(KNOWING, "merge_unfinished");
    finish();
}

static void the_tasks_of_a_node_that_is_set_back_again_are_no_silent_loss(void **state)
{
    (void)state;
    merge_and_kill(make_large, append_first, append_second);
    cluster_restore_image(ROLLED);
    cluster_restart(ROLLED);
    cluster_run_ms(10 * SETTLE_MS);
    assert_loss("one version is not kept", "a");
    finish();
}

static void the_others_wait_for_the_tasks_of_a_stopped_node(void **state)
{
    (void)state;
    merge_and_kill(make_large, append_first, append_second);
    cluster_run_ms(10 * SETTLE_MS);
    warning_raised(KNOWING, "merge_unfinished");
    cluster_restart(ROLLED);
    cluster_run_ms(SETTLE_MS);
    warning_ended(KNOWING, "merge_unfinished");
    assert_both_appends();
    finish_without_damage();
}

static void slow_tasks_are_no_loss(void **state)
{
    (void)state;
    fork_histories(make_large, append_first, append_second);
    cluster_lose(METHOD_HINT_PUT, true);
    cluster_run_ms(5 * SETTLE_MS);
    assert_true(merge_tasks_are_pending(cluster_core(ROLLED)));
    cluster_lose(METHOD_HINT_PUT, false);
    settle();
    assert_non_null(conflict_of("a"));
    finish_without_damage();
}

/* ---- the stale name of a directory that both histories have renamed ---- */

static struct vfs *vfs_of_mount(void)
{
    return vfs_new(&(struct vfs_config){
        .face = *mounted_face(mount), .timeout_ms = 10000, .durable = true, .strict = 1});
}

static void finish_with_second_name(struct vfs *vfs)
{
    if (vfs != NULL) {
        vfs_free(vfs, call_on_freed, NULL);
        call_wait();
    }
    cluster_restart(ROLLED);
    cluster_run_ms(SETTLE_MS);
    assert_only_second_name();
    finish_without_damage();
}

/* rm -r opens each directory before it unlinks the entries. */
static void a_mount_removes_nothing_through_a_stale_name(void **state)
{
    (void)state;
    merge_and_kill(make_directories, rename_a_first, rename_a_second);
    fs_opendir(mounted_fs(mount), mounted_node(mount, "/first"), (struct fs_caller){0},
               call_on_answer, NULL);
    if (call_wait() == 0) {
        fs_releasedir(mounted_fs(mount), call.handle);
        must(mounted_unlink(mount, "/first/file"));
    }
    finish_with_second_name(NULL);
}

static void the_command_removes_nothing_through_a_stale_name(void **state)
{
    static const char *const paths[] = {"first", "first/file"};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(paths); i++) {
        merge_and_kill(make_directories, rename_a_first, rename_a_second);
        struct vfs *vfs = vfs_of_mount();
        vfs_check_removable(vfs, (struct vfs_path){.text = paths[i]}, call_on_result, NULL);
        assert_int_equal(call_wait(), -ENOENT);
        finish_with_second_name(vfs);
    }
}

static bool call_on_progress(void *arg, uint64_t removed)
{
    (void)arg;
    (void)removed;
    return true;
}

static void a_reaper_spares_a_directory_with_a_stale_name_in_its_tree(void **state)
{
    (void)state;
    merge_and_kill(make_directories, move_a_into_b, rename_a_second);
    struct vfs *vfs = vfs_of_mount();
    vfs_stat(vfs, (struct vfs_path){.text = "b"}, call_on_result, &call);
    must(call_wait());
    vfs_move_to_trash(vfs, (struct vfs_path){.text = "b"}, vfs_node_identity(call.node).file,
                      "0000000000000001", call_on_result, NULL);
    vfs_node_unref(call.node);
    must(call_wait());
    reap_start(&(struct reap_options){
        .vfs = vfs, .id = 1, .on_progress = call_on_progress, .done = call_on_reaped});
    must(call_wait());
    finish_with_second_name(vfs);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_directory_keeps_the_later_name),
        cmocka_unit_test(tasks_outlast_a_power_cut),
        cmocka_unit_test(a_rename_and_a_new_entry_are_no_loss),
        cmocka_unit_test(a_new_directory_at_the_old_name_stays),
        cmocka_unit_test(two_new_directories_of_one_name_both_stay),
        cmocka_unit_test(a_cycle_is_a_loss_that_names_its_cure),
        cmocka_unit_test(a_removed_directory_with_a_new_entry_is_a_loss_with_its_path),
        cmocka_unit_test(the_check_after_a_merge_outlasts_a_restart),
        cmocka_unit_test(a_renamed_file_outlives_either_name),
        cmocka_unit_test(the_earlier_version_is_a_conflict_file),
        cmocka_unit_test(a_chunk_that_cannot_be_cloned_is_copied),
        cmocka_unit_test(a_copy_that_keeps_failing_is_a_loss),
        cmocka_unit_test(a_version_without_its_chunk_is_a_loss_within_seconds),
        cmocka_unit_test(a_conflict_file_has_pages_of_its_own),
        cmocka_unit_test(an_append_beats_the_removal_of_its_file),
        cmocka_unit_test(a_replaced_file_with_an_append_is_a_conflict_file),
        cmocka_unit_test(a_lost_conflict_file_is_not_reported_as_the_file),
        cmocka_unit_test(a_name_without_its_record_can_be_removed),
        cmocka_unit_test(a_later_chmod_keeps_an_append),
        cmocka_unit_test(a_later_rename_keeps_an_append),
        cmocka_unit_test(a_later_chmod_does_not_hide_the_append_to_a_small_file),
        cmocka_unit_test(a_chmod_survives_in_either_history),
        cmocka_unit_test(a_rename_or_old_times_undo_no_chmod),
        cmocka_unit_test(two_chmods_of_a_file_give_a_conflict_file),
        cmocka_unit_test(two_chmods_of_a_directory_are_a_loss_with_its_path),
        cmocka_unit_test(the_tasks_of_a_removed_node_are_a_loss),
        cmocka_unit_test(the_tasks_of_a_node_that_is_set_back_again_are_no_silent_loss),
        cmocka_unit_test(the_others_wait_for_the_tasks_of_a_stopped_node),
        cmocka_unit_test(slow_tasks_are_no_loss),
        cmocka_unit_test(a_mount_removes_nothing_through_a_stale_name),
        cmocka_unit_test(the_command_removes_nothing_through_a_stale_name),
        cmocka_unit_test(a_reaper_spares_a_directory_with_a_stale_name_in_its_tree)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
