/* A directory's ctime changes after each change of its names, whatever the mounts' clocks say. An
 * NFS client keeps a listing until then. Its mtime is that of the last change or utimes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "fs/core/inodes/inode.h"
#include "fs_calls.h"

#define SECOND_NS 1000000000LL

static struct fs *exported, *other;
static uint8_t exported_session = 1, other_session = 2;
static int64_t ahead_ns; /* of the clock of `exported` */
static const char *program;

static int64_t wall_ns(void *session)
{
    return 1800000000 * SECOND_NS + double_wall_ns(NULL) +
           (session == &exported_session ? ahead_ns : 0);
}

static uint64_t program_of(uint32_t thread)
{
    (void)thread;
    return fs_program_hash(slice_str(program));
}

static uint64_t make_directory(struct fs *fs, uint64_t parent, const char *name)
{
    fs_mkdir(fs, parent, name, 0755, user, keep, NULL);
    assert_int_equal(ended(), 0);
    return last.answer.node;
}

static struct fs *mount_with(uint8_t *session)
{
    struct fs_config config = {.face = face_of_its_own(session),
                               .exports = session == &exported_session,
                               .program_of = program_of};
    config.face.wall_ns = wall_ns;
    return fs_new(&config);
}

static int begin(void **state)
{
    (void)state;
    store_open();
    store.notes_writers = true;
    ahead_ns = 0;
    program = "nfsd";
    exported = mount_with(&exported_session);
    other = mount_with(&other_session);
    make_directory(other, FS_ROOT, "d");
    pass_ms(1000);
    return 0;
}

static int end(void **state)
{
    (void)state;
    return end_both(exported, other);
}

static int64_t ctime_ns(struct fs *fs, uint64_t node)
{
    fs_getattr(fs, node, 0, keep, NULL);
    assert_int_equal(ended(), 0);
    return last.answer.attr.st_ctim.tv_sec * SECOND_NS + last.answer.attr.st_ctim.tv_nsec;
}

static int64_t exported_ctime_ns(uint64_t node)
{
    return ctime_ns(exported, node);
}

static void set_mode(struct fs *fs, uint64_t node)
{
    fs_setattr(fs, node, 0, &(struct stat){.st_mode = 0750}, FS_SET_MODE, user, keep, NULL);
    assert_int_equal(ended(), 0);
}

static void list(uint64_t node)
{
    fs_opendir(exported, node, user, keep, NULL);
    assert_int_equal(ended(), 0);
    fs_releasedir(exported, last.answer.handle);
    pump();
}

/* Calls fsync on a directory of `other`. */
static void sync_other(uint64_t directory)
{
    fs_opendir(other, directory, user, keep, NULL);
    assert_int_equal(ended(), 0);
    uint64_t handle = last.answer.handle;
    fs_fsyncdir(other, handle, true, keep, NULL);
    assert_int_equal(ended(), 0);
    fs_releasedir(other, handle);
    pump();
}

/* `directory` is the node of "d" in the mount `other`. */
static void expect_change_by_other(uint64_t directory)
{
    uint64_t node = lookup(exported, "d");
    int64_t listed_ns = exported_ctime_ns(node);
    make_directory(other, directory, "new");
    pass_ms(1000);
    assert_int_not_equal(exported_ctime_ns(node), listed_ns);
}

static void after_a_chmod_with_a_faster_clock(void **state)
{
    (void)state;
    ahead_ns = 10 * SECOND_NS;
    set_mode(exported, lookup(exported, "d"));
    pass_ms(1000);
    expect_change_by_other(lookup(other, "d"));
}

static void after_a_change_that_the_mount_has_not_seen(void **state)
{
    (void)state;
    ahead_ns = 10 * SECOND_NS;
    uint64_t directory = lookup(other, "d");
    make_directory(exported, lookup(exported, "d"), "first");
    pass_ms(1000);
    expect_change_by_other(directory);
}

static void after_an_unseen_change_with_a_wrong_clock(void **state)
{
    (void)state;
    ahead_ns = 3600 * SECOND_NS;
    uint64_t directory = lookup(other, "d");
    make_directory(exported, lookup(exported, "d"), "first");
    pass_ms(1000);
    expect_change_by_other(directory);
}

/* The other mount stores its times first, and they are below those that `exported` shows. */
static void behind_an_update_that_is_pending(void **state)
{
    (void)state;
    ahead_ns = 10 * SECOND_NS;
    uint64_t directory = lookup(other, "d");
    make_directory(other, directory, "first");
    pass_ms(100);
    make_directory(exported, lookup(exported, "d"), "second");
    expect_change_by_other(directory);
}

static bool is_touch(const struct toystore_request *request)
{
    return request->type == TOYSTORE_PUT && request->change == TOYSTORE_TOUCH &&
           store.session == exported_session;
}

/* The later times of `exported` wait for their put, first on its timer and then in flight. */
static void after_an_fsync_behind_a_pending_update(void **state)
{
    (void)state;
    ahead_ns = 10 * SECOND_NS;
    uint64_t directory = lookup(other, "d"), node = lookup(exported, "d");
    make_directory(exported, node, "first");
    store.holds = is_touch;
    for (char name[] = "a"; name[0] <= 'c'; name[0]++) {
        int64_t listed_ns = exported_ctime_ns(node);
        make_directory(other, directory, name);
        sync_other(directory);
        pass_ms(FRESH_MS);
        assert_int_not_equal(exported_ctime_ns(node), listed_ns);
        pass_ms(name[0] == 'b' ? TOUCH_DELAY_MS : 0);
    }
    let_all_go();
}

/* The update for an earlier name stores the time of a create that is not published yet. */
static void after_a_late_publication(void **state)
{
    (void)state;
    uint64_t directory = lookup(other, "d"), node = lookup(exported, "d");
    make_directory(other, directory, "first");
    pass_ms(TOUCH_DELAY_MS - 10);
    fs_create(other, directory, "empty", 0644, O_WRONLY, user, keep, NULL);
    assert_int_equal(ended(), 0);
    uint64_t handle = last.answer.handle;
    pass_ms(20);
    int64_t listed_ns = exported_ctime_ns(node);
    fs_lookup(exported, node, "empty", user, keep, NULL);
    assert_int_equal(ended(), -ENOENT);
    pass_ms(1000);
    assert_int_not_equal(exported_ctime_ns(node), listed_ns);
    release(other, handle);
}

static bool is_read(const struct toystore_request *request)
{
    return request->type == TOYSTORE_STAT;
}

/* Both mounts read the record before either has put its times. */
static void with_simultaneous_updates(void **state)
{
    (void)state;
    ahead_ns = 10 * SECOND_NS;
    uint64_t directory = lookup(other, "d"), node = lookup(exported, "d");
    make_directory(exported, node, "first");
    int64_t listed_ns = exported_ctime_ns(node);
    make_directory(other, directory, "second");
    store.holds = is_read;
    pass_ms(TOUCH_DELAY_MS + 10);
    let_all_go();
    pass_ms(1000);
    assert_int_not_equal(exported_ctime_ns(node), listed_ns);
}

static void in_a_root_without_a_record(void **state)
{
    (void)state;
    int64_t listed_ns = exported_ctime_ns(FS_ROOT);
    list(FS_ROOT);
    make_directory(other, FS_ROOT, "new");
    pass_ms(1000);
    assert_int_not_equal(exported_ctime_ns(FS_ROOT), listed_ns);
}

/* tar fails if the ctime of a directory changes while it reads that directory. */
static void not_without_a_change(void **state)
{
    (void)state;
    uint64_t node = lookup(exported, "d");
    make_directory(exported, node, "first");
    int64_t made_ns = exported_ctime_ns(node);
    pass_ms(100);
    assert_int_equal(exported_ctime_ns(node), made_ns);
    set_mode(exported, node);
    int64_t shown_ns = exported_ctime_ns(node), root_ns = exported_ctime_ns(FS_ROOT);
    list(node);
    program = "tar";
    list(FS_ROOT);
    pass_ms(1000);
    assert_int_equal(exported_ctime_ns(node), shown_ns);
    assert_int_equal(exported_ctime_ns(FS_ROOT), root_ns);

    set_mode(exported, FS_ROOT);
    root_ns = exported_ctime_ns(FS_ROOT);
    pass_ms(1000);
    program = "nfsd";
    list(FS_ROOT);
    assert_int_equal(exported_ctime_ns(FS_ROOT), root_ns);
}

/* The mount that creates a file shows its time at once, and keeps it when the file is published. */
static void not_for_a_publication(void **state)
{
    (void)state;
    uint64_t node = lookup(exported, "d");
    for (char name[] = "a"; name[0] <= 'b'; name[0]++) {
        make_directory(exported, node, name);
        pass_ms(TOUCH_DELAY_MS - 10);
        fs_create(exported, node, (char[]){'f', name[0], 0}, 0644, O_WRONLY, user, keep, NULL);
        assert_int_equal(ended(), 0);
        uint64_t handle = last.answer.handle;
        if (name[0] == 'b')
            set_mode(exported, node);
        int64_t shown_ns = exported_ctime_ns(node);
        for (unsigned ms = 0; ms < 2000; ms += FRESH_MS) {
            pass_ms(FRESH_MS);
            assert_int_equal(exported_ctime_ns(node), shown_ns);
        }
        release(exported, handle);
    }
}

static unsigned count_held(void)
{
    unsigned count = 0;
    LIST_EACH(link, &store.held)
    {
        count++;
    }
    return count;
}

/* More puts of the same record would conflict with each other, and slow the cluster further. */
static void with_one_put_at_a_time_in_a_slow_cluster(void **state)
{
    (void)state;
    uint64_t node = lookup(exported, "d");
    store.holds = is_touch;
    for (char name[] = "a"; name[0] <= 'j'; name[0]++) {
        make_directory(exported, node, name);
        pass_ms(2 * TOUCH_DELAY_MS);
    }
    assert_int_equal(count_held(), 1);
    int64_t shown_ns = exported_ctime_ns(node);
    let_all_go();
    pass_ms(2 * TOUCH_DELAY_MS);
    assert_int_equal(ctime_ns(other, lookup(other, "d")), shown_ns);
}

static int64_t mtime_ns(struct fs *fs, uint64_t node)
{
    fs_getattr(fs, node, 0, keep, NULL);
    assert_int_equal(ended(), 0);
    return last.answer.attr.st_mtim.tv_sec * SECOND_NS + last.answer.attr.st_mtim.tv_nsec;
}

static void set_mtime(struct fs *fs, uint64_t node, int64_t at_ns)
{
    struct stat attr = {.st_mtim = {.tv_sec = at_ns / SECOND_NS, .tv_nsec = at_ns % SECOND_NS}};
    fs_setattr(fs, node, 0, &attr, FS_SET_MTIME, user, keep, NULL);
    assert_int_equal(ended(), 0);
}

/* Expects both mounts to show the mtime of "d" as `at_ns`, when all updates have been put. */
static void expect_mtime(int64_t at_ns)
{
    pass_ms(2000);
    assert_int_equal(mtime_ns(exported, lookup(exported, "d")), at_ns);
    assert_int_equal(mtime_ns(other, lookup(other, "d")), at_ns);
}

/* From the present. The fourth is recent, but lowers the mtime that the third has set. */
static const int64_t utimes_offsets_s[] = {-86400, -3600, 5, -20, 86400};

static void a_pending_update_keeps_a_later_utimes(void **state)
{
    (void)state;
    uint64_t directory = lookup(other, "d"), node = lookup(exported, "d");
    char name[] = "a";
    for (int looks = 0; looks < 2; looks++)
        for (size_t i = 0; i < sizeof utimes_offsets_s / sizeof utimes_offsets_s[0]; i++) {
            pass_ms(10000);
            mtime_ns(exported, node);
            make_directory(exported, node, name);
            name[0]++;
            pass_ms(100);
            int64_t at_ns = wall_ns(NULL) + utimes_offsets_s[i] * SECOND_NS;
            set_mtime(other, directory, at_ns);
            int64_t listed_ns = ctime_ns(other, directory);
            pass_ms(FRESH_MS);
            if (looks)
                assert_int_equal(mtime_ns(exported, node), at_ns);
            expect_mtime(at_ns);
            assert_int_not_equal(ctime_ns(other, directory), listed_ns);
        }
}

static void a_late_publication_keeps_a_later_utimes(void **state)
{
    (void)state;
    uint64_t directory = lookup(other, "d"), node = lookup(exported, "d");
    fs_create(exported, node, "empty", 0644, O_WRONLY, user, keep, NULL);
    assert_int_equal(ended(), 0);
    uint64_t handle = last.answer.handle;
    pass_ms(10);
    set_mtime(other, directory, SECOND_NS);
    pass_ms(FRESH_MS);
    assert_int_equal(mtime_ns(exported, node), SECOND_NS);
    expect_mtime(SECOND_NS);
    release(exported, handle);
}

static unsigned puts_to_pass;

static bool is_late_put_of_other(const struct toystore_request *request)
{
    return request->type == TOYSTORE_PUT && store.session == other_session && puts_to_pass-- == 0;
}

/* The update finds a rename at each of its steps, and undoes or completes it. */
static void an_update_during_a_rename_keeps_a_utimes(void **state)
{
    (void)state;
    for (unsigned step = 0; step < 5; step++) {
        end(NULL);
        begin(NULL);
        store.protocol = PROTOCOL_MOVES;
        uint64_t directory = make_directory(other, FS_ROOT, "old");
        pass_ms(1000);
        make_directory(exported, lookup(exported, "old"), "new");
        pass_ms(100);
        set_mtime(other, directory, SECOND_NS);
        puts_to_pass = step;
        store.holds = is_late_put_of_other;
        fs_rename(other, FS_ROOT, "old", FS_ROOT, "renamed", 0, keep, NULL);
        pass_ms(2000);
        let_all_go();
        pass_ms(2000);
        assert_int_equal(ended(), 0);
        assert_int_equal(mtime_ns(other, lookup(other, "renamed")), SECOND_NS);
    }
}

/* The renamed directory is the source, and then the target of an exchange. */
static void a_rename_before_a_publication_keeps_the_mtime(void **state)
{
    (void)state;
    store.protocol = PROTOCOL_MOVES;
    uint64_t directory = make_directory(other, FS_ROOT, "old");
    for (char name[] = "a"; name[0] <= 'b'; name[0]++) {
        pass_ms(1000);
        fs_create(other, directory, name, 0644, O_WRONLY, user, keep, NULL);
        assert_int_equal(ended(), 0);
        uint64_t handle = last.answer.handle;
        int64_t created_ns = mtime_ns(other, directory);
        pass_ms(10);
        if (name[0] == 'a')
            fs_rename(other, FS_ROOT, "old", FS_ROOT, "renamed", 0, keep, NULL);
        else
            fs_rename(other, FS_ROOT, "d", FS_ROOT, "renamed", FS_RENAME_EXCHANGE, keep, NULL);
        assert_int_equal(ended(), 0);
        pass_ms(2000);
        assert_int_equal(mtime_ns(other, directory), created_ns);
        release(other, handle);
    }
}

/* Makes a directory in "d" with `exported`, and expects that change to decide the mtime. */
static void expect_mtime_of_change(uint64_t node, const char *name)
{
    int64_t made_ns = wall_ns(&exported_session);
    make_directory(exported, node, name);
    pass_ms(2000);
    assert_in_range(mtime_ns(exported, node), made_ns, made_ns + 20 * SECOND_NS);
    expect_mtime(mtime_ns(exported, node));
}

/* `exported` reads the utimes before its change or only after it, with a right or a slow clock. */
static void a_change_replaces_an_earlier_utimes(void **state)
{
    (void)state;
    uint64_t directory = lookup(other, "d"), node = lookup(exported, "d");
    set_mtime(other, directory, SECOND_NS);
    pass_ms(1);
    expect_mtime_of_change(node, "unseen");

    ahead_ns = -10 * SECOND_NS;
    make_directory(exported, node, "pending");
    pass_ms(100);
    set_mtime(other, directory, SECOND_NS);
    pass_ms(FRESH_MS);
    assert_int_equal(mtime_ns(exported, node), SECOND_NS);
    expect_mtime_of_change(node, "seen");
}

static void a_change_replaces_a_utimes_after_a_clock_step(void **state)
{
    (void)state;
    uint64_t node = lookup(exported, "d");
    struct fs *setters[] = {other, exported};
    for (size_t i = 0; i < 2; i++) {
        set_mtime(setters[i], lookup(setters[i], "d"), SECOND_NS);
        expect_mtime(SECOND_NS);
        ahead_ns -= 3600 * SECOND_NS;
        expect_mtime_of_change(node, (char[]){(char)('a' + i), 0});
    }
}

/* The stored mtime is new, and differs from the ctime, as it would after a utimes. */
static void a_change_and_a_chmod_are_no_utimes(void **state)
{
    (void)state;
    uint64_t directory = lookup(other, "d"), node = lookup(exported, "d");
    make_directory(other, directory, "first");
    pass_ms(100);
    int64_t made_ns = wall_ns(NULL);
    make_directory(exported, node, "second");
    pass_ms(100);
    set_mode(other, directory);
    pass_ms(2000);
    assert_true(mtime_ns(other, directory) >= made_ns);
}

enum { SEEDS = 2000, STEPS = 6 };

/* Returns how many names of the random steps `exported` finds. */
static unsigned count_names(uint64_t node)
{
    unsigned found = 0;
    for (unsigned step = 0; step < STEPS; step++) {
        fs_lookup(exported, node, (char[]){(char)('a' + step), 0}, user, keep, NULL);
        found += ended() == 0;
    }
    return found;
}

/* Returns the handle of a new file, which stays unpublished for a while, or 0. */
static uint64_t change_at_random(struct prng *prng, struct fs *fs, uint64_t directory,
                                 unsigned step)
{
    const char name[] = {(char)('a' + step), 0};
    if (prng_chance(prng, 1, 4)) {
        unsigned set = prng_chance(prng, 1, 2) ? FS_SET_MODE : FS_SET_MTIME;
        fs_setattr(fs, directory, 0, &(struct stat){.st_mode = 0750}, set, user, keep, NULL);
        assert_int_equal(ended(), 0);
    } else if (prng_chance(prng, 1, 2)) {
        make_directory(fs, directory, name);
    } else {
        fs_create(fs, directory, name, 0644, O_WRONLY, user, keep, NULL);
        assert_int_equal(ended(), 0);
        return last.answer.handle;
    }
    return 0;
}

struct listing {
    int64_t ctime_ns;
    unsigned names;
};

/* Fails if a client would keep a listing that lacks a name, once cached attributes have expired. */
static void expect_no_outdated(unsigned seed, uint64_t node, const struct listing *listings,
                               unsigned count)
{
    unsigned names = count_names(node);
    pass_ms(FRESH_MS);
    for (unsigned step = 0; step < count; step++)
        if (listings[step].names != names && listings[step].ctime_ns == exported_ctime_ns(node))
            fail_msg("seed %u: the listing after step %u stays valid", seed, step);
}

/* Both mounts change a directory, and a client lists it after each step. After an fsync and in the
 * end, the ctime must differ from that of every listing which lacks a name. */
static void in_random_sequences(void **state)
{
    (void)state;
    static const int64_t offsets_ms[] = {0, 30, -30, 400, -400, 20000, -20000, 3600000, -3600000};
    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        struct prng prng;
        prng_seed(&prng, seed);
        ahead_ns = offsets_ms[seed % (sizeof offsets_ms / sizeof offsets_ms[0])] * 1000000;
        uint64_t directory = lookup(other, "d"), node = lookup(exported, "d");
        struct listing listings[STEPS];
        struct fs *writers[STEPS];
        uint64_t handles[STEPS];
        for (unsigned step = 0; step < STEPS; step++) {
            struct fs *fs = writers[step] = prng_chance(&prng, 1, 2) ? exported : other;
            handles[step] = change_at_random(&prng, fs, fs == exported ? node : directory, step);
            if (prng_chance(&prng, 1, 4)) {
                sync_other(directory);
                expect_no_outdated(seed, node, listings, step);
            }
            pass_ms(1 + (unsigned)prng_below(&prng, 600));
            listings[step].ctime_ns = exported_ctime_ns(node);
            listings[step].names = count_names(node);
        }
        pass_ms(2000);
        expect_no_outdated(seed, node, listings, STEPS);
        for (unsigned step = 0; step < STEPS; step++)
            if (handles[step] != 0)
                release(writers[step], handles[step]);
        end(NULL);
        begin(NULL);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {TEST(after_a_chmod_with_a_faster_clock),
                                       TEST(after_a_change_that_the_mount_has_not_seen),
                                       TEST(after_an_unseen_change_with_a_wrong_clock),
                                       TEST(behind_an_update_that_is_pending),
                                       TEST(after_an_fsync_behind_a_pending_update),
                                       TEST(after_a_late_publication),
                                       TEST(with_simultaneous_updates),
                                       TEST(in_a_root_without_a_record),
                                       TEST(not_without_a_change),
                                       TEST(not_for_a_publication),
                                       TEST(with_one_put_at_a_time_in_a_slow_cluster),
                                       TEST(a_pending_update_keeps_a_later_utimes),
                                       TEST(a_late_publication_keeps_a_later_utimes),
                                       TEST(an_update_during_a_rename_keeps_a_utimes),
                                       TEST(a_rename_before_a_publication_keeps_the_mtime),
                                       TEST(a_change_replaces_an_earlier_utimes),
                                       TEST(a_change_replaces_a_utimes_after_a_clock_step),
                                       TEST(a_change_and_a_chmod_are_no_utimes),
                                       TEST(in_random_sequences)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
