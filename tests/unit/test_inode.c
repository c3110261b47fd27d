/* inode: one file, however many names, handles and mounts: what went wrong where one had several.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <cmocka.h>

#include "fs/core/inodes/inode.h"
#include "fs/core/store/acl.h"
#include "fs_calls.h"

enum { LARGE = 200000 };

static struct fs *a, *b; /* mounts of one cluster */
static uint8_t one[LARGE], two[LARGE];

static void put_file(struct fs *fs, const char *name, const char *text)
{
    uint64_t handle = open_file(fs, name, O_WRONLY | O_CREAT | O_TRUNC);
    assert_int_equal(write_at(fs, handle, 0, text, 0), 0);
    assert_int_equal(flush(fs, handle), 0);
    release(fs, handle);
}

static const char *read_all(struct fs *fs, uint64_t handle)
{
    fs_read(fs, handle, 0, 1000, keep, NULL);
    assert_int_equal(ended(), 0);
    last.bytes[last.size] = 0;
    return last.bytes;
}

static int rename_file(struct fs *fs, const char *from, const char *to)
{
    fs_rename(fs, FS_ROOT, from, FS_ROOT, to, 0, keep, NULL);
    return ended();
}

static int unlink_file(struct fs *fs, const char *name)
{
    fs_unlink(fs, FS_ROOT, name, keep, NULL);
    return ended();
}

static int link_file(struct fs *fs, const char *name, const char *to)
{
    fs_link(fs, lookup(fs, name), FS_ROOT, to, keep, NULL);
    return ended();
}

/* ---- one mount ---- */

static void a_change_by_path_reaches_who_has_it_open(void **state)
{
    (void)state;
    put_file(a, "f", "old");
    uint64_t handle = open_file(a, "f", O_RDWR);
    struct stat attr = {.st_mode = 0600, .st_size = 2};
    fs_setattr(a, lookup(a, "f"), 0, &attr, FS_SET_MODE | FS_SET_SIZE, user, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_string_equal(read_all(a, handle), "ol");
    assert_int_equal(write_at(a, handle, 2, "ive", 0), 0);
    assert_string_equal(cat(a, "f"), "olive");
    release(a, handle);
    lookup(b, "f");
    assert_int_equal(last.answer.attr.st_mode & 0777, 0600);
    assert_string_equal(cat(b, "f"), "olive");
}

static void a_new_file_that_is_renamed_over_stays_with_its_writer(void **state)
{
    (void)state;
    put_file(a, "source", "source");
    uint64_t handle = open_file(a, "f", O_WRONLY | O_CREAT); /* nobody else knows of it yet */
    assert_int_equal(write_at(a, handle, 0, "lost with its name", 0), 0);
    assert_int_equal(rename_file(a, "source", "f"), 0);
    assert_int_equal(write_at(a, handle, 0, "more", 0), 0);
    assert_int_equal(flush(a, handle), 0);
    release(a, handle);
    pass_ms(10000);
    assert_string_equal(cat(a, "f"), "source");
    assert_string_equal(cat(b, "f"), "source");
}

static unsigned drops;

static void count_drop(void *arg, uint64_t node, uint64_t offset, uint64_t size,
                       void (*done)(void *done_arg), void *done_arg)
{
    (void)arg;
    (void)node;
    (void)offset;
    (void)size;
    drops++;
    if (done)
        done(done_arg);
}

static void pages_with_lost_bytes_are_dropped(void **state)
{
    (void)state;
    struct fs *fs = fs_new(&(struct fs_config){.face = double_face, .drop_pages = count_drop});
    put_file(fs, "f", "old");
    uint64_t handle = open_file(fs, "f", O_RDWR);
    assert_int_equal(write_at(fs, handle, 0, "lost", 0), 0);
    store.put_fails = TOYSTORE_INDETERMINATE;
    drops = 0;
    assert_int_equal(flush(fs, handle), -ETIMEDOUT);
    store.put_fails = TOYSTORE_OK;
    assert_int_equal(drops, 1);
    assert_string_equal(read_all(fs, handle), "old");
    release(fs, handle);
    handle = open_file(fs, "f", O_RDWR);
    assert_false(last.answer.open & FS_OPEN_KEEP_CACHE);
    release(fs, handle);
    drain(fs);
    fs_free(fs);
}

/* ---- what only the kernel remembers ---- */

static unsigned forgotten;

static void forget_one(void *arg, uint64_t parent, const char *name)
{
    (void)arg;
    assert_int_equal(parent, FS_ROOT);
    assert_string_not_equal(name, "open");
    forgotten++;
}

/* It knows two files by that name, of which one is gone and the other one open. */
static void a_name_that_is_another_files_is_not_forgotten(void **state)
{
    (void)state;
    struct fs *fs =
        fs_new(&(struct fs_config){.face = double_face, .forget = forget_one, .known_max = 1});
    put_file(a, "open", "old");
    assert_int_not_equal(lookup(fs, "open"), 0);
    assert_int_equal(unlink_file(a, "open"), 0);
    put_file(a, "open", "new");
    pass_ms(FRESH_MS);
    uint64_t handle = open_file(fs, "open", O_RDONLY);
    forgotten = 0;
    for (char name[8] = "f0"; name[1] < '9'; name[1]++)
        put_file(fs, name, "text");
    assert_true(forgotten > 0);
    release(fs, handle);
    drain(fs);
    fs_free(fs);
}

static void the_kernel_is_told_to_forget_the_oldest_names(void **state)
{
    (void)state;
    struct fs *fs =
        fs_new(&(struct fs_config){.face = double_face, .forget = forget_one, .known_max = 4});
    char name[8] = "f0";
    put_file(fs, "open", "text");
    uint64_t handle = open_file(fs, "open", O_RDONLY);
    forgotten = 0;
    for (; name[1] < '3'; name[1]++)
        put_file(fs, name, "text");
    assert_int_equal(forgotten, 0);
    for (; name[1] < '9'; name[1]++)
        put_file(fs, name, "text");
    assert_true(forgotten >= 5);
    release(fs, handle);
    drain(fs);
    fs_free(fs);
}

static bool is_mounted(void *arg, struct slice name)
{
    (void)arg;
    return slice_equal(name, slice_str("open"));
}

static void what_is_mounted_on_a_name_stays(void **state)
{
    (void)state;
    struct fs *fs = fs_new(&(struct fs_config){
        .face = double_face, .forget = forget_one, .mounted = is_mounted, .known_max = 4});
    put_file(fs, "open", "text"); /* forget_one must not see it */
    forgotten = 0;
    for (char name[8] = "f0"; name[1] < '9'; name[1]++)
        put_file(fs, name, "text");
    assert_true(forgotten > 0);

    uint64_t node = lookup(fs, "open");
    assert_true(node && lookup(fs, "f7"));
    pass_ms(FRESH_MS);
    store.get_fails = TOYSTORE_UNAVAILABLE;
    assert_int_equal(lookup(fs, "open"), node);
    assert_true(last.answer.unsure);
    fs_getattr(fs, node, 0, keep, NULL);
    assert_int_equal(ended(), -EIO);
    fs_lookup(fs, FS_ROOT, "f7", user, keep, NULL);
    assert_int_equal(ended(), -EIO);
    store.get_fails = TOYSTORE_OK;
    assert_int_equal(lookup(fs, "open"), node);
    assert_false(last.answer.unsure);
    drain(fs);
    fs_free(fs);
}

/* ---- what is durable when ---- */

static void note_end(void *arg, const struct fs_answer *answer)
{
    assert_int_equal(answer->error, 0);
    *(bool *)arg = true;
}

static bool is_marked(const struct map *versions, const char *name)
{
    const struct double_version *version = map_get(versions, slice_str(name));
    return version && version->attributes.flags & TOYSTORE_FLAG_MOVING;
}

/* Who renames a directory is answered once that is decided. A power loss could take the decision
 * back, so a sync waits until the directory stands there. */
static void a_sync_waits_for_the_rename_of_a_directory(void **state)
{
    (void)state;
    bool renamed = false, synced = false;
    store.protocol = 3;
    fs_mkdir(a, FS_ROOT, "d", 0755, user, keep, NULL);
    assert_int_equal(ended(), 0);
    fs_opendir(a, FS_ROOT, user, keep, NULL);
    assert_int_equal(ended(), 0);
    uint64_t handle = last.answer.handle;
    fs_rename(a, FS_ROOT, "d", FS_ROOT, "e", 0, note_end, &renamed);
    while (!renamed)
        assert_true(double_answer_one());
    assert_true(is_marked(&store.versions, "e"));
    fs_fsyncdir(a, handle, true, note_end, &synced);
    while (!synced)
        assert_true(double_answer_one());
    assert_non_null(map_get(&store.durable, slice_str("e")));
    assert_false(is_marked(&store.durable, "e") || is_marked(&store.durable, "d"));
    fs_releasedir(a, handle);
}

static bool is_durable(const char *name)
{
    const struct double_version *now = map_get(&store.versions, slice_str(name));
    const struct double_version *then = map_get(&store.durable, slice_str(name));
    return now && then && op_equal(&now->op, &then->op);
}

static void an_fsync_of_a_directory_covers_what_was_done_in_it(void **state)
{
    (void)state;
    put_file(a, "f", "text");
    put_file(a, "g", "text");
    assert_int_equal(rename_file(a, "f", "h"), 0);
    assert_int_equal(unlink_file(a, "g"), 0);
    assert_false(is_durable("f") || is_durable("g"));
    fs_opendir(a, FS_ROOT, user, keep, NULL);
    assert_int_equal(ended(), 0);
    uint64_t handle = last.answer.handle;
    pass_ms(1);
    size_t versions = store.synced_versions;
    fs_fsyncdir(a, handle, true, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(store.synced_versions - versions, 2); /* f and g: a lost put is noticed */
    assert_true(is_durable("f") && is_durable("g") && is_durable("h"));
    size_t synced = store.synced_keys;
    fs_fsyncdir(a, handle, true, keep, NULL); /* nothing is asked for again */
    assert_int_equal(ended(), 0);
    assert_int_equal(store.synced_keys, synced);
    fs_releasedir(a, handle);
}

static void a_write_with_o_sync_is_durable(void **state)
{
    (void)state;
    uint64_t handle = open_file(a, "f", O_WRONLY | O_CREAT | O_SYNC);
    assert_int_equal(write_at(a, handle, 0, "text", 0), 0);
    assert_true(is_durable("f"));
    release(a, handle);
}

static void nothing_is_beyond_the_largest_file(void **state)
{
    (void)state;
    uint64_t handle = open_file(a, "f", O_RDWR | O_CREAT);
    assert_int_equal(write_at(a, handle, FILE_SIZE_MAX - 1, "ab", 0), -EFBIG);
    struct stat attr = {.st_size = (off_t)(FILE_SIZE_MAX + 1)};
    fs_setattr(a, lookup(a, "f"), handle, &attr, FS_SET_SIZE, user, keep, NULL);
    assert_int_equal(ended(), -EFBIG);
    assert_int_equal(write_at(a, handle, FILE_SIZE_MAX - 2, "ab", 0), 0);
    release(a, handle);
    lookup(b, "f");
    assert_int_equal(last.answer.attr.st_size, FILE_SIZE_MAX);
}

/* ---- two mounts ---- */

static void two_that_make_one_name_do_not_mix(void **state)
{
    (void)state;
    uint64_t first = open_file(a, "f", O_WRONLY | O_CREAT | O_TRUNC);
    uint64_t second = open_file(b, "f", O_WRONLY | O_CREAT | O_TRUNC);
    assert_int_equal(write_at(a, first, 0, "a longer text", 0), 0);
    assert_int_equal(write_at(b, second, 0, "short", 0), 0);
    assert_int_equal(flush(a, first), 0);
    assert_int_equal(flush(b, second), 0);
    release(a, first);
    release(b, second);
    assert_string_equal(cat(a, "f"), "short");
}

/* Its chunks were stored for a file that there is not. */
static void the_same_with_large_ones(void **state)
{
    (void)state;
    uint64_t second = open_file(b, "f", O_WRONLY | O_CREAT | O_TRUNC);
    fs_write(b, second, 0, slice_of(two, LARGE), 0, user, keep, NULL);
    assert_int_equal(ended(), 0);
    fs_write(b, second, LARGE, slice_of(two, LARGE), 0, user, keep, NULL);
    assert_int_equal(ended(), 0);
    write_large(a, "f", one, LARGE);
    assert_int_equal(flush(b, second), 0);
    release(b, second);
    pass_ms(30000);
    uint64_t handle = open_file(a, "f", O_RDONLY);
    fs_read(a, handle, LARGE, LARGE, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(last.size, LARGE);
    assert_memory_equal(last.bytes, two, LARGE);
    release(a, handle);
    assert_int_equal(unlink_file(a, "f"), 0);
    pass_ms(30000);
    assert_int_equal(count_of(CHUNKS_ROOM), 0);
}

static void an_open_file_goes_along_when_another_mount_renames_it(void **state)
{
    (void)state;
    put_file(a, "f", "text");
    uint64_t handle = open_file(a, "f", O_RDWR), node = lookup(a, "f");
    assert_int_equal(rename_file(b, "f", "g"), 0);
    pass_ms(FRESH_MS);
    assert_int_equal(lookup(a, "f"), 0);
    assert_int_equal(lookup(a, "g"), node);
    assert_int_equal(write_at(a, handle, 4, " and more", 0), 0);
    assert_string_equal(cat(a, "g"), "text and more");
    release(a, handle);
    assert_string_equal(cat(b, "g"), "text and more");
}

/* The kernel knows it by the number that it had under its old name. */
static void what_another_mount_has_renamed_is_changed_by_its_new_name(void **state)
{
    (void)state;
    write_large(a, "f", one, LARGE);
    uint64_t node = lookup(a, "f");
    assert_int_equal(rename_file(b, "f", "g"), 0);
    pass_ms(FRESH_MS);
    assert_int_equal(lookup(a, "g"), node);
    struct stat attr = {.st_mode = 0600, .st_size = 3};
    fs_setattr(a, node, 0, &attr, FS_SET_MODE, user, keep, NULL);
    assert_int_equal(ended(), 0);
    fs_setattr(a, node, 0, &attr, FS_SET_SIZE, user, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(link_file(a, "g", "h"), 0);
    assert_int_not_equal(lookup(b, "h"), 0);
    assert_int_equal(last.answer.attr.st_mode & 0777, 0600);
    assert_int_equal(last.answer.attr.st_size, 3);
}

/* ---- two names since a rename was cut short ---- */

static void cut_short(const char *from, const char *to)
{
    double_set(&store.versions, slice_str(to),
               double_copy(map_get(&store.versions, slice_str(from))));
}

/* mv, cp and diff go by the number. */
static void they_have_two_numbers(void **state)
{
    (void)state;
    put_file(a, "f", "text");
    cut_short("f", "g");
    assert_int_not_equal(lookup(b, "f"), 0);
    ino_t number = last.answer.attr.st_ino;
    assert_int_not_equal(lookup(b, "g"), 0);
    assert_int_not_equal(last.answer.attr.st_ino, number);
    assert_int_not_equal(lookup(b, "f"), 0);
    assert_int_equal(last.answer.attr.st_ino, number);
}

static void small_files_with_one_id_are_two(void **state)
{
    (void)state;
    put_file(a, "f", "text");
    cut_short("f", "g");
    uint64_t handle = open_file(a, "f", O_RDWR);
    assert_int_equal(write_at(a, handle, 0, "TEXT", 0), 0);
    assert_int_equal(flush(a, handle), 0);
    assert_string_equal(cat(a, "g"), "text");
    release(a, handle);
    write_large(a, "f", one, LARGE);
    write_large(b, "g", two, LARGE);
    check_large(b, "f", one, LARGE);
    check_large(a, "g", two, LARGE);
    assert_int_equal(unlink_file(a, "f"), 0);
    pass_ms(30000);
    check_large(a, "g", two, LARGE);
    assert_int_equal(unlink_file(b, "g"), 0);
    pass_ms(30000);
    assert_int_equal(count_of(CHUNKS_ROOM), 0);
}

/* The other file has got a record for their FILEID, which looks like a promotion of this one. */
static void an_open_small_file_stays_apart_from_a_large_one(void **state)
{
    (void)state;
    put_file(a, "f", "text");
    cut_short("f", "g");
    write_large(a, "g", one, LARGE);
    uint64_t node = lookup(b, "f"), handle = open_file(b, "f", O_RDONLY);
    assert_int_not_equal(lookup(b, "g"), node);
    check_large(b, "g", one, LARGE);
    assert_string_equal(cat(b, "f"), "text");
    uint64_t writer = open_file(b, "f", O_RDWR);
    assert_int_equal(write_at(b, writer, 0, "TEXT", 0), 0);
    assert_int_equal(flush(b, writer), 0);
    release(b, writer);
    release(b, handle);
    pass_ms(FRESH_MS);
    assert_string_equal(cat(a, "f"), "TEXT");
    check_large(a, "g", one, LARGE);
}

/* A file record outlives its last name for a moment, or until a repair if the remover is killed. */
static void a_writer_continues_after_another_mount_has_promoted_and_removed_its_file(void **state)
{
    (void)state;
    put_file(a, "f", "text");
    uint64_t handle = open_file(a, "f", O_RDWR);
    assert_int_equal(link_file(b, "f", "g"), 0);
    double_set(&store.versions, slice_str("f"), NULL);
    double_set(&store.versions, slice_str("g"), NULL);
    assert_int_equal(write_at(a, handle, 0, "TE", 0), 0);
    assert_int_equal(flush(a, handle), 0);
    assert_int_equal(write_at(a, handle, 2, "X", 0), 0);
    assert_string_equal(read_all(a, handle), "TEXt");
    release(a, handle);
    assert_int_equal(lookup(b, "f"), 0);
}

/* Both names refer to one record, which is to list all names that do. */
static void a_large_file_keeps_all_its_names(void **state)
{
    (void)state;
    write_large(a, "a", one, LARGE);
    assert_int_equal(link_file(a, "a", "b"), 0);
    assert_int_equal(rename_file(b, "b", "c"), 0);
    assert_int_equal(unlink_file(a, "c"), 0);
    pass_ms(60000);
    check_large(a, "a", one, LARGE);
    check_large(b, "a", one, LARGE);
}

/* ---- hard links ---- */

static void a_link_is_the_same_file(void **state)
{
    (void)state;
    put_file(a, "f", "text");
    uint64_t node = lookup(a, "f");
    assert_int_equal(link_file(a, "f", "g"), 0);
    assert_int_equal(last.answer.node, node);
    assert_int_equal(last.answer.attr.st_nlink, 2);
    assert_int_equal(link_file(a, "f", "g"), -EEXIST);
    pass_ms(FRESH_MS);
    uint64_t other = lookup(b, "f");
    assert_int_equal(last.answer.attr.st_nlink, 2);
    assert_int_equal(lookup(b, "g"), other);
    uint64_t handle = open_file(b, "g", O_WRONLY | O_APPEND);
    assert_int_equal(write_at(b, handle, 0, " more", O_APPEND), 0);
    release(b, handle);
    assert_string_equal(cat(a, "f"), "text more");
    assert_int_equal(unlink_file(b, "f"), 0);
    pass_ms(FRESH_MS);
    lookup(a, "g");
    assert_int_equal(last.answer.attr.st_nlink, 1);
    assert_string_equal(cat(a, "g"), "text more");
}

static void one_name_of_two_goes_while_it_is_open(void **state)
{
    (void)state;
    put_file(a, "f", "text");
    assert_int_equal(link_file(a, "f", "g"), 0);
    uint64_t handle = open_file(a, "f", O_RDWR);
    assert_int_equal(unlink_file(a, "f"), 0);
    assert_int_equal(write_at(a, handle, 0, "TEXT", 0), 0);
    assert_int_equal(flush(a, handle), 0);
    release(a, handle);
    assert_string_equal(cat(b, "g"), "TEXT");
}

static struct double_version *record_of(const char *name)
{
    const struct double_version *version = map_get(&store.versions, slice_str(name));
    struct file_key key;
    assert_non_null(version);
    file_record_key(&key, &version->attributes.file);
    return map_get(&store.versions, file_key_slice(&key));
}

/* The link was never answered, and the file was deleted under its other name. */
static void scattered_bytes_do_not_swell_the_record(void **state)
{
    (void)state;
    const size_t count = 20000;
    uint64_t handle = open_file(a, "f", O_RDWR | O_CREAT);
    for (size_t i = 0; i < count; i++)
        assert_int_equal(write_at(a, handle, i * 4096, "x", 0), 0);
    assert_int_equal(flush(a, handle), 0);
    release(a, handle);
    assert_in_range(blob_slice(record_of("f")->value).size, 1, 64 * 1024);
    lookup(b, "f");
    assert_int_equal(last.answer.attr.st_size, (count - 1) * 4096 + 1);
}

static void a_name_whose_file_was_deleted_goes(void **state)
{
    (void)state;
    write_large(a, "f", one, LARGE);
    record_of("f")->kind = TOYSTORE_TOMBSTONE;
    assert_int_equal(lookup(b, "f"), 0);
    assert_int_equal(last.answer.error, -ENOENT);
    const struct double_version *version = map_get(&store.versions, slice_str("f"));
    assert_int_equal(version->kind, TOYSTORE_TOMBSTONE);
}

/* A power loss has taken the version of the record that listed it. */
static void a_name_that_is_not_listed_is_listed_again(void **state)
{
    (void)state;
    write_large(a, "f", one, LARGE);
    struct double_version *old = double_copy(record_of("f"));
    assert_int_equal(link_file(a, "f", "g"), 0);
    struct file_key key;
    file_record_key(&key, &old->attributes.file);
    double_set(&store.versions, file_key_slice(&key), old);
    assert_true(lookup(b, "g") != 0);
    assert_int_equal(unlink_file(b, "f"), 0);
    pass_ms(60000);
    check_large(a, "g", one, LARGE);
}

/* As before, since a mount of the version before would forget the other names. */
static void links_wait_for_the_last_old_member(void **state)
{
    (void)state;
    store.protocol = 1;
    put_file(a, "f", "text");
    assert_int_equal(link_file(a, "f", "g"), -EPERM);
    fs_setxattr(a, lookup(a, "f"), "user.x", slice_str("y"), 0, keep, NULL);
    assert_int_equal(ended(), -EOPNOTSUPP);
    assert_string_equal(cat(b, "f"), "text");
    assert_int_equal(count_of(FILES_ROOM), 0);
}

static void a_file_without_a_name_gets_one(void **state)
{
    (void)state;
    for (unsigned large = 0; large < 2; large++) {
        const char *name = large ? "large" : "small";
        fs_tmpfile(a, FS_ROOT, 0600, O_RDWR, user, keep, NULL);
        assert_int_equal(ended(), 0);
        uint64_t handle = last.answer.handle, node = last.answer.node;
        size_t size = large ? LARGE : 100;
        fs_write(a, handle, 0, slice_of(one, size), 0, user, keep, NULL);
        assert_int_equal(ended(), 0);
        assert_int_equal(flush(a, handle), 0);
        pass_ms(10000);
        put_file(b, name, "was faster");
        fs_link(a, node, FS_ROOT, name, keep, NULL);
        assert_int_equal(ended(), -EEXIST);
        assert_int_equal(unlink_file(b, name), 0);
        fs_link(a, node, FS_ROOT, name, keep, NULL);
        assert_int_equal(ended(), 0);
        fs_write(a, handle, size, slice_str("end"), 0, user, keep, NULL);
        assert_int_equal(ended(), 0);
        release(a, handle);
        lookup(b, name);
        assert_int_equal(last.answer.attr.st_size, size + 3);
    }
}

/* ---- */

/* ---- a mode and its ACL ---- */

/* u::rw, u:1:rw, g::-, m::rw, o::- */
static const uint8_t shared_acl[] = {2,  0, 0, 0,             /* the version */
                                     1,  0, 6, 0, 0, 0, 0, 0, /* the owner */
                                     2,  0, 6, 0, 1, 0, 0, 0, /* a named user */
                                     4,  0, 0, 0, 0, 0, 0, 0, /* the group */
                                     16, 0, 6, 0, 0, 0, 0, 0, /* the mask */
                                     32, 0, 0, 0, 0, 0, 0, 0};

static void share(struct fs *fs, const char *name)
{
    fs_setxattr(fs, lookup(fs, name), ACL_ACCESS, slice_of(shared_acl, sizeof shared_acl), 0, keep,
                NULL);
    assert_int_equal(ended(), 0);
}

static mode_t cached_mode(struct fs *fs, uint64_t node)
{
    struct stat attr;
    inode_stat(inode_get(fs, node), &attr);
    return attr.st_mode & 07777;
}

static void the_reduced_mode_needs_no_cached_record(void **state)
{
    (void)state;
    b->config.hides_acls = true;
    put_file(a, "f", "secret");
    share(a, "f");
    uint64_t node = lookup(b, "f");
    assert_int_equal(cached_mode(b, node), 0600);
    put_file(b, "f", "its publication is cached without the record");
    assert_null(inode_get(b, node)->seen.value);
    assert_int_equal(cached_mode(b, node), 0600);
    fs_setattr(b, node, 0, &(struct stat){.st_mode = 0640}, FS_SET_MODE, user, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(cached_mode(b, node), 0640);
    pass_ms(1000);
    assert_int_equal(cached_mode(a, lookup(a, "f")), 0640);
}

/* Checks that a mode whose group bits are the mask of `shared_acl` comes with that ACL. */
static void assert_mask_has_acl(struct fs *fs, uint64_t node)
{
    fs_getattr(fs, node, 0, keep, NULL);
    assert_int_equal(ended(), 0);
    bool has_mask = (last.answer.attr.st_mode & 0777) == 0660;
    fs_getxattr(fs, node, ACL_ACCESS, keep, NULL);
    assert_int_equal(ended(), has_mask ? 0 : -ENODATA);
}

static void an_open_file_has_the_acl_of_its_mode(void **state)
{
    (void)state;
    put_file(a, "f", "the old version");
    share(a, "f");
    uint64_t node = lookup(b, "f"), handle = open_file(b, "f", O_RDONLY);
    fs_read(b, handle, 0, 1, keep, NULL);
    assert_int_equal(ended(), 0);
    fs_setattr(a, lookup(a, "f"), 0, &(struct stat){.st_mode = 0600}, FS_SET_MODE, user, keep,
               NULL);
    assert_int_equal(ended(), 0);
    fs_removexattr(a, lookup(a, "f"), ACL_ACCESS, keep, NULL);
    assert_int_equal(ended(), 0);
    put_file(a, "f", "secret");
    pass_ms(1000);
    assert_mask_has_acl(b, node);
    release(b, handle);
}

static void merged_directories_have_the_acl_of_their_mode(void **state)
{
    (void)state;
    fs_mkdir(a, FS_ROOT, "d", 0700, user, keep, NULL);
    assert_int_equal(ended(), 0);
    struct double_version *first = double_copy(map_get(&store.versions, slice_str("d")));
    pass_ms(1000);
    share(a, "d");
    first->sibling = double_copy(map_get(&store.versions, slice_str("d")));
    double_set(&store.versions, slice_str("d"), first);
    assert_mask_has_acl(b, lookup(b, "d"));
}

static int begin(void **state)
{
    (void)state;
    store_open();
    a = mount_new();
    b = mount_new();
    fill(one, LARGE, 1);
    fill(two, LARGE, 2);
    return 0;
}

static int finish(void **state)
{
    (void)state;
    return end_both(a, b);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, finish)
    const struct CMUnitTest tests[] = {
        TEST(a_change_by_path_reaches_who_has_it_open),
        TEST(a_new_file_that_is_renamed_over_stays_with_its_writer),
        TEST(a_writer_continues_after_another_mount_has_promoted_and_removed_its_file),
        TEST(pages_with_lost_bytes_are_dropped),
        TEST(the_kernel_is_told_to_forget_the_oldest_names),
        TEST(what_is_mounted_on_a_name_stays),
        TEST(a_sync_waits_for_the_rename_of_a_directory),
        TEST(a_name_that_is_another_files_is_not_forgotten),
        TEST(an_fsync_of_a_directory_covers_what_was_done_in_it),
        TEST(a_write_with_o_sync_is_durable),
        TEST(nothing_is_beyond_the_largest_file),
        TEST(two_that_make_one_name_do_not_mix),
        TEST(the_same_with_large_ones),
        TEST(an_open_file_goes_along_when_another_mount_renames_it),
        TEST(what_another_mount_has_renamed_is_changed_by_its_new_name),
        TEST(small_files_with_one_id_are_two),
        TEST(they_have_two_numbers),
        TEST(an_open_small_file_stays_apart_from_a_large_one),
        TEST(a_large_file_keeps_all_its_names),
        TEST(a_link_is_the_same_file),
        TEST(one_name_of_two_goes_while_it_is_open),
        TEST(scattered_bytes_do_not_swell_the_record),
        TEST(a_name_whose_file_was_deleted_goes),
        TEST(a_name_that_is_not_listed_is_listed_again),
        TEST(links_wait_for_the_last_old_member),
        TEST(a_file_without_a_name_gets_one),
        TEST(the_reduced_mode_needs_no_cached_record),
        TEST(an_open_file_has_the_acl_of_its_mode),
        TEST(merged_directories_have_the_acl_of_their_mode),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
