/* moves: directories are renamed, and change places, by two mounts at once, their answers in any
 * order, while files are made below them; one of the mounts may die before any of its requests.
 * Then every directory is at exactly one place, with all that was made in it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <cmocka.h>

#include "fs_calls.h"

enum { SEEDS = 3000, DIRS = 5, MOUNTS = 2, ACTS = 4, NOTES_MAX = 64, DEPTH_MAX = 12 };

/* ---- mounts that may die ---- */

struct mortal {
    struct fs *fs;
    uint8_t session;
    size_t requests, dies_at; /* this request and all later ones never reach the store; 0: none */
    size_t overtakes;         /* but for this one */
};

static struct mortal mounts[MOUNTS + 1]; /* the last one looks at everything at the end */

static bool dead(const struct mortal *mortal)
{
    return mortal->dies_at != 0 && mortal->requests >= mortal->dies_at &&
           mortal->requests != mortal->overtakes;
}

static int mortal_submit(void *arg, const struct toystore_request *request, toystore_done_fn *done,
                         void *done_arg)
{
    struct mortal *mortal = arg;
    mortal->requests++;
    if (dead(mortal)) {
        store.fail_at = store.requests + 1;
        store.fail_done = false;
        store.ended = mortal->session;
    }
    store.session = mortal->session;
    return double_submit(NULL, request, done, done_arg);
}

static struct toystore_op mortal_op_new(void *arg)
{
    store.session = ((const struct mortal *)arg)->session;
    return double_op_new(NULL);
}

static void mortal_begin(struct mortal *mortal, uint8_t session)
{
    struct store_face face = double_face;
    face.submit = mortal_submit;
    face.op_new = mortal_op_new;
    face.arg = mortal;
    *mortal = (struct mortal){.session = session};
    mortal->fs = fs_new(&(struct fs_config){.face = face});
}

/* ---- what was made where ---- */

/* A file that says in which directory it was made. */
struct note {
    char name[32];
    unsigned found;
    bool told; /* its maker was told that it is there */
};

static struct note notes[NOTES_MAX];
static size_t note_count;

static struct note *note_new(unsigned directory)
{
    struct note *note = &notes[note_count];
    *note = (struct note){0};
    snprintf(note->name, sizeof note->name, "in%u-%zu", directory, note_count++);
    return note;
}

/* ---- calls as the kernel makes them ---- */

static uint64_t child(struct fs *fs, uint64_t parent, const char *name)
{
    fs_lookup(fs, parent, name, user, keep, NULL);
    for (int ms = 0; ms < 10000 && !last.given; ms++)
        pass_ms(1);
    assert_true(last.given);
    last.given = false;
    return last.answer.error == 0 && S_ISDIR(last.answer.attr.st_mode) ? last.answer.node : 0;
}

static uint64_t walk(struct fs *fs, const char *path)
{
    char copy[64], *rest = copy, *name;
    uint64_t node = FS_ROOT;
    snprintf(copy, sizeof copy, "%s", path);
    while (node && (name = strsep(&rest, "/")) != NULL && *name)
        node = child(fs, node, name);
    return node;
}

static void make_directory(struct fs *fs, unsigned number)
{
    char name[2] = {(char)('a' + number), 0};
    fs_mkdir(fs, FS_ROOT, name, 0755, user, keep, NULL);
    assert_int_equal(ended(), 0);
    uint64_t node = last.answer.node;
    struct note *note = note_new(number);
    fs_mknod(fs, node, note->name, S_IFREG | 0644, 0, user, keep, NULL);
    assert_int_equal(ended(), 0);
    note->told = true;
}

/* ---- acts that run beside each other ---- */

struct act {
    struct note *note; /* that is being made; NULL: a rename */
    bool ended;
    int error;
};

static void act_done(void *arg, const struct fs_answer *answer)
{
    struct act *act = arg;
    act->ended = true;
    act->error = answer->error;
    if (act->note)
        act->note->told = answer->error == 0;
}

static const char *const places[] = {"",  "",  "",    "a",   "b",     "c",
                                     "d", "e", "a/b", "b/a", "c/d/e", "a/x"};

/* Below one of the places a name, which may be one of a directory. */
static void begin_act(struct prng *prng, struct mortal *mortal, struct act *act)
{
    static const char *const names[] = {"a", "b", "c", "d", "e", "x", "y"};
    const char *from = names[prng_below(prng, ARRAY_COUNT(names))];
    const char *to = names[prng_below(prng, ARRAY_COUNT(names))];
    uint64_t parent = walk(mortal->fs, places[prng_below(prng, ARRAY_COUNT(places))]);
    uint64_t other = walk(mortal->fs, places[prng_below(prng, ARRAY_COUNT(places))]);
    *act = (struct act){.ended = true};
    if (parent == 0 || other == 0)
        return;
    act->ended = false;
    if (prng_chance(prng, 1, 4) && parent != FS_ROOT && note_count < NOTES_MAX) {
        act->note = note_new(99);
        fs_mknod(mortal->fs, parent, act->note->name, S_IFREG | 0644, 0, user, act_done, act);
        return;
    }
    unsigned flags = prng_chance(prng, 1, 4) ? FS_RENAME_EXCHANGE : 0;
    child(mortal->fs, parent, from);
    fs_rename(mortal->fs, parent, from, other, to, flags, act_done, act);
}

/* ---- the whole tree ---- */

struct entry_names {
    char names[32][64];
    size_t count;
};

static bool take_entry(void *arg, const char *name, const struct fs_entry *entry, uint64_t next)
{
    struct entry_names *all = arg;
    (void)entry;
    (void)next;
    assert_true(all->count < ARRAY_COUNT(all->names));
    if (strcmp(name, ".") != 0 && strcmp(name, "..") != 0)
        snprintf(all->names[all->count++], sizeof all->names[0], "%s", name);
    return true;
}

static void look_at_all(struct fs *fs, uint64_t node, unsigned depth)
{
    struct entry_names all = {.count = 0};
    assert_true(depth < DEPTH_MAX); /* a circle, or a directory below itself */
    fs_opendir(fs, node, user, keep, NULL);
    assert_int_equal(ended(), 0);
    uint64_t handle = last.answer.handle;
    fs_readdir(fs, handle, 0, 0, take_entry, keep, &all);
    pass_ms(10000);
    assert_int_equal(ended(), 0);
    fs_releasedir(fs, handle);
    for (size_t i = 0; i < all.count; i++) {
        uint64_t below = child(fs, node, all.names[i]);
        if (below)
            look_at_all(fs, below, depth + 1);
        for (size_t at = 0; !below && at < note_count; at++)
            notes[at].found += strcmp(notes[at].name, all.names[i]) == 0;
    }
}

static void check_tree(uint64_t seed)
{
    look_at_all(mounts[MOUNTS].fs, FS_ROOT, 0);
    for (size_t i = 0; i < note_count; i++)
        if (notes[i].found > 1 || (notes[i].told && notes[i].found != 1))
            fail_msg("seed %llu: %s was found %u times", (unsigned long long)seed, notes[i].name,
                     notes[i].found);
}

/* ---- the test ---- */

static size_t moved;

static void begin_cluster(uint64_t seed)
{
    store_open();
    store.session = 20;
    note_count = 0;
    for (unsigned i = 0; i <= MOUNTS; i++)
        mortal_begin(&mounts[i], (uint8_t)(21 + i));
    for (unsigned i = 0; i < DIRS; i++) {
        store.protocol = i < DIRS / 2 ? 2 : 3; /* some are older than the first rename */
        make_directory(mounts[0].fs, i);
    }
    prng_seed(&store.prng, seed);
    store.shuffled = true;
}

static void check_and_end(uint64_t seed)
{
    pass_ms(10000);
    check_tree(seed);
    store.fail_at = 0;
    for (size_t i = 0; i <= MOUNTS; i++) {
        mounts[i].dies_at = 0;
        drain(mounts[i].fs);
        fs_free(mounts[i].fs);
    }
    store_close();
}

static void run(uint64_t seed, bool deadly)
{
    struct prng prng;
    struct act acts[ACTS];
    begin_cluster(seed);
    prng_seed(&prng, seed);
    for (int round = 0; round < 3; round++) {
        if (deadly && round == 1)
            mounts[0].dies_at = mounts[0].requests + 1 + prng_below(&prng, 60);
        for (size_t i = 0; i < ACTS; i++)
            begin_act(&prng, &mounts[i % MOUNTS], &acts[i]);
        for (size_t i = 0; i < ACTS; i++) {
            for (int ms = 0; ms < 40000 && !acts[i].ended; ms += 10)
                pass_ms(10);
            assert_true(acts[i].ended);
            moved += acts[i].error == 0 && acts[i].note == NULL;
        }
    }
    check_and_end(seed);
}

static void nothing_is_lost_or_seen_twice(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        run(seed, false);
    assert_true(moved > SEEDS);
}

static void not_even_when_a_mount_dies(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        run(seed, true);
}

/* ---- each rename begins with the answer to the one before, and takes its names over ---- */

static const char *const row[][2] = {{"a", "x"}, {"x", "a"}, {"a", "y"}, {"y", "z"},
                                     {"e", "y"}, {"y", "e"}, {"z", "y"}};
static size_t row_done;

static void row_goes_on(void *arg, const struct fs_answer *answer)
{
    if (answer && (answer->error < 0 || ++row_done == ARRAY_COUNT(row)))
        return;
    fs_rename(arg, FS_ROOT, row[row_done][0], FS_ROOT, row[row_done][1], 0, row_goes_on, arg);
}

/* The other mount works in "a" all the while, and must find it wherever it has gone. */
static size_t run_row(uint64_t seed, size_t dies_at, size_t overtakes)
{
    begin_cluster(seed);
    struct mortal *mover = &mounts[0];
    uint64_t node = child(mounts[1].fs, FS_ROOT, "a");
    size_t before = mover->requests;
    mover->dies_at = dies_at ? before + dies_at : 0;
    mover->overtakes = overtakes ? mover->dies_at + overtakes : 0;
    row_done = 0;
    row_goes_on(mover->fs, NULL);
    pass_ms(10000);
    size_t requests = mover->requests - before;
    struct act act = {.note = note_new(0)};
    fs_mknod(mounts[1].fs, node, act.note->name, S_IFREG | 0644, 0, user, act_done, &act);
    pass_ms(10000);
    assert_true(act.note->told);
    check_and_end(seed);
    return requests;
}

static void nor_in_a_row_of_renames(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 8; seed++) {
        size_t requests = run_row(seed, 0, 0);
        assert_int_equal(row_done, ARRAY_COUNT(row));
        for (size_t dies_at = 1; dies_at <= requests; dies_at++)
            for (size_t overtakes = 0; overtakes <= 3; overtakes++)
                run_row(seed, dies_at, overtakes);
    }
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(nothing_is_lost_or_seen_twice),
        cmocka_unit_test(not_even_when_a_mount_dies),
        cmocka_unit_test(nor_in_a_row_of_renames),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
