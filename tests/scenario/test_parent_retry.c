/* A mount whose check of the parent fails after a create repeats it
 * (protocol/directory-rename.md#removed-parents). Another client has removed /top/d without seeing
 * the new name f, and dies before it lists d again. */
#include "mounted.h"

#define SIBLINGS_MAX FS_SIBLINGS_MAX /* the core has a constant of that name */
#include "fs/core/inodes/inode.h"
#undef SIBLINGS_MAX
#include "rules/key.h"

#include <stdlib.h>

enum { SETTLE_MS = 200000, KEY_SIZE = 200 };

enum fault { FAULT_NONE, FAULT_FAILS, FAULT_SLOPPY };

static struct {
    struct mounted *mount;
    struct fs *fs;
    char d[KEY_SIZE];
    enum fault fault;  /* of the reads of d, once f has been put */
    bool has_put;      /* f */
    unsigned fails_in; /* the reply to the n-th request from now is lost; 0: none */
    unsigned protocol;
} run;

struct reply_to {
    toystore_done_fn *done;
    void *arg;
    enum fault fault;
};

static void must(int error)
{
    assert_int_equal(error, 0);
}

static void faulty_on_result(void *arg, const struct toystore_result *result)
{
    struct reply_to to = *(struct reply_to *)arg;
    struct toystore_result changed = *result;
    free(arg);
    if (to.fault == FAULT_FAILS)
        changed = (struct toystore_result){.status = TOYSTORE_UNAVAILABLE, .message = ""};
    changed.sloppy = to.fault == FAULT_SLOPPY;
    to.done(to.arg, &changed);
}

static int faulty_submit(void *arg, const struct toystore_request *request, toystore_done_fn *done,
                         void *done_arg)
{
    struct reply_to to = {done, done_arg, FAULT_NONE};
    struct slice key = slice_public(request->key);
    if (request->type == TOYSTORE_PUT && slice_equal(key_name(key), slice_str("f")))
        run.has_put = true;
    if (run.has_put && request->type != TOYSTORE_PUT && slice_equal(key, slice_str(run.d)))
        to.fault = run.fault;
    if (run.fails_in > 0 && --run.fails_in == 0)
        to.fault = FAULT_FAILS;
    return mounted_face(run.mount)->submit(arg, request, faulty_on_result,
                                           base_copy(&to, sizeof to));
}

static struct inode *inode_of(const char *path)
{
    return inode_get(run.fs, mounted_node(run.mount, path));
}

static void start(enum fault fault)
{
    memset(&run, 0, sizeof run);
    cluster_keeps_past(false);
    cluster_start(3);
    run.mount = mounted_new(cluster_join_client());
    run.fs = mounted_fs(run.mount);
    cluster_run_ms(5000);
    must(mounted_mkdir(run.mount, "/top"));
    must(mounted_mkdir(run.mount, "/top/d"));
    must(mounted_mkdir(run.mount, "/directory"));
    mounted_create(run.mount, "/file", "text");
    struct slice key = inode_key(inode_of("/top/d"));
    memcpy(run.d, key.data, key.size);
    run.fault = fault;
    run.fs->face.submit = faulty_submit;
}

static void remove_key(const char *key)
{
    struct toystore_request put = put_request_of(key, "");
    put.change = TOYSTORE_DELETE;
    assert_int_equal(cluster_call(0, &put)->status, TOYSTORE_OK);
}

/* Ends the test's cluster. Returns the result of a stat by a new mount. */
static int finish_with_stat(const char *path)
{
    run.fault = FAULT_NONE;
    if (run.mount != NULL) {
        cluster_run_ms(SETTLE_MS);
        run.fails_in = 0;
        mounted_free(run.mount);
    }
    struct mounted *other = mounted_new(0);
    int error = mounted_stat(other, path);
    mounted_free(other);
    cluster_stop();
    return error;
}

static void create_f(void)
{
    mounted_create(run.mount, "/top/d/f", "text");
}

static void mkdir_f(void)
{
    must(mounted_mkdir(run.mount, "/top/d/f"));
}

static void link_f(void)
{
    must(mounted_link(run.mount, "/file", "/top/d/f"));
}

static void rename_file_to_f(void)
{
    must(mounted_rename(run.mount, "/file", "/top/d/f"));
}

static void rename_directory_to_f(void)
{
    must(mounted_rename(run.mount, "/directory", "/top/d/f"));
}

static void each_kind_of_new_name_keeps_its_path(void **state)
{
    static void (*const calls[])(void) = {create_f, mkdir_f, link_f, rename_file_to_f,
                                          rename_directory_to_f};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(calls); i++) {
        start(FAULT_FAILS);
        calls[i]();
        remove_key(run.d);
        cluster_run_ms(3 * SETTLE_MS);
        must(finish_with_stat("/top/d/f"));
    }
}

static void a_sloppy_read_confirms_no_directory(void **state)
{
    (void)state;
    start(FAULT_SLOPPY);
    create_f();
    remove_key(run.d);
    must(finish_with_stat("/top/d/f"));
}

/* The kernel has forgotten both directories by the time that they are recreated. */
static void each_step_of_a_recreation_may_fail(void **state)
{
    enum { REQUESTS_MAX = 20 };
    (void)state;
    for (unsigned request = 1; request <= REQUESTS_MAX; request++) {
        start(FAULT_FAILS);
        struct inode *directories[] = {inode_of("/top/d"), inode_of("/top")};
        create_f();
        cluster_run_ms(5000);
        for (size_t i = 0; i < ARRAY_COUNT(directories); i++)
            fs_forget(run.fs, directories[i]->id, directories[i]->lookups);
        remove_key(run.d);
        remove_key("top");
        run.fails_in = request;
        must(finish_with_stat("/top/d/f"));
    }
}

static void an_unmount_repeats_the_check(void **state)
{
    (void)state;
    start(FAULT_FAILS);
    create_f();
    cluster_run_ms(SETTLE_MS);
    remove_key(run.d);
    run.fault = FAULT_NONE;
    mounted_free(run.mount);
    run.mount = NULL;
    must(finish_with_stat("/top/d/f"));
}

static void a_directory_that_was_emptied_stays_removed(void **state)
{
    (void)state;
    start(FAULT_FAILS);
    create_f();
    struct mounted *other = mounted_new(0);
    must(mounted_unlink(other, "/top/d/f"));
    must(mounted_rmdir(other, "/top/d"));
    mounted_free(other);
    assert_int_equal(finish_with_stat("/top/d"), -ENOENT);
}

static unsigned protocol_of_run(void *arg)
{
    (void)arg;
    return run.protocol;
}

static void check_on_done(void *arg, int error)
{
    must(error);
    *(bool *)arg = true;
}

/* Before protocol version 3, a directory without an inode is checked by its name. */
static void directory_renames_may_become_active_during_a_check(void **state)
{
    (void)state;
    for (unsigned ms = 0; ms < 6; ms++) {
        bool is_done = false;
        start(FAULT_NONE);
        cluster_delay(1000);
        assert_int_equal(cluster_put(0, "old/f", "text"), TOYSTORE_OK);
        run.protocol = PROTOCOL_MOVES - 1;
        run.fs->face.protocol = protocol_of_run;
        parent_check(run.fs, slice_str("old/f"), check_on_done, &is_done);
        cluster_run_ms(ms);
        run.protocol = PROTOCOL_MOVES;
        cluster_run_until(&is_done, SETTLE_MS);
        run.fs->face.protocol = mounted_face(run.mount)->protocol;
        must(finish_with_stat("/old/f"));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_kind_of_new_name_keeps_its_path),
        cmocka_unit_test(a_sloppy_read_confirms_no_directory),
        cmocka_unit_test(each_step_of_a_recreation_may_fail),
        cmocka_unit_test(an_unmount_repeats_the_check),
        cmocka_unit_test(a_directory_that_was_emptied_stays_removed),
        cmocka_unit_test(directory_renames_may_become_active_during_a_check),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
