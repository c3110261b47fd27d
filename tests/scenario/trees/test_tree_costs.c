/* The round trips of rm -r and cp -r, on a network where nothing else takes time. */
#include "forest.h"

#include "tree/copy.h"
#include "tree/trash_job.h"
#include "vfs/vfs_trash.h"

#include <stdlib.h>

enum { DIRECTORIES = 100, FILES_IN_EACH = 100, NAMES = 1 + DIRECTORIES * (1 + FILES_IN_EACH) };

static uint64_t removed;

static bool on_progress(void *arg, uint64_t count)
{
    (void)arg;
    removed = count;
    return true;
}

static void on_done(void *arg, int error, const char *why)
{
    reply_store(arg, &(struct vfs_result){.error = error, .why = why});
}

static unsigned round_trips_to_remove(const char *path, enum trash_effort effort)
{
    struct reply reply = {0};
    char name[TRASH_NAME_SIZE];
    uint64_t began_us = cluster_now_us(), id = trash_id_new(mounted_face(mounted));
    trash_name_format(id, name);
    vfs_check_removable(vfs, (struct vfs_path){.text = path}, reply_store, &reply);
    assert_int_equal(wait_for_reply(&reply), 0);
    vfs_move_to_trash(vfs, (struct vfs_path){.text = path}, (struct toystore_op){0}, name,
                      reply_store, &reply);
    assert_int_equal(wait_for_reply(&reply), 0);
    trash_job_start(&(struct trash_job_options){.vfs = vfs,
                                                .entry = {.id = id, .path = slice_str(path)},
                                                .claim = CLAIM_ADD,
                                                .effort = effort,
                                                .on_progress = on_progress,
                                                .done = on_done,
                                                .arg = &reply});
    assert_int_equal(wait_for_reply(&reply), 0);
    unsigned round_trips = round_trips_since(began_us);
    print_message("removing %s: %u round trips\n", path, round_trips);
    assert_int_equal(mounted_stat(mounted, path), -ENOENT);
    return round_trips;
}

static bool copy_on_failure(void *arg, const char *path, mode_t kind, const struct reply *failure)
{
    (void)arg;
    (void)kind;
    fail_msg("%s: %s", path, failure->why);
    return false;
}

static bool copy_on_progress(void *arg)
{
    (void)arg;
    return true;
}

static void copy_on_done(void *arg, enum copy_outcome outcome, const struct reply *failure)
{
    assert_null(failure);
    assert_int_equal(outcome, COPY_DONE);
    set_flag(arg);
}

static void cloning_and_reaping_take_a_tenth_of_a_round_trip_per_name(void **state)
{
    struct scratch_map links = {.scratch = &spill};
    struct clone_totals totals = {0};
    bool is_done = false;
    (void)state;
    make_tree("source", DIRECTORIES, FILES_IN_EACH);
    uint64_t began_us = cluster_now_us();
    copy_start(&(struct copy_options){.clone = {.source = vfs,
                                                .from = {.text = "source"},
                                                .links = &links,
                                                .totals = &totals,
                                                .on_failure = copy_on_failure,
                                                .on_progress = copy_on_progress,
                                                .arg = &is_done},
                                      .target = vfs,
                                      .path = "copy",
                                      .done = copy_on_done});
    cluster_run_until(&is_done, PATIENCE_MS);
    unsigned cloning = round_trips_since(began_us);
    print_message("cloning: %u round trips\n", cloning);
    close_vfs();
    open_vfs();
    unsigned reaping = round_trips_to_remove("copy", TRASH_REAPS);
    assert_int_equal(totals.names, NAMES);
    assert_int_equal(removed, NAMES);
    assert_in_range(cloning, 1, NAMES / 10);
    assert_in_range(reaping, 1, NAMES / 10);
    scratch_map_free(&links);
}

/* The first removal of a cluster also creates the trash. */
static void detaching_takes_the_same_at_any_size(void **state)
{
    (void)state;
    make_tree("first", 1, 1);
    round_trips_to_remove("first", TRASH_LEAVES_TO_NODES);
    make_tree("small", 3, 2);
    assert_in_range(round_trips_to_remove("small", TRASH_LEAVES_TO_NODES), 1, 20);
    make_tree("large", getenv("TOYSTORE_LONG") != NULL ? 100 : 3, 1000);
    assert_in_range(round_trips_to_remove("large", TRASH_LEAVES_TO_NODES), 1, 20);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(detaching_takes_the_same_at_any_size),
        cmocka_unit_test(cloning_and_reaping_take_a_tenth_of_a_round_trip_per_name),
    };
    return cmocka_run_group_tests(tests, forest_set_up, forest_tear_down);
}
