/* two mounts: files that one has open while the other renames, replaces, links or removes them.
 * What both show in the end is what a plain directory would. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <cmocka.h>

#include "fs_calls.h"
#include "fs/core/chunks/segments.h"
#include "fs/core/rename/rename.h"

static uint8_t sessions[2] = {1, 2};
static struct fs *a, *b;

static int begin(void **state)
{
    (void)state;
    store_open();
    store.protocol = 3; /* names may change places */
    a = fs_new(&(struct fs_config){.face = face_of_its_own(&sessions[0])});
    b = fs_new(&(struct fs_config){.face = face_of_its_own(&sessions[1])});
    return 0;
}

static int end(void **state)
{
    (void)state;
    return end_both(a, b);
}

/* ---- calls ---- */

static int append(struct fs *fs, uint64_t handle, const char *text)
{
    return write_at(fs, handle, 0, text, O_APPEND);
}

static int sync_file(struct fs *fs, uint64_t handle)
{
    fs_fsync(fs, handle, keep, NULL);
    return ended();
}

static void make(struct fs *fs, const char *name, const char *text)
{
    uint64_t handle = open_file(fs, name, O_WRONLY | O_CREAT | O_TRUNC);
    assert_true(handle != 0);
    assert_int_equal(write_at(fs, handle, 0, text, 0), 0);
    assert_int_equal(sync_file(fs, handle), 0);
    release(fs, handle);
}

static void add(struct fs *fs, const char *name, const char *text)
{
    uint64_t handle = open_file(fs, name, O_WRONLY | O_CREAT | O_APPEND);
    assert_true(handle != 0);
    assert_int_equal(append(fs, handle, text), 0);
    assert_int_equal(sync_file(fs, handle), 0);
    release(fs, handle);
}

static int rename_name(struct fs *fs, const char *from, const char *to, unsigned flags)
{
    lookup(fs, from); /* as the kernel does */
    lookup(fs, to);
    fs_rename(fs, FS_ROOT, from, FS_ROOT, to, flags, keep, NULL);
    return ended();
}

static int link_file(struct fs *fs, const char *from, const char *to)
{
    fs_link(fs, lookup(fs, from), FS_ROOT, to, keep, NULL);
    return ended();
}

static int remove_file(struct fs *fs, const char *name)
{
    lookup(fs, name);
    fs_unlink(fs, FS_ROOT, name, keep, NULL);
    return ended();
}

static void both_show(const char *name, const char *text)
{
    assert_string_equal(cat(a, name), text);
    assert_string_equal(cat(b, name), text);
}

/* Writes and syncs; the file is open still. */
static void write_synced(struct fs *fs, uint64_t handle, const char *text)
{
    assert_int_equal(append(fs, handle, text), 0);
    assert_int_equal(sync_file(fs, handle), 0);
}

/* ---- somebody else puts another file at the name ---- */

static void a_name_leads_to_the_file_that_has_replaced_an_open_one(void **state)
{
    (void)state;
    make(a, "conf", "port=1\n");
    uint64_t open = open_file(a, "conf", O_WRONLY | O_APPEND);
    assert_int_equal(append(a, open, "# seen\n"), 0);
    make(b, "new", "port=2\n");
    assert_int_equal(rename_name(b, "new", "conf", 0), 0);
    pass_ms(100);
    assert_string_equal(cat(a, "conf"), "port=2\n");
    add(a, "conf", "host=a\n");
    release(a, open);
    both_show("conf", "port=2\nhost=a\n");
}

static void a_name_that_was_removed_is_free(void **state)
{
    (void)state;
    make(a, "f", "old\n");
    uint64_t open = open_file(a, "f", O_WRONLY | O_APPEND);
    assert_int_equal(append(a, open, "more\n"), 0);
    assert_int_equal(remove_file(b, "f"), 0);
    pass_ms(100);
    assert_int_equal(lookup(a, "f"), 0);
    make(a, "f", "hello\n");
    release(a, open);
    both_show("f", "hello\n");
}

/* ---- somebody else moves the file ---- */

static void a_log_goes_on_where_it_was_moved(void **state)
{
    (void)state;
    uint64_t open = open_file(a, "log", O_WRONLY | O_CREAT | O_APPEND);
    write_synced(a, open, "one\n");
    assert_int_equal(rename_name(b, "log", "log.1", 0), 0);
    make(b, "log", "new\n");
    write_synced(a, open, "two\n");
    release(a, open);
    both_show("log.1", "one\ntwo\n");
    both_show("log", "new\n");
}

static void a_file_goes_on_where_its_names_changed_places(void **state)
{
    (void)state;
    make(a, "p", "1\n");
    make(a, "q", "2\n");
    uint64_t open = open_file(a, "p", O_WRONLY | O_APPEND);
    write_synced(a, open, "a\n");
    assert_int_equal(rename_name(b, "p", "q", FS_RENAME_EXCHANGE), 0);
    write_synced(a, open, "b\n");
    release(a, open);
    both_show("p", "2\n");
    both_show("q", "1\na\nb\n");
}

static void a_file_goes_on_under_its_other_name(void **state)
{
    (void)state;
    uint64_t open = open_file(a, "s", O_WRONLY | O_CREAT | O_APPEND);
    write_synced(a, open, "1\n");
    assert_int_equal(link_file(b, "s", "t"), 0);
    assert_int_equal(remove_file(b, "s"), 0);
    write_synced(a, open, "2\n");
    release(a, open);
    both_show("t", "1\n2\n");
    assert_int_equal(lookup(a, "s"), 0);
}

/* Each of both names remembers that the file went to the other one. */
static uint64_t open_and_moved_there_and_back(void)
{
    uint64_t open = open_file(a, "s", O_WRONLY | O_CREAT | O_APPEND);
    write_synced(a, open, "1\n");
    assert_int_equal(rename_name(b, "s", "t", 0), 0);
    assert_int_equal(rename_name(b, "t", "s", 0), 0);
    return open;
}

static void a_file_goes_on_where_its_old_names_lead_in_a_circle(void **state)
{
    (void)state;
    uint64_t open = open_and_moved_there_and_back();
    assert_int_equal(link_file(b, "s", "u"), 0);
    make(b, "new", "other\n");
    assert_int_equal(rename_name(b, "new", "s", 0), 0);
    write_synced(a, open, "2\n");
    release(a, open);
    both_show("u", "1\n2\n");
    both_show("s", "other\n");
}

static void a_file_is_gone_where_its_old_names_lead_in_a_circle(void **state)
{
    (void)state;
    uint64_t open = open_and_moved_there_and_back();
    make(b, "new", "other\n");
    assert_int_equal(rename_name(b, "new", "s", 0), 0);
    write_synced(a, open, "2\n");
    release(a, open);
    both_show("s", "other\n");
}

/* ---- and who has it open reads on ---- */

/* As the kernel asks, behind `b`'s next line. */
static void reads_on(uint64_t node, uint64_t handle, const char *name, unsigned links)
{
    add(b, name, "2\n");
    pass_ms(100);
    fs_getattr(a, node, handle, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(last.answer.attr.st_nlink, links);
    fs_read(a, handle, 0, 100, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(last.size, 4);
    assert_memory_equal(last.bytes, "1\n2\n", 4);
    release(a, handle);
}

static void a_reader_follows_a_file_that_was_renamed(void **state)
{
    (void)state;
    struct fs *makers[] = {a, b}; /* it gets a record, or moves as it is */
    for (size_t i = 0; i < ARRAY_COUNT(makers); i++) {
        make(makers[i], "log", "1\n");
        uint64_t node = lookup(a, "log"), handle = open_file(a, "log", O_RDONLY);
        assert_int_equal(rename_name(b, "log", "log.1", 0), 0);
        assert_int_equal(rename_name(b, "log.1", "log.2", 0), 0);
        pass_ms(100);
        assert_int_equal(lookup(a, "log"), 0);
        reads_on(node, handle, "log.2", 1);
    }
}

static void so_it_does_when_a_new_one_has_the_old_name(void **state)
{
    (void)state;
    make(b, "log", "1\n");
    uint64_t node = lookup(a, "log"), handle = open_file(a, "log", O_RDONLY);
    assert_int_equal(rename_name(b, "log", "log.1", 0), 0);
    make(b, "log", "other\n");
    reads_on(node, handle, "log.1", 1);
}

static void a_reader_follows_a_file_to_its_other_name(void **state)
{
    (void)state;
    static const char *const others[] = {"in the record", "in a bucket"};
    store.protocol = 4;
    for (size_t i = 0; i < ARRAY_COUNT(others); i++) {
        make(a, "f", "1\n");
        uint64_t node = lookup(a, "f"), handle = open_file(a, "f", O_RDONLY);
        assert_int_equal(link_file(b, "f", others[i]), 0);
        assert_int_equal(remove_file(b, "f"), 0);
        reads_on(node, handle, others[i], 1);
        b->chunks->names_in_record = 1;
    }
}

static void a_reader_finds_a_file_that_has_come_back(void **state)
{
    (void)state;
    make(a, "f", "1\n");
    uint64_t node = lookup(a, "f"), handle = open_file(a, "f", O_RDONLY);
    assert_int_equal(rename_name(b, "f", "g", 0), 0);
    assert_int_equal(lookup(a, "f"), 0);
    assert_int_equal(rename_name(b, "g", "f", 0), 0);
    reads_on(node, handle, "f", 1);
    assert_true(lookup(a, "f") == node);
}

static void a_reader_keeps_a_file_that_was_removed(void **state)
{
    (void)state;
    make(a, "f", "1\n2\n");
    uint64_t node = lookup(a, "f"), handle = open_file(a, "f", O_RDONLY);
    assert_int_equal(remove_file(b, "f"), 0);
    reads_on(node, handle, "f", 0);
}

static void its_maker_moves_a_file_that_another_mount_has_open(void **state)
{
    (void)state;
    make(a, "f", "1\n");
    uint64_t open = open_file(b, "f", O_WRONLY | O_APPEND);
    assert_int_equal(append(b, open, "2\n"), 0);
    assert_int_equal(rename_name(a, "f", "g", 0), 0);
    make(a, "f", "new\n");
    assert_int_equal(sync_file(b, open), 0);
    release(b, open);
    both_show("g", "1\n2\n");
    both_show("f", "new\n");
}

/* ---- two files at one name ---- */

static void a_file_that_was_renamed_onto_a_new_one_replaces_it(void **state)
{
    (void)state;
    make(b, "ready", "NNNN\n");
    uint64_t open = open_file(a, "cfg", O_WRONLY | O_CREAT);
    assert_int_equal(write_at(a, open, 0, "A", 0), 0);
    assert_int_equal(rename_name(b, "ready", "cfg", 0), 0);
    assert_int_equal(sync_file(a, open), 0);
    release(a, open);
    both_show("cfg", "NNNN\n");
}

static void a_log_that_outgrows_its_name_goes_on_where_it_was_moved(void **state)
{
    (void)state;
    static char block[1 << 18];
    memset(block, 'x', sizeof block - 1);
    uint64_t open = open_file(a, "log", O_WRONLY | O_CREAT | O_APPEND);
    write_synced(a, open, "first ");
    assert_int_equal(append(a, open, block), 0);
    assert_int_equal(rename_name(b, "log", "log.1", 0), 0);
    uint64_t next = open_file(a, "log", O_WRONLY | O_CREAT);
    fs_fsync(a, open, keep, NULL);
    fs_fsync(a, next, keep, NULL);
    assert_int_equal(ended(), 0);
    write_synced(a, open, "last");
    release(a, open);
    release(a, next);
    assert_true(lookup(b, "log.1") != 0);
    assert_int_equal(last.answer.attr.st_size,
                     strlen("first ") + sizeof block - 1 + strlen("last"));
    both_show("log", "");
}

static void so_does_a_link_that_was_renamed_onto_it(void **state)
{
    (void)state;
    struct fs_caller caller = {0};
    fs_symlink(b, FS_ROOT, "ready", "elsewhere", caller, keep, NULL);
    assert_int_equal(ended(), 0);
    uint64_t open = open_file(a, "cfg", O_WRONLY | O_CREAT);
    assert_int_equal(rename_name(b, "ready", "cfg", 0), 0);
    assert_int_equal(sync_file(a, open), 0);
    release(a, open);
    assert_true(lookup(a, "cfg") != 0);
    assert_true(S_ISLNK(last.answer.attr.st_mode));
}

/* Its path goes through the name again. */
static void a_directory_that_was_replaced_is_none_for_who_has_it_open(void **state)
{
    (void)state;
    struct fs_caller reader = {.pid = 7};
    fs_mkdir(a, FS_ROOT, "d", 0755, reader, keep, NULL);
    assert_int_equal(ended(), 0);
    fs_opendir(a, lookup(a, "d"), reader, keep, NULL);
    assert_int_equal(ended(), 0);
    fs_rmdir(b, FS_ROOT, "d", keep, NULL);
    assert_int_equal(ended(), 0);
    make(b, "d", "a file\n");
    fs_lookup(a, FS_ROOT, "d", reader, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_true(S_ISREG(last.answer.attr.st_mode));
}

static void keep_turn(void *arg, int error, struct rename_lock *turn)
{
    assert_int_equal(error, 0);
    *(struct rename_lock **)arg = turn;
}

static void a_move_whose_time_is_over_is_not_made_later(void **state)
{
    (void)state;
    struct rename_lock *turn = NULL;
    fs_mkdir(b, FS_ROOT, "d", 0755, user, keep, NULL);
    assert_int_equal(ended(), 0);
    fs_mkdir(b, FS_ROOT, "into", 0755, user, keep, NULL);
    assert_int_equal(ended(), 0);
    uint64_t into = last.answer.node;
    rename_lock_acquire(a, keep_turn, &turn);
    pump();
    fs_rename(b, FS_ROOT, "d", into, "d", 0, keep, NULL);
    pass_ms(b->config.timeout_ms + 5000);
    rename_lock_release(turn);
    pass_ms(5000);
    assert_int_equal(ended(), -ETIMEDOUT);
    assert_true(lookup(b, "d") != 0);
    fs_rename(b, FS_ROOT, "d", into, "d", 0, keep, NULL);
    pass_ms(5000);
    assert_int_equal(ended(), 0);
}

static void two_names_of_a_file_lead_to_one_node(void **state)
{
    (void)state;
    make(a, "f", "text\n");
    uint64_t node = lookup(b, "f");
    assert_true(node != 0);
    assert_int_equal(link_file(a, "f", "g"), 0);
    uint64_t other = lookup(b, "g");
    assert_int_equal(lookup(b, "f"), other);
}

static void count_ok(void *arg, const struct fs_answer *answer)
{
    *(unsigned *)arg += answer->error == 0;
}

static void names_change_places_from_both_sides_at_once(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 300; seed++) {
        unsigned exchanged = 0;
        prng_seed(&store.prng, seed);
        make(seed & 1 ? a : b, "p", "1\n");
        make(seed & 2 ? a : b, "q", "2\n");
        store.shuffled = true;
        fs_rename(a, FS_ROOT, "p", FS_ROOT, "q", FS_RENAME_EXCHANGE, count_ok, &exchanged);
        for (uint64_t ahead = prng_below(&store.prng, 30); ahead > 0; ahead--)
            double_answer_one();
        fs_rename(b, FS_ROOT, "p", FS_ROOT, "q", FS_RENAME_EXCHANGE, count_ok, &exchanged);
        pass_ms(3000);
        store.shuffled = false;
        assert_int_equal(exchanged, 2);
        both_show("p", "1\n");
        both_show("q", "2\n");
        remove_file(a, "p");
        remove_file(a, "q");
    }
}

/* Whoever is late renames the file that stands there then. */
static void a_name_that_is_being_replaced_can_be_renamed(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 300; seed++) {
        unsigned renamed = 0;
        prng_seed(&store.prng, seed);
        make(seed & 1 ? a : b, "log", "1\n");
        make(seed & 2 ? a : b, "new", "2\n");
        store.shuffled = true;
        fs_rename(a, FS_ROOT, "log", FS_ROOT, "log.1", 0, count_ok, &renamed);
        for (uint64_t ahead = prng_below(&store.prng, 30); ahead > 0; ahead--)
            double_answer_one();
        fs_rename(b, FS_ROOT, "new", FS_ROOT, "log", 0, count_ok, &renamed);
        pass_ms(3000);
        store.shuffled = false;
        assert_int_equal(renamed, 2);
        assert_int_equal(lookup(a, "new"), 0);
        if (lookup(a, "log") == 0) {
            both_show("log.1", "2\n");
        } else {
            both_show("log.1", "1\n");
            both_show("log", "2\n");
            remove_file(a, "log");
        }
        remove_file(a, "log.1");
    }
}

static void an_open_shows_what_was_published_beside_local_changes(void **state)
{
    (void)state;
    make(a, "f", "....");
    uint64_t here = open_file(a, "f", O_RDWR), there = open_file(b, "f", O_RDWR);
    assert_int_equal(write_at(a, here, 0, "a", 0), 0);
    assert_int_equal(write_at(b, there, 3, "b", 0), 0);
    assert_int_equal(sync_file(b, there), 0);
    assert_string_equal(cat(a, "f"), "a..b");
    release(a, here);
    release(b, there);
    both_show("f", "a..b");
}

static void a_file_that_both_make_is_one(void **state)
{
    (void)state;
    uint64_t first = open_file(a, "log", O_WRONLY | O_CREAT | O_APPEND);
    uint64_t second = open_file(b, "log", O_WRONLY | O_CREAT | O_APPEND);
    write_synced(a, first, "a\n");
    write_synced(b, second, "b\n");
    write_synced(a, first, "c\n");
    release(a, first);
    release(b, second);
    both_show("log", "a\nb\nc\n");
}

/* Nor does the second one lose its name when it is asked for its attributes. */
static void a_file_that_both_make_keeps_its_name(void **state)
{
    (void)state;
    uint64_t first = open_file(a, "new", O_RDWR | O_CREAT);
    uint64_t second = open_file(b, "new", O_RDWR | O_CREAT), node = last.answer.node;
    assert_int_equal(sync_file(a, first), 0);
    assert_int_equal(sync_file(b, second), 0);
    fs_getattr(b, node, 0, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(last.answer.attr.st_nlink, 1);
    write_synced(a, first, "a\n");
    write_synced(b, second, "b\n");
    release(a, first);
    release(b, second);
    both_show("new", "a\nb\n");
}

/* ---- a version is one of a name ---- */

/* Each fsync names versions that owners must have: one that stands at another name they never had.
 */
static bool all_synced_were_there;

static bool looks_at_syncs(const struct toystore_request *request)
{
    for (size_t i = 0; request->type == TOYSTORE_SYNC && i < request->key_count; i++) {
        const struct double_version *there = map_get(&store.versions, slice_from(request->keys[i]));
        if (request->key_ops && !op_none(&request->key_ops[i]) && there &&
            there->kind != TOYSTORE_TOMBSTONE && !op_equal(&there->op, &request->key_ops[i]))
            all_synced_were_there = false;
    }
    return false;
}

static void an_fsync_names_no_version_of_another_name(void **state)
{
    (void)state;
    make(a, "first", "1\n");
    assert_int_equal(link_file(a, "first", "second"), 0);
    uint64_t open = open_file(a, "first", O_WRONLY | O_APPEND);
    assert_int_equal(remove_file(b, "first"), 0);
    make(b, "first", "another\n");
    pass_ms(1000);
    assert_string_equal(cat(a, "second"), "1\n");
    all_synced_were_there = true;
    store.holds = looks_at_syncs;
    write_synced(a, open, "2\n");
    assert_true(all_synced_were_there);
    release(a, open);
    both_show("second", "1\n2\n");
}

/* Its mount has seen one name, and removes it: what it has written since is the other name's. */
static void a_large_file_goes_on_under_a_name_given_elsewhere(void **state)
{
    (void)state;
    static uint8_t bytes[100005];
    fill(bytes, sizeof bytes, 1);
    for (unsigned i = 0; i < 5; i++)
        bytes[100000 + i] = (uint8_t)"more\n"[i];
    write_large(a, "f", bytes, 100000);
    uint64_t handle = open_file(a, "f", O_RDWR | O_APPEND);
    assert_int_equal(append(a, handle, "more\n"), 0);
    assert_int_equal(link_file(b, "f", "g"), 0);
    assert_int_equal(remove_file(a, "f"), 0);
    assert_int_equal(sync_file(a, handle), 0);
    release(a, handle);
    check_large(b, "g", bytes, sizeof bytes);
}

/* Nobody but its mount knows the file yet: the directory is not empty all the same. */
static void a_directory_with_a_new_file_is_not_replaced(void **state)
{
    (void)state;
    fs_mkdir(b, FS_ROOT, "other", 0755, user, keep, NULL);
    assert_int_equal(ended(), 0);
    fs_mkdir(a, FS_ROOT, "d", 0755, user, keep, NULL);
    assert_int_equal(ended(), 0);
    fs_create(a, last.answer.node, "new", 0644, O_WRONLY, user, keep, NULL);
    assert_int_equal(ended(), 0);
    uint64_t handle = last.answer.handle;
    assert_int_equal(rename_name(a, "other", "d", 0), -ENOTEMPTY);
    assert_int_equal(sync_file(a, handle), 0);
    release(a, handle);
    assert_int_equal(rename_name(b, "other", "d", 0), -ENOTEMPTY);
}

/* ---- a lookup that a publication of its own mount overtakes ---- */

static bool is_a_look(const struct toystore_request *request)
{
    return request->type == TOYSTORE_STAT || request->type == TOYSTORE_GET;
}

static void keep_answer(void *arg, const struct fs_answer *answer)
{
    *(struct fs_answer *)arg = *answer;
}

/* Nobody waits for the release of an emptied file, which publishes it. */
static void empty_and_look_up(const char *emptied, const char *name, unsigned looks_before)
{
    struct fs_answer found = {0};
    uint64_t handle = open_file(a, emptied, O_WRONLY | O_TRUNC);
    assert_int_equal(flush(a, handle), 0);
    store.holds = is_a_look;
    fs_lookup(a, FS_ROOT, name, user, keep_answer, &found);
    for (unsigned i = 0; i < looks_before; i++) {
        let_one_go();
        pump();
    }
    store.holds = NULL;
    release(a, handle);
    let_all_go();
    pump();
    assert_true(found.node != 0);
    assert_int_equal(found.attr.st_size, 0);
    fs_open(a, found.node, O_RDONLY, user, keep, NULL);
    assert_int_equal(ended(), 0);
    handle = last.answer.handle;
    fs_read(a, handle, 0, 100, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(last.size, 0);
    release(a, handle);
}

static void a_late_lookup_brings_no_emptied_file_back(void **state)
{
    (void)state;
    make(a, "small", "text");
    empty_and_look_up("small", "small", 0);
    make(a, "one", "text");
    assert_int_equal(link_file(b, "one", "other"), 0);
    empty_and_look_up("one", "other", 1); /* its record is asked for behind the name */
}

static void a_late_page_of_a_mapping_does_not_fill_an_emptied_file(void **state)
{
    (void)state;
    make(a, "mapped", "text");
    uint64_t mapping = open_file(a, "mapped", O_RDWR);
    uint64_t emptied = open_file(a, "mapped", O_RDWR | O_TRUNC);
    fs_write(a, mapping, 0, slice_str("page"), 0, (struct fs_caller){.writes_back = true}, keep,
             NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(last.answer.size, 4);
    assert_int_equal(sync_file(a, emptied), 0);
    both_show("mapped", "");
    release(a, emptied);
    release(a, mapping);
}

/* ---- a program that runs beside a change of names in its own mount ---- */

enum { STEPS_MAX = 30 }; /* answers of the store that such a change takes */

static bool is_a_removal(const struct toystore_request *request)
{
    return request->type == TOYSTORE_PUT && request->change == TOYSTORE_DELETE;
}

static bool is_put_of_a_record(const struct toystore_request *request)
{
    return request->type == TOYSTORE_PUT && begins(slice_from(request->key), FILES_ROOM);
}

static void answer_some(unsigned count)
{
    while (count-- > 0 && double_answer_one())
        ;
}

static void open_found(void *arg, const struct fs_answer *answer)
{
    assert_int_equal(answer->error, 0);
    fs_open(a, answer->node, O_WRONLY | O_APPEND, user, keep_answer, arg);
}

static void a_file_that_is_opened_while_names_change_places_keeps_its_lines(void **state)
{
    (void)state;
    for (unsigned steps = 0; steps < STEPS_MAX; steps++) {
        struct fs_answer exchanged = {.error = 1}, opened = {.error = 1};
        char p[10], q[10];
        snprintf(p, sizeof p, "p%u", steps);
        snprintf(q, sizeof q, "q%u", steps);
        make(a, p, "1\n");
        make(a, q, "2\n");
        fs_rename(a, FS_ROOT, p, FS_ROOT, q, FS_RENAME_EXCHANGE, keep_answer, &exchanged);
        answer_some(steps);
        fs_lookup(a, FS_ROOT, p, user, open_found, &opened);
        pass_ms(100);
        assert_int_equal(exchanged.error, 0);
        assert_int_equal(opened.error, 0);
        write_synced(a, opened.handle, "more\n");
        release(a, opened.handle);
        bool before = strcmp(cat(b, q), "1\nmore\n") == 0;
        both_show(p, before ? "2\n" : "2\nmore\n");
    }
}

/* The kernel takes one off when the unlink is answered. */
static void a_name_counts_until_its_unlink_is_answered(void **state)
{
    (void)state;
    struct fs_answer removed = {.error = 1}, found = {.error = 1};
    make(a, "one", "text");
    assert_int_equal(link_file(a, "one", "other"), 0);
    lookup(a, "one");
    store.holds = is_a_removal;
    fs_unlink(a, FS_ROOT, "one", keep_answer, &removed);
    pass_ms(100);
    fs_lookup(a, FS_ROOT, "other", user, keep_answer, &found);
    pump();
    assert_int_equal(removed.error, 1);
    assert_int_equal(found.attr.st_nlink, 2);
    let_all_go();
    pass_ms(100);
    assert_int_equal(removed.error, 0);
    lookup(a, "other");
    assert_int_equal(last.answer.attr.st_nlink, 1);
}

/* ---- two mounts want the same ---- */

static void who_loses_a_rename_leaves_no_name_that_counts(void **state)
{
    (void)state;
    for (unsigned steps = 0; steps < STEPS_MAX; steps++) {
        struct fs_answer answers[2] = {{.error = 1}, {.error = 1}};
        char claimed[2][10];
        for (unsigned i = 0; i < 2; i++)
            snprintf(claimed[i], sizeof claimed[i], "%u.%u", i, steps);
        make(a, "job", "text");
        fs_rename(b, FS_ROOT, "job", FS_ROOT, claimed[0], 0, keep_answer, &answers[0]);
        answer_some(steps);
        fs_rename(a, FS_ROOT, "job", FS_ROOT, claimed[1], 0, keep_answer, &answers[1]);
        pass_ms(2000);
        assert_int_equal(answers[0].error + answers[1].error, -ENOENT);
        assert_true(lookup(b, claimed[answers[0].error != 0]) != 0);
        assert_int_equal(last.answer.attr.st_nlink, 1);
    }
}

/* The kernel would say 0 to a rename from one name of a file to another. */
static void the_same_rename_has_one_winner(void **state)
{
    (void)state;
    static uint8_t bytes[100000];
    for (unsigned steps = 0; steps < STEPS_MAX; steps++) {
        struct fs_answer renamed = {.error = 1}, found = {.error = 1};
        write_large(b, "job", bytes, sizeof bytes);
        uint64_t node = lookup(a, "job");
        fs_rename(b, FS_ROOT, "job", FS_ROOT, "working", 0, keep_answer, &renamed);
        answer_some(steps);
        fs_lookup(a, FS_ROOT, "working", user, keep_answer, &found);
        pass_ms(100);
        assert_int_equal(renamed.error, 0);
        assert_true(found.error == -ENOENT || found.error == -ESTALE);
        assert_true(lookup(a, "working") == node);
        assert_int_equal(remove_file(b, "working"), 0);
    }
}

static void a_file_that_is_linked_while_it_is_removed_keeps_what_is_written(void **state)
{
    (void)state;
    static uint8_t bytes[100005];
    unsigned kept = 0;
    for (unsigned i = 0; i < 5; i++)
        bytes[100000 + i] = (uint8_t)"more\n"[i];
    for (unsigned steps = 0; steps < STEPS_MAX; steps++) {
        struct fs_answer removed = {.error = 1}, linked = {.error = 1};
        write_large(a, "f", bytes, 100000);
        uint64_t handle = open_file(a, "f", O_WRONLY | O_APPEND), node = lookup(b, "f");
        fs_link(b, node, FS_ROOT, "kept", keep_answer, &linked);
        answer_some(steps / 2);
        fs_unlink(a, FS_ROOT, "f", keep_answer, &removed);
        pass_ms(steps % 2 ? 20000 : 2 * DOOMED_MS);
        assert_int_equal(removed.error, 0);
        write_synced(a, handle, "more\n");
        release(a, handle);
        if (linked.error == 0) {
            check_large(b, "kept", bytes, sizeof bytes);
            assert_int_equal(remove_file(b, "kept"), 0);
            kept++;
        }
    }
    assert_true(kept > 0);
}

static bool is_a_sync(const struct toystore_request *request)
{
    return request->type == TOYSTORE_SYNC;
}

/* As /proc/PID/fd lets one; however long its record takes to go. */
static void a_removed_file_can_be_opened_once_more(void **state)
{
    (void)state;
    static uint8_t bytes[100000];
    write_large(a, "f", bytes, sizeof bytes);
    uint64_t handle = open_file(a, "f", O_RDWR), node = lookup(a, "f");
    store.holds = is_a_sync;
    assert_int_equal(remove_file(a, "f"), 0);
    for (unsigned i = 0; i < 3; i++) {
        fs_open(a, node, O_RDWR, user, keep, NULL);
        assert_int_equal(ended(), 0);
        release(a, last.answer.handle);
        if (i == 1)
            let_all_go();
        pass_ms(2 * DOOMED_MS);
    }
    release(a, handle);
    pass_ms(20000);
    assert_int_equal(count_of(FILES_ROOM), 0);
}

/* Looks the name up, and opens what was there before `b` has made another file there. */
static int open_too_late(const char *name, int flags, const char *next)
{
    uint64_t node = lookup(a, name);
    assert_int_equal(remove_file(b, name), 0);
    make(b, name, next);
    pass_ms(100);
    fs_open(a, node, flags, user, keep, NULL);
    return ended();
}

static void the_second_try_of_an_open_finds_what_its_lookup_has(void **state)
{
    (void)state;
    make(b, "ref", "1");
    assert_int_equal(open_too_late("ref", O_RDONLY, "2"), -ESTALE);
    assert_int_equal(open_too_late("ref", O_RDONLY, "3"), 0);
    uint64_t handle = last.answer.handle;
    fs_read(a, handle, 0, 10, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_memory_equal(last.bytes, "2", 1);
    release(a, handle);
    both_show("ref", "3");
}

static void such_a_file_takes_no_writes_since_it_may_have_moved(void **state)
{
    (void)state;
    make(b, "lock", "1");
    assert_int_equal(open_too_late("lock", O_RDWR, "2"), -ESTALE);
    assert_int_equal(open_too_late("lock", O_RDWR, "3"), 0);
    uint64_t handle = last.answer.handle;
    assert_int_equal(append(a, handle, "lost"), -ESTALE);
    assert_int_equal(flush(a, handle), 0);
    release(a, handle);
    both_show("lock", "3");
}

/* Its maker has moved it, and the name does not say so any more. A reader keeps its content. */
static void nobody_opens_a_file_to_write_that_was_lost_from_sight(void **state)
{
    (void)state;
    make(b, "log", "1");
    uint64_t reader = open_file(a, "log", O_RDONLY), node = lookup(a, "log");
    assert_int_equal(rename_name(b, "log", "log.1", 0), 0);
    make(b, "log", "new");
    for (uint32_t pid = 1; pid <= 2; pid++) {
        fs_open(a, node, O_WRONLY, (struct fs_caller){.pid = pid}, keep, NULL);
        assert_int_equal(ended(), -ESTALE);
    }
    release(a, reader);
}

/* Both have made it; `b` removes it while `a` goes over to that file. */
static void a_lock_file_that_is_removed_at_once_is_closed_without_an_error(void **state)
{
    (void)state;
    struct fs_answer closed = {.error = 1};
    uint64_t late = open_file(a, "lock", O_WRONLY | O_CREAT);
    uint64_t first = open_file(b, "lock", O_WRONLY | O_CREAT);
    assert_int_equal(flush(b, first), 0);
    release(b, first);
    store.holds = is_put_of_a_record;
    fs_flush(a, late, keep_answer, &closed);
    pump();
    assert_int_equal(remove_file(b, "lock"), 0);
    let_all_go();
    pass_ms(100);
    assert_int_equal(closed.error, 0);
    release(a, late);
    both_show("lock", "(none)");
}

static uint64_t invalidated;

static void note_invalidated(void *arg, uint64_t node)
{
    (void)arg;
    invalidated = node;
}

/* On a busy machine the program runs again long after its lookup was answered. */
static void a_late_open_has_the_kernel_forget_the_size_of_an_older_version(void **state)
{
    (void)state;
    make(b, "f", "a long text");
    a->config.invalidate = note_invalidated;
    uint64_t node = lookup(a, "f");
    make(b, "f", "short");
    pass_ms(200);
    fs_open(a, node, O_RDONLY, user, keep, NULL);
    assert_int_equal(ended(), 0);
    release(a, last.answer.handle);
    assert_int_equal(invalidated, node);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(a_name_leads_to_the_file_that_has_replaced_an_open_one),
        TEST(a_name_that_was_removed_is_free),
        TEST(a_log_goes_on_where_it_was_moved),
        TEST(a_file_goes_on_where_its_names_changed_places),
        TEST(a_file_goes_on_under_its_other_name),
        TEST(a_file_goes_on_where_its_old_names_lead_in_a_circle),
        TEST(a_file_is_gone_where_its_old_names_lead_in_a_circle),
        TEST(a_reader_follows_a_file_that_was_renamed),
        TEST(so_it_does_when_a_new_one_has_the_old_name),
        TEST(a_reader_follows_a_file_to_its_other_name),
        TEST(a_reader_finds_a_file_that_has_come_back),
        TEST(a_reader_keeps_a_file_that_was_removed),
        TEST(its_maker_moves_a_file_that_another_mount_has_open),
        TEST(a_file_that_was_renamed_onto_a_new_one_replaces_it),
        TEST(a_log_that_outgrows_its_name_goes_on_where_it_was_moved),
        TEST(so_does_a_link_that_was_renamed_onto_it),
        TEST(a_directory_that_was_replaced_is_none_for_who_has_it_open),
        TEST(a_large_file_goes_on_under_a_name_given_elsewhere),
        TEST(a_directory_with_a_new_file_is_not_replaced),
        TEST(a_move_whose_time_is_over_is_not_made_later),
        TEST(two_names_of_a_file_lead_to_one_node),
        TEST(names_change_places_from_both_sides_at_once),
        TEST(a_name_that_is_being_replaced_can_be_renamed),
        TEST(a_file_that_both_make_is_one),
        TEST(an_open_shows_what_was_published_beside_local_changes),
        TEST(a_file_that_both_make_keeps_its_name),
        TEST(an_fsync_names_no_version_of_another_name),
        TEST(a_late_lookup_brings_no_emptied_file_back),
        TEST(a_late_open_has_the_kernel_forget_the_size_of_an_older_version),
        TEST(a_file_that_is_opened_while_names_change_places_keeps_its_lines),
        TEST(a_name_counts_until_its_unlink_is_answered),
        TEST(who_loses_a_rename_leaves_no_name_that_counts),
        TEST(the_same_rename_has_one_winner),
        TEST(a_file_that_is_linked_while_it_is_removed_keeps_what_is_written),
        TEST(a_removed_file_can_be_opened_once_more),
        TEST(the_second_try_of_an_open_finds_what_its_lookup_has),
        TEST(such_a_file_takes_no_writes_since_it_may_have_moved),
        TEST(nobody_opens_a_file_to_write_that_was_lost_from_sight),
        TEST(a_lock_file_that_is_removed_at_once_is_closed_without_an_error),
        TEST(a_late_page_of_a_mapping_does_not_fill_an_emptied_file),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
