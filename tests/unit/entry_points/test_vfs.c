/* The vfs over the double of the store: path resolution, replacement, and what a failure at each
 * request leaves behind. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "../store_double.h"

#include "vfs/vfs.h"
#include "vfs/vfs_handle.h"
#include "vfs/vfs_rename_and_update.h"

#include <stdio.h>

enum { LARGE = 700000, NAMES_SIZE = 200 };

static struct vfs *vfs;
static uint8_t contents[2][LARGE], buffer[LARGE + 1];

/* The latest result; of its pointers only `file` is valid. */
static struct {
    bool given;
    struct vfs_result result;
    char why[400], bytes[100], names[NAMES_SIZE];
} last;

static void keep(void *arg, const struct vfs_result *result)
{
    (void)arg;
    assert_false(last.given);
    memset(&last, 0, sizeof last);
    last.given = true;
    last.result = *result;
    snprintf(last.why, sizeof last.why, "%s", result->why ? result->why : "");
    if (result->bytes.size > 0)
        snprintf(last.bytes, sizeof last.bytes, "%s", (const char *)result->bytes.data);
    for (size_t i = 0; i < result->count; i++) {
        size_t used = strlen(last.names);
        snprintf(last.names + used, NAMES_SIZE - used, "%s ",
                 result->entries ? result->entries[i].name : result->xattrs[i].name);
    }
}

static int ended(void)
{
    assert_false(last.given); /* never before the call returns */
    for (unsigned i = 0; i < 100000 && !last.given; i++)
        pass_ms(1);
    assert_true(last.given);
    last.given = false;
    assert_true((last.result.error < 0) == (last.why[0] != '\0'));
    return last.result.error;
}

static void on_freed(void *arg)
{
    *(bool *)arg = true;
}

static void vfs_end(void)
{
    bool freed = false;
    vfs_free(vfs, on_freed, &freed);
    for (unsigned i = 0; i < 100000 && !freed; i++)
        pass_ms(1);
    assert_true(freed);
}

static void vfs_begin(void)
{
    vfs = vfs_new(&(struct vfs_config){.face = double_face});
}

static int begin(void **state)
{
    (void)state;
    store_open();
    store.protocol = 4;
    for (size_t i = 0; i < LARGE; i++) {
        contents[0][i] = (uint8_t)(i * 7 + 1);
        contents[1][i] = (uint8_t)(i * 13 + 2);
    }
    vfs_begin();
    return 0;
}

static int end(void **state)
{
    (void)state;
    vfs_end();
    store_close();
    return 0;
}

static struct vfs_path path(const char *text, unsigned flags)
{
    return (struct vfs_path){.text = text, .flags = flags};
}

static int put(const char *text, enum vfs_existing existing, struct slice data)
{
    vfs_put(vfs, path(text, VFS_MAKE_PARENTS), existing, NULL, data, keep, NULL);
    return ended();
}

static int make(const char *text, mode_t mode, const char *target, enum vfs_existing existing)
{
    struct vfs_attributes attributes = {.set = VFS_SET_MODE, .attr = {.st_mode = mode}};
    vfs_make(vfs, path(text, VFS_MAKE_PARENTS), &attributes, target, existing, keep, NULL);
    return ended();
}

static int link_to(const char *from, const char *to, enum vfs_existing existing)
{
    vfs_link(vfs, path(from, 0), path(to, 0), existing, keep, NULL);
    return ended();
}

static int look(const char *text, unsigned flags)
{
    vfs_stat(vfs, path(text, flags), keep, NULL);
    return ended();
}

static const char *names_in(const char *text)
{
    vfs_list(vfs, path(text, 0), 0, VFS_LIST_STAT, keep, NULL);
    assert_int_equal(ended(), 0);
    return last.names;
}

static bool holds(const char *text, struct slice data)
{
    vfs_open(vfs, path(text, 0), keep, NULL);
    if (ended() < 0)
        return false;
    struct vfs_file *file = last.result.file;
    vfs_read(file, 0, buffer, sizeof buffer, keep, NULL);
    assert_int_equal(ended(), 0);
    vfs_close(file);
    return slice_equal(slice_of(buffer, last.result.size), data);
}

static void paths_are_checked_as_by_the_kernel(void **state)
{
    (void)state;
    char long_name[257] = "";
    memset(long_name, 'x', 256);
    assert_int_equal(put("d/e/file", VFS_EXCLUSIVE, slice_str("x")), 0);
    assert_int_equal(make("d/near", S_IFLNK, "e", VFS_EXCLUSIVE), 0);
    assert_int_equal(make("d/up", S_IFLNK, "../d/e/./file", VFS_EXCLUSIVE), 0);
    assert_int_equal(make("d/out", S_IFLNK, "../..", VFS_EXCLUSIVE), 0);
    assert_int_equal(make("d/absolute", S_IFLNK, "/d", VFS_EXCLUSIVE), 0);
    assert_int_equal(make("d/loop", S_IFLNK, "loop", VFS_EXCLUSIVE), 0);
    assert_int_equal(make("d/dangling", S_IFLNK, "no/where", VFS_EXCLUSIVE), 0);
    assert_int_equal(look("/d//e/./file", 0), 0);
    assert_int_equal(look("d/e/../e/file", 0), 0);
    assert_int_equal(look("d/e/file/x", 0), -ENOTDIR);
    assert_int_equal(look("d/e/file/..", 0), -ENOTDIR);
    assert_int_equal(look("d/near/file", 0), -ENOTDIR);
    assert_int_equal(look("d/near/file", VFS_FOLLOW_PARENTS), 0);
    assert_int_equal(look("d/up", VFS_FOLLOW_PARENTS), 0);
    assert_true(S_ISLNK(last.result.attr.st_mode));
    assert_int_equal(look("d/up", VFS_FOLLOW), 0);
    assert_true(S_ISREG(last.result.attr.st_mode));
    assert_int_equal(look("..", 0), -EXDEV);
    assert_int_equal(look("d/out", VFS_FOLLOW), -EXDEV);
    assert_int_equal(look("d/absolute/e", VFS_FOLLOW), -EXDEV);
    assert_int_equal(look("d/loop", VFS_FOLLOW), -ELOOP);
    assert_int_equal(look("d/../.toystore/files", 0), -EPERM);
    assert_int_equal(look(long_name, 0), -ENAMETOOLONG);
    assert_int_equal(look("d/dangling/x", VFS_FOLLOW | VFS_MAKE_PARENTS), -ENOENT);
    assert_int_equal(look("d/no", 0), -ENOENT);
}

static void keep_node(void *arg, const struct vfs_result *result)
{
    *(struct vfs_node **)arg = vfs_node_ref(result->node);
    keep(NULL, result);
}

static void a_path_never_leaves_its_start(void **state)
{
    (void)state;
    struct vfs_node *top = NULL;
    assert_int_equal(make("top/link", S_IFLNK, "../outside", VFS_EXCLUSIVE), 0);
    vfs_stat(vfs, path("top", 0), keep_node, &top);
    assert_int_equal(ended(), 0);
    const char *const escapes[] = {"link", "link/file", "../outside", "a/../../outside"};
    for (size_t i = 0; i < ARRAY_COUNT(escapes); i++) {
        vfs_put(vfs, (struct vfs_path){top, escapes[i], VFS_FOLLOW | VFS_MAKE_PARENTS},
                VFS_OVERWRITE, NULL, slice_str("x"), keep, NULL);
        assert_int_equal(ended(), -EXDEV);
    }
    vfs_node_unref(top);
    assert_string_equal(names_in(""), "top ");
}

static void overwriting_keeps_links_and_replacing_splits_them(void **state)
{
    (void)state;
    const size_t sizes[] = {0, 5, LARGE};
    for (size_t i = 0; i < ARRAY_COUNT(sizes); i++) {
        struct slice first = slice_of(contents[0], sizes[i]), second = slice_of(contents[1], 7);
        assert_int_equal(put("one", VFS_REPLACE, slice_str("old")), 0);
        assert_int_equal(link_to("one", "two", VFS_REPLACE), 0);
        assert_int_equal(link_to("one", "two", VFS_REPLACE), 0);
        assert_int_equal(link_to("one", "one", VFS_REPLACE), 0);
        assert_int_equal(link_to("one", "two", VFS_EXCLUSIVE), -EEXIST);
        assert_int_equal(put("one", VFS_OVERWRITE, first), 0);
        assert_true(holds("two", first));
        assert_int_equal(put("one", VFS_REPLACE, second), 0);
        assert_true(holds("one", second) && holds("two", first));
    }
    assert_int_equal(strlen(names_in("")), strlen("one two "));
}

static void each_kind_replaces_each_other(void **state)
{
    (void)state;
    const mode_t kinds[] = {S_IFREG, S_IFDIR, S_IFLNK, S_IFIFO};
    for (size_t i = 0; i < 2 * ARRAY_COUNT(kinds) * ARRAY_COUNT(kinds); i++) {
        mode_t kind = kinds[i % 2 ? i / 2 % ARRAY_COUNT(kinds) : i / 2 / ARRAY_COUNT(kinds)];
        assert_int_equal(kind == S_IFREG ? put("d/x", VFS_REPLACE, slice_str("x"))
                                         : make("d/x", kind | 0700, "target", VFS_REPLACE),
                         0);
        assert_int_equal(look("d/x", 0), 0);
        assert_int_equal(last.result.attr.st_mode & S_IFMT, kind);
        assert_string_equal(names_in("d"), "x ");
    }
    assert_int_equal(put("d", VFS_REPLACE, slice_str("x")), -ENOTEMPTY);
    assert_int_equal(put("d", VFS_OVERWRITE, slice_str("x")), -EISDIR);
    assert_int_equal(link_to("missing", "d/x", VFS_REPLACE), -ENOENT);
    assert_int_equal(make("d", S_IFDIR | 0711, NULL, VFS_REPLACE), 0);
    assert_int_equal(last.result.attr.st_mode, S_IFDIR | 0711);
    assert_string_equal(names_in(""), "d ");
    assert_string_equal(names_in("d"), "x ");
}

static void a_commit_publishes_attributes_and_holes(void **state)
{
    (void)state;
    const struct vfs_xattr xattrs[] = {{"user.a", slice_str("1")}, {"other.b", slice_str("2")}};
    struct vfs_attributes attributes = {
        .set = VFS_SET_MODE | VFS_SET_UID | VFS_SET_MTIME | VFS_SET_SIZE | VFS_SET_XATTRS,
        .attr = {.st_mode = 04750, .st_uid = 7, .st_size = 1 << 30, .st_mtim = {-5, 6}},
        .xattrs = xattrs,
        .xattr_count = 2};
    vfs_create(vfs, path("sparse", 0), VFS_EXCLUSIVE, NULL, keep, NULL);
    assert_int_equal(ended(), 0);
    struct vfs_file *file = last.result.file;
    vfs_write(file, 1 << 20, slice_str("data"), keep, NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(look("sparse", 0), -ENOENT);
    vfs_commit(file, &attributes, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(last.result.xattr_error, -EOPNOTSUPP);
    vfs_xattrs(vfs, path("sparse", 0), keep, NULL);
    assert_int_equal(ended(), 0);
    assert_string_equal(last.names, "user.a ");
    vfs_open(vfs, path("sparse", 0), keep, NULL);
    assert_int_equal(ended(), 0);
    const struct stat *attr = &last.result.attr;
    assert_true(attr->st_mode == (S_IFREG | 04750) && attr->st_uid == 7 &&
                attr->st_size == 1 << 30 && attr->st_mtim.tv_sec == -5);
    file = last.result.file;
    vfs_seek(file, 0, SEEK_DATA, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(last.result.size, 1 << 20);
    vfs_close(file);
    attributes = (struct vfs_attributes){.set = VFS_SET_XATTRS};
    vfs_set(vfs, path("sparse", 0), &attributes, keep, NULL);
    assert_int_equal(ended(), 0);
    vfs_xattrs(vfs, path("sparse", 0), keep, NULL);
    assert_int_equal(ended(), 0);
    assert_string_equal(last.names, "");
}

static void shared_reads_give_chunks_and_holes_in_order(void **state)
{
    (void)state;
    enum { HOLE = 100000, PART = 250000, SIZE = 2 * PART + HOLE };
    vfs_create(vfs, path("file", 0), VFS_EXCLUSIVE, NULL, keep, NULL);
    assert_int_equal(ended(), 0);
    struct vfs_file *file = last.result.file;
    memset(buffer, 0, SIZE);
    for (size_t i = 0; i < 2; i++) {
        memcpy(buffer + i * (PART + HOLE), contents[i], PART);
        vfs_write(file, i * (PART + HOLE), slice_of(contents[i], PART), keep, NULL);
        assert_int_equal(ended(), 0);
    }
    vfs_commit(file, NULL, keep, NULL);
    assert_int_equal(ended(), 0);
    vfs_open(vfs, path("file", 0), keep, NULL);
    assert_int_equal(ended(), 0);
    file = last.result.file;
    struct blob *pieces[3] = {NULL};
    const size_t offsets[] = {1, PART, SIZE};
    for (size_t i = 0; i < 3; i++) {
        vfs_read_shared(file, offsets[i], SIZE, &pieces[i], keep, NULL);
        assert_int_equal(ended(), 0);
        assert_int_equal(last.result.size, pieces[i]->size);
    }
    vfs_close(file);
    assert_int_equal(pieces[0]->size, PART - 1); /* the chunk itself, and not what follows it */
    assert_in_range(pieces[1]->size, HOLE, HOLE + PART / 2); /* up to the next large piece */
    assert_int_equal(pieces[2]->size, 0);
    for (size_t i = 0; i < 3; i++) {
        assert_memory_equal(pieces[i]->data, buffer + offsets[i], pieces[i]->size);
        blob_unref(&pieces[i]);
    }
}

static void closing_without_a_commit_changes_nothing(void **state)
{
    (void)state;
    assert_int_equal(put("old", VFS_EXCLUSIVE, slice_str("old")), 0);
    struct toystore_op version = last.result.version;
    for (unsigned i = 0; i < 4; i++) {
        vfs_create(vfs, path(i / 2 ? "new" : "old", 0), i % 2 ? VFS_REPLACE : VFS_OVERWRITE, NULL,
                   keep, NULL);
        assert_int_equal(ended(), 0);
        struct vfs_file *file = last.result.file;
        vfs_write(file, 0, slice_of(contents[0], LARGE), keep, NULL);
        assert_int_equal(ended(), 0);
        pass_ms(60000); /* longer than a mount would wait to publish */
        vfs_close(file);
        pass_ms(60000);
        assert_string_equal(names_in(""), "old ");
    }
    assert_int_equal(look("old", 0), 0);
    assert_true(op_equal(&last.result.version, &version));
    MAP_EACH(entry, &store.versions)
    {
        const struct double_version *stored = entry->value;
        assert_true(stored->kind != TOYSTORE_INTERNAL); /* no chunk is left */
    }
}

static void a_listing_has_pages(void **state)
{
    (void)state;
    enum { COUNT = 2 * VFS_LIST_MAX + 50 };
    for (unsigned i = 0; i < COUNT; i++) {
        char name[20];
        snprintf(name, sizeof name, "d/%u", i);
        assert_int_equal(put(name, VFS_OVERWRITE, slice_str("x")), 0);
    }
    size_t count = 0;
    uint64_t after = 0;
    do {
        vfs_list(vfs, path("d", 0), after, VFS_LIST_STAT, keep, NULL);
        assert_int_equal(ended(), 0);
        count += last.result.count;
        after = last.result.next;
    } while (after != 0);
    assert_int_equal(count, COUNT);
}

static void a_failed_read_is_not_an_absent_file(void **state)
{
    (void)state;
    assert_int_equal(put("a/b", VFS_EXCLUSIVE, slice_str("old")), 0);
    store.get_fails = TOYSTORE_UNAVAILABLE;
    assert_int_equal(look("a/b", 0), -EIO);
    assert_int_equal(last.result.status, TOYSTORE_UNAVAILABLE);
    assert_non_null(strstr(last.why, toystore_status_meaning(TOYSTORE_UNAVAILABLE)));
    assert_int_equal(put("a/b", VFS_REPLACE, slice_str("new")), -EIO);
    store.get_fails = TOYSTORE_OK;
    assert_true(holds("a/b", slice_str("old")));
}

/* Its put shows whether the name was free. Until then it may replace a private file. */
static void a_file_whose_name_was_not_read_starts_private(void **state)
{
    (void)state;
    store.get_fails = TOYSTORE_UNAVAILABLE;
    vfs_create(vfs, path("f", 0), VFS_OVERWRITE, NULL, keep, NULL);
    assert_int_equal(ended(), 0);
    struct vfs_file *file = last.result.file;
    store.get_fails = TOYSTORE_OK;
    assert_int_equal(look("f", 0), 0);
    assert_int_equal(last.result.attr.st_mode, S_IFREG | 0600);
    vfs_commit(file, NULL, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_true(last.result.created);
    vfs_end();
    vfs_begin();
    assert_int_equal(look("f", 0), 0);
    assert_int_equal(last.result.attr.st_mode, S_IFREG | 0644);
}

static void keep_handle(void *arg, const struct vfs_result *result)
{
    vfs_handle_of(result->node, arg);
    keep(NULL, result);
}

static int look_by_handle(const struct buf *handle)
{
    vfs_end(); /* with all that it has cached */
    vfs_begin();
    vfs_stat_handle(vfs, buf_slice(handle), keep, NULL);
    return ended();
}

static void a_handle_follows_its_directory(void **state)
{
    struct buf handle = {0};
    (void)state;
    assert_int_equal(make("d", S_IFDIR | 0700, NULL, VFS_EXCLUSIVE), 0);
    vfs_stat(vfs, path("d", 0), keep_handle, &handle);
    assert_int_equal(ended(), 0);
    ino_t inode = last.result.attr.st_ino;
    assert_int_equal(look_by_handle(&handle), 0);
    assert_int_equal(last.result.attr.st_ino, inode);
    vfs_rename(vfs, path("d", 0), path("moved", 0), keep, NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(make("d", S_IFDIR | 0755, NULL, VFS_EXCLUSIVE), 0);
    assert_int_equal(look_by_handle(&handle), 0);
    assert_int_equal(last.result.attr.st_ino, inode);
    vfs_remove(vfs, path("moved", 0), VFS_REMOVE, NULL, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(look_by_handle(&handle), -ENOENT);
    buf_free(&handle);
}

/* Returns false once `number` is beyond the last request. */
static bool fail_one_request(size_t number, bool applied, enum vfs_existing existing,
                             struct slice old, struct slice new)
{
    begin(NULL);
    assert_int_equal(put("d/file", VFS_EXCLUSIVE, old), 0);
    store.fail_at = store.requests + number;
    store.fail_done = applied;
    int error = put("d/file", existing, new);
    bool reached = store.requests >= store.fail_at;
    store.fail_at = 0;
    vfs_end();
    vfs_begin();
    assert_true(holds("d/file", new) || (error < 0 && holds("d/file", old)));
    end(NULL);
    return reached;
}

static void any_failure_leaves_the_old_or_the_new_file(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 16; i++) {
        struct slice old = slice_of(contents[0], i & 1 ? LARGE : 5);
        struct slice new = slice_of(contents[1], i & 2 ? LARGE : 5);
        size_t number = 1;
        while (fail_one_request(number, i & 4, i & 8 ? VFS_REPLACE : VFS_OVERWRITE, old, new))
            number++;
        assert_true(number > 2);
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(paths_are_checked_as_by_the_kernel),
        TEST(a_path_never_leaves_its_start),
        TEST(overwriting_keeps_links_and_replacing_splits_them),
        TEST(each_kind_replaces_each_other),
        TEST(a_commit_publishes_attributes_and_holes),
        TEST(shared_reads_give_chunks_and_holes_in_order),
        TEST(closing_without_a_commit_changes_nothing),
        TEST(a_listing_has_pages),
        TEST(a_handle_follows_its_directory),
        TEST(a_failed_read_is_not_an_absent_file),
        TEST(a_file_whose_name_was_not_read_starts_private),
        cmocka_unit_test(any_failure_leaves_the_old_or_the_new_file),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
