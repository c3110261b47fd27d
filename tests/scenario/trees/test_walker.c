/* The steps of a walk, their order, and its read-ahead. */
#include "forest.h"

#include "tree/paths.h"
#include "tree/walker.h"

#include <stdlib.h>

static struct walker *walker;
static bool is_woken;

static void begin(const char *top, struct walk_options options)
{
    options.wake = set_flag;
    options.arg = &is_woken;
    walker = walker_new(vfs, (struct vfs_path){.text = top}, &options);
}

/* Returns NULL at the end, and has then freed the walker. */
static const struct walk_step *next(void)
{
    const struct walk_step *step;
    while ((step = walker_next(walker)) == NULL) {
        assert_true(walker_is_busy(walker));
        is_woken = false;
        cluster_run_until(&is_woken, PATIENCE_MS);
    }
    if (step->event != WALK_END)
        return step;
    assert_false(walker_is_busy(walker));
    walker_free(walker);
    return NULL;
}

/* Describes the remaining steps as "+entered file -left !unreadable". `action` runs at `at`. */
static void expect_steps(const char *expected, const char *at, void (*action)(struct walker *))
{
    static const char *const marks[] = {
        [WALK_FILE] = "", [WALK_ENTER] = "+", [WALK_LEAVE] = "-", [WALK_UNREADABLE] = "!"};
    char steps[400] = "", word[60];
    const struct walk_step *step;
    while ((step = next()) != NULL) {
        snprintf(word, sizeof word, "%s%s%s", marks[step->event], step->path,
                 step->failure != NULL ? "(failed)"
                 : step->is_empty      ? "(empty)"
                                       : "");
        snprintf(steps + strlen(steps), sizeof steps - strlen(steps), "%s%s", *steps ? " " : "",
                 word);
        if (at != NULL && strcmp(word, at) == 0)
            action(walker);
    }
    assert_string_equal(steps, expected);
}

static bool wants_no_f0(void *arg, const char *path, const struct vfs_entry *entry)
{
    (void)arg;
    return strcmp(path, "d1") != 0 || strcmp(entry->name, "f0") != 0;
}

static void steps_nest_and_can_be_left_out(void **state)
{
    const struct walk_options sorted = {.detail = VFS_LIST_BRIEF, .sort_space = &spill};
    (void)state;
    make_tree("small", 2, 2);
    make_directory("small/d0/e");
    begin("small", sorted);
    expect_steps("+ +d0 +d0/e -d0/e(empty) d0/f0 d0/f1 -d0 +d1 d1/f0 d1/f1 -d1 -", NULL, NULL);
    begin("small", sorted);
    expect_steps("+ +d0 -d0 +d1 d1/f0 d1/f1 -d1 -", "+d0", walker_skip);
    begin("small", sorted);
    expect_steps("+ +d0 +d0/e -d0/e(empty) d0/f0 -d0 -", "d0/f0", walker_stop);
    begin("small", (struct walk_options){.sort_space = &spill, .wants = wants_no_f0});
    expect_steps("+ +d0 +d0/e -d0/e(empty) d0/f0 d0/f1 -d0 +d1 d1/f1 -d1 -", NULL, NULL);
    begin("small/d0/f0", sorted);
    expect_steps("", NULL, NULL);
    begin("missing", sorted);
    expect_steps("!(failed)", NULL, NULL);
}

/* Returns the number of files. */
static unsigned walk_in_order(const char *top, enum vfs_list_detail detail)
{
    char previous[100] = "";
    unsigned files = 0;
    const struct walk_step *step;
    begin(top, (struct walk_options){.detail = detail, .sort_space = &spill});
    while ((step = next()) != NULL) {
        assert_null(step->failure);
        if (step->event == WALK_LEAVE || step->depth == 0)
            continue;
        assert_true(path_compare(previous, step->path) < 0);
        snprintf(previous, sizeof previous, "%s", step->path);
        files += step->event == WALK_FILE;
    }
    return files;
}

static void a_directory_of_several_pages_is_sorted(void **state)
{
    char path[40];
    (void)state;
    make_files("wide", 2 * VFS_LIST_MAX + 500);
    for (unsigned i = 0; i < 20; i++) {
        snprintf(path, sizeof path, "wide/f%u.d", i);
        make_files(path, 2);
    }
    assert_int_equal(walk_in_order("wide", VFS_LIST_NAMES), 2 * VFS_LIST_MAX + 540);
    assert_int_equal(walk_in_order("wide", VFS_LIST_BRIEF), 2 * VFS_LIST_MAX + 540);
    assert_true(spill.extent_count > 0);
    assert_int_equal(spill.free_extents.size, spill.extent_count * sizeof(uint32_t));
}

static void small_directories_share_their_round_trips(void **state)
{
    (void)state;
    make_tree("many", 200, 1);
    uint64_t began_us = cluster_now_us();
    assert_int_equal(walk_in_order("many", VFS_LIST_BRIEF), 200);
    assert_in_range(round_trips_since(began_us), 1, 100);
}

static void cut_off(struct walker *unused)
{
    (void)unused;
    for (unsigned node = 0; node < 3; node++)
        cluster_pause(node);
}

static void a_directory_that_cannot_be_listed_is_not_empty(void **state)
{
    (void)state;
    make_tree("silent", 1, 1);
    close_vfs();
    vfs = vfs_new(
        &(struct vfs_config){.face = *mounted_face(mounted), .strict = 1, .timeout_ms = 2000});
    begin("silent", (struct walk_options){.detail = VFS_LIST_NAMES});
    expect_steps("+ -(failed)", "+", cut_off);
    for (unsigned node = 0; node < 3; node++)
        cluster_continue(node);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(steps_nest_and_can_be_left_out),
        cmocka_unit_test(a_directory_of_several_pages_is_sorted),
        cmocka_unit_test(small_directories_share_their_round_trips),
        cmocka_unit_test(a_directory_that_cannot_be_listed_is_not_empty),
    };
    return cmocka_run_group_tests(tests, forest_set_up, forest_tear_down);
}
