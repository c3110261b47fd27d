/* The sweep of leftovers over the double of the store. One request of a replacement or a removal
 * fails, with or without effect. The same process or the next one must then delete every file that
 * has no name, and no other. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "../store_double.h"

#include "fs/core/requests/file_cleanup_retry.h"
#include "vfs/vfs_file_install.h"
#include "vfs/vfs_priv.h"

enum { LARGE = 600000, SMALL = 4096, STEPS_MAX = 200000, LONG_MS = 200000 };

static uint8_t content[LARGE], buffer[LARGE + 1];
static struct leftover_sweep sweep;
static struct vfs *vfs;
static struct vfs_result last; /* its pointers are not valid, except `file` */
static bool is_done;
static const struct vfs_path name = {.text = "file"};

static void on_result(void *arg, const struct vfs_result *result)
{
    (void)arg;
    last = *result;
    is_done = true;
}

static void on_freed(void *arg)
{
    on_result(arg, &(struct vfs_result){0});
}

static int wait_done(void)
{
    for (unsigned i = 0; i < STEPS_MAX && !is_done; i++)
        pass_ms(1);
    assert_true(is_done);
    is_done = false;
    return last.error;
}

static void process_begin(void)
{
    struct vfs_config config = {.face = double_face, .durable = true, .strict = 1};
    leftover_sweep_init(&sweep, double_face);
    config.face.leftovers = &sweep.leftovers;
    vfs = vfs_new(&config);
}

/* Appends the notes that remain to `spool`. */
static void process_end(struct buf *spool)
{
    leftover_sweep_halt(&sweep);
    vfs_free(vfs, on_freed, NULL);
    wait_done();
    leftover_sweep_collect(&sweep.leftovers);
    leftovers_encode(&sweep.leftovers, spool);
    leftover_sweep_destroy(&sweep);
}

static void restart(void)
{
    struct buf spool = {0};
    process_end(&spool);
    process_begin();
    assert_int_equal(leftovers_decode(&sweep.leftovers, buf_slice(&spool)), 0);
    buf_free(&spool);
}

static int install(size_t size)
{
    struct vfs_file *file = vfs_stage(vfs);
    vfs_write(file, 0, slice_of(content, size), on_result, NULL);
    wait_done();
    vfs_install(file, name, &(struct vfs_placement){0}, on_result, NULL);
    int error = wait_done();
    vfs_close(file);
    return error;
}

/* Returns the size of the file, which must be readable, or 0 if there is none. */
static size_t stored_size(void)
{
    vfs_open(vfs, name, on_result, NULL);
    if (wait_done() == -ENOENT)
        return 0;
    assert_int_equal(last.error, 0);
    struct vfs_file *file = last.file;
    vfs_read(file, 0, buffer, sizeof buffer, on_result, NULL);
    assert_int_equal(wait_done(), 0);
    vfs_close(file);
    assert_memory_equal(buffer, content, last.size);
    return last.size;
}

static size_t keys_with(const char *text)
{
    size_t count = 0;
    MAP_EACH(entry, &store.versions)
    {
        struct slice key = map_key(entry);
        count += double_visible(entry->value) && memmem(key.data, key.size, text, strlen(text));
    }
    return count;
}

struct trial {
    size_t old_size, new_size; /* 0: no file */
    bool has_effect, restarts;
    size_t waits_for_session; /* the failures after which a file has stayed until then */
};

/* Returns false if the change made fewer than `request` requests. */
static bool fail_one_request(struct trial *trial, size_t request)
{
    struct buf spool = {0};
    int error;
    store_open();
    store.protocol = 6;
    store.session = 1;
    process_begin();
    if (trial->old_size > 0)
        assert_int_equal(install(trial->old_size), 0);
    pass_ms(LONG_MS);
    store.fail_at = store.requests + request;
    store.fail_done = trial->has_effect;
    if (trial->new_size > 0) {
        error = install(trial->new_size);
    } else {
        vfs_remove(vfs, name, VFS_UNLINK, NULL, on_result, NULL);
        error = wait_done();
    }
    if (error == 0 && trial->old_size > SMALL) /* its chunks wait for readers */
        assert_true(leftover_sweep_has_cleanups(&sweep));
    if (trial->restarts)
        restart();
    pass_ms(LONG_MS);
    bool is_reached = store.requests >= store.fail_at;
    store.fail_at = 0;
    trial->waits_for_session += sweep.leftovers.by_id.count > 0;
    store.ended = store.session;
    pass_ms(LONG_MS);

    size_t size = stored_size();
    assert_true(size == trial->new_size || (error < 0 && size == trial->old_size));
    assert_int_equal(keys_with("/files/"), size > SMALL);
    if (size == 0 && trial->new_size == 0)
        assert_int_equal(keys_with("/chunks/"), 0);
    assert_false(leftover_sweep_has_cleanups(&sweep));
    process_end(&spool);
    buf_free(&spool);
    store_close();
    return is_reached;
}

/* Returns how often a file has waited for the end of its writer's session. */
static size_t fail_each_request(size_t old_size, size_t new_size)
{
    struct trial trial = {.old_size = old_size, .new_size = new_size};
    for (size_t i = 0; i < sizeof content; i++)
        content[i] = (uint8_t)(i * 7 + i / 251);
    for (unsigned variant = 0; variant < 4; variant++) {
        trial.has_effect = (variant & 1) != 0;
        trial.restarts = (variant & 2) != 0;
        for (size_t request = 1; fail_one_request(&trial, request); request++)
            continue;
    }
    return trial.waits_for_session;
}

static void a_removal_is_finished(void **state)
{
    (void)state;
    assert_int_equal(fail_each_request(LARGE, 0), 0);
}

static void a_failed_upload_leaves_no_record(void **state)
{
    (void)state;
    assert_int_equal(fail_each_request(0, LARGE), 0);
    assert_int_equal(fail_each_request(LARGE, LARGE - 1), 0);
    assert_int_equal(fail_each_request(LARGE, SMALL), 0);
}

static void a_put_that_may_replace_an_inline_file_keeps_its_record(void **state)
{
    (void)state;
    assert_true(fail_each_request(SMALL, LARGE) > 0);
}

/* A mount that denied this would give up the chunks of an S3 upload that it is still serving. */
static void a_mount_has_the_files_of_its_uploads_open(void **state)
{
    (void)state;
    struct buf spool = {0};
    store_open();
    store.protocol = 6;
    store.session = 1;
    process_begin();
    struct fs *mount = fs_new(&(struct fs_config){.face = vfs->config.face});
    struct vfs_file *upload = vfs_stage(vfs);
    vfs_write(upload, 0, slice_of(content, LARGE), on_result, NULL);
    assert_int_equal(wait_done(), 0);
    pass_ms(LONG_MS);
    struct toystore_op file = vfs_content(upload)->file;
    assert_true(fs_process_has_file_open(mount, &file));
    vfs_close(upload);
    pass_ms(LONG_MS);
    assert_false(fs_process_has_file_open(mount, &file));
    fs_free(mount);
    process_end(&spool);
    buf_free(&spool);
    store_close();
}

/* As when a file is rewritten for days, while every deletion fails. */
static void the_pieces_of_one_note_are_bounded(void **state)
{
    static struct fs fs;
    struct leftovers leftovers;
    struct toystore_op file = {.session = {1}, .sequence = 1};
    (void)state;
    leftovers_init(&leftovers);
    fs.face = double_face;
    fs.face.leftovers = &leftovers;
    for (unsigned round = 0; round < 2; round++) {
        for (size_t i = 0; i < LEFTOVERS_MAX + 10; i++)
            leftovers_note_piece(&fs, &file, (struct leftover_piece){file, false});
        struct leftover *note = leftovers_find(&leftovers, LEFTOVER_PIECES, &file, slice_str(""));
        assert_int_equal(note->piece_count, LEFTOVERS_MAX);
        leftovers_remove(&leftovers, note);
    }
    leftovers_destroy(&leftovers);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_removal_is_finished),
        cmocka_unit_test(the_pieces_of_one_note_are_bounded),
        cmocka_unit_test(a_failed_upload_leaves_no_record),
        cmocka_unit_test(a_put_that_may_replace_an_inline_file_keeps_its_record),
        cmocka_unit_test(a_mount_has_the_files_of_its_uploads_open),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
