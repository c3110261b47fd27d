/* locks: the table of one file, its record, and two mounts that lock files at random: whatever is
 * granted, by whichever mount, never clashes with what somebody else holds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <cmocka.h>

#include "fs_calls.h"

#include "fs/core/locks/table.h"

/* ---- the table ---- */

static struct lock range(uint64_t owner, bool exclusive, uint64_t first, uint64_t until)
{
    return (struct lock){.owner = owner, .exclusive = exclusive, .first = first, .last = until};
}

/* Each owner's locks stand together, the lowest first. */
static void check_order(const struct lock_table *table)
{
    for (size_t i = 0; i < table->count; i++)
        for (size_t j = 0; j < i; j++)
            if (table->items[j].owner == table->items[i].owner)
                assert_true(table->items[j].last < table->items[i].first &&
                            table->items[i - 1].owner == table->items[i].owner);
}

/* Each byte of a small file, by its owner: what the table must say. */
static void ranges_are_cut_and_joined(void **state)
{
    enum { BYTES = 12, OWNERS = 3 };
    int model[OWNERS + 1][BYTES] = {{0}}; /* 0: free, 1: shared, 2: exclusive */
    struct lock_table table = {0};
    struct prng prng;
    (void)state;
    prng_seed(&prng, 5);
    for (int step = 0; step < 20000; step++) {
        uint64_t first = prng_below(&prng, BYTES), owner = 1 + prng_below(&prng, OWNERS);
        uint64_t until = first + prng_below(&prng, BYTES - first);
        int kind = (int)prng_below(&prng, 3);
        struct lock lock = range(owner, kind == 2, first, until);
        bool free = true;
        for (uint64_t at = first; at <= until; at++)
            for (uint64_t other = 1; other <= OWNERS; other++)
                free = free && (other == owner || model[other][at] == 0 ||
                                (kind == 1 && model[other][at] == 1));
        if (kind > 0)
            assert_int_equal(lock_table_blocks(&table, &lock) == NULL, free);
        if (kind > 0 && !free)
            continue;
        if (kind == 0)
            lock_table_drop(&table, &lock);
        else
            lock_table_add(&table, &lock);
        for (uint64_t at = first; at <= until; at++)
            model[owner][at] = kind;
        assert_true(table.count <= BYTES * OWNERS);
        check_order(&table);
        for (size_t i = 0; i < table.count; i++)
            for (uint64_t at = table.items[i].first; at <= table.items[i].last; at++)
                assert_int_equal(model[table.items[i].owner][at], 1 + table.items[i].exclusive);
    }
    lock_table_free(&table);
}

static void neighbours_are_one(void **state)
{
    struct lock_table table = {0};
    (void)state;
    for (uint64_t at = 0; at < 100; at++) {
        struct lock lock = range(1, true, at, at);
        lock_table_add(&table, &lock);
    }
    assert_int_equal(table.count, 1);
    assert_int_equal(table.items[0].last, 99);
    lock_table_free(&table);
}

static void the_oldest_owner_is_named_with_its_lowest_lock(void **state)
{
    static const struct lock locks[] = {{.owner = 1, .first = 50, .last = 59},
                                        {.owner = 2, .first = 10, .last = 19},
                                        {.owner = 1, .first = 30, .last = 39}};
    struct lock_table table = {0};
    struct lock wanted = range(3, true, 0, 99), first = range(1, false, 30, 39);
    (void)state;
    for (size_t i = 0; i < 3; i++)
        lock_table_add(&table, &locks[i]);
    assert_int_equal(lock_table_blocks(&table, &wanted)->first, 30);
    first.exclusive = true; /* another kind of lock keeps its place */
    lock_table_add(&table, &first);
    assert_int_equal(lock_table_blocks(&table, &wanted)->first, 30);
    lock_table_drop(&table, &(struct lock){.owner = 1, .last = 99});
    lock_table_add(&table, &first);
    assert_int_equal(lock_table_blocks(&table, &wanted)->first, 10);
    lock_table_free(&table);
}

/* ---- mounts ---- */

enum { MOUNTS = 2, FILES = 2, OWNERS = 3, ALL = MOUNTS * FILES * OWNERS };

/* One process with one file open. */
struct process {
    struct fs *fs;
    uint64_t node, handle, owner;
    unsigned file;
    bool asking, holds, exclusive;
    int error;
};

static struct process processes[ALL];
static uint8_t sessions[] = {21, 22, 23};

static struct fs *locking_mount(uint8_t *session)
{
    return fs_new(&(struct fs_config){.face = face_of_its_own(session), .locks = true});
}

static void told(void *arg, const struct fs_answer *answer)
{
    struct process *process = arg;
    process->asking = false;
    process->error = answer->error;
    process->holds = process->holds || answer->error == 0;
}

static void check_exclusion(void)
{
    for (size_t a = 0; a < ALL; a++)
        for (size_t b = 0; b < a; b++)
            if (processes[a].holds && processes[b].holds && processes[a].file == processes[b].file)
                assert_false(processes[a].exclusive || processes[b].exclusive);
}

static struct fs_lock lock_of(const struct process *process, enum fs_lock_type type)
{
    return (struct fs_lock){.type = type,
                            .flock = process->file == 0,
                            .owner = process->owner,
                            .handle = process->handle,
                            .last = UINT64_MAX};
}

static void open_all(struct fs *mounts[MOUNTS])
{
    static const char *const names[FILES] = {"one", "two"};
    for (size_t i = 0; i < ALL; i++) {
        struct process *process = &processes[i];
        *process = (struct process){.fs = mounts[i % MOUNTS], .owner = 100 + i};
        process->file = (unsigned)(i / MOUNTS % FILES);
        process->handle = open_file(process->fs, names[process->file], O_RDWR | O_CREAT);
        process->node = lookup(process->fs, names[process->file]);
        pass_ms(200);
    }
}

static void act(struct prng *prng, struct process *process)
{
    if (process->asking && prng_chance(prng, 1, 8))
        fs_lock_cancel(process->fs, process);
    if (process->asking)
        return;
    process->asking = true;
    if (process->holds) {
        struct fs_lock lock = lock_of(process, FS_UNLOCK);
        process->holds = false; /* from its asking on */
        fs_lock(process->fs, process->node, &lock, false, told, process);
        pump();
        process->holds = false;
        return;
    }
    process->exclusive = prng_chance(prng, 1, 2);
    struct fs_lock lock = lock_of(process, process->exclusive ? FS_LOCK_EXCLUSIVE : FS_LOCK_SHARED);
    fs_lock(process->fs, process->node, &lock, prng_chance(prng, 1, 2), told, process);
}

static void nothing_clashes(void **state)
{
    (void)state;
    size_t granted = 0;
    for (unsigned seed = 1; seed <= 40; seed++) {
        struct prng prng;
        store_open();
        store.protocol =
            seed % 2 == 1 ? PROTOCOL_VERSION_HIGH : 0; /* locks are handed on, or not */
        prng_seed(&prng, seed);
        struct fs *mounts[MOUNTS] = {locking_mount(&sessions[0]), locking_mount(&sessions[1])};
        open_all(mounts);
        store.shuffled = true;
        store.prng = prng;
        for (int step = 0; step < 300; step++) {
            act(&prng, &processes[prng_below(&prng, ALL)]);
            if (prng_chance(&prng, 1, 3))
                pass_ms(prng_below(&prng, 100));
            check_exclusion();
            for (size_t i = 0; i < ALL; i++)
                granted += processes[i].holds;
        }
        for (size_t i = 0; i < MOUNTS; i++) {
            drain(mounts[i]);
            fs_free(mounts[i]);
        }
        assert_int_equal(count_of(".toystore/locks/"), 0);
        store_close();
    }
    assert_true(granted > 1000);
}

/* ---- processes that wait for each other ---- */

/* The files `one` and `two`, each opened by three processes of both mounts. */
enum { HERE = 0, THERE = 1, TWO = MOUNTS, NEXT = MOUNTS * FILES };

static void begin(struct fs *mounts[MOUNTS])
{
    store_open();
    store.protocol = PROTOCOL_VERSION_HIGH;
    for (size_t i = 0; i < MOUNTS; i++)
        mounts[i] = locking_mount(&sessions[i]);
    open_all(mounts);
}

static void end(struct fs *mounts[MOUNTS])
{
    for (size_t i = 0; i < MOUNTS; i++) {
        drain(mounts[i]);
        fs_free(mounts[i]);
    }
    store_close();
}

/* The process asks for one byte of the file that `of` has open, too, and waits for it. */
static void ask_byte(size_t asks, size_t of, enum fs_lock_type type, uint64_t byte, bool waits)
{
    struct process *process = &processes[asks];
    const struct fs_lock lock = {
        .type = type, .owner = process->owner, .first = byte, .last = byte};
    process->asking = true;
    process->holds = false;
    fs_lock(process->fs, processes[of].node, &lock, waits, told, process);
}

static void gets_byte(size_t asks, size_t of, enum fs_lock_type type, uint64_t byte)
{
    ask_byte(asks, of, type, byte, false);
    pass_ms(50);
    assert_false(processes[asks].asking);
    assert_int_equal(processes[asks].error, 0);
}

/* No time passes between the release and the lock, with another mount at the file and without. */
static void who_waits_is_served_with_the_release(void **state)
{
    struct fs *mounts[MOUNTS];
    (void)state;
    for (int shared = 0; shared < 2; shared++) {
        begin(mounts);
        gets_byte(HERE, HERE, FS_LOCK_EXCLUSIVE, 0);
        if (shared)
            gets_byte(THERE, THERE, FS_LOCK_EXCLUSIVE, 9);
        ask_byte(HERE + NEXT, HERE, FS_LOCK_SHARED, 0, true);
        pass_ms(50);
        assert_true(processes[HERE + NEXT].asking);
        ask_byte(HERE, HERE, shared ? FS_LOCK_SHARED : FS_UNLOCK, 0, false);
        pump();
        assert_true(processes[HERE + NEXT].holds);
        end(mounts);
    }
}

/* Two processes here hand a byte on to each other, and one there waits for it. Another byte is
 * locked all the time. */
static void who_waits_elsewhere_has_its_turn(void **state)
{
    struct fs *mounts[MOUNTS];
    size_t holds = HERE, waits = HERE + NEXT;
    (void)state;
    begin(mounts);
    gets_byte(HERE + 2 * NEXT, HERE, FS_LOCK_EXCLUSIVE, 9);
    gets_byte(holds, HERE, FS_LOCK_EXCLUSIVE, 0);
    ask_byte(THERE, THERE, FS_LOCK_EXCLUSIVE, 0, true);
    for (int i = 0; i < 3 && !processes[THERE].holds; i++) {
        ask_byte(waits, HERE, FS_LOCK_EXCLUSIVE, 0, true);
        pass_ms(50);
        ask_byte(holds, HERE, FS_UNLOCK, 0, false);
        pass_ms(50);
        holds = waits;
        waits = holds == HERE ? HERE + NEXT : HERE;
    }
    assert_true(processes[THERE].holds);
    end(mounts);
}

static bool watches(const struct toystore_request *request)
{
    return request->type == TOYSTORE_WATCH;
}

/* It says that this mount has the file whole, which another one has taken since. */
static void a_late_look_at_the_record_grants_nothing(void **state)
{
    struct fs *mounts[MOUNTS];
    (void)state;
    begin(mounts);
    store.holds = watches;
    gets_byte(HERE, HERE, FS_LOCK_EXCLUSIVE, 0);
    gets_byte(HERE, HERE, FS_UNLOCK, 0);
    pass_ms(20000);
    gets_byte(THERE, THERE, FS_LOCK_EXCLUSIVE, 0);
    ask_byte(HERE, HERE, FS_LOCK_EXCLUSIVE, 0, true);
    pass_ms(50);
    let_one_go();
    pump();
    assert_true(processes[HERE].asking);
    let_all_go();
    gets_byte(THERE, THERE, FS_UNLOCK, 0);
    assert_true(processes[HERE].holds);
    end(mounts);
}

static size_t puts_of_a_lock(size_t process)
{
    size_t before = store.puts;
    gets_byte(process, process, FS_LOCK_EXCLUSIVE, 0);
    gets_byte(process, process, FS_UNLOCK, 0);
    return store.puts - before;
}

static void a_mount_that_is_left_alone_keeps_the_file_again(void **state)
{
    struct fs *mounts[MOUNTS];
    (void)state;
    begin(mounts);
    puts_of_a_lock(HERE);
    puts_of_a_lock(THERE);
    assert_int_equal(count_of(".toystore/locks/"), 0);
    assert_int_equal(puts_of_a_lock(HERE), 2);
    for (int i = 0; i < 8; i++)
        puts_of_a_lock(HERE);
    assert_int_equal(puts_of_a_lock(HERE), 0);
    end(mounts);
}

/* One is being told that a lock is taken, while the other begins to wait. */
static void who_only_tries_waits_for_nobody(void **state)
{
    struct fs *mounts[MOUNTS];
    (void)state;
    begin(mounts);
    gets_byte(HERE, HERE, FS_LOCK_EXCLUSIVE, 0);
    gets_byte(HERE + NEXT, TWO, FS_LOCK_EXCLUSIVE, 0);
    gets_byte(THERE, TWO + THERE, FS_LOCK_EXCLUSIVE, 9); /* so the owners must be asked */
    ask_byte(HERE, TWO, FS_LOCK_EXCLUSIVE, 0, false);
    assert_true(processes[HERE].asking);
    ask_byte(HERE + NEXT, HERE, FS_LOCK_EXCLUSIVE, 0, true);
    pass_ms(50);
    assert_int_equal(processes[HERE].error, -EAGAIN);
    assert_true(processes[HERE + NEXT].asking);
    ask_byte(HERE, HERE, FS_UNLOCK, 0, false);
    pass_ms(50);
    assert_true(processes[HERE + NEXT].holds);
    end(mounts);
}

/* Two wait for a third, and for each other once that one has let go: one of them is told. */
static void a_circle_that_a_release_closes_is_told(void **state)
{
    struct fs *mounts[MOUNTS];
    const size_t third = HERE, first = HERE + NEXT, second = HERE + 2 * NEXT;
    (void)state;
    begin(mounts);
    gets_byte(third, HERE, FS_LOCK_EXCLUSIVE, 0);
    gets_byte(first, HERE, FS_LOCK_EXCLUSIVE, 1);
    gets_byte(second, HERE, FS_LOCK_EXCLUSIVE, 2);
    ask_byte(first, HERE, FS_LOCK_EXCLUSIVE, 2, true);
    struct fs_lock both = {
        .type = FS_LOCK_EXCLUSIVE, .owner = processes[second].owner, .first = 0, .last = 1};
    processes[second].asking = true;
    fs_lock(processes[second].fs, processes[HERE].node, &both, true, told, &processes[second]);
    pass_ms(50);
    assert_true(processes[first].asking && processes[second].asking);
    ask_byte(third, HERE, FS_UNLOCK, 0, false);
    pass_ms(50);
    assert_true(processes[first].asking != processes[second].asking);
    assert_int_equal(processes[processes[first].asking ? second : first].error, -EDEADLK);
    end(mounts);
}

/* A signal ends the waiting for an exclusive lock, whenever it comes: the shared one stays. */
static void who_is_interrupted_keeps_what_it_had(void **state)
{
    (void)state;
    for (unsigned answers = 0; answers < 8; answers++) {
        struct fs *mounts[MOUNTS];
        begin(mounts);
        gets_byte(THERE, THERE, FS_LOCK_EXCLUSIVE, 9);
        gets_byte(HERE, HERE, FS_LOCK_SHARED, 0);
        ask_byte(HERE, HERE, FS_LOCK_EXCLUSIVE, 0, true);
        for (unsigned i = 0; i < answers && !list_empty(&store.answers); i++)
            double_answer_one();
        fs_lock_cancel(processes[HERE].fs, &processes[HERE]);
        pass_ms(50);
        assert_false(processes[HERE].asking);
        ask_byte(HERE + NEXT, HERE, FS_LOCK_EXCLUSIVE, 0, false);
        pass_ms(50);
        assert_int_equal(processes[HERE + NEXT].error, -EAGAIN);
        end(mounts);
    }
}

/* SQLite ends each commit with a downgrade, and reports its failure as an I/O error. */
static void downgrade_needs_no_record(void **state)
{
    struct fs *mounts[MOUNTS];
    (void)state;
    begin(mounts);
    gets_byte(THERE, THERE, FS_LOCK_EXCLUSIVE, 9);
    gets_byte(HERE, HERE, FS_LOCK_EXCLUSIVE, 1);
    store.get_fails = store.put_fails = TOYSTORE_UNAVAILABLE;
    gets_byte(HERE, HERE, FS_LOCK_SHARED, 1);
    ask_byte(HERE, HERE, FS_LOCK_SHARED, 2, false);
    pass_ms(50);
    assert_int_equal(processes[HERE].error, -ENOLCK);
    ask_byte(HERE, HERE, FS_LOCK_EXCLUSIVE, 1, false);
    pass_ms(50);
    assert_int_equal(processes[HERE].error, -ENOLCK);
    store.get_fails = store.put_fails = TOYSTORE_OK;
    pass_ms(3000);
    ask_byte(THERE, THERE, FS_LOCK_EXCLUSIVE, 1, false);
    pass_ms(50);
    assert_int_equal(processes[THERE].error, -EAGAIN);
    gets_byte(THERE, THERE, FS_LOCK_SHARED, 1);
    end(mounts);
}

/* A process is killed: the kernel closes the locked file first, and the others after that. */
static void who_ends_has_published_all(void **state)
{
    struct fs *mounts[MOUNTS];
    (void)state;
    begin(mounts);
    uint64_t data = open_file(mounts[0], "data", O_RDWR | O_CREAT);
    assert_int_equal(write_at(mounts[0], data, 0, "old", 0), 0);
    pass_ms(10000);
    gets_byte(HERE, HERE, FS_LOCK_EXCLUSIVE, 0);
    ask_byte(THERE, THERE, FS_LOCK_EXCLUSIVE, 0, true);
    pass_ms(50);
    assert_int_equal(write_at(mounts[0], data, 0, "new", 0), 0);
    fs_flush_by(mounts[0], processes[HERE].handle, processes[HERE].owner, user.pid, keep, NULL);
    assert_int_equal(ended(), 0);
    pass_ms(50);
    assert_true(processes[THERE].holds);
    assert_string_equal(cat(mounts[1], "data"), "new");
    release(mounts[0], data);
    end(mounts);
}

/* ---- memory that processes share ---- */

/* LMDB locks its file first, writes to it, and shares the lock then. Somebody there has begun to
 * wait meanwhile, or comes later. */
static void a_lock_file_of_lmdb_is_for_one_mount(void **state)
{
    (void)state;
    for (int early = 0; early < 2; early++) {
        struct fs *mounts[MOUNTS];
        begin(mounts);
        gets_byte(HERE, HERE, FS_LOCK_EXCLUSIVE, 0);
        if (early)
            ask_byte(THERE, THERE, FS_LOCK_SHARED, 0, true);
        pass_ms(50);
        assert_int_equal(write_at(mounts[0], processes[HERE].handle, 0, "\xDE\xC0\xEF\xBE", 0), 0);
        gets_byte(HERE, HERE, FS_LOCK_SHARED, 0);
        if (!early)
            ask_byte(THERE, THERE, FS_LOCK_SHARED, 0, true);
        pass_ms(50);
        assert_int_equal(processes[THERE].error, -ENOLCK);
        gets_byte(HERE + NEXT, HERE, FS_LOCK_SHARED, 0);
        ask_byte(THERE, THERE, FS_LOCK_EXCLUSIVE, 7, false);
        pass_ms(50);
        assert_int_equal(processes[THERE].error, -ENOLCK);
        gets_byte(HERE + NEXT, HERE, FS_UNLOCK, 0);
        gets_byte(HERE, HERE, FS_UNLOCK, 0);
        gets_byte(THERE, THERE, FS_LOCK_EXCLUSIVE, 0);
        end(mounts);
    }
}

static void what_a_dead_mount_kept_is_free(void **state)
{
    struct fs *mounts[MOUNTS];
    (void)state;
    begin(mounts);
    assert_int_equal(write_at(mounts[0], processes[HERE].handle, 0, "\xDE\xC0\xEF\xBE", 0), 0);
    gets_byte(HERE, HERE, FS_LOCK_SHARED, 0);
    ask_byte(THERE, THERE, FS_LOCK_SHARED, 0, true);
    pass_ms(2000);
    assert_int_equal(processes[THERE].error, -ENOLCK);
    store.ended = sessions[0];
    pass_ms(2000);
    gets_byte(THERE, THERE, FS_LOCK_SHARED, 0);
    sessions[0] = 32;
    store.ended = 0;
    end(mounts);
}

/* ---- one mount dies ---- */

static void what_a_dead_mount_held_is_free(void **state)
{
    (void)state;
    store_open();
    struct fs *mounts[MOUNTS] = {locking_mount(&sessions[0]), locking_mount(&sessions[1])};
    open_all(mounts);
    struct process *first = &processes[0], *second = &processes[1];
    struct fs_lock lock = lock_of(first, FS_LOCK_EXCLUSIVE);
    fs_lock(first->fs, first->node, &lock, true, told, first);
    pass_ms(100);
    assert_true(first->holds);
    lock = lock_of(second, FS_LOCK_EXCLUSIVE);
    fs_lock(second->fs, second->node, &lock, false, told, second);
    pass_ms(3000);
    assert_int_equal(second->error, -EAGAIN);
    assert_int_equal(write_at(first->fs, first->handle, 0, "late", 0), 0);
    store.ended = sessions[0]; /* and the first one has not heard of it */
    fs_lock(second->fs, second->node, &lock, true, told, second);
    pass_ms(3000);
    assert_true(second->holds);
    sessions[0] = 31;
    fs_flush(first->fs, first->handle, keep, NULL);
    pass_ms(1000);
    assert_int_equal(ended(), -EIO);
    assert_int_equal(write_at(first->fs, first->handle, 0, "later", 0), -EIO);
    assert_string_equal(cat(second->fs, "one"), "");
    store.ended = 0;
    for (size_t i = 0; i < MOUNTS; i++) {
        drain(mounts[i]);
        fs_free(mounts[i]);
    }
    store_close();
}

static bool is_watch(const struct toystore_request *request)
{
    return request->type == TOYSTORE_WATCH;
}

/* A mount that has the file for itself does not hear that another one wants it. */
static void a_silent_mount_is_waited_for_once(void **state)
{
    struct fs *mounts[MOUNTS];
    (void)state;
    begin(mounts);
    store.holds = is_watch;
    gets_byte(HERE, HERE, FS_LOCK_EXCLUSIVE, 0);
    for (int tries = 0; tries < 5; tries++) {
        ask_byte(THERE, THERE, FS_LOCK_EXCLUSIVE, 0, false);
        pass_ms(tries == 0 ? 1900 : 50);
        assert_true(processes[THERE].asking);
        pass_ms(200);
        assert_false(processes[THERE].asking);
        assert_int_equal(processes[THERE].error, -EAGAIN);
    }
    let_all_go();
    gets_byte(HERE, HERE, FS_UNLOCK, 0);
    gets_byte(THERE, THERE, FS_LOCK_EXCLUSIVE, 0);
    end(mounts);
}

/* ---- what stands beside a locked file ---- */

static size_t sloppy;

static int submit_of_who_locks(void *arg, const struct toystore_request *request,
                               toystore_done_fn *done, void *done_arg)
{
    bool by_name = begins(slice_from(request->key), "d/");
    sloppy += by_name && request->type != TOYSTORE_LIST && request->strict != 1;
    return submit_of_its_own(arg, request, done, done_arg);
}

static uint64_t in_directory(struct fs *fs, uint64_t directory, const char *name)
{
    fs_create(fs, directory, name, 0644, O_RDWR | O_EXCL, user, keep, NULL);
    assert_int_equal(ended(), 0);
    return last.answer.handle;
}

static void use_journal(struct fs *fs, uint64_t directory)
{
    uint64_t journal = in_directory(fs, directory, "journal");
    assert_int_equal(write_at(fs, journal, 0, "text", 0), 0);
    assert_int_equal(flush(fs, journal), 0);
    release(fs, journal);
    fs_unlink(fs, directory, "journal", keep, NULL);
    assert_int_equal(ended(), 0);
}

static void nothing_beside_a_locked_file_is_sloppy(void **state)
{
    (void)state;
    store_open();
    struct store_face face = face_of_its_own(&sessions[0]);
    face.submit = submit_of_who_locks;
    struct fs *fs = fs_new(&(struct fs_config){.face = face, .locks = true});
    fs_mkdir(fs, FS_ROOT, "d", 0755, user, keep, NULL);
    assert_int_equal(ended(), 0);
    uint64_t directory = last.answer.node, data = in_directory(fs, directory, "data");
    uint64_t node = last.answer.node;
    sloppy = 0;
    use_journal(fs, directory);
    assert_true(sloppy > 0);
    struct fs_lock lock = {.type = FS_LOCK_EXCLUSIVE, .owner = 1, .last = UINT64_MAX};
    fs_lock(fs, node, &lock, false, keep, NULL);
    assert_int_equal(ended(), 0);
    sloppy = 0;
    use_journal(fs, directory);
    assert_int_equal(sloppy, 0);
    lock.type = FS_UNLOCK;
    fs_lock(fs, node, &lock, false, keep, NULL);
    assert_int_equal(ended(), 0);
    pass_ms(30000); /* nobody locks it any more */
    use_journal(fs, directory);
    assert_true(sloppy > 0);
    release(fs, data);
    drain(fs);
    fs_free(fs);
    store_close();
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(ranges_are_cut_and_joined),
        cmocka_unit_test(neighbours_are_one),
        cmocka_unit_test(the_oldest_owner_is_named_with_its_lowest_lock),
        cmocka_unit_test(nothing_clashes),
        cmocka_unit_test(who_waits_is_served_with_the_release),
        cmocka_unit_test(who_waits_elsewhere_has_its_turn),
        cmocka_unit_test(a_late_look_at_the_record_grants_nothing),
        cmocka_unit_test(a_mount_that_is_left_alone_keeps_the_file_again),
        cmocka_unit_test(who_only_tries_waits_for_nobody),
        cmocka_unit_test(a_circle_that_a_release_closes_is_told),
        cmocka_unit_test(who_is_interrupted_keeps_what_it_had),
        cmocka_unit_test(downgrade_needs_no_record),
        cmocka_unit_test(who_ends_has_published_all),
        cmocka_unit_test(a_lock_file_of_lmdb_is_for_one_mount),
        cmocka_unit_test(what_a_dead_mount_kept_is_free),
        cmocka_unit_test(what_a_dead_mount_held_is_free),
        cmocka_unit_test(a_silent_mount_is_waited_for_once),
        cmocka_unit_test(nothing_beside_a_locked_file_is_sloppy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
